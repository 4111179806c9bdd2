//! Evaluates versioning policies, which decide which old versions of a file to keep. This module
//! does no I/O.
//!
//! Invariants: no policy drops the current version, or a version that was current within the
//! `keep_all` period. For the same versions, a higher limit never keeps fewer of them.
//!
//! Both size limits apply per file. `MaxSizePerFile` counts the old versions, and `MaxTotalSize`
//! counts the current one too. (Cells stores `MaxTotalSize` but ignores it.) A limit across files
//! could not be evaluated one file at a time. Datasource quotas serve that purpose.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use crate::level::Level;
use crate::state::limits;
use crate::wire::meta::v1::{DeletedStrategy, KeepPeriod, VersioningPolicyRecord};

/// The attributes of a version that policies evaluate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PolicyVersion {
    /// The version number.
    pub number: u64,
    /// The stamp at which the version was created.
    pub created_at: u64,
    /// The stamp at which it was superseded, or `None` for the current version.
    pub superseded_at: Option<u64>,
    /// The size in bytes.
    pub size: u64,
}

/// The result of evaluating a policy on a file's versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrunePlan {
    /// The numbers of the versions to drop, oldest first.
    pub dropped: Vec<u64>,
    /// The time of the next evaluation, or `None` if only a new version can change the result.
    pub look_again: Option<u64>,
}

/// The sizes of the versions that are newer than those which a policy evaluates.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NewerBytes {
    /// The size of the current version.
    pub(crate) current: u64,
    /// The total size of the others.
    pub(crate) old: u64,
}

/// A parsed and validated versioning policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules {
    /// For each period, the age in microseconds at which it starts and the number of versions to
    /// keep (`None` keeps all).
    periods: Vec<(u64, Option<usize>)>,
    keep_all: u64,
    size_per_file: Option<u64>,
    total_size: Option<u64>,
    ignore_greater: Option<u64>,
    deleted: DeletedStrategy,
}

/// A validation error in a policy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct PolicyFault {
    /// The name of the invalid field in the client API.
    pub field: String,
    /// The reason why its value is invalid.
    pub problem: String,
}

impl Rules {
    /// Parses and validates a policy.
    ///
    /// # Errors
    /// [`PolicyFault`] for the first invalid field.
    pub fn of(policy: &VersioningPolicyRecord) -> Result<Self, PolicyFault> {
        let fault = |field: &str, problem: &str| PolicyFault {
            field: field.to_owned(),
            problem: problem.to_owned(),
        };
        if policy.keep_periods.len() > 64 {
            return Err(fault("KeepPeriods", "more than 64"));
        }
        let mut periods = Vec::with_capacity(policy.keep_periods.len());
        for period in &policy.keep_periods {
            periods.push(read_period(period)?);
        }
        if periods.windows(2).any(|pair| matches!(pair, [(a, _), (b, _)] if a >= b)) {
            return Err(fault("KeepPeriods", "each must start later than the one before"));
        }
        let limit = |value: i64| u64::try_from(value).ok().filter(|value| *value > 0);
        Ok(Self {
            periods,
            keep_all: match policy.keep_all_seconds {
                0 => limits::KEEP_ALL_SECONDS,
                seconds => seconds,
            }
            .saturating_mul(1_000_000),
            size_per_file: limit(policy.max_size_per_file),
            total_size: limit(policy.max_total_size),
            ignore_greater: limit(policy.ignore_files_greater_than),
            deleted: DeletedStrategy::try_from(policy.node_deleted)
                .map_err(|_unknown| fault("NodeDeletedStrategy", "unknown"))?,
        })
    }

    /// Returns true if every version is kept for this long after it was superseded.
    #[must_use]
    pub fn keeps_all_for(&self, seconds: u64) -> bool {
        !self.can_drop_versions() || self.keep_all / 1_000_000 >= seconds
    }

    /// Decides which of a file's versions to drop at time `now`. They may be passed in any order.
    #[must_use]
    pub fn plan(&self, versions: &[PolicyVersion], now: u64) -> PrunePlan {
        self.plan_below(NewerBytes::default(), versions, now)
    }

