//! Finds the entries that have lately been at a path, also in folders that have left it since.
//! From level 5, the closed names of the path count too, whatever their age.

use std::cmp::Reverse;

use skep_placement::ids::EntryId;

use crate::keys::{CurrentKey, GoneKey, HistoryKey, TerminatedName};
use crate::state::files::closed_name;
use crate::state::files::path::{self, Located};
use crate::state::past::rule::PastRule;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, EntryKind};

/// The present and the former folders at one path.
pub(crate) struct PathPast {
    /// The stamp before which departures do not count.
    since: u64,
    present: Option<EntryId>,
    former: Vec<Departure>,
    /// The folders with closed names below this path, each with the way from it to here, which is
    /// empty or ends in a slash. `None` if closed names do not count.
    anchors: Option<Vec<(EntryId, String)>>,
}

/// The part of the past that a request considers.
#[derive(Clone, Copy)]
pub(crate) struct Horizon {
    /// The stamp at which the request began.
    pub(crate) began_at: u64,
    pub(crate) with_closed_names: bool,
}

/// An entry's departure from a path, by itself or with a folder above it.
pub(crate) struct Departure {
    pub(crate) entry: EntryId,
    pub(crate) was: CurrentRecord,
    /// The system index at which the departure was authorized, or 0 if that is not known.
    pub(crate) rights_index: u64,
    pub(crate) was_unnoted: bool,
    left_at: u64,
    was_borrowed: bool,
}

impl PathPast {
    /// Returns the past of a folder's path.
    pub(crate) fn of(
        state: &dyn ReadState,
        folder: &Located,
        Horizon { began_at, with_closed_names }: Horizon,
    ) -> Result<Self, StateError> {
        let since = began_at.saturating_sub(limits::INHERITANCE_SECONDS * 1_000_000);
        let mut chain = folder.chain_with_self().into_iter();
        let present = chain.next();
        let anchors = with_closed_names.then(|| in_use(state, Vec::new(), present)).transpose()?;
        let mut past = Self { since, present, former: Vec::new(), anchors };
        for (name, entry) in path::names_of(state, folder.entry)?.iter().zip(chain) {
            past = past.below(state, name, Some(entry))?;
        }
        Ok(past)
    }

    /// Returns the past of a name below this path. `present` is the folder that has it now.
    pub(crate) fn below(
        &self,
        state: &dyn ReadState,
        name: &str,
        present: Option<EntryId>,
    ) -> Result<Self, StateError> {
        let all = self.departures(state, name)?.into_iter().flatten();
        let folders = all.filter(|it| it.was.kind() == EntryKind::Folder);
        let former = latest(folders.filter(|it| Some(it.entry) != present));
        let extended = |(folder, way): &(EntryId, String)| (*folder, format!("{way}{name}/"));
        let anchors = self.anchors.as_ref().map(|all| all.iter().map(extended).collect());
        let anchors = anchors.map(|all| in_use(state, all, present)).transpose()?;
        Ok(Self { since: self.since, present, former, anchors })
    }

    /// Leaves out the present folder, which has spent its own past at another path.
    pub(crate) fn before_arrival(mut self) -> Self {
        if let Some(anchors) = &mut self.anchors {
            anchors.retain(|(_, way)| !way.is_empty());
        }
        Self { present: None, ..self }
    }

    /// Returns true if a former folder at this path has left closed names below it.
    pub(crate) fn has_closed_names(&self) -> bool {
        self.anchors.iter().flatten().any(|(_, way)| !way.is_empty())
    }

    /// Iterates over the folders that have left the path, the last one first.
    pub(crate) fn former_folders(&self) -> impl Iterator<Item = EntryId> {
        self.former.iter().map(|it| it.entry)
    }

    /// Returns for each folder the last entry of a kind that had a name in it, the last one first,
    /// unless a save only borrowed the name. A folder may have lost its entry at another path, so
    /// no folder's entry hides that of another. The closed names follow.
    pub(crate) fn last_holders(
        &self,
        state: &dyn ReadState,
        name: &str,
        kind: EntryKind,
    ) -> Result<Vec<Departure>, StateError> {
        let by_folder = self.departures(state, name)?.into_iter();
        let last = by_folder.filter_map(|all| all.into_iter().find(|it| it.was.kind() == kind));
        let mut holders = latest(last.filter(|it| !it.was_borrowed));
        let mut closed = Vec::new();
        for (folder, way) in self.anchors.iter().flatten() {
            for record in closed_name::at(state, *folder, format!("{way}{name}"))? {
                let Some(was) = record.was.filter(|it| it.kind() == kind) else { continue };
                closed.push(Departure {
                    entry: read::stored_id(&was.entry, "an entry id")?,
                    was,
                    rights_index: record.rights_index,
                    was_unnoted: true,
                    left_at: record.left_at,
                    was_borrowed: false,
                });
            }
        }
        holders.extend(latest(closed.into_iter()));
        Ok(holders)
    }

