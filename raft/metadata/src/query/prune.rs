//! Previews what a versioning policy would prune if it were applied now.
//!
//! Invariant: a page counts exactly the versions that `PruneVersions` and `ReapEntries` would drop
//! if they evaluated its files now. A content counts as freed if the page drops all its references.
//! Other contents are listed separately, so that the caller can add up their references across
//! pages. For a file with several windows of versions, only the first pass is counted.

use std::collections::BTreeMap;

use skep_placement::ids::{ContentId, EntryId};

use super::{Found, absent};
use crate::keys::{
    ByIdKey, ChangeKey, ContentKey, Descending, FeedBeginKey, HistoryHorizonKey, StampKey,
    VersionKey,
};
use crate::state::ages::Ages;
use crate::state::past::version_window::{self, VersionWindow};
use crate::state::policy::{PolicyVersion, Rules};
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, EntryKind, PartlyDropped, PruneAnswer, PruneQuery};

/// The maximum number of files per page.
const FILES_MAX: u32 = 10_000;
/// The number of affected contents after which a page is cut short.
const CONTENTS_MAX: usize = 20_000;

pub(super) fn preview(state: &dyn ReadState, query: &PruneQuery) -> Result<Found, StateError> {
    let Some(Ok(rules)) = query.policy.as_ref().map(Rules::of) else { return Ok(absent(0)) };
    let limit = usize::try_from(query.limit.clamp(1, FILES_MAX)).unwrap_or(1);
    let preview = PruneEstimator {
        state,
        rules,
        ages: Ages::read(state, read::get(state, &StampKey {})?.unwrap_or(0).max(query.at))?,
        reaped_until: reaped_until(state)?,
    };
    let rows: Vec<(ByIdKey, ByIdRecord)> = match EntryId::try_from(query.after.as_ref()) {
        Ok(entry) => read::rows_after::<ByIdKey>(state, &[], &ByIdKey { entry })
            .take(limit)
            .collect::<Result<_, _>>()?,
        Err(_first_page) => read::rows::<ByIdKey>(state, &[], Direction::Forward)
            .take(limit)
            .collect::<Result<_, _>>()?,
    };
    let mut answer = PruneAnswer::default();
    let mut dropped: BTreeMap<u64, u64> = BTreeMap::new();
    let mut last = None;
    let mut was_full = rows.len() == limit;
    for (key, record) in rows {
        if dropped.len() >= CONTENTS_MAX {
            was_full = true;
            break;
        }
        last = Some(key.entry);
        if record.kind == i32::from(EntryKind::File) {
            preview.file(key.entry, &record, &mut answer, &mut dropped)?;
        }
    }
    if was_full {
        answer.cursor = last.map(|entry| entry.0.to_vec().into()).unwrap_or_default();
    }
    for (content, dropped) in dropped {
        let record = read::expect(state, &ContentKey { content: ContentId(content) })?;
        if dropped == record.references {
            answer.bytes_freed += record.size;
        } else {
            answer.partly.push(PartlyDropped {
                content,
                dropped,
                references: record.references,
                bytes: record.size,
            });
        }
    }
    Ok(Found::Prune(answer))
}

/// Returns the stamp up to which permanently deleted entries can be reaped now.
fn reaped_until(state: &dyn ReadState) -> Result<u64, StateError> {
    let horizon = read::get(state, &HistoryHorizonKey {})?.unwrap_or(0);
    let begin = read::get(state, &FeedBeginKey {})?.unwrap_or_default();
    let oldest = read::rows_after::<ChangeKey>(
        state,
        &[],
        &ChangeKey { index: begin.index, sub: begin.sub },
    )
    .next()
    .transpose()?;
    Ok(oldest.map_or(horizon, |(_, change)| horizon.min(change.stamp.saturating_sub(1))))
}

/// The inputs for evaluating one page of files.
struct PruneEstimator<'a> {
    state: &'a dyn ReadState,
    rules: Rules,
    ages: Ages,
    reaped_until: u64,
}

impl PruneEstimator<'_> {
    /// Adds the versions that a file would lose and keep to the counts.
    fn file(
        &self,
        entry: EntryId,
        record: &ByIdRecord,
        answer: &mut PruneAnswer,
        dropped: &mut BTreeMap<u64, u64>,
    ) -> Result<(), StateError> {
        answer.files += 1;
        let is_reaped =
            record.reaped || (record.unlinked_at != 0 && record.unlinked_at <= self.reaped_until);
        // A permanently deleted file keeps its last version until it is reaped.
        let ended_at = if is_reaped { record.unlinked_at } else { 0 };
        let (mut next, mut last) = (Some(version_window::first_pass(ended_at)), None);
        let mut is_protected = false;
        while let Some(pass) = next {
            let mut window =
                VersionWindow::read(self.state, entry, pass, limits::VERSIONS_PER_WINDOW_MAX)?;
            let all = window.versions.clone();
            last = last.or_else(|| all.first().map(|version| version.number));
            let is_dropped_on_reap = |version: &PolicyVersion| {
                is_reaped && !self.rules.keeps_on_reap(version.number, last)
            };
            window.versions.retain(|version| !is_dropped_on_reap(version));
            let plan = window.plan(&self.rules, &self.ages);
            window.versions = all;
            next = window.next(&plan);
            for version in window.versions {
                if is_dropped_on_reap(&version)
                    || plan.dropped.binary_search(&version.number).is_ok()
                {
                    let key = VersionKey { entry, number: Descending(version.number) };
                    answer.versions += 1;
                    answer.bytes += version.size;
                    *dropped.entry(read::expect(self.state, &key)?.content).or_default() += 1;
                } else if version.superseded_at.is_some() {
                    if answer.oldest_kept == 0 || version.created_at < answer.oldest_kept {
                        answer.oldest_kept = version.created_at;
                    }
                    is_protected |= self.rules.protects(&version, self.ages.now());
                }
            }
        }
        answer.files_protected += u64::from(is_protected);
        Ok(())
    }
}
