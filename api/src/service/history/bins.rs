//! Collects the items of all recycle bins that a person can open. Each root of a workspace or cell
//! has a bin of its own.
//!
//! Invariant: a bin that was not read in full says so, and never looks empty.

use std::collections::BTreeSet;

use serde::Serialize;
use skep_metadata::wire::meta::v1::{Entry, LocateAnswer, LocateManyQuery, answer, query};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::recycle::{NOTE, path_of_note};
use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteTree};
use crate::limits;
use crate::service::collected_size::CollectedSize;
use crate::service::files::listing::ListRequest;
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::paths::by_id::{place_of_uuid, readable_roots};
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::paths::user_path::UserPath;
use crate::service::people::outsiders::Outsiders;
use crate::service::required;

/// A recycle bin that has items, or that could not be read.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBin)]
pub(crate) struct BinContents {
    pub(crate) path: String,
    can_edit: bool,
    /// False if the bin has more items than are listed, or its datasource does not answer.
    is_complete: bool,
    #[serde(skip)]
    pub(crate) is_offline: bool,
    /// The time after which items are deleted permanently, or 0 for never.
    kept_seconds: u64,
    pub(crate) items: Vec<BinItem>,
}

/// A deleted file or folder.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBinItem)]
pub(crate) struct BinItem {
    pub(crate) uuid: String,
    pub(crate) name: String,
    pub(crate) is_folder: bool,
    pub(crate) size: u64,
    pub(crate) etag: String,
    /// The path from which it was deleted. Empty if that is not known.
    pub(crate) deleted_from: String,
    /// The time in Unix seconds.
    pub(crate) deleted_at: u64,
    /// The login. Empty if it is not known.
    deleted_by: String,
}

/// Returns the caller's bins. An item that several shares show appears once, where the caller can
/// restore it.
pub(crate) async fn bins_of(caller: &Caller) -> Result<Vec<BinContents>, Failure> {
    let (mut bins, mut seen, mut offline) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    let mut size = caller.service().collected_size();
    for root in roots_with_bins(caller)? {
        let place = root.with_path(root.path().child(RECYCLE_BIN)?);
        let datasource = caller.view().datasource(place.datasource())?.unwrap_or_default();
        let mut bin = BinContents {
            path: place.path().to_string(),
            can_edit: caller.may::<WriteTree>(&place),
            kept_seconds: datasource.recycle_seconds,
            ..BinContents::default()
        };
        let limit = if seen.len() < limits::BINS_ITEMS_SHOWN { limits::BIN_ITEMS_SHOWN } else { 0 };
        if !offline.contains(&place.datasource()) {
            match bin.read(&caller.continued(), &place, limit, &mut size).await {
                Ok(()) => {}
                Err(failure) if is_absent(&failure) => continue,
                Err(failure) if failure.code == ErrorCode::Unavailable => {
                    offline.insert(place.datasource());
                }
                Err(failure) => return Err(failure),
            }
        }
        bin.is_offline = offline.contains(&place.datasource());
        bin.items.retain(|item| seen.insert(item.uuid.clone()));
        if !bin.is_complete || !bin.items.is_empty() {
            bins.push(bin);
        }
    }
    Ok(bins)
}

/// Returns the roots that can have a bin, with the writable ones first.
fn roots_with_bins(caller: &Caller) -> Result<Vec<Place>, Failure> {
    let mut roots = readable_roots(caller)?;
    roots.retain(|root| !root.root_record().is_file);
    roots.sort_by_cached_key(|root| !caller.may::<WriteTree>(root));
    Ok(roots)
}