    /// Returns for each folder the departures from a name, the last one first.
    fn departures(
        &self,
        state: &dyn ReadState,
        name: &str,
    ) -> Result<Vec<Vec<Departure>>, StateError> {
        let mut all = Vec::new();
        if let Some(folder) = self.present {
            all.push(self.departures_in(state, folder, None, name)?);
        }
        for folder in &self.former {
            all.push(self.departures_in(state, folder.entry, Some(folder), name)?);
        }
        Ok(all)
    }

    /// Returns the departures from a name in one folder, up to `end`, which is the folder's own.
    fn departures_in(
        &self,
        state: &dyn ReadState,
        folder: EntryId,
        end: Option<&Departure>,
        name: &str,
    ) -> Result<Vec<Departure>, StateError> {
        let current = read::get(state, &CurrentKey::new(folder, name))?;
        let gone = read::get(state, &GoneKey::new(folder, name))?.unwrap_or_default();
        let changed_at = current.as_ref().map_or(gone.since, |it| it.changed_at);
        let mut found: Vec<Departure> = taken_along(current, end)?.into_iter().collect();
        if changed_at < self.since.max(1) {
            return Ok(found);
        }
        let name = TerminatedName(name.to_owned());
        // Each save of a file counts towards the limit, or the next would read them all.
        let counts_saves = PastRule::SAVES_COST_ALIKE.holds_in(state)?;
        for row in read::rows::<HistoryKey>(state, &[&folder, &name], Direction::Forward) {
            let (key, record) = row?;
            let left_at = key.until.0;
            if left_at < self.since || found.len() == limits::PATH_HOLDERS_MAX {
                break;
            }
            if end.is_some_and(|end| end.left_at < left_at) {
                found.extend(taken_along(record.was, end)?);
            } else if let Some(was) = record.was
                && (counts_saves && was.kind() == EntryKind::File
                    || found.last().is_none_or(|later| later.was.entry != was.entry))
            {
                found.push(Departure {
                    entry: read::stored_id(&was.entry, "an entry id")?,
                    was,
                    rights_index: record.rights_index,
                    was_unnoted: record.was_unnoted,
                    left_at,
                    was_borrowed: gone.was_borrowed && gone.since == left_at,
                });
            }
        }
        Ok(found)
    }
}

/// Returns those anchors that have closed names on their way, including the present folder.
fn in_use(
    state: &dyn ReadState,
    above: Vec<(EntryId, String)>,
    present: Option<EntryId>,
) -> Result<Vec<(EntryId, String)>, StateError> {
    let mut anchors = Vec::new();
    for (folder, way) in above.into_iter().chain(present.map(|it| (it, String::new()))) {
        if closed_name::has_rows(state, folder, &way)? {
            anchors.push((folder, way));
        }
    }
    Ok(anchors)
}

/// Returns a bounded number of departures, the last one first.
fn latest(all: impl Iterator<Item = Departure>) -> Vec<Departure> {
    let mut all: Vec<Departure> = all.collect();
    all.sort_by_key(|it| Reverse(it.left_at));
    all.truncate(limits::PATH_HOLDERS_MAX);
    all
}

/// Returns the departure of a member whose record has outlasted that of its folder, unless the
/// record is younger.
fn taken_along(
    member: Option<CurrentRecord>,
    folder: Option<&Departure>,
) -> Result<Option<Departure>, StateError> {
    let both = member.zip(folder).filter(|(was, folder)| was.changed_at <= folder.left_at);
    let Some((was, folder)) = both else { return Ok(None) };
    Ok(Some(Departure {
        entry: read::stored_id(&was.entry, "an entry id")?,
        was,
        rights_index: folder.rights_index,
        was_unnoted: false,
        left_at: folder.left_at,
        was_borrowed: false,
    }))
}
