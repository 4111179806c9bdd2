//! Stores and prunes audit records. `apply::audit` builds the records of commands. Gateways submit
//! the records of requests that they denied without proposing a command, and of reads.

pub mod event;

use crate::keys::{AuditArchiveKey, AuditKey, AuditSettingsKey, Counter, CounterKey, LimitsKey};
use crate::level::Level;
use crate::state::rejection::{Stop, invalid, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::system_view::SystemView;
use crate::system_view::memo::read_once;
use crate::wire::meta::v1::{
    AuditArchive, AuditReads, AuditRecord, AuditSettings, Done, NoteRefusal, PruneMeta,
};

/// The length in bytes beyond which subjects and details are truncated.
const SUBJECT_BYTES_MAX: usize = 1_024;

impl SystemView {
    /// Returns the settings of the audit log that are in force.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn audit_settings(&self) -> Result<AuditSettings, StateError> {
        let default =
            AuditSettings { days: limits::AUDIT_DAYS_DEFAULT, reads: AuditReads::Downloads.into() };
        read_once(&self.decoded.audit_settings, || {
            Ok(read::get(self.state(), &AuditSettingsKey {})?.unwrap_or(default))
        })
    }

    /// Returns the archive of the audit log, if there is one.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn audit_archive(&self) -> Result<Option<AuditArchive>, StateError> {
        Ok(read::get(self.state(), &AuditArchiveKey {})?.filter(|archive| !archive.path.is_empty()))
    }
}

/// Sets the archive's folder. The archive's progress is kept, because a day that was archived a
/// second time would lack the lines that have since been dropped from the log.
pub(crate) fn put_archive(
    transaction: &mut Transaction<'_>,
    archive: &AuditArchive,
) -> Result<Done, Stop> {
    text(&archive.path, "path", limits::TEXT_BYTES_MAX)?;
    let until = transaction.get(&AuditArchiveKey {})?.unwrap_or_default().until;
    transaction.put(&AuditArchiveKey {}, &AuditArchive { until, ..archive.clone() });
    Ok(Done::default())
}

/// Records that all lines before a stamp are archived.
pub(crate) fn advance_archive(transaction: &mut Transaction<'_>, until: u64) -> Result<Done, Stop> {
    if until > transaction.stamp() {
        return Err(invalid("a day cannot be archived before it has ended"));
    }
    let was = transaction.get(&AuditArchiveKey {})?.unwrap_or_default();
    transaction.put(&AuditArchiveKey {}, &AuditArchive { until: until.max(was.until), ..was });
    Ok(Done::default())
}

/// Stores the settings of the audit log.
pub(crate) fn put_settings(
    transaction: &mut Transaction<'_>,
    settings: &AuditSettings,
) -> Result<Done, Stop> {
    if !limits::AUDIT_DAYS.contains(&settings.days) {
        let (least, most) = limits::AUDIT_DAYS.into_inner();
        return Err(invalid(format!("audit lines must be kept for {least} to {most} days")));
    }
    if settings.reads() == AuditReads::Unspecified {
        return Err(invalid("the audited reads must be none, downloads or all"));
    }
    transaction.put(&AuditSettingsKey {}, settings);
    Ok(Done::default())
}

/// Records events that gateways handled without proposing a command: refused requests and reads.
pub(crate) fn refusals(
    transaction: &mut Transaction<'_>,
    command: &NoteRefusal,
) -> Result<Done, Stop> {
    if command.refusals.is_empty() || command.refusals.len() > limits::REFUSALS_NOTED_MAX {
        return Err(invalid(format!(
            "the command lists {} refusals; it must list 1 to {}",
            command.refusals.len(),
            limits::REFUSALS_NOTED_MAX
        )));
    }
    for refusal in &command.refusals {
        let record = AuditRecord {
            stamp: transaction.stamp(),
            subject: shortened(refusal.subject.clone()),
            detail: shortened(refusal.detail.clone()),
            ..refusal.clone()
        };
        put(transaction, &record)?;
    }
    Ok(Done::default())
}

/// Drops records that are past their retention, and notes whether the log is full. Level 1 drops
/// the oldest records of a full log instead. Returns the number dropped.
pub(crate) fn prune(transaction: &mut Transaction<'_>, command: &PruneMeta) -> Result<u64, Stop> {
    let limit = usize::try_from(command.limit).unwrap_or(usize::MAX).min(limits::PAGE_MAX);
    let days =
        if command.audit_days == 0 { limits::AUDIT_DAYS_DEFAULT } else { command.audit_days };
    let retention = u64::from(days).saturating_mul(24 * 3_600 * 1_000_000);
    let oldest =
        transaction.ages()?.cutoff(retention).min(command.audit_kept_from.unwrap_or(u64::MAX));
    let rows = read::rows::<AuditKey>(transaction.state(), &[], Direction::Forward).take(limit);
    let count = |which| transaction.get(&CounterKey { which }).map(|count| count.unwrap_or(0));
    let lines = count(Counter::AuditWritten)?.saturating_sub(count(Counter::AuditPruned)?);
    let lines_max = if command.audit_lines_max == 0 {
        limits::AUDIT_LINES_MAX
    } else {
        command.audit_lines_max
    };
    let too_many = usize::try_from(lines.saturating_sub(lines_max)).unwrap_or(usize::MAX);
    let keeps_excess = transaction.level() >= Level::TWO;
    let mut old = Vec::new();
    for row in rows {
        let (key, record) = row?;
        if record.stamp >= oldest && (keeps_excess || old.len() >= too_many) {
            break;
        }
        old.push(key);
    }
    for key in &old {
        transaction.delete(key);
        transaction.next(Counter::AuditPruned)?;
    }
    if keeps_excess {
        let mut limits = transaction.get(&LimitsKey {})?.unwrap_or_default();
        let is_full = too_many > old.len();
        if std::mem::replace(&mut limits.audit_is_full, is_full) != is_full {
            transaction.put(&LimitsKey {}, &limits);
        }
    }
    Ok(u64::try_from(old.len()).unwrap_or(u64::MAX))
}

/// Appends a record to the audit log.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    record: &AuditRecord,
) -> Result<(), StateError> {
    let key = AuditKey { index: transaction.position().index, sub: transaction.next_sub() };
    transaction.put(&key, record);
    transaction.next(Counter::AuditWritten).map(|_number| ())
}

/// Truncates an overlong subject or detail at a character boundary.
pub(crate) fn shortened(mut text: String) -> String {
    if text.len() > SUBJECT_BYTES_MAX {
        let cut = (0..=SUBJECT_BYTES_MAX).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text.truncate(cut);
        text.push('…');
    }
    text
}
