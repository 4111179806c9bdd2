//! All of a person's recycle bins as one folder, `trash`, in which each item is named by its id.
//!
//! Invariant: nothing outside a bin is deleted, even if the app's listing is outdated.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::{ErrorCode, Failure};

use super::HistoryRequest;
use crate::auth::rights::{WriteTree, if_allowed};
use crate::dav::propfind::history::{Deletion, HistoryItem, HistoryListing};
use crate::dav::transfer::marked_as_skipping;
use crate::exchange::conditions;
use crate::request::app_call::HistoryCall;
use crate::service::files::listing::ListRequest;
use crate::service::files::tree::{
    DeleteRequest, StatRequest, entry_id, is_folder, parse_entry_id,
};
use crate::service::history::bins::{BinContents, BinItem, bins_of, find_item};
use crate::service::paths::user_path::UserPath;
use crate::service::scan_turns::ScanKind;
use crate::service::sync_folder::SyncFolder;

pub(super) async fn serve(
    request: &HistoryRequest<'_>,
    call: HistoryCall,
) -> Result<Response, Failure> {
    if request.address.slug() != Some("trash") {
        return Err(request.missing());
    }
    let Some((id, inside)) = request.address.below().split_first() else {
        return match call {
            HistoryCall::List => list_all(request).await,
            HistoryCall::Delete => empty(request).await,
            _ => Err(Failure::new(ErrorCode::MethodNotAllowed, "name an item of the bin")),
        };
    };
    let id = parse_entry_id(id).map_err(|_malformed| request.missing())?;
    let (top, item) = Box::pin(find_item(&request.caller, id)).await?;
    let path = top.descendant(inside)?;
    let caller = request.caller_at(request.parts.method.as_str(), &path)?;
    let service = caller.service();
    let context = caller.context();
    match call {
        HistoryCall::List => list_inside(request, &path, &item, inside).await,
        HistoryCall::Download => request.download(&path, None).await,
        HistoryCall::Restore => {
            let expected = if inside.is_empty() { item.uuid.as_str() } else { "" };
            let find = |path| caller.place(path).ok();
            let from =
                service.find_recycled(caller.at(&path)?, expected, None, find, context).await?;
            let to = caller.at::<WriteTree>(&from.destination)?;
            service.restore_recycled(from, to, &context.in_one_step()).await?;
            Ok(StatusCode::CREATED.into_response())
        }
        HistoryCall::Delete => {
            let mut condition = conditions::for_change(&request.parts.headers)?;
            if inside.is_empty() {
                condition.get_or_insert_default().entry = id.0.to_vec().into();
            }
            // The state machine makes the deletion permanent if the entry is in a bin.
            let wanted = DeleteRequest { permanently: false, condition };
            service.delete(caller.at(&path)?, wanted, context).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
    }
}

/// Reads all bins. The protocol cannot mark a listing as partial, so none may be unavailable.
async fn all_bins(request: &HistoryRequest<'_>) -> Result<Vec<BinContents>, Failure> {
    let caller = request.caller_at(request.parts.method.as_str(), &UserPath::default())?;
    let (caller, _turn) = caller.in_turn(ScanKind::Bins).await?;
    let bins = Box::pin(bins_of(&caller)).await?;
    match bins.iter().find(|bin| bin.is_offline) {
        Some(bin) => Err(Failure::new(ErrorCode::Unavailable, "try again").at(&bin.path)),
        None => Ok(bins),
    }
}

async fn list_all(request: &HistoryRequest<'_>) -> Result<Response, Failure> {
    let HistoryRequest { caller, address, .. } = request;
    let folder = SyncFolder::of(caller).await?;
    let mut listing = HistoryListing::new(caller, HistoryItem::list_at(address.clone()));
    for bin in all_bins(request).await? {
        if if_allowed(request.caller_at("PROPFIND", &bin.path.parse()?))?.is_none() {
            continue;
        }
        for item in bin.items {
            let from = origin(&folder, &item);
            listing.add(HistoryItem {
                address: address.child(&item.uuid)?,
                name: from.rsplit('/').next().unwrap_or_default().to_owned(),
                is_folder: item.is_folder,
                size: item.size,
                etag: item.etag,
                time: item.deleted_at,
                deletion: Some(Deletion { id: parse_entry_id(&item.uuid)?, from }),
            })?;
        }
    }
    listing.respond(caller, request.parts, request.xml.clone()).await
}

/// Lists a deleted item, or what has the names `inside` below it.
async fn list_inside(
    request: &HistoryRequest<'_>,
    path: &UserPath,
    item: &BinItem,
    inside: &[String],
) -> Result<Response, Failure> {
    let caller = &request.caller.continued();
    let service = caller.service();
    let top = origin(&SyncFolder::of(caller).await?, item);
    let from = [&[top][..], inside].concat().join("/");
    let describe = |address: UserPath, from: String, entry: &Entry| HistoryItem {
        address,
        name: from.rsplit('/').next().unwrap_or_default().to_owned(),
        is_folder: is_folder(entry),
        size: entry.size,
        etag: entry.etag.clone(),
        time: item.deleted_at,
        deletion: Some(Deletion { id: entry_id(entry), from }),
    };
    let entry = service.stat(caller.at(path)?, StatRequest::default(), caller.context()).await?;
    let itself = describe(request.address.clone(), from.clone(), &entry);
    let mut listing = HistoryListing::new(caller, itself);
    if is_folder(&entry) {
        let mut folder =
            service.open_folder(caller.at(path)?, ListRequest::default(), caller.context()).await?;
        while let Some(page) = folder.next_page().await? {
            for member in page {
                let address = request.address.child(&member.name)?;
                listing.add(describe(address, format!("{from}/{}", member.name), &member))?;
            }
        }
    }
    listing.respond(caller, request.parts, request.xml.clone()).await
}

/// Returns an item's former path in the sync folder, or its name if that is not known.
fn origin(folder: &SyncFolder, item: &BinItem) -> String {
    let known = item.deleted_from.parse::<UserPath>().ok().filter(|it| !it.below().is_empty());
    known.map_or_else(|| item.name.clone(), |path| folder.shown(&path).to_string())
}

/// Empties the bins of the personal files. An app does not warn that the others hold what
/// colleagues have deleted.
async fn empty(request: &HistoryRequest<'_>) -> Result<Response, Failure> {
    let mut has_skipped = false;
    for bin in all_bins(request).await? {
        let path: UserPath = bin.path.parse()?;
        if request.caller.place(path.clone())?.home().is_none() {
            has_skipped = true;
            continue;
        }
        let caller = request.caller_at("DELETE", &path)?;
        caller
            .service()
            .delete(caller.at(&path)?, DeleteRequest::default(), caller.context())
            .await?;
    }
    let response = StatusCode::NO_CONTENT.into_response();
    Ok(if has_skipped { marked_as_skipping(response) } else { response })
}