    /// Like [`Self::plan`], for versions that are older than some which have been kept already.
    pub(crate) fn plan_below(
        &self,
        newer: NewerBytes,
        versions: &[PolicyVersion],
        now: u64,
    ) -> PrunePlan {
        let mut old: BTreeMap<u64, (PolicyVersion, u64)> = BTreeMap::new();
        let mut plan = PrunePlan::default();
        for version in versions {
            let Some(superseded_at) = version.superseded_at else { continue };
            let free_at = superseded_at.saturating_add(self.keep_all);
            if free_at > now && self.can_drop_versions() {
                plan.look_again = earlier(plan.look_again, free_at);
            }
            old.insert(version.number, (*version, free_at));
        }
        let mut dropped = BTreeSet::new();
        for (place, (start, most)) in self.periods.iter().enumerate() {
            let end = self.periods.get(place + 1).map_or(u64::MAX, |(start, _)| *start);
            let mut within: Vec<(PolicyVersion, u64)> = Vec::new();
            for (version, free_at) in old.values() {
                let age = now.saturating_sub(version.created_at);
                if age >= *start && age < end {
                    within.push((*version, *free_at));
                } else if age < *start {
                    plan.look_again =
                        earlier(plan.look_again, version.created_at.saturating_add(*start));
                }
            }
            if let Some(most) = most {
                dropped.extend(thinned(&within, *most, now));
            }
        }
        for (version, free_at) in old.values() {
            if self.ignore_greater.is_some_and(|most| version.size > most) && *free_at <= now {
                dropped.insert(version.number);
            }
        }
        let beside_total = versions
            .iter()
            .filter(|version| version.superseded_at.is_none())
            .map(|version| version.size)
            .fold(newer.current.saturating_add(newer.old), u64::saturating_add);
        for (limit, beside) in [(self.size_per_file, newer.old), (self.total_size, beside_total)] {
            if let Some(most) = limit {
                drop_oldest(
                    &old,
                    &mut dropped,
                    SizeBudget { used_bytes: beside, bytes_max: most },
                    now,
                );
            }
        }
        plan.dropped = dropped.into_iter().collect();
        plan
    }

    /// Returns the numbers of the versions to drop when a permanently deleted file is reaped. The
    /// others remain subject to [`Self::plan`].
    #[must_use]
    pub fn dropped_on_reap(&self, versions: &[PolicyVersion]) -> Vec<u64> {
        let last = versions.iter().map(|version| version.number).max();
        let numbers = versions.iter().map(|version| version.number);
        numbers.filter(|number| !self.keeps_on_reap(*number, last)).collect()
    }

    /// Returns true if a version stays when its file is reaped. `last` is the file's newest.
    pub(crate) fn keeps_on_reap(&self, number: u64, last: Option<u64>) -> bool {
        match self.deleted {
            DeletedStrategy::Unspecified | DeletedStrategy::KeepAll => true,
            DeletedStrategy::KeepLast => Some(number) == last,
            DeletedStrategy::KeepNone => false,
        }
    }

    /// Returns true if an old version was still current too recently to be dropped.
    pub(crate) fn protects(&self, version: &PolicyVersion, now: u64) -> bool {
        version.superseded_at.is_some_and(|at| at.saturating_add(self.keep_all) > now)
    }

    /// Returns how far back, in microseconds, the policy guarantees that no version has been
    /// pruned. Returns `None` if the policy never drops a version of an existing file.
    #[must_use]
    pub fn keeps_all_micros(&self) -> Option<u64> {
        self.can_drop_versions().then_some(self.keep_all)
    }

    /// Returns false if the policy keeps all versions of a file that exists.
    pub(crate) fn can_drop_versions(&self) -> bool {
        self.size_per_file.is_some()
            || self.total_size.is_some()
            || self.ignore_greater.is_some()
            || self.periods.iter().any(|(_, most)| most.is_some())
    }
}

