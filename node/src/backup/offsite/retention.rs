//! Decides which backups `prune` removes, without I/O.

use std::collections::BTreeSet;

use clap::Args;

use super::errors::OffsiteError;
use super::manifest::{BackupSummary, ListedBackup};

const DAY_SECONDS: u64 = 86_400;
/// The Unix epoch was this many days after a Monday.
const EPOCH_WEEKDAY: u64 = 3;

/// The backups to keep. A backup stays if any rule keeps it, or if there is no rule.
#[derive(Debug, Default, Args)]
pub(crate) struct BackupRetention {
    /// Keeps this many of the newest backups.
    #[arg(long, value_name = "COUNT")]
    pub(super) keep_last: Option<usize>,
    /// Keeps the last backup of this many days (in UTC) that have one.
    #[arg(long, value_name = "COUNT")]
    pub(super) keep_daily: Option<usize>,
    /// Keeps the last backup of this many weeks that have one.
    #[arg(long, value_name = "COUNT")]
    pub(super) keep_weekly: Option<usize>,
    /// Keeps the last backup of this many months that have one.
    #[arg(long, value_name = "COUNT")]
    pub(super) keep_monthly: Option<usize>,
    /// Removes this backup, even if it is damaged; can be repeated.
    #[arg(long, value_name = "ID")]
    pub(super) remove: Vec<String>,
}

/// Names the period in which a backup was made.
type PeriodOf = fn(&BackupSummary) -> String;

impl BackupRetention {
    /// Returns the ids to keep of `backups`, which begin with the oldest. No rule removes the
    /// newest backup that has all its chunks, or one whose manifest is unreadable.
    pub(super) fn kept(&self, backups: &[ListedBackup]) -> Result<BTreeSet<String>, OffsiteError> {
        let is_unknown = |id: &&String| backups.iter().all(|backup| backup.summary.id != **id);
        if let Some(id) = self.remove.iter().find(is_unknown) {
            return Err(OffsiteError::UnknownBackup(id.clone()));
        }
        let rules: [(Option<usize>, PeriodOf); 4] = [
            (self.keep_last, |it| it.id.clone()),
            (self.keep_daily, |it| (it.made_at / DAY_SECONDS).to_string()),
            (self.keep_weekly, |it| ((it.made_at / DAY_SECONDS + EPOCH_WEEKDAY) / 7).to_string()),
            (self.keep_monthly, |it| it.id.chars().take("YYYYMM".len()).collect()),
        ];
        let has_rule = rules.iter().any(|(count, _)| count.is_some());
        let left = || backups.iter().rev().filter(|it| !self.remove.contains(&it.summary.id));
        let mut kept: Vec<&ListedBackup> = left().filter(|it| it.damaged || !has_rule).collect();
        kept.extend(left().find(|it| it.summary.unreadable_chunks == 0));
        for (count, period_of) in rules {
            kept.extend(lasts_of_periods(left(), count.unwrap_or(0), period_of));
        }
        if kept.is_empty() {
            return Err(OffsiteError::KeepsNothing);
        }
        Ok(kept.into_iter().map(|it| it.summary.id.clone()).collect())
    }
}

/// Returns the last backups of `count` periods. A period that comes up again has one each time, so
/// a backup with a wrong date does not replace the true last one of that date.
fn lasts_of_periods<'a>(
    newest_first: impl Iterator<Item = &'a ListedBackup>,
    count: usize,
    period_of: PeriodOf,
) -> Vec<&'a ListedBackup> {
    let mut lasts: Vec<&ListedBackup> = newest_first.collect();
    lasts.dedup_by_key(|backup| period_of(&backup.summary));
    let mut periods = BTreeSet::new();
    lasts.retain(|backup| {
        periods.insert(period_of(&backup.summary));
        periods.len() <= count
    });
    lasts
}
