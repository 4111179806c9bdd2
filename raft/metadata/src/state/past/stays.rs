//! Records the *stays* of an entry: the places that it has had, and until when. They decide who
//! reads its past. Those of the moves in old logs are `inferred`.
//!
//! Invariant: the stays cover the whole time up to the last move, in order. When they no longer fit
//! into a record, the oldest are merged, which never gives them another reader.

mod inferred;

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::{EntryId, RecordId};

pub(crate) use inferred::UNKNOWN_DATASOURCE;

use super::bin_role;
use super::rule::PastRule;
use crate::state::access::reach::origin;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, Stay};

/// The size of the filter of the folders that merged stays have passed.
const PASSED_BYTES: usize = 128;

/// All places of one entry.
#[derive(Default)]
pub(crate) struct Itinerary {
    /// The former ones, oldest first, including those that it left with a folder.
    pub(crate) stays: Vec<Stay>,
    /// The present place, or the last one of a permanently deleted entry.
    pub(crate) present: Stay,
}

impl Itinerary {
    pub(crate) fn of(state: &dyn ReadState, entry: EntryId) -> Result<Self, StateError> {
        let records = bin_role::records_upward(state, entry)?;
        let mut places = Self::along(state, &records)?;
        if let Some(own) = records.first() {
            let mut stays = places.inferred(state, entry, own)?;
            stays.append(&mut places.stays);
            places.stays = stays;
        }
        Ok(places)
    }

    /// Returns the stays to store for an entry that this command takes from its place.
    pub(crate) fn ending(
        transaction: &Transaction<'_>,
        entry: EntryId,
    ) -> Result<Vec<Stay>, StateError> {
        if !transaction.follows(PastRule::MOVES_RECORD_STAYS) {
            return Ok(Vec::new());
        }
        Ok(Self::of(transaction.state(), entry)?.leaving_at(transaction.stamp()))
    }

    /// Returns an itinerary whose only stay is the place from which a draft of the entry has come.
    pub(crate) fn of_draft(
        state: &dyn ReadState,
        entry: EntryId,
        mut place: Stay,
    ) -> Result<Self, StateError> {
        let records = bin_role::records_upward(state, entry)?;
        let Self { present, .. } = Self::along(state, &records)?;
        for (home, folder) in present.folders.iter().rev().zip(records.iter().skip(1)) {
            folder.places().handed_to().into_iter().for_each(|heirs| place.hand_over(home, heirs));
        }
        Ok(Self { stays: vec![place], present })
    }

    /// `records` are those of an entry and of the folders above it, from the entry upwards.
    fn along(state: &dyn ReadState, records: &[ByIdRecord]) -> Result<Self, StateError> {
        let Some(own) = records.first() else { return Ok(Self::default()) };
        let mut arrived_at = 0;
        for record in records {
            arrived_at = arrived_at.max(record.places().last_unrecorded_move()?);
        }
        let present = Stay {
            folders: records.iter().rev().map(|it| it.parent.clone()).collect(),
            names: records.iter().rev().map(|it| it.name.clone()).collect(),
            arrived_at,
            ..Stay::default()
        };
        let mut stays = own.places().stays()?;
        for (depth, folder) in (1..records.len()).rev().zip(records.iter().skip(1)) {
            let arrived_at = stays.last().map_or(own.created_at, |it| it.left_at.saturating_add(1));
            for stay in folder.places().stays()?.iter().filter(|it| it.left_at >= arrived_at) {
                // An entry infers its own stays, because it may have come into the folder later.
                if stay.is_inferred && stay.left_at <= stay.arrived_at {
                    continue;
                }
                let mut stay = stay.with_rest(&present, depth);
                (stay.arrived_at, stay.is_inferred) = (present.arrived_at, false);
                state.charge(stay.encoded_len() / limits::BYTES_PER_READ);
                stays.push(stay);
            }
            if let Some((place, home)) = folder.places().handed_to().zip(present.folders.get(depth))
            {
                stays.iter_mut().for_each(|stay| stay.hand_over(home, place));
            }
        }
        Ok(Self { stays, present })
    }

    /// Returns the place at a stamp. A move counts at the place that it has left.
    pub(crate) fn at(&self, stamp: u64) -> &Stay {
        self.stays.iter().find(|stay| stamp <= stay.left_at).unwrap_or(&self.present)
    }

    /// Returns the stays to store for an entry that leaves its place at `stamp`. The folders of
    /// jobs are no places, and neither is one that a command only passes through.
    pub(crate) fn leaving_at(self, stamp: u64) -> Vec<Stay> {
        let Self { mut stays, present } = self;
        let is_in_tree = present.folders.first().is_some_and(|top| *top == EntryId::ROOT.0[..]);
        if is_in_tree && stays.last().is_none_or(|last| last.left_at < stamp) {
            stays.push(Stay { left_at: stamp, ..present });
        }
        bounded(stays)
    }
}

