//! Previews what a versioning policy would prune if it were applied now.
//!
//! Invariant: a page counts exactly the versions that `PruneVersions` and `ReapEntries` would drop
//! if they evaluated its files now. A content counts as freed if the page drops all its references.
//! Other contents are listed separately, so that the caller can add up their references across
//! pages.

use std::collections::BTreeMap;

use skep_placement::ids::{ContentId, EntryId};

use super::{Found, absent};
use crate::command::policy_versions;
use crate::keys::{
    ByIdKey, ChangeKey, ContentKey, Descending, FeedBeginKey, HistoryHorizonKey, StampKey,
    VersionKey,
};
use crate::state::policy::{PolicyVersion, Rules};
use crate::state::read;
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
        now: read::get(state, &StampKey {})?.unwrap_or(0).max(query.at),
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
    now: u64,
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
        let (numbers, mut kept) = self.plan(entry, record)?;
        kept.retain(|version| version.superseded_at.is_some());
        let earlier = (answer.oldest_kept != 0).then_some(answer.oldest_kept);
        let stamps = kept.iter().map(|version| version.created_at);
        answer.oldest_kept = stamps.chain(earlier).min().unwrap_or(0);
        answer.files_protected +=
            u64::from(kept.iter().any(|version| self.rules.protects(version, self.now)));
        for number in numbers {
            let version =
                read::expect(self.state, &VersionKey { entry, number: Descending(number) })?;
            answer.versions += 1;
            answer.bytes += version.size;
            *dropped.entry(version.content).or_default() += 1;
        }
        Ok(())
    }

    /// Returns the numbers of the versions that would be dropped, and the remaining versions.
    fn plan(
        &self,
        entry: EntryId,
        record: &ByIdRecord,
    ) -> Result<(Vec<u64>, Vec<PolicyVersion>), StateError> {
        let is_reaped =
            record.reaped || (record.unlinked_at != 0 && record.unlinked_at <= self.reaped_until);
        // A permanently deleted file keeps its last version until it is reaped.
        let ended_at = if is_reaped { record.unlinked_at } else { 0 };
        let mut versions = policy_versions(self.state, entry, ended_at)?;
        let mut numbers =
            if is_reaped { self.rules.dropped_on_reap(&versions) } else { Vec::new() };
        versions.retain(|version| !numbers.contains(&version.number));
        let pruned = self.rules.plan(&versions, self.now).dropped;
        versions.retain(|version| pruned.binary_search(&version.number).is_err());
        numbers.extend(pruned);
        Ok((numbers, versions))
    }
}
