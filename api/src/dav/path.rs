//! Converts between URL paths and user paths.
//!
//! Each segment is decoded separately, so that an escaped slash cannot split one name into two.

use std::borrow::Cow;

use http::request::Parts;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::request::dav_address::{DavAddress, DavArea, split_origin};
use crate::service::paths::user_path::UserPath;
use crate::service::sync_folder::SyncFolder;

/// The ASCII characters that are percent-encoded in a path segment. Source: RFC 3986.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'&')
    .add(b'\'')
    .add(b'+')
    .add(b';')
    .add(b'<')
    .add(b'=')
    .add(b'>')
    .add(b'?')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}')
    .add(b'/');

/// A request extension with the configured URL, whose host a proxy may have replaced in `Host`.
#[derive(Clone, Debug)]
pub(super) struct PublicUrl(pub(super) String);

/// The address below which a client sees the files.
#[derive(Clone, Debug)]
pub(crate) struct Mount {
    pub(super) area: DavArea,
    prefix: String,
    naming: Naming,
}

/// The way in which real paths appear in URLs.
#[derive(Clone, Debug)]
enum Naming {
    Unchanged,
    HomeAtTop(SyncFolder),
    /// The request has used the home's alias, and expects the answer's paths below its own.
    HomeByAlias(SyncFolder),
}

impl Mount {
    pub(super) const WHOLE_SERVER: Self =
        Self { area: DavArea::Plain, prefix: String::new(), naming: Naming::Unchanged };

    /// Returns the mount that a URL path is in, or else the plain one.
    pub(crate) fn of(path: &str) -> Self {
        let (area, prefix) =
            DavAddress::of(path).map_or((DavArea::Plain, "dav"), |it| (it.area, it.prefix));
        // With two slashes in front, the first name would be taken for a host.
        Self {
            area,
            prefix: format!("/{}", prefix.trim_start_matches('/')),
            naming: Naming::Unchanged,
        }
    }

    /// Returns the mount of an authenticated request.
    pub(crate) fn of_request(parts: &Parts) -> Self {
        let mut mount = Self::of(parts.uri.path());
        if mount.area == DavArea::Sync
            && let Some(folder) = parts.extensions.get::<SyncFolder>()
        {
            let sent = of_uri(parts.uri.path()).unwrap_or_default();
            let is_alias = sent.slug() == folder.home().map(|home| home.name.as_str());
            let folder = folder.clone();
            mount.naming =
                if is_alias { Naming::HomeByAlias(folder) } else { Naming::HomeAtTop(folder) };
        }
        mount
    }

    /// Returns a real path as the client sees it.
    pub(crate) fn shown(&self, path: &UserPath) -> UserPath {
        match &self.naming {
            Naming::Unchanged => path.clone(),
            Naming::HomeAtTop(folder) => folder.shown(path),
            Naming::HomeByAlias(folder) => folder.below_workspace(path),
        }
    }

    /// Returns true for a home that also lists the other workspaces here.
    pub(super) fn is_home_at_top(&self, path: &UserPath) -> bool {
        path.slug().is_some() && self.shown(path).slug().is_none()
    }

    /// Converts a user path to a URL path. A link's address stands for its slug.
    pub(crate) fn href(&self, path: &UserPath) -> String {
        self.href_of_shown(&self.shown(path))
    }

    /// Like [`Self::href`], for a path as the client sees it.
    pub(super) fn href_of_shown(&self, path: &UserPath) -> String {
        let mut href = self.prefix.clone();
        for name in if self.area == DavArea::Link { path.below() } else { path.names() } {
            href.push('/');
            href.extend(utf8_percent_encode(name, ESCAPED));
        }
        href
    }
}

/// Returns the real path of the file that an authenticated request names.
pub(crate) fn of_request(parts: &Parts) -> Result<UserPath, Failure> {
    let creates = matches!(parts.method.as_str(), "PUT" | "MKCOL" | "LOCK");
    resolved(parts.uri.path(), parts).map_err(|it| if creates { as_target(it) } else { it })
}

fn resolved(path: &str, parts: &Parts) -> Result<UserPath, Failure> {
    let sent = of_uri(path)?;
    match parts.extensions.get::<SyncFolder>() {
        Some(folder) if Mount::of(path).area == DavArea::Sync => folder.resolve(&sent),
        _ => Ok(sent),
    }
}

/// A reserved name is missing for a reader, and forbidden for a writer.
fn as_target(mut failure: Failure) -> Failure {
    if failure.code == ErrorCode::NotFound {
        failure.code = ErrorCode::Forbidden;
    }
    failure
}

/// Converts the URL path of a user's file to the path that the client sees.
fn of_uri(path: &str) -> Result<UserPath, Failure> {
    match DavAddress::of(path) {
        Some(DavAddress { area: DavArea::Plain | DavArea::Sync, below, .. }) => decoded(below),
        _ => Err(Failure::new(
            ErrorCode::AcrossDatasources,
            format!("{path}: this is not below /dav"),
        )),
    }
}