impl Stay {
    /// Continues this place of a folder with the part of `member` below it. `depth` is the position
    /// of that folder in `member`.
    pub(crate) fn with_rest(&self, member: &Self, depth: usize) -> Self {
        let mut place = self.clone();
        place.folders.extend(member.folders.iter().skip(depth).cloned());
        place.names.extend(member.names.iter().skip(depth).cloned());
        place
    }

    /// Returns the position of the folder of a lineage.
    pub(crate) fn depth_of(&self, folder: &[u8]) -> Option<usize> {
        self.folders.iter().position(|it| lineage::are_related(it, folder))
    }

    pub(crate) fn is_in_bin(&self) -> bool {
        self.names.iter().rev().skip(1).any(|name| origin::is_bin_name(name))
    }

    /// Returns true if merged stays may have been in a folder.
    pub(crate) fn may_have_passed(&self, folder: &[u8]) -> bool {
        let (byte, bit) = bit_of(folder);
        self.passed.get(byte).is_some_and(|bits| bits & bit != 0)
    }

    /// Lets a stay in a leaver's home count as one at the place that the home got from its heir.
    fn hand_over(&mut self, home: &Bytes, place: &Self) {
        let Some(depth) = self.depth_of(home) else { return };
        let name = depth.checked_sub(1).and_then(|at| self.names.get(at));
        if name.is_some_and(|name| is_home_name(name)) {
            let Self { folders, names, .. } = place.with_rest(self, depth);
            // It keeps its datasource, which tells that its folders had other ids.
            (self.folders, self.names) = (folders, names);
        }
    }

    /// Keeps only the first folders, and of their names only those of homes.
    fn shorten(&mut self, folders: usize) {
        self.folders.truncate(folders);
        self.names.truncate(self.folders.len().saturating_sub(1));
        self.names.iter_mut().filter(|name| !is_home_name(name)).for_each(String::clear);
        self.names.resize(self.folders.len(), String::new());
    }
}

fn is_home_name(name: &str) -> bool {
    name.parse::<RecordId>().is_ok()
}

/// Returns the position of a lineage in [`Stay::passed`], as a byte and a mask.
fn bit_of(folder: &[u8]) -> (usize, u8) {
    let [byte, bit] = folder.first_chunk::<2>().copied().unwrap_or_default();
    (usize::from(byte) % PASSED_BYTES, 1 << (bit % 8))
}

/// Keeps the newest stays that fit into a record, and merges the others into one period.
pub(super) fn bounded(mut stays: Vec<Stay>) -> Vec<Stay> {
    let mut bytes = 0;
    let fitting = stays.iter().rev().take_while(|stay| {
        bytes += stay.encoded_len();
        stay.passed.is_empty() && bytes <= limits::STAYS_BYTES_MAX
    });
    let older = stays.len() - fitting.count();
    let newer = stays.split_off(older);
    let left_at = stays.last().map_or(0, |last| last.left_at);
    let arrived_at = stays.iter().map(|stay| stay.arrived_at).max().unwrap_or(0);
    let is_inferred = stays.iter().any(|stay| stay.is_inferred);
    let mut merged = Vec::new();
    for stay in stays {
        merge(&mut merged, Stay { left_at, arrived_at, is_inferred, ..stay });
    }
    merged.extend(newer);
    merged
}

/// Adds a stay to the merged one with which it shares the most folders. Those below different top
/// folders stay apart while there is room, because nobody may be able to read the top.
fn merge(merged: &mut Vec<Stay>, mut stay: Stay) {
    let mut passed = stay.passed.to_vec();
    passed.resize(PASSED_BYTES, 0);
    for (byte, bit) in stay.folders.iter().map(|folder| bit_of(folder)) {
        if let Some(bits) = passed.get_mut(byte) {
            *bits |= bit;
        }
    }
    let shared = |other: &Stay| {
        let pairs = other.folders.iter().zip(&stay.folders);
        pairs.take_while(|(one, two)| one == two && other.datasource == stay.datasource).count()
    };
    let is_full = merged.len() >= limits::MERGED_STAYS_MAX;
    let closest = merged.iter().map(shared).enumerate().max_by_key(|(_, shared)| *shared);
    let closest = closest.filter(|(_, shared)| is_full || *shared >= stay.folders.len().min(2));
    if let Some((index, shared)) = closest {
        let other = merged.remove(index);
        passed.iter_mut().zip(&other.passed).for_each(|(bits, more)| *bits |= more);
        stay.shorten(shared);
    }
    stay.shorten(limits::MERGED_STAY_FOLDERS_MAX);
    merged.push(Stay { passed: passed.into(), ..stay });
}
