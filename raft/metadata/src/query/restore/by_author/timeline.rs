//! Follows one entry through the feed, which has no index by entry. A history row has the stamps
//! of the changes before and after it, and stamps grow along the feed, so a search finds both.

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use super::rewinding::EntryShape;
use crate::keys::{ChangeKey, CurrentKey, Descending, HistoryKey, TerminatedName};
use crate::state::past::last_place::LastPlace;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    ChangeKind, ChangeRecord, CredentialKind, CurrentRecord, EntryPlace, UndoQuery,
};

/// A name, and the folders from the top of its tree down to it.
#[derive(Clone)]
pub(super) struct FeedPlace {
    pub(super) chain: Vec<EntryId>,
    pub(super) name: String,
}

impl FeedPlace {
    pub(super) fn of(place: &EntryPlace) -> Self {
        let chain = place.chain.iter().filter_map(|id| EntryId::try_from(id.as_ref()).ok());
        Self { chain: chain.collect(), name: place.name.clone() }
    }

    pub(super) fn of_last(last: &LastPlace) -> Self {
        let name = last.records.first().map(|own| own.name.clone()).unwrap_or_default();
        Self { chain: last.above.clone(), name }
    }

    pub(super) fn parent(&self) -> EntryId {
        self.chain.last().copied().unwrap_or(EntryId::ROOT)
    }

    pub(super) fn has_name_of(&self, other: &Self) -> bool {
        self.parent() == other.parent() && self.name == other.name
    }

    /// Returns false in the hidden folder of a job.
    pub(super) fn is_in_tree(&self) -> bool {
        self.chain.first() == Some(&EntryId::ROOT)
    }

    fn history(&self, until: u64) -> HistoryKey {
        let name = TerminatedName(self.name.clone());
        HistoryKey { parent: self.parent(), name, until: Descending(until) }
    }
}

/// The state of an entry before a change.
#[derive(Clone)]
pub(super) struct FormerState {
    pub(super) place: FeedPlace,
    pub(super) was: CurrentRecord,
    /// The stamp of the change.
    pub(super) until: u64,
    /// True in a goal whose content the author has written, before a change of somebody else.
    pub(super) is_overwritten: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangedBy {
    Author,
    /// A move between workspaces.
    Transfer,
    /// An office editor's save, which can hold the work of several people.
    Editor,
    Undo,
    /// The expiry of an entry in a recycle bin.
    Expiry,
    Other,
}

/// The effect of one command on one entry.
#[derive(Clone)]
pub(super) struct EntryChange {
    pub(super) stamp: u64,
    /// The number of its last record within the log entry.
    pub(super) sub: u32,
    pub(super) by: ChangedBy,
    /// The place before, or `None` if the entry was not in the tree.
    pub(super) from: Option<FeedPlace>,
    pub(super) to: Option<FeedPlace>,
}

/// Returns false for the changes of notes and locks.
pub(super) fn is_of_tree(record: &ChangeRecord) -> bool {
    !matches!(record.kind(), ChangeKind::Unspecified | ChangeKind::Meta | ChangeKind::Lock)
}

/// Returns true for a change of the chosen author in the period.
pub(super) fn is_selected(query: &UndoQuery, record: &ChangeRecord) -> bool {
    let is_of_user = record.actor.as_ref().is_some_and(|actor| actor.user == query.user);
    let kind = record.credential.unwrap_or_default().kind();
    let is_of_author = match query.credential {
        Some(_) => record.credential == query.credential && (is_of_user || query.user.is_empty()),
        None => is_of_user && kind != CredentialKind::Undo,
    };
    is_of_author && (query.since..=query.until).contains(&record.stamp)
}

pub(super) struct Timeline<'a> {
    pub(super) state: &'a dyn ReadState,
    query: &'a UndoQuery,
    /// The changes of whole log entries.
    changes: BTreeMap<(u64, EntryId), EntryChange>,
    /// The indexes of some log entries, by their first stamps. They shorten later searches.
    probes: BTreeMap<u64, u64>,
    /// The number of rows that the page has read.
    pub(super) rows: usize,
}

impl<'a> Timeline<'a> {
    pub(super) fn new(state: &'a dyn ReadState, query: &'a UndoQuery) -> Self {
        Self { state, query, changes: BTreeMap::new(), probes: BTreeMap::new(), rows: 0 }
    }