/// Finds an item at the path under which [`bins_of`] lists it. An entry that is not directly in a
/// bin is not found.
pub(crate) async fn find_item(
    caller: &Caller,
    id: EntryId,
) -> Result<(UserPath, BinItem), Failure> {
    let missing = || Failure::not_found(&id.to_string());
    let seen = place_of_uuid(caller, id).await?;
    let name = seen.name().ok_or_else(missing)?;
    for root in roots_with_bins(caller)? {
        if root.datasource() != seen.datasource() {
            continue;
        }
        let bin = root.with_path(root.path().child(RECYCLE_BIN)?);
        let path = bin.path().child(name)?;
        let found = entry_at(caller, bin.with_path(path.clone())).await?;
        if let Some(entry) = found.filter(|entry| entry_id(entry) == id)
            && entry_at(caller, bin.clone()).await?.is_some_and(|folder| folder.is_bin())
        {
            let located = locate(caller, &bin, std::slice::from_ref(&entry)).await?.pop();
            return Ok((path, item_of(caller, &bin, entry, located.unwrap_or_default())));
        }
    }
    Err(missing())
}

async fn entry_at(caller: &Caller, place: Place) -> Result<Option<Entry>, Failure> {
    let mut proof = caller.authorize::<ReadTree, _>(place)?;
    let wanted = StatRequest { with_meta: true };
    match caller.service().stat_if_exists(&mut proof, wanted, &caller.context().continued()).await {
        Err(failure) if is_absent(&failure) => Ok(None),
        other => other,
    }
}

fn is_absent(failure: &Failure) -> bool {
    use ErrorCode::{Forbidden, NotAFolder, NotFound, ParentNotFound};
    matches!(failure.code, NotFound | ParentNotFound | NotAFolder | Forbidden)
}

impl BinContents {
    async fn read(
        &mut self,
        caller: &Caller,
        bin: &Place,
        limit: u32,
        size: &mut CollectedSize,
    ) -> Result<(), Failure> {
        let wanted = ListRequest {
            limit: Some(limit),
            with_meta: true,
            count_total: true,
            ..ListRequest::default()
        };
        let proof = caller.authorize(bin.clone())?;
        let mut reader = caller.service().open_folder(proof, wanted, caller.context()).await?;
        if !reader.folder.is_bin() {
            self.is_complete = true;
            return Ok(());
        }
        while let Some(page) = reader.next_page().await? {
            let located = locate(caller, bin, &page).await?;
            for (entry, found) in page.into_iter().zip(located) {
                size.add_entry(&entry, &[])?;
                self.items.push(item_of(caller, bin, entry, found));
            }
        }
        self.is_complete = reader.total <= u64::from(limit);
        Ok(())
    }
}

async fn locate(
    caller: &Caller,
    bin: &Place,
    page: &[Entry],
) -> Result<Vec<LocateAnswer>, Failure> {
    let path_of = |entry: &Entry| {
        let mut path = bin.entry();
        path.names.push(entry.name.clone());
        path
    };
    let paths = page.iter().map(path_of).collect();
    let wanted = LocateManyQuery { paths, without_names: true, ..LocateManyQuery::default() };
    let mut proof = caller.authorize::<ReadTree, _>(bin.clone())?;
    let context = caller.context().continued();
    match caller.service().ask(&mut proof, query::What::LocateMany(wanted), &context).await? {
        answer::What::LocateMany(mut located) => {
            let mut outsiders = Outsiders::of(caller.view(), caller.who())?;
            for found in &mut located.found {
                outsiders.conceal(&mut found.deleted_by)?;
            }
            Ok(located.found)
        }
        _ => required(None, "entries"),
    }
}

fn item_of(caller: &Caller, bin: &Place, entry: Entry, found: LocateAnswer) -> BinItem {
    let note = entry.meta.iter().find(|note| note.namespace == NOTE);
    let note = note.and_then(|note| serde_json::from_str::<String>(&note.json).ok());
    let from = note.and_then(|note| path_of_note(bin, &note, |path| caller.place(path).ok()).ok());
    let deleted_at = if found.recycled_at == 0 { entry.changed_at } else { found.recycled_at };
    BinItem {
        uuid: entry_id(&entry).to_string(),
        is_folder: is_folder(&entry),
        name: entry.name,
        size: entry.size,
        etag: entry.etag,
        deleted_from: from.map(|path| path.to_string()).unwrap_or_default(),
        deleted_at: deleted_at / 1_000_000,
        deleted_by: found.deleted_by,
    }
}
