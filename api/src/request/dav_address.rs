//! The addresses at which WebDAV is served. Handlers and security policies read them here, so that
//! both mean the same file.

use http::{HeaderValue, Request, Uri};

/// A part of the server that speaks WebDAV.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DavArea {
    Plain,
    /// The same files, for sync clients.
    Sync,
    /// The unfinished uploads of sync clients.
    Uploads,
    /// The recycle bins, for Nextcloud's apps.
    Bin,
    /// The old versions of files, for those apps.
    Versions,
    Link,
}

/// The names with which each area begins. `*` is a login or a link's hash.
const PREFIXES: [(&[&str], DavArea); 7] = [
    (&["dav"], DavArea::Plain),
    (&["remote.php", "webdav"], DavArea::Sync),
    (&["remote.php", "dav", "files", "*"], DavArea::Sync),
    (&["remote.php", "dav", "uploads", "*"], DavArea::Uploads),
    (&["remote.php", "dav", "trashbin", "*"], DavArea::Bin),
    (&["remote.php", "dav", "versions", "*"], DavArea::Versions),
    (&["public", "*", "dav"], DavArea::Link),
];

/// The path of a URL in one of the areas. All its parts are still percent-encoded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DavAddress<'a> {
    pub(crate) area: DavArea,
    pub(crate) prefix: &'a str,
    /// The login or the link's hash in the prefix.
    pub(crate) owner: Option<&'a str>,
    /// The rest, which is empty or starts with a slash.
    pub(crate) below: &'a str,
}

impl<'a> DavAddress<'a> {
    /// Splits a path, in which repeated slashes count as one.
    pub(crate) fn of(path: &'a str) -> Option<Self> {
        let start = path.trim_start_matches('/');
        PREFIXES.iter().filter(|(names, _)| start.starts_with(names[0])).find_map(
            |&(names, area)| {
                let (mut below, mut owner) = (path, None);
                for expected in names {
                    let rest = below.strip_prefix('/')?.trim_start_matches('/');
                    let (name, after) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                    if *expected == "*" && !name.is_empty() {
                        owner = Some(name);
                    } else if name != *expected {
                        return None;
                    }
                    below = after;
                }
                Some(Self { area, prefix: path.strip_suffix(below)?, owner, below })
            },
        )
    }
}

/// Returns the address in a request's `Destination` header, whatever its host.
pub(crate) fn destination_of(headers: &http::HeaderMap) -> Option<DavAddress<'_>> {
    DavAddress::of(split_origin(str::from_utf8(headers.get("destination")?.as_bytes()).ok()?).1)
}

/// Removes the segments `.` from a WebDAV request's path and destination. It must run before
/// anything reads them, so that policies, the audit log and the lookup mean the same file.
pub(crate) fn remove_dot_segments<B>(request: &mut Request<B>) {
    if let Some(mut target) = without_dot_segments(request.uri().path()) {
        target.extend(request.uri().query().into_iter().flat_map(|query| ["?", query]));
        let mut parts = request.uri().clone().into_parts();
        parts.path_and_query = target.parse().ok().or(parts.path_and_query);
        if let Ok(uri) = Uri::from_parts(parts) {
            *request.uri_mut() = uri;
        }
    }
    let sent = super::headers::find(request.headers(), "destination");
    let url = sent.and_then(|it| without_dot_segments(str::from_utf8(it.as_bytes()).ok()?));
    if let Some(url) = url.and_then(|url| HeaderValue::try_from(url).ok()) {
        request.headers_mut().insert("destination", url);
    }
}

/// Returns `None` if nothing changes. `..` stays, and is refused later. Source: RFC 3986, 5.2.4.
fn without_dot_segments(url: &str) -> Option<String> {
    let is_dot = |name: &str| name == "." || name.eq_ignore_ascii_case("%2e");
    let address = DavAddress::of(split_origin(url).1);
    let below = address.filter(|it| it.below.split('/').any(is_dot))?.below;
    let names = below.split('/').filter(|name| !is_dot(name)).collect::<Vec<_>>().join("/");
    let end = if below.rsplit('/').next().is_some_and(is_dot) { "/" } else { "" };
    Some([url.strip_suffix(below)?, names.as_str(), end].concat())
}

/// Splits a URL into its origin, which is empty for a bare path, and the rest. Unlike a strict
/// parser, it accepts characters that a client has failed to escape.
pub(crate) fn split_origin(url: &str) -> (&str, &str) {
    match url.split_once("://").filter(|(scheme, _)| !scheme.contains('/')) {
        Some((scheme, rest)) => {
            url.split_at(scheme.len() + 3 + rest.find('/').unwrap_or(rest.len()))
        }
        None => ("", url),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{ProptestConfig, prop_assert, prop_assert_eq, proptest};
    use proptest::test_runner::RngSeed;

    use super::{DavAddress, split_origin};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn splitting_loses_nothing(url in "(x://é)?(/|/dav|/remote\\.php/dav/files|é|://){0,6}") {
            let (origin, path) = split_origin(&url);
            prop_assert_eq!(&[origin, path].concat(), &url);
            if let Some(address) = DavAddress::of(path) {
                prop_assert_eq!([address.prefix, address.below].concat(), path);
                prop_assert!(address.below.is_empty() || address.below.starts_with('/'));
            }
        }
    }
}
