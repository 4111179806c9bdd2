//! `/openapi.json`: the description of the REST API, generated from its handlers and messages.

use std::sync::LazyLock;

use axum::Router;
use axum::response::IntoResponse;
use axum::routing::get;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use serde_json::Value;
use utoipa::OpenApi;

use super::calls;
use crate::app::App;

mod conventions;
mod examples;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Skep",
        description = "The endpoints of the Pydio Cells v4 API that Skep serves, and its own \
            under /a/skep. 64-bit numbers are strings. Every error is a restError.",
        license(name = "Apache-2.0", identifier = "Apache-2.0")
    ),
    security(("bearer" = []), ("basic" = []))
)]
struct Api;

pub(crate) fn routes() -> Router<App> {
    Router::new().route("/openapi.json", get(openapi))
}

/// Serves the document. It is built once and shared, because anonymous clients may request it.
async fn openapi() -> impl IntoResponse {
    static DOCUMENT: LazyLock<Bytes> = LazyLock::new(|| {
        serde_json::to_vec(&document()).expect("the document is serializable").into()
    });
    ([(CONTENT_TYPE, "application/json")], DOCUMENT.clone())
}

/// Builds the document, and adds `/a/meta/bulk/get` as the older alias of `/a/tree/stats`.
pub(super) fn document() -> Value {
    let mut document = Api::openapi();
    calls::describe(&mut document);
    let mut document = serde_json::to_value(document).expect("the document is serializable");
    let mut alias = document["paths"]["/a/tree/stats"].clone();
    alias["post"]["operationId"] = "get_bulk_meta".into();
    document["paths"]["/a/meta/bulk/get"] = alias;
    conventions::apply(&mut document);
    document
}

#[cfg(test)]
mod tests {
    use super::document;

    #[test]
    fn every_call_and_the_error_are_described() {
        let document = document();
        for path in [
            "/a/tree/stat/{path}",
            "/a/tree/stats",
            "/a/meta/bulk/get",
            "/a/jobs/user/{JobName}",
            "/a/skep/status",
            "/a/frontend/session",
            "/a/changes",
        ] {
            assert!(document["paths"].get(path).is_some(), "{path} is not described");
        }
        let schemas = &document["components"]["schemas"];
        assert!(schemas["restError"]["properties"].get("Detail").is_some(), "{schemas}");
        assert!(
            schemas["treeNode"]["properties"].get("MTime").is_some(),
            "fields have their wire names"
        );
    }
}
