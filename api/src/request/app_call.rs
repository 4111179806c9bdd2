//! The calls of Nextcloud's apps that have a twin in REST or plain WebDAV.
//!
//! Invariant: the handlers and the security policies both take a call's meaning from here, so no
//! spelling of its address escapes the rules on its twin.

use super::dav_address::{DavAddress, DavArea};

/// A call. Its texts are still percent-encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AppCall<'a> {
    Links(LinkCall<'a>),
    Bin(HistoryCall),
    Versions(HistoryCall),
    Thumbnail,
    FindById,
}

/// A call on public links, with the number of the link that it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkCall<'a> {
    List,
    Create,
    Read(&'a str),
    Change(&'a str),
    Delete(&'a str),
}

/// A call on deleted items or old versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HistoryCall {
    List,
    Download,
    Restore,
    Delete,
}

/// The addresses of thumbnails that name the file in the query.
pub(crate) const PREVIEWS: [&str; 3] = [
    "/index.php/core/preview",
    "/index.php/core/preview.png",
    "/index.php/apps/files_trashbin/preview",
];
/// The start of the address of a thumbnail, before its size and the file's path.
pub(crate) const THUMBNAILS: &str = "/index.php/apps/files/api/v1/thumbnail/";

impl<'a> AppCall<'a> {
    pub(crate) fn of(method: &str, path: &'a str) -> Option<Self> {
        if let Some(rest) = path.strip_prefix("/ocs/") {
            return LinkCall::of(method, rest.split_once('/')?.1).map(Self::Links);
        }
        if PREVIEWS.contains(&path) || path.starts_with(THUMBNAILS) {
            return Some(Self::Thumbnail);
        }
        if method == "SEARCH" && path.trim_matches('/') == "remote.php/dav" {
            return Some(Self::FindById);
        }
        match DavAddress::of(path)?.area {
            DavArea::Bin => HistoryCall::of(method).map(Self::Bin),
            DavArea::Versions => HistoryCall::of(method).map(Self::Versions),
            _ => None,
        }
    }

    /// Returns the method and path of the twin. `*` stands for a part that is known only after the
    /// sign-in, when the handler asks the policies again.
    pub(crate) fn twin(self) -> (&'static str, &'static str) {
        use HistoryCall::{Delete, Download, List, Restore};
        match self {
            Self::Links(LinkCall::List) => ("POST", "/a/share/resources"),
            Self::Links(LinkCall::Create | LinkCall::Change(_)) => ("PUT", "/a/share/link"),
            Self::Links(LinkCall::Read(_)) => ("GET", "/a/share/link/*"),
            Self::Links(LinkCall::Delete(_)) => ("DELETE", "/a/share/link/*"),
            Self::Bin(List) => ("GET", "/a/skep/bins"),
            Self::Bin(Restore) => ("POST", "/a/tree/restore"),
            Self::Bin(Delete) => ("POST", "/a/tree/delete"),
            Self::Bin(Download) | Self::Versions(Download) => ("GET", "/dav/*"),
            Self::Versions(List) => ("POST", "/n/node/*/versions"),
            Self::Versions(Restore) => ("POST", "/n/node/*/versions/*/promote"),
            Self::Versions(Delete) => ("DELETE", "/n/node/*/versions/*"),
            Self::Thumbnail => ("GET", "/a/skep/thumbnail/*"),
            Self::FindById => ("GET", "/a/skep/path/*"),
        }
    }
}

impl<'a> LinkCall<'a> {
    fn of(method: &str, call: &'a str) -> Option<Self> {
        let rest = call.trim_matches('/').strip_prefix("apps/files_sharing/api/v1/shares")?;
        match (method, rest.strip_prefix('/')) {
            ("GET", _) if rest.is_empty() => Some(Self::List),
            ("POST", _) if rest.is_empty() => Some(Self::Create),
            ("GET", Some(number)) => Some(Self::Read(number)),
            ("PUT", Some(number)) => Some(Self::Change(number)),
            ("DELETE", Some(number)) => Some(Self::Delete(number)),
            _ => None,
        }
    }
}

impl HistoryCall {
    fn of(method: &str) -> Option<Self> {
        match method {
            "PROPFIND" => Some(Self::List),
            "GET" | "HEAD" => Some(Self::Download),
            "MOVE" => Some(Self::Restore),
            "DELETE" => Some(Self::Delete),
            _ => None,
        }
    }
}
