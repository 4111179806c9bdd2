//! Finds the deletions and overwrites in the change feed, for the notice about a mass change.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, ChangeKey, Descending, SumsKey, VersionKey};
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, ChangeKind, ChangeRecord, CredentialKind, EntryKind, EntryPlace, FeedPosition,
    Loss, PeopleAnswer,
};

/// Examines one page of the changes after a position.
pub(super) fn after(state: &dyn ReadState, last: FeedPosition) -> Result<PeopleAnswer, StateError> {
    let mut answer = PeopleAnswer::default();
    let mut reader = LossReader { state, bins: BTreeMap::new() };
    let start = ChangeKey { index: last.index, sub: last.sub };
    for (examined, row) in read::rows_after(state, &[], &start).enumerate() {
        if examined == limits::PAGE_MAX {
            answer.more = true;
            break;
        }
        let (key, change) = row?;
        answer.examined_until = Some(FeedPosition { index: key.index, sub: key.sub });
        answer.losses.extend(reader.loss_of(&change)?);
    }
    Ok(answer)
}

struct LossReader<'a> {
    state: &'a dyn ReadState,
    /// The cached results of [`Self::is_bin`], by folder.
    bins: BTreeMap<Bytes, bool>,
}

impl LossReader<'_> {
    fn loss_of(&mut self, change: &ChangeRecord) -> Result<Option<Loss>, StateError> {
        let kind = change.credential.unwrap_or_default().kind();
        if change.is_arrival || matches!(kind, CredentialKind::Undo | CredentialKind::Editor) {
            return Ok(None);
        }
        let Some(actor) = change.actor.as_ref().filter(|actor| !actor.user.is_empty()) else {
            return Ok(None);
        };
        let place = match (change.kind(), &change.from, &change.to) {
            (ChangeKind::NewVersion, _, Some(place)) | (ChangeKind::Deleted, Some(place), _) => {
                place
            }
            (ChangeKind::Moved, Some(from), Some(to)) if self.is_in_bin(to)? => from,
            _ => return Ok(None),
        };
        let is_in_tree = place.chain.first().is_some_and(|root| root.as_ref() == EntryId::ROOT.0);
        if !is_in_tree || self.is_in_bin(place)? {
            return Ok(None);
        }
        let entry: EntryId = read::stored_id(&change.entry, "an entry id")?;
        let record = read::get(self.state, &ByIdKey { entry })?.unwrap_or_default();
        let files = self.files_lost(entry, change)?;
        Ok((files > 0 && !record.is_bin()).then(|| Loss {
            actor: actor.user.clone(),
            credential: change.credential,
            stamp: change.stamp,
            entry: change.entry.clone(),
            chain: place.chain.clone(),
            files,
            is_foreign: !record.created_by.is_empty() && record.created_by != actor.user,
        }))
    }

    fn files_lost(&self, entry: EntryId, change: &ChangeRecord) -> Result<u64, StateError> {
        if change.entry_kind() == EntryKind::Folder {
            let sums = read::get(self.state, &SumsKey { folder: entry })?;
            return Ok(sums.map_or(0, |sums| sums.files));
        }
        if change.kind() != ChangeKind::NewVersion {
            return Ok(1);
        }
        // Mounts upload a new file by creating it empty and then overwriting it.
        let number = Descending(change.version_number.saturating_sub(1));
        let replaced = read::get(self.state, &VersionKey { entry, number })?;
        Ok(u64::from(replaced.is_none_or(|version| version.size > 0)))
    }

    /// Goes by the folders that were above the place then. `rm -r` recycles them afterwards.
    fn is_in_bin(&mut self, place: &EntryPlace) -> Result<bool, StateError> {
        for folder in &place.chain {
            let known = self.bins.get(folder).copied();
            let is_bin = known.map_or_else(|| self.is_bin(folder), Ok)?;
            self.bins.insert(folder.clone(), is_bin);
            if is_bin {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_bin(&self, folder: &[u8]) -> Result<bool, StateError> {
        let entry: EntryId = read::stored_id(folder, "an entry id")?;
        Ok(read::get(self.state, &ByIdKey { entry })?.as_ref().is_some_and(ByIdRecord::is_bin))
    }
}
