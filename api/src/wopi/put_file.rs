//! `PutFile`, which saves the document as a new version.
//!
//! Invariant: the answer's time is never that of somebody else's content. The editor sends it with
//! its next save, which would then replace that content.

use axum::body::Body;
use axum::response::Response;
use http::HeaderMap;
use serde_json::json;
use skep_metadata::state::limits::EDITOR_OVERDRAFT_BYTES;
use skep_metadata::wire::meta::v1::EditorSave;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{ITEM_VERSION, LOCK, file_info, header, locking, set_header};
use crate::exchange::put_headers::DescribedUpload;
use crate::exchange::wire;
use crate::office::document::{Document, LockChange};
use crate::service::id_bytes;
use crate::service::paths::instant;

/// A stamp that no version has.
const NO_VERSION: u64 = 1;

pub(super) async fn answer(
    document: &Document,
    headers: &HeaderMap,
    body: Body,
) -> Result<Response, Failure> {
    let caller = document.uploader()?;
    let lock = header(headers, LOCK);
    let mut save = EditorSave {
        lock: lock.to_owned(),
        based_at: match extension(headers, "timestamp") {
            "" => 0,
            time => instant::parse(time).unwrap_or(NO_VERSION).max(NO_VERSION),
        },
        is_last: !lock.is_empty() && is_last(headers),
        restoring_version: id_bytes(caller.service().draw_version().0),
        ..EditorSave::default()
    };
    let mut upload = DescribedUpload::of(headers)?;
    upload.request.condition = Some(document.same_file());
    upload.overdraft_bytes = EDITOR_OVERDRAFT_BYTES;
    let before = document.current().await?.version;
    // An editor that has missed the answer to a save keeps sending the time from before it.
    if ![0, before.created_at].contains(&save.based_at)
        && document.is_saved_under(lock, &before).await?
    {
        save.based_at = before.created_at;
    }
    upload.editor = Some(Box::new(save.clone()));
    let (version, stamp) = match upload.store(&caller, document.place.path(), body).await {
        Ok(put) if put.entry.version == save.restoring_version => (put.entry.etag, NO_VERSION),
        Ok(put) => (put.entry.etag, put.entry.changed_at),
        // It is a retry. Its first attempt may have ended after this one began.
        Err(failure) if failure.code == ErrorCode::AlreadyExists => {
            let now = document.current().await?;
            let is_known = !save.is_last && now.version.version == before.version;
            (now.etag(), if is_known { before.created_at } else { NO_VERSION })
        }
        Err(failure) => {
            // The editor now asks the person. Their "Overwrite" has no time, so it needs the lock.
            if failure.code == ErrorCode::PreconditionFailed && !lock.is_empty() {
                drop(Box::pin(document.change_lock(LockChange::Take(lock))).await);
            }
            return locking::conflict(document, failure).await;
        }
    };
    let stamp = if stamp == NO_VERSION { save.based_at.max(NO_VERSION) } else { stamp };
    let mut response = wire::answer(json!({ "LastModifiedTime": file_info::time(stamp) }));
    set_header(&mut response, ITEM_VERSION, &version);
    Ok(response)
}

/// Returns true if the editor saves because everybody has left.
pub(super) fn is_last(headers: &HeaderMap) -> bool {
    extension(headers, "isexitsave").eq_ignore_ascii_case("true")
}

/// Returns one of the headers that Collabora has added to WOPI.
fn extension<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    match header(headers, &format!("x-cool-wopi-{name}")) {
        "" => header(headers, &format!("x-lool-wopi-{name}")),
        value => value,
    }
}