    /// Returns the last log entry whose changes begin at or before a stamp, or 0.
    pub(super) fn index_at(&mut self, stamp: u64) -> Result<u64, StateError> {
        let mut low = self.probes.range(..=stamp).next_back().map_or(0, |(_, index)| *index);
        let mut high = match self.probes.range(stamp.saturating_add(1)..).next() {
            Some((_, index)) => index.saturating_sub(1),
            None => {
                let last = read::rows::<ChangeKey>(self.state, &[], Direction::Backward).next();
                last.transpose()?.map_or(0, |(key, _)| key.index)
            }
        };
        while low < high {
            let index = high - (high - low) / 2;
            let first = read::rows_from(self.state, &[], &ChangeKey { index, sub: 0 }).next();
            let Some((key, record)) = first.transpose()? else { break };
            self.rows += 1;
            self.probes.insert(record.stamp, key.index);
            if record.stamp <= stamp {
                low = key.index;
            } else {
                high = index - 1;
            }
        }
        Ok(low)
    }

    /// Returns an entry's change at a stamp, or `None` if that is before the period.
    pub(super) fn at(
        &mut self,
        entry: EntryId,
        stamp: u64,
    ) -> Result<Option<EntryChange>, StateError> {
        if stamp < self.query.since {
            return Ok(None);
        } else if let Some(known) = self.changes.get(&(stamp, entry)) {
            return Ok(Some(known.clone()));
        }
        let index = self.index_at(stamp)?;
        self.in_index(index, entry, stamp)
    }

    /// Like [`Self::at`], if the log entry is known.
    pub(super) fn in_index(
        &mut self,
        index: u64,
        entry: EntryId,
        stamp: u64,
    ) -> Result<Option<EntryChange>, StateError> {
        if !self.changes.contains_key(&(stamp, entry)) {
            if self.changes.len() > limits::UNDO_ROWS {
                self.changes.clear();
            }
            let known = self.changes.len();
            for row in read::rows::<ChangeKey>(self.state, &[&index], Direction::Forward) {
                let (key, record) = row?;
                if is_of_tree(&record) {
                    self.add(key.sub, &record)?;
                }
            }
            // One large command must not end every page after its first entry.
            self.rows += (self.changes.len() - known).clamp(1, limits::PAGE_MAX);
        }
        Ok(self.changes.get(&(stamp, entry)).cloned())
    }

    fn add(&mut self, sub: u32, record: &ChangeRecord) -> Result<(), StateError> {
        let to = record.to.as_ref().map(FeedPlace::of);
        let from = record.from.as_ref().map(FeedPlace::of);
        let is_hidden = |place: Option<&FeedPlace>| place.is_some_and(|it| !it.is_in_tree());
        // Below level 4, the arrival of a move looks like that of a copy.
        let may_arrive = is_hidden(from.as_ref()) && record.credential.is_none();
        let kind = record.credential.unwrap_or_default().kind();
        let by = if !to.iter().chain(&from).any(FeedPlace::is_in_tree) {
            ChangedBy::Other
        } else if record.is_arrival || may_arrive || is_hidden(to.as_ref()) {
            ChangedBy::Transfer
        } else if kind == CredentialKind::Editor {
            ChangedBy::Editor
        } else if is_selected(self.query, record) {
            ChangedBy::Author
        } else if kind == CredentialKind::Undo {
            ChangedBy::Undo
        } else if to.is_none() && record.actor.as_ref().is_none_or(|it| it.login.is_empty()) {
            ChangedBy::Expiry
        } else {
            ChangedBy::Other
        };
        let key = (record.stamp, read::stored_id::<EntryId>(&record.entry, "an entry id")?);
        let from = match self.changes.remove(&key) {
            Some(first) => first.from,
            None => from.or_else(|| to.clone()).filter(|it| record.superseded && it.is_in_tree()),
        };
        self.changes.insert(key, EntryChange { stamp: record.stamp, sub, by, from, to });
        Ok(())
    }

    /// Returns the state that a change has replaced, if the history has one.
    pub(super) fn before(
        &self,
        change: &EntryChange,
    ) -> Result<Option<Box<FormerState>>, StateError> {
        let Some(place) = &change.from else { return Ok(None) };
        let was = read::get(self.state, &place.history(change.stamp))?.and_then(|row| row.was);
        let until = change.stamp;
        let former = |was| FormerState { place: place.clone(), was, until, is_overwritten: false };
        Ok(was.map(former).map(Box::new))
    }

