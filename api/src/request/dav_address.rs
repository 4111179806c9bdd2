//! The addresses at which WebDAV is served. Handlers and security policies read them here, so that
//! both mean the same file.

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
