//! Tells a datasource which restricted entries a command deletes and which ones the
//! steps of a batch may succeed. Only the system group knows what is restricted.
//!
//! Invariant: a cluster without restrictions asks nothing here.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::batch_step::What as Step;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    EntryPath, KeyCommand, LeavingQuery, MoveEntry, Restrictions, TreeBatch, answer, key_command,
    query,
};
use skep_ports::error_code::Failure;

use super::saves;
use super::tree::{entry_id, is_folder};
use crate::request::context::RequestContext;
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::{Service, required};

/// Returns the path of a command that makes a new entry if the path is free.
pub(super) fn created_by(what: &What) -> Option<&EntryPath> {
    match what {
        What::PutFile(put) => put.path.as_ref(),
        What::CreateFolder(folder) => folder.path.as_ref(),
        What::SetLock(lock) => lock.path.as_ref(),
        What::CopyEntry(copy) => copy.to.as_ref(),
        What::UseVersion(used) => used.path.as_ref(),
        What::Key(KeyCommand { what: Some(key_command::What::PutFolder(put)) }) => {
            put.create.as_ref().and_then(|folder| folder.path.as_ref())
        }
        _ => None,
    }
}

/// Returns true if a command may put an entry at a free path, or asks what that would need.
pub(super) fn fills_path(what: &What) -> bool {
    let fills = |step: &Step| match step {
        Step::HoldsStill(check) => !check.arriving.is_empty(),
        _ => filled_by(step).is_some(),
    };
    created_by(what).is_some() || matches!(what, What::MoveEntry(_)) || steps(what).any(fills)
}

/// Adds to `sent` what a command needs in order to leave closed names, and a batch to inherit.
pub(super) async fn complete(
    service: &Service,
    place: &Place,
    what: &What,
    sent: &mut Restrictions,
    context: &RequestContext,
) -> Result<(), Failure> {
    if !rights::has_restricted_entries(&service.metadata().system_stale())? {
        return Ok(());
    }
    if sent.inherits && matches!(what, What::Batch(_)) {
        add_predecessors(service, place, what, sent, context).await?;
    }
    let deleted: Vec<EntryPath> = deleted_by(what).into_iter().flatten().cloned().collect();
    let found = service.entries_at(place, &deleted, context).await?;
    let view = service.metadata().system_stale();
    let mut folders = Vec::new();
    for entry in found.into_iter().flatten() {
        if rights::is_restricted(&view, &entry.entry)? {
            sent.leaving.push(entry.entry.clone());
        }
        let is_empty = entry.sums.is_some_and(|sums| sums.files == 0 && sums.folders == 0);
        if is_folder(&entry) && !is_empty {
            folders.push(entry.entry);
        }
    }
    if !folders.is_empty() {
        let restricted = rights::restrictions(&view)?.entries;
        let asked = query::What::Leaving(LeavingQuery { folders, restricted });
        let below = match service.query_as_cluster(place.datasource(), asked).await?.what {
            Some(answer::What::Leaving(below)) => below,
            _ => return required(None, "restricted members"),
        };
        sent.leaving.extend(below.leaving);
        sent.anchors = below.anchors;
    }
    sent.leaving.sort_unstable();
    sent.leaving.dedup();
    Ok(())
}

/// Names the restrictions that the steps of a batch may inherit or must not give up.
async fn add_predecessors(
    service: &Service,
    place: &Place,
    what: &What,
    sent: &mut Restrictions,
    context: &RequestContext,
) -> Result<(), Failure> {
    let mut needs_all = has_dependent_step(what);
    let mut candidates: BTreeSet<Bytes> = steps(what).filter_map(chosen_id).cloned().collect();
    let sources = steps(what).filter_map(|step| moved_by(step)?.from.as_ref());
    let paths: Vec<EntryPath> = steps(what).filter_map(filled_by).chain(sources).cloned().collect();
    let view = service.metadata().system_stale();
    let has_moves = steps(what).any(|step| moved_by(step).is_some());
    for some in paths.chunks(PAGE_MAX / 4) {
        for found in saves::locate(service, place, some.to_vec(), context).await? {
            needs_all |= found.had_folder;
            candidates.extend(found.path_predecessors);
            let Some(entry) = found.entry.filter(|_| has_moves) else { continue };
            // Neither a share nor a folder's grant would follow its entry to a new id.
            if view.is_root(place.datasource(), entry_id(&entry))?
                || is_folder(&entry) && !rights::grants_opening(&view, &entry.entry)?.is_empty()
            {
                sent.shared.push(entry.entry.clone());
            }
            candidates.insert(entry.entry);
        }
    }
    let mut restricted = if needs_all { rights::restrictions(&view)?.entries } else { Vec::new() };
    for entry in candidates.iter().filter(|id| !needs_all && !id.is_empty()) {
        restricted.extend(rights::restricted_relative(&view, entry)?);
    }
    sent.dates.extend(rights::restriction_dates(&view, &restricted)?);
    Ok(())
}

