//! `/a/skep/indexed-text/{path}`: tells where the search index ends in a long text.

use axum::extract::{Path, State};
use http::HeaderMap;
use serde::Serialize;
use utoipa::ToSchema;

use crate::app::App;
use crate::auth::rights::ReadTree;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestResult, answer};
use crate::service::files::search::text_end;

/// The part of a file's text that search covers.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepIndexedText)]
pub(crate) struct IndexedTextMessage {
    /// True if the index has read the file, and has only the beginning of its text. Otherwise all
    /// other fields are empty.
    cut: bool,
    /// The length of that beginning in UTF-8. It is 0 if the file is too large to be read.
    bytes: u64,
    /// The words with which it ends. They are empty if the caller may not download the file.
    last_words: String,
    /// True if more is indexed once the node's data folder has more room.
    lacks_room: bool,
}

/// Tells whether search covers only the beginning of a file's text, and where that ends.
#[utoipa::path(
    get, path = "/a/skep/indexed-text/{path}", tag = "tree", operation_id = "show_indexed_text",
    params(("path" = String, Path, description = "slug/dir/file; slashes may be escaped as %2F")),
    responses((status = 200, body = IndexedTextMessage), (status = 404, body = RestError))
)]
pub(crate) async fn show(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(path): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let proof = caller.at::<ReadTree>(&path.parse()?)?;
    let message = text_end(&caller, proof).await?.map(|end| IndexedTextMessage {
        cut: true,
        bytes: end.bytes,
        last_words: end.last_words,
        lacks_room: end.lacks_room,
    });
    Ok(answer(message.unwrap_or_default()))
}
