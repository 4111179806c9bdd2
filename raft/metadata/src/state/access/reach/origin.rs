//! Records the *origin* of an entry in a recycle bin: the folders that it was deleted from, whose
//! access restrictions still apply to it.
//!
//! Invariant: these restrictions apply however the entry got into the bin: by being deleted, moved
//! or renamed, or by a restore.
//!
//! An entry that has been in several places has a *chain* of folders for each. They are stored in
//! one list, separated by empty ids. Every chain restricts the entry by itself, so a grant in one
//! cannot give back what another withholds.

mod level1;

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::{EntryId, Stamp};

pub(crate) use level1::inherit_from;

use super::BIN;
use crate::keys::{ByIdKey, HistoryKey, RecycledKey, TerminatedName};
use crate::state::files::path::{self, Located};
use crate::state::files::tree;
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{ByIdRecord, FolderSums, HistoryRecord, RejectionCode};

/// The place and time from which an entry came into a bin.
#[derive(Default)]
pub(crate) struct BinOrigin {
    folders: Vec<Bytes>,
    /// The path that it had before it entered any bin.
    path: String,
    /// The stamp at which the entry, or the one that it was restored from, was deleted. It is 0 if
    /// neither was deleted.
    deleted_at: u64,
    /// The stamp from which its time in the bin counts, or 0 if it never expires.
    recycled_at: u64,
}

impl BinOrigin {
    /// Reads the origin of an entry that is about to enter `bin`. If it comes from a bin, this
    /// includes the folders that it was first deleted from.
    pub(crate) fn of(
        transaction: &Transaction<'_>,
        entry: EntryId,
        bin: &Located,
    ) -> Result<Self, Stop> {
        let mut origin = Self { path: original_path(transaction, entry)?, ..Self::default() };
        if origin.path.len() > limits::ORIGIN_PATH_BYTES_MAX {
            let detail =
                "its path is too long for a recycle bin; move it up or delete it permanently";
            return Err(refuse(RejectionCode::LimitReached, detail));
        }
        let mut next = Some(entry);
        while let Some(here) = next.filter(|here| !bin.is_within(*here)) {
            let record = transaction.get(&ByIdKey { entry: here })?.unwrap_or_default();
            origin.folders.extend((here != entry).then(|| tree::bytes_of(here)));
            let former = record.places().origin().folders;
            origin.folders.extend(former.iter().rev().cloned());
            origin.folders.extend((!former.is_empty()).then(Bytes::new));
            origin.recycled_at = origin.recycled_at.max(record.recycled_at);
            if origin.deleted_at == 0 {
                origin.deleted_at = record.deleted_at;
            }
            next = EntryId::try_from(record.parent.as_ref()).ok();
        }
        origin.folders.reverse();
        origin.folders = joined([], &origin.folders)?;
        Ok(origin)
    }

    /// Adds the folders that the entry, or a predecessor, had been deleted from when it last had
    /// this name in this bin, and takes that time. A restore brings it back from wherever it has
    /// been since.
    pub(crate) fn with_former(
        mut self,
        transaction: &Transaction<'_>,
        member: &Located,
    ) -> Result<Self, Stop> {
        let former = former_origins(transaction, member)?;
        let times = former.iter().map(|then| then.deleted_at).chain([self.deleted_at]);
        self.deleted_at = times.filter(|time| *time != 0).min().unwrap_or(0);
        self.folders = joined(former.iter().map(|then| &then.recycled_from[..]), &self.folders)?;
        Ok(self)
    }

    /// Counts the entry's time in a bin from `stamp`, if it expires at all. It may have gained
    /// members in a folder that is only named like a bin.
    pub(crate) fn expiring_from(self, stamp: u64) -> Self {
        Self { recycled_at: if self.recycled_at == 0 { 0 } else { stamp }, ..self }
    }

