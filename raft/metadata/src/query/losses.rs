//! Finds the deletions and overwrites in the change feed, for the notice about a mass change.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, ChangeKey, CurrentKey, Descending, SumsKey, VersionKey};
use crate::level::Level;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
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
        if files == 0 || record.is_bin() {
            return Ok(None);
        }
        // The cluster has created the entries of a moved home, but their versions have authors.
        let creator = if record.created_by.is_empty() && Level::of(self.state)? >= Level::FIVE {
            self.author_of_lost(entry, &record, change)?
        } else {
            record.created_by
        };
        Ok(Some(Loss {
            actor: actor.user.clone(),
            credential: change.credential,
            stamp: change.stamp,
            entry: change.entry.clone(),
            chain: place.chain.clone(),
            files,
            is_foreign: !creator.is_empty() && creator != actor.user,
        }))
    }

    /// Returns the author of the replaced or deleted version. One file stands for a folder.
    fn author_of_lost(
        &self,
        entry: EntryId,
        record: &ByIdRecord,
        change: &ChangeRecord,
    ) -> Result<Bytes, StateError> {
        let lost = if change.entry_kind() == EntryKind::Folder {
            self.first_file(entry)?
        } else if change.kind() == ChangeKind::NewVersion {
            Some(VersionKey { entry, number: Descending(change.version_number.saturating_sub(1)) })
        } else {
            Some(VersionKey { entry, number: Descending(record.last_version) })
        };
        let version = lost.map(|key| read::get(self.state, &key)).transpose()?.flatten();
        Ok(version.and_then(|version| version.author).unwrap_or_default().user)
    }

    /// Returns the current version of the first file below a folder, within one page of rows.
    fn first_file(&self, folder: EntryId) -> Result<Option<VersionKey>, StateError> {
        let members =
            |folder: EntryId| read::rows::<CurrentKey>(self.state, &[&folder], Direction::Forward);
        let mut rows = members(folder);
        for _ in 0..limits::PAGE_MAX {
            let Some((_, member)) = rows.next().transpose()? else { break };
            let entry: EntryId = read::stored_id(&member.entry, "an entry id")?;
            if member.kind() != EntryKind::Folder {
                return Ok(Some(VersionKey { entry, number: Descending(member.version_number) }));
            } else if self.files_below(entry)? > 0 {
                rows = members(entry);
            }
        }
        Ok(None)
    }

    fn files_below(&self, folder: EntryId) -> Result<u64, StateError> {
        Ok(read::get(self.state, &SumsKey { folder })?.map_or(0, |sums| sums.files))
    }

    fn files_lost(&self, entry: EntryId, change: &ChangeRecord) -> Result<u64, StateError> {
        if change.entry_kind() == EntryKind::Folder {
            return self.files_below(entry);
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
