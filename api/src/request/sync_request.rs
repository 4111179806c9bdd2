//! The names that a request uses at the top of a sync folder. Their meaning depends on the caller,
//! so the path that security policies see is completed after the sign-in.

use std::sync::{Arc, OnceLock};

use axum::extract::Request;
use percent_encoding::percent_decode_str;
use skep_metadata::wire::meta::v1::RequestFacts;

use super::dav_address::{DavAddress, DavArea, destination_of};
use super::facts::path_fact;

/// A request for the files or the uploads of a sync client.
#[derive(Debug)]
pub(crate) struct SyncRequest {
    /// The path that policies test, if it is in the sync folder.
    pub(crate) subject: Option<SyncPath>,
    pub(crate) destination: Option<SyncPath>,
    /// False if the request is not about the members of a folder.
    pub(crate) has_members: bool,
    /// The facts with the real path, once that is known.
    pub(crate) resolved: OnceLock<Arc<RequestFacts>>,
}

/// A decoded path in a sync folder.
#[derive(Clone, Debug)]
pub(crate) struct SyncPath {
    /// The name at the top, or nothing for the top itself.
    pub(crate) first: String,
    /// The rest, which is empty or starts with a slash.
    rest: String,
    /// True if the request would create an entry with the first name.
    pub(crate) creates_first: bool,
}

impl SyncRequest {
    pub(crate) fn of(request: &Request) -> Option<Self> {
        let method = request.method().as_str();
        let path = request.uri().path();
        // A transfer at `/dav` can have its destination in the sync folder.
        let is_transfer = matches!(method, "COPY" | "MOVE");
        if !is_transfer && !path.trim_start_matches('/').starts_with("remote.php") {
            return None;
        }
        let address = DavAddress::of(path)?;
        let destination = destination_of(request.headers())
            .filter(|it| it.area == DavArea::Sync)
            .map(|it| SyncPath::of(it, true));
        let subject = match address.area {
            DavArea::Sync => Some(SyncPath::of(address, matches!(method, "PUT" | "MKCOL"))),
            DavArea::Uploads => destination.clone(),
            _ if destination.is_some() => None,
            _ => return None,
        };
        let has_members = request.headers().get("depth").is_none_or(|depth| depth != "0");
        Some(Self { subject, destination, has_members, resolved: OnceLock::new() })
    }
}

impl SyncPath {
    fn of(address: DavAddress<'_>, is_target: bool) -> Self {
        let below = address.below.trim_start_matches('/');
        let (first, rest) = below.split_at(below.find('/').unwrap_or(below.len()));
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let creates_first = is_target && rest.trim_matches('/').is_empty();
        let rest = if first.is_empty() { address.below } else { rest };
        Self { first: decoded(first), rest: decoded(rest), creates_first }
    }

    /// Returns the facts of the request if its first name stands for the path `real`.
    pub(crate) fn facts(&self, sent: &RequestFacts, real: &str) -> Arc<RequestFacts> {
        let path = path_fact(&format!("/dav/{real}{}", self.rest));
        Arc::new(RequestFacts { path, ..sent.clone() })
    }
}