    /// Records that the entry is deleted at `stamp`. If it comes from another bin, it keeps the
    /// time of its first deletion, so that younger shares still do not see it.
    pub(crate) fn deleted_at(self, stamp: u64) -> Self {
        let deleted_at = if self.deleted_at == 0 { stamp } else { self.deleted_at };
        Self { deleted_at, recycled_at: stamp, ..self }
    }

    /// Stores the origin with an entry that has just entered its bin.
    pub(crate) fn store(
        mut self,
        transaction: &mut Transaction<'_>,
        member: &Located,
    ) -> Result<(), StateError> {
        if !self.folders.is_empty() {
            mark(transaction, &member.chain)?;
        }
        if self.recycled_at == 0 && transaction.follows(PastRule::BINS_DATE_MEMBERS) {
            self.recycled_at = transaction.stamp();
        }
        if self.recycled_at != 0 {
            transaction
                .put(&RecycledKey { since: Stamp(self.recycled_at), entry: member.entry }, &());
        }
        let (key, mut record) = tree::by_id(transaction, member.entry)?;
        if self.deleted_at == transaction.stamp()
            && transaction.follows(PastRule::BINS_DATE_MEMBERS)
        {
            record.deleted_by.clone_from(&transaction.actor().login);
        } else if self.deleted_at != record.deleted_at {
            record.deleted_by.clear();
        }
        record.places_mut().set_origin(self.folders, self.path);
        (record.recycled_at, record.deleted_at) = (self.recycled_at, self.deleted_at);
        transaction.put(&key, &record);
        Ok(())
    }
}

/// Returns the chains of `earlier` origins followed by those of `latest`, each of them once.
fn joined<'a>(
    earlier: impl IntoIterator<Item = &'a [Bytes]>,
    latest: &'a [Bytes],
) -> Result<Vec<Bytes>, Stop> {
    let origins = earlier.into_iter().chain([latest]);
    let mut chains: Vec<&[Bytes]> = origins.flat_map(|it| it.split(Bytes::is_empty)).collect();
    let mut known = BTreeSet::new();
    chains.reverse();
    chains.retain(|chain| !chain.is_empty() && known.insert(*chain));
    chains.reverse();
    let folders = chains.join(&Bytes::new());
    if folders.len() > limits::ORIGIN_FOLDERS_MAX { Err(too_many_bins()) } else { Ok(folders) }
}

fn too_many_bins() -> Stop {
    refuse(RejectionCode::LimitReached, "it was in too many bins; delete it permanently")
}

/// Returns the history rows in which an entry of the member's lineage had its name, in its bin or
/// in one that this bin has replaced.
fn former_origins(
    transaction: &Transaction<'_>,
    member: &Located,
) -> Result<Vec<HistoryRecord>, Stop> {
    let Some((bin, name)) = &member.place else { return Ok(Vec::new()) };
    let (state, name) = (transaction.state(), TerminatedName(name.clone()));
    let mut found = Vec::new();
    for row in lineage::relatives(state, *bin) {
        for row in read::rows::<HistoryKey>(state, &[&row?.0.entry, &name], Direction::Forward) {
            let (_, then) = row?;
            let was = then.was.as_ref().map(|was| &was.entry);
            if was.is_some_and(|was| lineage::are_related(was, &member.entry.0)) {
                if found.len() == limits::ORIGINS_MERGED_MAX {
                    return Err(too_many_bins());
                }
                found.push(then);
            }
        }
    }
    Ok(found)
}

/// Returns an entry's path in the datasource, or the one that it had before it entered a bin.
fn original_path(transaction: &Transaction<'_>, entry: EntryId) -> Result<String, StateError> {
    let (mut names, mut here) = (Vec::new(), entry);
    let start = loop {
        let record = transaction.get(&ByIdKey { entry: here })?.unwrap_or_default();
        let before_bin = record.places().origin().path;
        match EntryId::try_from(record.parent.as_ref()) {
            Ok(parent) if before_bin.is_empty() => here = parent,
            Ok(_) | Err(_) => break before_bin.to_owned(),
        }
        names.push(record.name);
    };
    names.push(start);
    names.reverse();
    Ok(names.join("/"))
}