/// Decodes the segments of a URL path. Repeated slashes count as one.
pub(crate) fn decoded(below: &str) -> Result<UserPath, Failure> {
    UserPath::of_names(below.split('/').filter(|segment| !segment.is_empty()).map(|segment| {
        if !segment.contains('%') {
            return Ok(Cow::Borrowed(segment));
        }
        percent_decode_str(segment).decode_utf8().map_err(|_not_utf8| {
            Failure::new(ErrorCode::NameInvalid, format!("{segment}: names must be UTF-8"))
        })
    }))
}

/// Parses the `Destination` header, which must be a path or a URL on this server.
pub(crate) fn destination(parts: &Parts) -> Result<UserPath, Failure> {
    let bad = |why: &str| Failure::new(ErrorCode::BadRequest, format!("Destination: {why}"));
    let header = parts.headers.get("destination").ok_or_else(|| bad("the header is missing"))?;
    let text = str::from_utf8(header.as_bytes()).map_err(|_other| bad("it is not in UTF-8"))?;
    if text.contains(['#', '?']) {
        return Err(bad("write # in a name as %23, and ? as %3F"));
    }
    of_url(text, parts).map_err(as_target).map_err(|failure| Failure {
        detail: format!("Destination: {}", failure.detail),
        ..failure
    })
}

/// Converts an absolute path, or a URL on this server, to a user path.
pub(super) fn of_url(text: &str, parts: &Parts) -> Result<UserPath, Failure> {
    let (origin, path) = split_origin(text);
    if origin.is_empty() && !path.starts_with('/') {
        return Err(Failure::new(ErrorCode::BadRequest, "it is not a URL"));
    }
    if !is_own(origin, parts) {
        let why = format!("{origin} is not this server; behind a proxy, set api.public_url");
        return Err(Failure::new(ErrorCode::AcrossDatasources, why));
    }
    resolved(path.split(['#', '?']).next().unwrap_or_default(), parts)
}

/// Returns true if an origin means this server. Schemes are not compared, because a proxy may have
/// ended TLS. A forged header gains nothing, since a bare path is accepted too.
fn is_own(origin: &str, parts: &Parts) -> bool {
    let Some((scheme, authority)) = origin.split_once("://") else { return true };
    let default_port = if scheme.eq_ignore_ascii_case("https") { 443 } else { 80 };
    let meaning = |authority: &str| {
        let parsed: http::uri::Authority = authority.trim().parse().ok()?;
        let host = parsed.host().trim_end_matches('.').to_ascii_lowercase();
        Some((host, parsed.port_u16().unwrap_or(default_port)))
    };
    let header = |name: &str| parts.headers.get(name)?.to_str().ok()?.split(',').next();
    let own = [
        parts.uri.authority().map(http::uri::Authority::as_str),
        header("host"),
        header("x-forwarded-host"),
        parts.extensions.get::<PublicUrl>().and_then(|url| url.0.split('/').nth(2)),
    ];
    let own: Vec<(String, u16)> = own.into_iter().flatten().filter_map(meaning).collect();
    own.is_empty() || meaning(authority).is_some_and(|sent| own.contains(&sent))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::{Mount, destination, of_uri};
    use skep_ports::error_code::ErrorCode;

    #[test]
    fn paths_round_trip_through_urls() {
        for mount in ["/dav", "/remote.php/webdav/", "//remote.php/dav/files/a%40b/x"] {
            for path in ["", "ws", "ws/a b/ü%2f#?.txt", "ws/100%/\"x\"&'y'"] {
                let parsed = path.parse().expect("a path");
                assert_eq!(of_uri(&Mount::of(mount).href(&parsed)), Ok(parsed), "{path}");
            }
        }
        assert_eq!(of_uri("/dav/ws//dir/").expect("a path").to_string(), "ws/dir");
    }

    #[test]
    fn escaped_slashes_dots_and_invalid_utf8_are_rejected() {
        for bad in ["/dav/ws/a%2Fb", "/dav/ws/%2e%2e/x", "/dav/ws/%ff", "/dav/ws/a%00"] {
            assert_eq!(of_uri(bad).expect_err(bad).code, ErrorCode::NameInvalid);
        }
        assert!(of_uri("/davx/ws").is_err());
    }

    #[test]
    fn destination_must_be_on_this_server() {
        let to = |host: &str, url: &str| {
            let request =
                Request::builder().header("host", host).header("destination", url.as_bytes());
            let parts = request.body(()).expect("a request").into_parts().0;
            destination(&parts).map(|path| path.to_string()).map_err(|failure| failure.code)
        };
        for (host, origin) in [("a", ""), ("a", "HTTPS://me@A.:443"), ("[::1]:80", "http://[::1]")]
        {
            assert_eq!(to(host, &format!("{origin}/dav/ws/ü 5%")).as_deref(), Ok("ws/ü 5%"));
        }
        for url in ["http://b/dav/ws/b", "http://a:443/dav/ws/b", "http://a/elsewhere"] {
            assert_eq!(to("a", url), Err(ErrorCode::AcrossDatasources), "{url}");
        }
    }
}