    /// Returns the state that the command at a stamp has left at a name, if it has filled it.
    pub(super) fn after(
        &self,
        place: &FeedPlace,
        stamp: u64,
    ) -> Result<Option<CurrentRecord>, StateError> {
        let here = place.history(stamp);
        let next = read::rows_before(self.state, &here).next().transpose()?;
        let next = next.filter(|(key, _)| key.parent == here.parent && key.name.0 == here.name.0);
        let record = match next {
            Some((_, row)) => row.was,
            None => read::get(self.state, &CurrentKey::new(place.parent(), &place.name))?,
        };
        Ok(record.filter(|it| it.changed_at == stamp))
    }

    /// Returns true if a change has given a file another content than that of `former`.
    pub(super) fn replaces_content(
        &self,
        change: &EntryChange,
        former: &FormerState,
    ) -> Result<bool, StateError> {
        let Some(to) = &change.to else { return Ok(false) };
        let was = &former.was;
        Ok(self.after(to, change.stamp)?.is_some_and(|is| {
            is.version != was.version && (was.blake3.is_empty() || is.blake3 != was.blake3)
        }))
    }

    /// Returns the change that made the state `former`, which `change` has replaced.
    pub(super) fn previous(
        &mut self,
        entry: EntryId,
        change: &EntryChange,
        former: Option<&FormerState>,
    ) -> Result<Option<EntryChange>, StateError> {
        let previous = match former {
            Some(former) => self.at(entry, former.was.changed_at)?,
            None => self.deletion_before(entry, change)?,
        };
        self.maker(entry, previous, &EntryShape::of_former(self.state, former)?)
    }

    /// Returns the change by which an undeleted entry had left the name that it has got back.
    pub(super) fn deletion_before(
        &mut self,
        entry: EntryId,
        change: &EntryChange,
    ) -> Result<Option<EntryChange>, StateError> {
        let Some(key) = change.to.as_ref().map(|to| to.history(change.stamp)) else {
            return Ok(None);
        };
        let rows = read::rows_after(self.state, &[&key.parent, &key.name], &key);
        for row in rows.take(limits::UNDO_LOOK_AHEAD) {
            let (key, record) = row?;
            if record.was.is_some_and(|was| was.entry == entry.0.as_slice()) {
                return self.at(entry, key.until.0);
            }
        }
        Ok(None)
    }

    /// Returns an entry's latest change. It passes over an expiry, the rename with which an undo
    /// has freed its name, and the returns of undos, since none of them is anybody's work.
    pub(super) fn latest(&mut self, last: &LastPlace) -> Result<Option<EntryChange>, StateError> {
        let entry = last.located.entry;
        let Some(change) = self.at(entry, last.located.current.changed_at)? else {
            return Ok(None);
        };
        let maker = self.maker(entry, Some(change.clone()), &EntryShape::of_last(last))?;
        // The same command may have gone on to return the entry, which then has an earlier maker.
        let is_set_aside = last.records.first().is_some_and(|own| own.set_aside_at == change.stamp)
            && maker.as_ref().is_some_and(|maker| maker.stamp == change.stamp);
        let is_in_bin = last.records.get(1).is_some_and(|parent| parent.is_bin());
        if ((change.by == ChangedBy::Expiry && is_in_bin)
            || (change.by == ChangedBy::Undo && is_set_aside))
            && let Some(former) = self.before(&change)?
        {
            let earlier = self.at(entry, former.was.changed_at)?;
            return self.maker(entry, earlier, &EntryShape::of_former(self.state, Some(&*former))?);
        }
        Ok(maker)
    }

    /// Returns true if the author has changed the entry again after `change`.
    pub(super) fn has_later_run(
        &mut self,
        entry: EntryId,
        change: &EntryChange,
    ) -> Result<bool, StateError> {
        let mut change = change.clone();
        for _ in 0..limits::UNDO_WALK_MAX {
            let Some(here) = change.to.as_ref().map(|to| to.history(change.stamp)) else { break };
            let next = read::rows_before(self.state, &here).next().transpose()?;
            let next =
                next.filter(|(key, _)| key.parent == here.parent && key.name.0 == here.name.0);
            let Some((key, _)) = next else { break };
            match self.at(entry, key.until.0)? {
                Some(next) if next.by == ChangedBy::Author => return Ok(true),
                Some(next) if next.stamp <= self.query.until => change = next,
                Some(_) | None => break,
            }
        }
        Ok(false)
    }
}