/// Selects versions of one period to drop, so that `most` remain. Always drops the one that leaves
/// the smallest gap, which spreads the rest over the period. Versions that are still protected
/// count towards `most`.
fn thinned(versions: &[(PolicyVersion, u64)], most: usize, now: u64) -> Vec<u64> {
    let mut excess = versions.len().saturating_sub(most);
    let free: BTreeSet<u64> = versions
        .iter()
        .filter(|(_, free_at)| *free_at <= now)
        .map(|(version, _)| version.number)
        .collect();
    if most == 0 {
        return free.into_iter().collect();
    }
    let mut here: BTreeMap<u64, u64> =
        versions.iter().map(|(version, _)| (version.number, version.created_at)).collect();
    let gap = |here: &BTreeMap<u64, u64>, number: u64| {
        let before = here.range(..number).next_back().map(|(_, at)| *at);
        let after = here.range(number + 1..).next().map(|(_, at)| *at);
        match (before, after) {
            (Some(before), Some(after)) => after.saturating_sub(before),
            // The oldest and newest versions of a period are dropped last.
            (Some(_) | None, Some(_) | None) => u64::MAX,
        }
    };
    let mut order: BTreeSet<(u64, u64)> =
        free.iter().map(|number| (gap(&here, *number), *number)).collect();
    let mut gone = Vec::new();
    while excess > 0
        && let Some((_, number)) = order.pop_first()
    {
        let neighbours = [
            here.range(..number).next_back().map(|(number, _)| *number),
            here.range(number + 1..).next().map(|(number, _)| *number),
        ];
        let before: Vec<(u64, u64)> =
            neighbours.iter().flatten().map(|number| (gap(&here, *number), *number)).collect();
        here.remove(&number);
        for entry in before {
            if order.remove(&entry) {
                order.insert((gap(&here, entry.1), entry.1));
            }
        }
        gone.push(number);
        excess -= 1;
    }
    gone
}

/// A limit on the total size of a file's versions.
#[derive(Clone, Copy)]
struct SizeBudget {
    /// The bytes that count towards the limit in addition to the old versions.
    used_bytes: u64,
    bytes_max: u64,
}

/// Drops the oldest remaining versions until they fit the budget. Versions that are still protected
/// count towards it, but are kept.
fn drop_oldest(
    old: &BTreeMap<u64, (PolicyVersion, u64)>,
    dropped: &mut BTreeSet<u64>,
    budget: SizeBudget,
    now: u64,
) {
    let sizes = old
        .values()
        .filter(|(version, _)| !dropped.contains(&version.number))
        .map(|(version, _)| version.size);
    let mut kept = sizes.fold(budget.used_bytes, u64::saturating_add);
    for (version, free_at) in old.values() {
        if kept <= budget.bytes_max {
            return;
        }
        if *free_at <= now && dropped.insert(version.number) {
            kept = kept.saturating_sub(version.size);
        }
    }
}

fn earlier(one: Option<u64>, other: u64) -> Option<u64> {
    Some(one.map_or(other, |one| one.min(other)))
}

fn read_period(period: &KeepPeriod) -> Result<(u64, Option<usize>), PolicyFault> {
    let seconds = seconds_of(&period.interval_start).ok_or_else(|| PolicyFault {
        field: "KeepPeriods.IntervalStart".to_owned(),
        problem: format!(
            "{:?} is not a valid age: use a number followed by s, m, h, d, w, M (30 \
             days) or y (365 days), such as 10m or 15d",
            period.interval_start
        ),
    })?;
    let most = match period.max_number {
        -1 => None,
        number => Some(usize::try_from(number).map_err(|_negative| PolicyFault {
            field: "KeepPeriods.MaxNumber".to_owned(),
            problem: format!("{number} is neither -1 (all) nor a count"),
        })?),
    };
    Ok((seconds.saturating_mul(1_000_000), most))
}

/// Parses an age such as `0`, `10m`, `3h` or `15d` into seconds.
#[must_use]
pub fn seconds_of(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at_checked(digits)?;
    let number: u64 = number.parse().ok()?;
    let unit = match unit {
        "" if number == 0 => 1,
        "s" => 1,
        "m" => 60,
        "h" => 3_600,
        "d" => 86_400,
        "w" => 7 * 86_400,
        "M" => 30 * 86_400,
        "y" => 365 * 86_400,
        _ => return None,
    };
    number.checked_mul(unit)
}

/// Returns the policies that are built in at a level.
pub(crate) fn built_in_at(level: Level) -> Vec<VersioningPolicyRecord> {
    built_in()
        .into_iter()
        .chain((level >= Level::TWO).then(keep_until_deleted))
        .chain((level >= Level::THREE).then(keep_for_history))
        .collect()
}

