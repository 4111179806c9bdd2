//! Tells the groups that serve users from the spare ones, and counts both for a node. No I/O.
//!
//! Growth adds empty parts, so equal numbers of replicas could leave new nodes without work. A
//! *busy* group is therefore balanced against the busy ones only, and a spare one against all.
//!
//! Invariants:
//! - The move of a spare group changes no count of busy ones, so it cannot undo another move.
//! - For one leader of the system group, a part that has been busy stays so. Users who come and go
//!   therefore cannot move replicas back and forth.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::DatasourceRecord;
use skep_placement::ids::GroupId;

use crate::consensus::limits;

/// The groups that a node holds or leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) all: usize,
    pub(crate) busy: usize,
}

impl Load {
    /// Returns the count by which a busy or a spare group is balanced.
    pub(crate) fn seen_by(self, is_busy: bool) -> usize {
        if is_busy { self.busy } else { self.all }
    }

    pub(crate) fn add(&mut self, is_busy: bool, groups: usize) {
        self.all += groups;
        self.busy += if is_busy { groups } else { 0 };
    }

    pub(crate) fn remove(&mut self, is_busy: bool) {
        self.all = self.all.saturating_sub(1);
        self.busy = self.busy.saturating_sub(usize::from(is_busy));
    }
}

/// The further parts that have been busy since this node began to lead the system group.
#[derive(Debug, Default)]
pub(super) struct BusyParts(BTreeSet<GroupId>);

impl BusyParts {
    /// Returns the spare groups: the further parts with no spaces, or with far fewer than another.
    /// No record tells the load of any other group, so those count as busy.
    pub(super) fn spare_groups(
        &mut self,
        level: Level,
        datasources: &[DatasourceRecord],
    ) -> BTreeSet<GroupId> {
        // An older leader counts all groups alike, and would undo the moves.
        if level < Level::FIVE {
            return BTreeSet::new();
        }
        let parts = || datasources.iter().filter(|part| part.parent != 0);
        let mut fullest = BTreeMap::<u64, u64>::new();
        for part in parts() {
            let spaces = fullest.entry(part.parent).or_insert(1);
            *spaces = part.spaces.max(*spaces);
        }
        let is_busy = |part: &&DatasourceRecord| {
            part.spaces.saturating_mul(limits::BUSY_PART_FACTOR) >= fullest[&part.parent]
        };
        self.0.extend(parts().filter(is_busy).map(|part| GroupId(part.id)));
        parts().map(|part| GroupId(part.id)).filter(|part| !self.0.contains(part)).collect()
    }
}
