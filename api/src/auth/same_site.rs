//! Rejects cross-site form submissions, based on the `Sec-Fetch-Site` and `Origin` headers.
//!
//! The `SameSite` cookie attribute and the form's proof are further lines of defence.

use http::HeaderMap;
use http::header::{HOST, ORIGIN};
use skep_ports::error_code::{ErrorCode, Failure};

/// Checks the origin of a form. A client that sends neither header is not a browser, so it has no
/// cookie that another site could abuse.
pub(crate) fn check(headers: &HeaderMap) -> Result<(), Failure> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let foreign =
        || Err(Failure::new(ErrorCode::Forbidden, "the form was submitted from another site"));
    match text("sec-fetch-site") {
        Some("same-origin" | "none") => return Ok(()),
        Some(_) => return foreign(),
        None => {}
    }
    let Some(origin) = text(ORIGIN.as_str()) else { return Ok(()) };
    let host = origin.split_once("://").map(|(_, host)| host);
    if host.is_some() && host == text(HOST.as_str()) { Ok(()) } else { foreign() }
}

/// Returns true if a page of another site has sent the request without leading the browser there.
pub(crate) fn is_embedded(headers: &HeaderMap) -> bool {
    let is_navigation = headers.get("sec-fetch-dest").is_some_and(|target| target == "document");
    !is_navigation && check(headers).is_err()
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::check;

    fn allowed(pairs: &[(&'static str, &'static str)]) -> bool {
        let headers: HeaderMap = pairs
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        check(&headers).is_ok()
    }

    #[test]
    fn cross_site_forms_are_rejected() {
        assert!(allowed(&[]));
        assert!(allowed(&[("sec-fetch-site", "same-origin")]));
        assert!(!allowed(&[("sec-fetch-site", "cross-site")]));
        assert!(!allowed(&[("sec-fetch-site", "same-site")]));
        assert!(allowed(&[("origin", "http://here:7000"), ("host", "here:7000")]));
        assert!(!allowed(&[("origin", "http://evil"), ("host", "here:7000")]));
        assert!(!allowed(&[("origin", "null"), ("host", "here:7000")]));
    }
}