/// Looks up one of the policies that are built in at a level, without building the others.
pub(crate) fn find_built_in(level: Level, id: &[u8]) -> Option<&'static VersioningPolicyRecord> {
    static POLICIES: LazyLock<[Vec<VersioningPolicyRecord>; 3]> =
        LazyLock::new(|| [Level::ONE, Level::TWO, Level::THREE].map(built_in_at));
    let [first, second, later] = &*POLICIES;
    let policies = if level >= Level::THREE {
        later
    } else if level >= Level::TWO {
        second
    } else {
        first
    };
    policies.iter().find(|policy| policy.id.as_ref() == id)
}

/// Returns the policy of new clusters. A file keeps all its versions until it has been permanently
/// deleted, and the history has passed that deletion.
#[must_use]
pub fn keep_until_deleted() -> VersioningPolicyRecord {
    VersioningPolicyRecord {
        id: 4_u128.to_be_bytes().to_vec().into(),
        uuid: "keep-until-deleted".to_owned(),
        name: "Keep all until deleted".to_owned(),
        node_deleted: DeletedStrategy::KeepNone.into(),
        ..built_in().into_iter().next().unwrap_or_default()
    }
}

/// The id of [`keep_for_history`].
const KEEP_FOR_HISTORY: [u8; 16] = 5_u128.to_be_bytes();

/// Returns the policy of new buckets, which keeps exactly what the history shows. Its period is
/// that of the default history; `SystemView::policy_of` puts in a datasource's own.
#[must_use]
pub fn keep_for_history() -> VersioningPolicyRecord {
    VersioningPolicyRecord {
        id: KEEP_FOR_HISTORY.to_vec().into(),
        uuid: "keep-for-history".to_owned(),
        name: "Keep as long as the history".to_owned(),
        keep_all_seconds: limits::HISTORY_SECONDS,
        keep_periods: current_only().keep_periods,
        ..keep_until_deleted()
    }
}

/// Returns true if the policy with this id depends on the length of its datasource's history.
pub(crate) fn follows_history(id: &[u8]) -> bool {
    id == KEEP_FOR_HISTORY
}

/// Returns the policies that are built in at every level. Their ids are fixed.
#[must_use]
pub fn built_in() -> Vec<VersioningPolicyRecord> {
    let policy =
        |id: u8, uuid: &str, name: &str, periods: &[(&str, i32)], deleted: DeletedStrategy| {
            VersioningPolicyRecord {
                id: vec![0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, id].into(),
                name: name.to_owned(),
                description: String::new(),
                keep_all_seconds: limits::KEEP_ALL_SECONDS,
                max_total_size: -1,
                max_size_per_file: -1,
                ignore_files_greater_than: -1,
                keep_periods: periods
                    .iter()
                    .map(|(start, most)| KeepPeriod {
                        interval_start: (*start).to_owned(),
                        max_number: *most,
                    })
                    .collect(),
                node_deleted: deleted.into(),
                uuid: uuid.to_owned(),
                built_in: true,
                changed_at: 0,
                versions_data_source_name: "versions".to_owned(),
            }
        };
    let thirty_days = [("0", -1), ("15d", 10), ("30d", 0)];
    let regular = [("0", 10), ("10m", 10), ("3h", 10), ("1d", 10), ("10d", 10), ("30d", 0)];
    vec![
        policy(1, "keep-all", "Keep all", &[("0", -1)], DeletedStrategy::KeepAll),
        policy(2, "default-policy", "30 days max", &thirty_days, DeletedStrategy::KeepLast),
        policy(3, "regular-pruning", "Regular Pruning", &regular, DeletedStrategy::KeepLast),
    ]
}

/// Returns the effective policy of a datasource whose policy was cleared. It keeps only current
/// versions, and no versions of deleted files. As under any policy, recently superseded versions
/// are protected, so that a mistake can be undone.
#[must_use]
pub fn current_only() -> VersioningPolicyRecord {
    VersioningPolicyRecord {
        name: "No versions".to_owned(),
        keep_all_seconds: limits::KEEP_ALL_SECONDS,
        max_total_size: -1,
        max_size_per_file: -1,
        ignore_files_greater_than: -1,
        keep_periods: vec![KeepPeriod { interval_start: "0".to_owned(), max_number: 0 }],
        node_deleted: DeletedStrategy::KeepNone.into(),
        ..VersioningPolicyRecord::default()
    }
}

#[cfg(test)]
mod tests;
