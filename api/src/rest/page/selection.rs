//! Downloads a selection whose names do not fit into an address. A browser posts them as a form, so
//! that it can stream the answer to its disk.
//!
//! Invariant: security policies see this call as the `GET` of a signed path (`request/facts.rs`).

use std::collections::BTreeSet;

use axum::body::Body;
use axum::extract::State;
use futures_util::{StreamExt, stream};
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::signed::{redeem_for_selection, too_many};
use crate::app::App;
use crate::exchange::archive::{Archive, members};
use crate::exchange::download::DownloadMode;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestResult};
use crate::limits;
use crate::request::body::{BodyBuffer, Leftover, streamed};
use crate::request::context::RequestContext;

/// The form that selects members of a folder.
#[derive(Debug, ToSchema)]
#[schema(as = skepSelectionForm)]
#[expect(dead_code, reason = "it describes the form, whose fields are read one by one")]
pub(crate) struct SelectionForm {
    /// The `Ticket` that was signed for the folder. It must be the first field.
    ticket: String,
    /// The names of the members, with a slash between them.
    names: String,
}

/// Streams a zip archive of the members of a folder that a form names. It needs no header.
#[utoipa::path(
    post, path = "/a/skep/content/selection", tag = "page", operation_id = "signed_selection",
    security(()),
    request_body(content = SelectionForm, content_type = "application/x-www-form-urlencoded"),
    responses(
        (status = 200, description = "a zip archive", content(("application/zip"))),
        (status = 401, body = RestError),
        (status = 413, body = RestError)
    )
)]
pub(crate) async fn download(State(app): State<App>, context: Context, body: Body) -> RestResult {
    let (pieces, leftover) = Leftover::split(streamed(body));
    match plan(&app, &context, pieces).await {
        Ok(archive) => Ok(archive.into_response(DownloadMode::Body).await?),
        Err(failure) => {
            leftover.discard().await;
            Err(failure.into())
        }
    }
}

async fn plan(app: &App, context: &RequestContext, pieces: ByteStream) -> Result<Archive, Failure> {
    // Only a caller whom the ticket has authenticated may send more than its few KiB.
    let mut start = BodyBuffer::new(pieces);
    start.read(limits::ANONYMOUS_BODY_BYTES).await?;
    let (start, rest) = start.into_parts();
    let ticket = field(&start, "ticket");
    let (caller, folder) = redeem_for_selection(app, &context.continued(), &ticket).await?;
    let mut form = BodyBuffer::new(Box::pin(stream::iter([Ok(start)]).chain(rest)));
    let account = crate::request::account::id();
    let read = form.read_within_budget(account, app.bodies(), limits::POSTED_SELECTION_BYTES).await;
    let _memory =
        read.map_err(
            |failure| if failure.code == ErrorCode::TooLarge { too_many() } else { failure },
        )?;
    let joined = field(&form.bytes(), "names");
    if joined.split('/').nth(limits::POSTED_SELECTION_NAMES).is_some() {
        return Err(too_many());
    }
    let names: BTreeSet<&str> = joined.split_terminator('/').collect();
    members::plan(&caller.continued(), &folder, &names).await
}

/// Returns the value of a form's field, which is empty if the field is missing.
fn field(form: &[u8], name: &str) -> String {
    let found = form_urlencoded::parse(form).find(|(key, _)| key == name);
    found.map(|(_, value)| value.into_owned()).unwrap_or_default()
}