/// Returns true if a step fills a path that an earlier one has changed by a move or a deletion. A
/// lookup before the batch does not show what that path passes on.
fn has_dependent_step(what: &What) -> bool {
    let mut changed: BTreeSet<(&[u8], &[String])> = BTreeSet::new();
    for step in steps(what) {
        let ends = moved_by(step).into_iter().flat_map(|it| [&it.from, &it.to]).flatten();
        let is_below = |path: &EntryPath| {
            let mut above = (0..=path.names.len()).filter_map(|count| path.names.get(..count));
            above.any(|names| changed.contains(&(&path.base[..], names)))
        };
        if ends.clone().chain(filled_by(step)).any(is_below) {
            return true;
        }
        let deleted =
            if let Step::DeleteEntry(delete) = step { delete.path.as_ref() } else { None };
        let left = ends.chain(deleted);
        changed.extend(left.map(|path| (&path.base[..], path.names.as_slice())));
    }
    false
}

/// Returns the paths of the entries that a command may delete or replace.
fn deleted_by(what: &What) -> Vec<Option<&EntryPath>> {
    match what {
        What::DeleteEntry(delete) => vec![delete.path.as_ref()],
        What::MoveEntry(moved) => deleted_by_move(moved),
        What::CopyEntry(copy) if copy.overwrite => vec![copy.to.as_ref()],
        What::Key(KeyCommand { what: Some(key_command::What::Remove(remove)) }) => {
            remove.delete.iter().map(|delete| delete.path.as_ref()).collect()
        }
        _ => steps(what)
            .flat_map(|step| match step {
                Step::DeleteEntry(delete) => vec![delete.path.as_ref()],
                _ => moved_by(step).map(deleted_by_move).unwrap_or_default(),
            })
            .collect(),
    }
}

fn deleted_by_move(moved: &MoveEntry) -> Vec<Option<&EntryPath>> {
    let enters_bin = moved.bound_for_bin
        || moved.to.iter().flat_map(|to| &to.names).any(|name| name.starts_with(RECYCLE_BIN));
    vec![moved.from.as_ref().filter(|_| enters_bin), moved.to.as_ref().filter(|_| moved.overwrite)]
}

fn steps(what: &What) -> impl Iterator<Item = &Step> {
    let all = if let What::Batch(TreeBatch { steps }) = what { steps.as_slice() } else { &[] };
    all.iter().filter_map(|step| step.what.as_ref())
}

fn moved_by(step: &Step) -> Option<&MoveEntry> {
    if let Step::MoveEntry(moved) = step { Some(moved) } else { None }
}

fn filled_by(step: &Step) -> Option<&EntryPath> {
    match step {
        Step::PutFile(put) => put.path.as_ref(),
        Step::CreateFolder(folder) => folder.path.as_ref(),
        Step::UseVersion(used) => used.path.as_ref(),
        _ => moved_by(step).and_then(|moved| moved.to.as_ref()),
    }
}

/// Returns the id that a copy from the past gives its new entry, which may be of a lineage.
fn chosen_id(step: &Step) -> Option<&Bytes> {
    match step {
        Step::CreateFolder(folder) => Some(&folder.entry),
        Step::UseVersion(used) => Some(&used.entry),
        _ => None,
    }
}
