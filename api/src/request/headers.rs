//! Looks up headers that most requests lack.

use http::{HeaderMap, HeaderValue};

/// Returns the first value of the header with this lowercase name. A request has few headers, so
/// comparing their names costs less than [`HeaderMap::get`], which parses and hashes a `&str`.
#[inline]
pub(crate) fn find<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a HeaderValue> {
    debug_assert!(!name.bytes().any(|byte| byte.is_ascii_uppercase()), "{name} is not lowercase");
    headers.get(headers.keys().find(|sent| sent.as_str() == name)?)
}
