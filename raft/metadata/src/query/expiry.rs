//! Schedules the search for what lifecycle rules have made due.
//!
//! The search reads snapshots, so it writes nothing and no command waits for it. Deadlines fall on
//! midnight UTC, so a bucket gets one *pass* a day, and one when its rules change. Nothing here is
//! stored: a new leader starts again.

mod pass;

use std::collections::{BTreeMap, VecDeque};

use skep_placement::ids::{DatasourceId, EntryId};

use self::pass::{Pass, Search};
use crate::keys::{RootRulesKey, SumsKey};
use crate::state::buckets::expiry::DAY_MICROS;
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Command, ExpiryRules};

/// The least time between two passes on one day, when downtime has moved deadlines off midnight.
const PAUSE_MICROS: u64 = 3_600 * 1_000_000;

/// The progress of the search in the buckets of one datasource.
#[derive(Debug, Default)]
pub struct ExpirySweep {
    /// The latest pass of each bucket.
    passes: BTreeMap<EntryId, Pass>,
    /// The buckets whose passes are unfinished. They take turns.
    turns: VecDeque<EntryId>,
}

impl ExpirySweep {
    /// Starts the passes that are due. `clock` is the cluster time in microseconds.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn plan(&mut self, state: &dyn ReadState, clock: u64) -> Result<(), StateError> {
        let mut earlier = std::mem::take(&mut self.passes);
        for row in read::rows::<RootRulesKey>(state, &[], Direction::Forward) {
            let (RootRulesKey { root }, all) = row?;
            let Some(rules) = all.expiry else { continue };
            let pass = match earlier.remove(&root).filter(|last| last.rules == rules) {
                Some(last) if !needs_another(&last, clock) => last,
                last => {
                    if !self.turns.contains(&root) {
                        self.turns.push_back(root);
                    }
                    next_pass(state, root, rules, last, clock)?
                }
            };
            self.passes.insert(root, pass);
        }
        Ok(())
    }

    /// Returns true while a pass is unfinished.
    #[must_use]
    pub fn is_searching(&self) -> bool {
        !self.turns.is_empty()
    }

    /// Searches one page of one bucket. Returns a command for each thing that is due.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn page(
        &mut self,
        state: &dyn ReadState,
        view: &SystemView,
        datasource: DatasourceId,
        clock: u64,
    ) -> Result<Vec<Command>, StateError> {
        let Some(root) = self.turns.pop_front() else { return Ok(Vec::new()) };
        let Some(mut pass) = self.passes.remove(&root) else { return Ok(Vec::new()) };
        let mut commands = Vec::new();
        match Search::of(state, view, datasource, root, clock)? {
            Some(search) if search.bucket.rules != pass.rules => return Ok(commands),
            Some(search) => commands = pass.page(&search)?,
            None => pass.abandon(),
        }
        if !pass.is_finished() {
            self.turns.push_back(root);
        }
        self.passes.insert(root, pass);
        Ok(commands)
    }
}

fn needs_another(last: &Pass, clock: u64) -> bool {
    let is_other_day = clock / DAY_MICROS != last.began_at / DAY_MICROS;
    let awaited = last.next_due_at.max(last.began_at.saturating_add(PAUSE_MICROS));
    last.is_finished() && (is_other_day || clock >= awaited)
}

fn next_pass(
    state: &dyn ReadState,
    root: EntryId,
    rules: ExpiryRules,
    last: Option<Pass>,
    clock: u64,
) -> Result<Pass, StateError> {
    let changed_at = read::get(state, &SumsKey { folder: root })?.unwrap_or_default().changed_at;
    let mut pass = Pass::new(rules, changed_at, clock);
    // Tags change without a trace in the sums.
    if let Some(last) = last
        && last.tree_changed_at == changed_at
        && last.first_key_due_at > clock
        && !pass.rules.test_tags()
    {
        pass.skip_keys(last.first_key_due_at);
    }
    Ok(pass)
}
