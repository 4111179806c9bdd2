//! Reads a file's versions in *windows* of bounded size, newest first, and evaluates a versioning
//! policy on them. Nothing limits the number of versions, so no command may read them all.
//!
//! Nearly every file fits into one window. For the others, a period of the policy keeps its number
//! of versions in each window that it touches. A pass that drops anything is followed by another,
//! so the result is exact as soon as the remaining versions fit into one window.

use skep_placement::ids::EntryId;

use crate::keys::{Descending, VersionKey};
use crate::state::ages::Ages;
use crate::state::policy::{NewerBytes, PolicyVersion, PrunePlan, Rules};
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::PrunePass;

/// Consecutive versions of one file.
pub(crate) struct VersionWindow {
    /// The versions, newest first.
    pub(crate) versions: Vec<PolicyVersion>,
    /// True if the file has older versions than these.
    pub(crate) has_older: bool,
    /// The numbers of the placeholders among `versions`.
    placeholders: Vec<u64>,
    /// The progress before this window.
    pass: PrunePass,
}

/// Returns the start of a pass. If `ended_at` is not 0, the file's last version counts as
/// superseded at that stamp.
pub(crate) fn first_pass(ended_at: u64) -> PrunePass {
    PrunePass { below: u64::MAX, superseded_at: ended_at, ..PrunePass::default() }
}

impl VersionWindow {
    /// Reads the next `limit` versions of a pass.
    pub(crate) fn read(
        state: &dyn ReadState,
        entry: EntryId,
        pass: PrunePass,
        limit: usize,
    ) -> Result<Self, StateError> {
        let after = VersionKey { entry, number: Descending(pass.below) };
        let mut rows = read::rows_after(state, &[&entry], &after);
        let mut newer = (pass.superseded_at != 0).then_some(pass.superseded_at);
        let (mut versions, mut placeholders) = (Vec::new(), Vec::new());
        for row in rows.by_ref().take(limit) {
            let (key, record) = row?;
            placeholders.extend(record.is_placeholder.then_some(key.number.0));
            versions.push(PolicyVersion {
                number: key.number.0,
                created_at: record.created_at,
                superseded_at: newer.replace(record.created_at),
                size: record.size,
            });
        }
        let has_older = versions.len() == limit && rows.next().transpose()?.is_some();
        Ok(Self { versions, has_older, placeholders, pass })
    }

    /// Decides which of these versions to drop at their present ages.
    pub(crate) fn plan(&self, rules: &Rules, ages: &Ages) -> PrunePlan {
        let newer = NewerBytes { current: self.pass.current_bytes, old: self.pass.old_bytes };
        let shifted = self.versions.iter().map(|version| PolicyVersion {
            created_at: ages.shifted(version.created_at),
            superseded_at: version.superseded_at.map(|at| ages.shifted(at)),
            ..*version
        });
        // A placeholder must not take the place of a real version. It goes with the next newer one.
        let mut real: Vec<_> = shifted.collect();
        real.retain(|version| !self.placeholders.contains(&version.number));
        let mut plan = rules.plan_below(newer, &real, ages.now());
        for number in &self.placeholders {
            if plan.dropped.contains(&(number + 1)) || real.is_empty() {
                plan.dropped.insert(plan.dropped.partition_point(|it| it < number), *number);
            }
        }
        plan.look_again = plan.look_again.into_iter().chain(self.pass.look_again).min();
        plan
    }

    /// Returns the progress after `plan` has been carried out, or `None` if the pass is complete.
    pub(crate) fn next(&self, plan: &PrunePlan) -> Option<PrunePass> {
        let oldest = self.versions.last().filter(|_| self.has_older)?;
        let mut pass = PrunePass {
            below: oldest.number,
            superseded_at: oldest.created_at,
            look_again: plan.look_again,
            ..self.pass
        };
        for version in &self.versions {
            if version.superseded_at.is_none() {
                pass.current_bytes = version.size;
            } else if plan.dropped.binary_search(&version.number).is_err() {
                pass.old_bytes = pass.old_bytes.saturating_add(version.size);
            }
        }
        Some(pass)
    }
}
