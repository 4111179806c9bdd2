//! Finds the limits of a whole group that are nearly reached, so that the status can warn first.

use std::fmt;

use crate::keys::{
    ContentKey, Counter, CounterKey, MailKey, RoleKey, TotalsKey, UploadExpiryKey, UserGroupKey,
};
use crate::state::{GroupKind, limits, read};
use crate::store::{Direction, ReadState, StateError};

/// The part of a limit from which it is near.
const NEAR_PERCENT: u64 = 80;
/// The room that is reckoned for one audit line.
const AUDIT_LINE_BYTES: u64 = 256;

/// A limit with its present use. It is displayed with the consequence and the cure.
#[derive(Clone, Copy, Debug)]
pub struct Ceiling {
    counted: &'static str,
    used: u64,
    limit: u64,
    advice: &'static str,
}

impl fmt::Display for Ceiling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { counted, used, limit, advice } = self;
        write!(f, "{used} {counted}, and beyond {limit}, {advice}")
    }
}

/// Returns the number of lines from which an audit log is full: as many as would fit once more into
/// the room that is left. It is never below the default, because level 1 deletes the excess.
#[must_use]
pub fn audit_lines_max(room_bytes: u64) -> u64 {
    (room_bytes / AUDIT_LINE_BYTES).max(limits::AUDIT_LINES_MAX)
}

/// Returns the near limits of a group, whose smallest replica has `room_bytes` left.
///
/// # Errors
/// The store has failed or is corrupt.
pub fn near(
    state: &dyn ReadState,
    kind: GroupKind,
    room_bytes: u64,
) -> Result<Vec<Ceiling>, StateError> {
    let mut all = match kind {
        GroupKind::System => of_system(state)?,
        GroupKind::Datasource(_) => of_datasource(state, room_bytes)?,
    };
    all.retain(|ceiling| is_near(ceiling.used, ceiling.limit));
    Ok(all)
}

fn is_near(used: u64, limit: u64) -> bool {
    used >= limit.saturating_mul(NEAR_PERCENT) / 100
}

fn of_system(state: &dyn ReadState) -> Result<Vec<Ceiling>, StateError> {
    Ok(vec![
        Ceiling {
            counted: "user groups",
            used: read::count::<UserGroupKey>(state, &[])?,
            limit: limits::USER_GROUPS_MAX,
            advice: "new ones are refused: delete unused ones",
        },
        Ceiling {
            counted: "roles and teams",
            used: read::count::<RoleKey>(state, &[])?,
            limit: limits::ROLES_MAX,
            advice: "new ones are refused: delete unused ones",
        },
        Ceiling {
            counted: "waiting mails",
            used: read::count::<MailKey>(state, &[])?,
            limit: limits::MAILS_QUEUED_MAX / 2,
            advice: "no notification is queued: check the mail server",
        },
    ])
}

fn of_datasource(state: &dyn ReadState, room_bytes: u64) -> Result<Vec<Ceiling>, StateError> {
    let totals = read::get(state, &TotalsKey {})?.unwrap_or_default();
    let count = |which| read::get(state, &CounterKey { which }).map(Option::unwrap_or_default);
    let has_many_uploads = is_near(totals.uploads_open, limits::RESUMABLE_UPLOADS_MAX);
    Ok(vec![
        Ceiling {
            counted: "entries, with deleted ones that are still kept",
            used: totals.entries_ever,
            limit: limits::ENTRIES_MAX,
            advice: "new ones are refused: move folders to another datasource, or keep fewer",
        },
        Ceiling {
            counted: "audit lines",
            used: count(Counter::AuditWritten)?.saturating_sub(count(Counter::AuditPruned)?),
            limit: audit_lines_max(room_bytes),
            advice: "changes are slowed: give the data folders more room, or keep fewer days",
        },
        Ceiling {
            counted: "locks",
            used: totals.locks,
            limit: limits::LOCKS_MAX as u64,
            advice: "new ones are refused: release unused ones, or use another datasource",
        },
        Ceiling {
            counted: "resumable uploads",
            used: if has_many_uploads { resumable_uploads(state)? } else { 0 },
            limit: limits::RESUMABLE_UPLOADS_MAX,
            advice: "new ones are refused: idle ones expire after a day",
        },
    ])
}

fn resumable_uploads(state: &dyn ReadState) -> Result<u64, StateError> {
    let mut count = 0;
    for row in read::rows::<UploadExpiryKey>(state, &[], Direction::Forward) {
        let record = read::expect(state, &ContentKey { content: row?.0.content })?;
        count += u64::from(record.upload.is_some_and(|upload| !upload.progress.is_empty()));
    }
    Ok(count)
}
