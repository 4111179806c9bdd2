//! `Lock`, `UnlockAndRelock`, `RefreshLock`, `Unlock` and `GetLock`.

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode};
use serde_json::json;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{ITEM_VERSION, LOCK, header, set_header};
use crate::office::document::{Document, LockChange};

/// Collabora's code for a file that has changed in storage. It then asks the person what to do.
const DOCUMENT_CHANGED: u32 = 1010;

/// A value of `X-WOPI-Override` that changes the lock.
#[derive(Clone, Copy)]
pub(super) enum LockCall {
    Lock,
    Refresh,
    Unlock,
}

pub(super) async fn change(
    document: &Document,
    call: LockCall,
    headers: &HeaderMap,
) -> Result<Response, Failure> {
    let name = header(headers, LOCK);
    if name.is_empty() {
        return Err(Failure::new(ErrorCode::BadRequest, "X-WOPI-Lock: name the lock, in ASCII"));
    }
    let change = match (call, header(headers, "x-wopi-oldlock")) {
        (LockCall::Lock, "") => LockChange::Take(name),
        (LockCall::Lock, old) => LockChange::Replace { old, new: name },
        (LockCall::Refresh, _) => LockChange::Replace { old: name, new: name },
        (LockCall::Unlock, _) => LockChange::Release(name),
    };
    match document.change_lock(change).await {
        Ok(file) => Ok([(ITEM_VERSION, file.etag)].into_response()),
        Err(failure) => conflict(document, failure).await,
    }
}

pub(super) async fn get(document: &Document) -> Result<Response, Failure> {
    let lock = document.lock().await?;
    if lock.as_ref().is_some_and(|lock| lock.editor_name.is_empty()) {
        return conflict(document, Failure::new(ErrorCode::Locked, "the file is locked")).await;
    }
    Ok([(LOCK, lock.unwrap_or_default().editor_name)].into_response())
}

/// Answers a failure that a lock or a newer version has caused, and returns any other. The name of
/// the present lock is empty if there is none, or if it is not an editor's.
pub(super) async fn conflict(document: &Document, failure: Failure) -> Result<Response, Failure> {
    let body = match failure.code {
        ErrorCode::Locked | ErrorCode::LockLost => json!({ "Detail": failure.detail }),
        ErrorCode::PreconditionFailed => {
            json!({ "COOLStatusCode": DOCUMENT_CHANGED, "LOOLStatusCode": DOCUMENT_CHANGED })
        }
        _ => return Err(failure),
    };
    let mut response = (StatusCode::CONFLICT, Json(body)).into_response();
    set_header(&mut response, LOCK, &document.lock().await?.unwrap_or_default().editor_name);
    // Collabora shows the reason to the person.
    set_header(&mut response, "x-wopi-lockfailurereason", failure.code.title());
    Ok(response)
}
