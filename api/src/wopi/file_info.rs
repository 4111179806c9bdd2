//! `CheckFileInfo`, which describes the file and what the person may do with it.

use axum::response::Response;
use serde_json::json;
use skep_metadata::state::people::label_of;
use skep_ports::error_code::Failure;

use crate::exchange::wire;
use crate::office::document::Document;
use crate::service::paths::instant;

/// Sends only fields of Microsoft's schema, since its validator may refuse others.
pub(super) async fn answer(document: &Document) -> Result<Response, Failure> {
    let file = document.current().await?;
    let may_write = document.obstacle().await?.is_none();
    let caller = &document.caller;
    let user = caller.view().user(caller.user())?.unwrap_or_default();
    Ok(wire::answer(json!({
        "BaseFileName": file.entry.name,
        "Size": file.size(),
        "Version": file.etag(),
        "LastModifiedTime": time(file.version.created_at),
        // Files have no owner. Collabora would let one remove the others from the document.
        "OwnerId": "skep",
        "UserId": caller.user().to_string().replace('-', ""),
        "UserFriendlyName": label_of(&user),
        "UserCanWrite": may_write,
        "ReadOnly": !may_write,
        "UserCanNotWriteRelative": true,
        "UserCanRename": false,
        "SupportsUpdate": true,
        "SupportsLocks": true,
        "SupportsGetLock": true,
        "SupportsExtendedLockLength": true,
    })))
}

/// Formats a stamp with all six digits of its microseconds. Editors send it back with a save.
pub(super) fn time(stamp: u64) -> String {
    let micros = stamp % 1_000_000;
    format!("{}.{micros:06}Z", instant::show(stamp - micros).trim_end_matches('Z'))
}
