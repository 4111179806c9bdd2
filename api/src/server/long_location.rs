//! Keeps long URLs out of response heads.
//!
//! A client can make a `Location` as long as a path or a query. A proxy has only a few KiB for a
//! response's head, and treats a larger one as a failure of the node.

use axum::body::Body;
use axum::response::Response;
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, LOCATION, REFERRER_POLICY};
use http::{HeaderValue, StatusCode};
use maud::{DOCTYPE, html};

use crate::limits;

/// Removes a `Location` that is too long. A redirect becomes a page that leads to the same URL. In
/// other responses, the header only repeats the target that the client has named.
pub(super) fn remove(response: &mut Response) {
    if response.headers().get(LOCATION).is_none_or(|url| url.len() <= limits::LOCATION_BYTES) {
        return;
    }
    let location = response.headers_mut().remove(LOCATION);
    let Some(location) = location.filter(|_| response.status().is_redirection()) else { return };
    let url = String::from_utf8_lossy(location.as_bytes());
    let page = html! {
        (DOCTYPE)
        meta http-equiv="refresh" content={ "0; url=" (url) };
        a href=(url) { (url) }
    };
    *response.status_mut() = StatusCode::OK;
    *response.body_mut() = Body::from(page.into_string());
    let headers = response.headers_mut();
    headers.remove(CONTENT_LENGTH);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    // Both URLs may contain secrets.
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
}

#[cfg(test)]
mod tests {
    use axum::body::to_bytes;
    use axum::response::IntoResponse;
    use http::header::SET_COOKIE;

    use super::{LOCATION, Response, StatusCode, limits, remove};

    fn shortened(status: StatusCode, url: &str) -> Response {
        let mut response = (status, [(LOCATION, url), (SET_COOKIE, "a=b")]).into_response();
        remove(&mut response);
        response
    }

    #[tokio::test]
    async fn a_long_redirect_becomes_a_page_that_leads_to_its_target() {
        let longest = "/".repeat(limits::LOCATION_BYTES);
        assert_eq!(shortened(StatusCode::SEE_OTHER, &longest).headers()[LOCATION], longest);

        let page = shortened(StatusCode::SEE_OTHER, &format!("{longest}\"><b>"));
        assert_eq!((page.status(), page.headers().get(LOCATION)), (StatusCode::OK, None));
        assert_eq!(page.headers()[SET_COOKIE], "a=b");
        let body = to_bytes(page.into_body(), usize::MAX).await.expect("it is in memory");
        let expected = format!("content=\"0; url={longest}&quot;&gt;&lt;b&gt;\"");
        assert!(String::from_utf8_lossy(&body).contains(&expected), "{body:?}");
    }

    #[test]
    fn a_created_entry_keeps_its_status() {
        let created = shortened(StatusCode::CREATED, &"/".repeat(limits::LOCATION_BYTES + 1));
        assert_eq!(created.status(), StatusCode::CREATED);
        assert_eq!(created.headers().get(LOCATION), None);
    }
}
