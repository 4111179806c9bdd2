//! PROPFIND for the visitors of a public link.

use axum::response::Response;
use bytes::Bytes;
use http::request::Parts;
use skep_metadata::state::rights::bits;
use skep_ports::error_code::Failure;

use super::{ListedEntry, PropertyWriter, open_folder};
use crate::app::visit::Visit;
use crate::service::files::tree::StatRequest;
use crate::service::paths::user_path::UserPath;

/// Lists an entry of a link. A drop box (a link that allows only uploads) looks like an empty
/// folder.
pub(crate) async fn propfind(
    visit: &Visit,
    path: &UserPath,
    parts: &Parts,
    body: Bytes,
) -> Result<Response, Failure> {
    let (caller, service) = (&visit.caller, visit.caller.service());
    let writer = PropertyWriter::of(caller, parts, body).await?;
    if !visit.link.allows(bits::READ) && path.below().is_empty() {
        return Ok(writer.respond(vec![ListedEntry::folder(UserPath::default())], None));
    }
    let entry = service.stat(caller.at(path)?, StatRequest::default(), caller.context()).await?;
    let folder =
        if writer.depth.has_members() { open_folder(caller, path, false).await? } else { None };
    Ok(writer.respond(vec![ListedEntry::of(path.clone(), entry)], folder))
}
