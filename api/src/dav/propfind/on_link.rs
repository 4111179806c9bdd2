//! PROPFIND for the visitors of a public link.

use std::collections::BTreeSet;

use axum::response::Response;
use bytes::Bytes;
use http::HeaderMap;
use skep_metadata::state::rights::bits;

use super::{
    ListedEntry, ListingLocks, MultistatusStream, PropertySelection, PropertyWriter, has_members,
    open_folder, refuse_infinity,
};
use crate::app::visit::Visit;
use crate::dav::xml;
use crate::error_code::Failure;
use crate::service::files::tree::StatRequest;
use crate::service::paths::user_path::UserPath;

/// Lists an entry of a link. A drop box (a link that allows only uploads) looks like an empty
/// folder.
pub(crate) async fn propfind(
    visit: &Visit,
    path: &UserPath,
    headers: &HeaderMap,
    body: Bytes,
) -> Result<Response, Failure> {
    let Some(with_members) = has_members(headers)? else { return Ok(refuse_infinity()) };
    let selection = if body.is_empty() {
        PropertySelection::All(BTreeSet::new())
    } else {
        xml::read(body, PropertySelection::of).await?
    };
    let (caller, service) = (&visit.caller, visit.caller.service());
    let (locks, now_micros) = (ListingLocks::default(), service.now_micros());
    let writer = PropertyWriter { selection, locks, usage: None, now_micros };
    let mut listing = if visit.link.allows(bits::READ) || !path.below().is_empty() {
        let entry =
            service.stat(caller.at(path)?, StatRequest::default(), caller.context()).await?;
        let folder = if with_members { open_folder(caller, path, false).await? } else { None };
        let itself = vec![ListedEntry::of(path.clone(), entry)];
        MultistatusStream::new(writer, itself, folder.map(|folder| (folder, path.clone())))
    } else {
        MultistatusStream::new(writer, vec![ListedEntry::folder(String::new())], None)
    };
    listing.link_hash = Some(visit.link.address.clone());
    Ok(listing.into_response())
}

/// Rewrites an item's URL from `/dav/<slug>/` to the link's URL, if a link is given.
pub(super) fn mounted(item: ListedEntry, link_hash: Option<&str>) -> ListedEntry {
    let Some(hash) = link_hash else { return item };
    let below = item.href.splitn(4, '/').nth(3).unwrap_or_default();
    let href = format!("/public/{hash}/dav/{below}");
    ListedEntry { href, ..item }
}