/// Adds `file` and its ancestors to the origin of `deleted`, so that their restrictions also apply
/// to it. This is needed when `deleted` has just been removed because its content became a new
/// version of `file`.
pub(crate) fn add(
    transaction: &mut Transaction<'_>,
    deleted: &Located,
    file: &Located,
) -> Result<(), Stop> {
    let (key, mut record) = tree::by_id(transaction, deleted.entry)?;
    let in_bin = path::locate(transaction.state(), deleted.entry)?;
    let place = in_bin.as_ref().unwrap_or(deleted);
    let added = file.chain_with_self().into_iter().filter(|entry| !place.is_within(*entry));
    let added: Vec<Bytes> = added.map(tree::bytes_of).collect();
    let origin = record.places().origin();
    let (folders, path) = (joined([&added[..]], origin.folders)?, origin.path.to_owned());
    record.places_mut().set_origin(folders, path);
    if in_bin.is_some() && transaction.follows(PastRule::ORIGINS_KEEP_PATHS) {
        remember_path(transaction, &mut record, file.entry)?;
    }
    transaction.put(&key, &record);
    Ok(in_bin.map_or(Ok(()), |in_bin| mark(transaction, &in_bin.chain))?)
}

/// Stores the path of a file in an origin, because its own record may be pruned first.
fn remember_path(
    transaction: &Transaction<'_>,
    record: &mut ByIdRecord,
    file: EntryId,
) -> Result<(), Stop> {
    let origin = record.places().origin();
    let mut saved_into = origin.saved_into.to_vec();
    saved_into.retain(|saved| !saved.starts_with(&file.0));
    // The files of earlier origins matter only to the bin's past, and stay while there is room.
    if saved_into.len() >= limits::ORIGIN_FILES_MAX {
        let ids = || origin.folders.iter().filter(|id| !id.is_empty());
        saved_into.retain(|saved| ids().any(|id| saved.starts_with(id)));
    }
    if saved_into.len() >= limits::ORIGIN_FILES_MAX {
        return Err(too_many_bins());
    }
    let path = original_path(transaction, file)?;
    saved_into.push([file.0.as_slice(), path.as_bytes()].concat().into());
    record.places_mut().set_saved_into(saved_into);
    Ok(())
}

/// Returns true if a folder is named like a recycle bin. A bin that was itself recycled may have a
/// number appended to its name.
pub(crate) fn may_be_bin(folder: &Located) -> bool {
    folder.current.can_be_bin() && folder.place.as_ref().is_some_and(|(_, name)| is_bin_name(name))
}

/// Like [`may_be_bin`], for a folder's name.
pub(crate) fn is_bin_name(name: &str) -> bool {
    name.strip_prefix(BIN).is_some_and(|rest| rest.is_empty() || rest.starts_with(" ("))
}

/// Lets an entry expire if it was created in a bin.
pub(crate) fn inherit(
    transaction: &mut Transaction<'_>,
    folder: &Located,
    member: &Located,
) -> Result<(), Stop> {
    if !transaction.follows(PastRule::RESTORES_KEEP_IDS) {
        level1::inherit(transaction, folder, member)?;
    } else if may_be_bin(folder) {
        BinOrigin::default().store(transaction, member)?;
    }
    Ok(())
}

/// Returns false if no entry below `folder` has an origin.
pub(crate) fn may_be_below(
    transaction: &Transaction<'_>,
    folder: EntryId,
) -> Result<bool, StateError> {
    Ok(transaction.sums(folder)?.is_some_and(|sums| sums.may_hold_recycled))
}

/// Sets `may_hold_recycled` on the folders above an entry that has an origin.
pub(crate) fn mark(transaction: &mut Transaction<'_>, chain: &[EntryId]) -> Result<(), StateError> {
    for folder in chain {
        let sums = transaction.sums(*folder)?.unwrap_or_default();
        transaction.set_sums(*folder, FolderSums { may_hold_recycled: true, ..sums });
    }
    Ok(())
}
