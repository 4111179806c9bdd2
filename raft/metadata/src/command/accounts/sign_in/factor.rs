//! Second factors. Gateways compare the codes, and the group records each attempt.
//!
//! Invariants: the one-time code of each time step works only once, and so does each recovery code.
//! The group applies all attempts in a single order, so an attacker gains no extra guesses by using
//! several nodes.

use skep_placement::ids::RecordId;

use super::ticket::end_sessions;
use crate::command::accounts::user;
use crate::keys::FactorsKey;
use crate::state::limits;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    DeleteFactor, Done, FactorRecord, FactorsRecord, PutFactor, RejectionCode, UseFactor,
};

/// Adds a factor and replaces the recovery codes.
pub(super) fn put(transaction: &mut Transaction<'_>, command: &PutFactor) -> Result<Done, Stop> {
    let key = FactorsKey { user: user::existing(transaction, &command.user)?.0.user };
    let given = required(command.factor.as_ref(), "factor")?;
    id::<RecordId>(&given.id, "factor id")?;
    text(&given.label, "label", limits::NAME_BYTES_MAX)?;
    if given.secret_sealed.len() > limits::NAME_BYTES_MAX
        || command.recovery_sha256.len() > limits::RECOVERY_CODES
    {
        return Err(invalid("the factor is too large"));
    }
    for hash in &command.recovery_sha256 {
        id::<[u8; 32]>(hash, "hash of a recovery code")?;
    }
    let mut record = transaction.get(&key)?.unwrap_or_default();
    if record.factors.iter().any(|factor| command.only_first || factor.id == given.id) {
        return Err(refuse(RejectionCode::Stale, "the second factor has already been set up"));
    }
    if record.factors.len() >= limits::FACTORS_MAX {
        let detail = format!("a user can have at most {} second factors", limits::FACTORS_MAX);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    if let Some(end) = command.end_if_first.as_ref().filter(|_| record.factors.is_empty()) {
        end_sessions(transaction, end)?;
    }
    record.factors.push(FactorRecord { confirmed_at: transaction.stamp(), ..given.clone() });
    record.recovery_sha256.clone_from(&command.recovery_sha256);
    transaction.put(&key, &record);
    Ok(Done::default())
}

/// Returns true if the command reports a wrong code.
pub(super) fn is_wrong(command: &UseFactor) -> bool {
    command.factor.is_empty() && command.recovery_sha256.is_empty()
}

/// Uses up a right code, or counts a wrong one.
pub(super) fn attempt(
    transaction: &mut Transaction<'_>,
    command: &UseFactor,
) -> Result<Done, Stop> {
    let (key, mut record) = existing(transaction, &command.user)?;
    let revision = user::existing(transaction, &command.user)?.1.revision;
    if transaction.stamp() < record.closed_until && !record.ends_pause(&command.recovery_sha256) {
        return Err(refuse(RejectionCode::Forbidden, "there were too many wrong codes"));
    }
    if is_wrong(command) {
        record.wrong_codes += 1;
        if record.wrong_codes >= limits::WRONG_CODES_MAX {
            record.wrong_codes = 0;
            let doublings = record.pauses.min(limits::SECOND_STEP_DOUBLINGS);
            record.closed_until =
                transaction.stamp_in(limits::SECOND_STEP_CLOSED_SECONDS << doublings);
            (record.pauses, record.paused_revision) = (record.pauses.saturating_add(1), revision);
        }
    } else {
        use_up(&mut record, command).ok_or_else(|| refuse(RejectionCode::TokenUsed, ""))?;
        // A correct code lowers the count of wrong codes by one, which forgives a typing error. It
        // must not reset the count: an attacker who knows the password would then get a full set of
        // new guesses whenever the owner signs in.
        (record.wrong_codes, record.closed_until) = (record.wrong_codes.saturating_sub(1), 0);
        // Reset the back-off only after both a password change and a correct code. A password
        // change alone is not enough, because an attacker may be able to reset the password.
        if revision != record.paused_revision {
            record.pauses = 0;
        }
    }
    transaction.put(&key, &record);
    Ok(Done::default())
}

impl FactorsRecord {
    /// Returns true if the recovery code with this hash is accepted during the current lockout.
    /// Recovery codes cannot be guessed, so they bypass every lockout after the first.
    #[must_use]
    pub fn ends_pause(&self, recovery_sha256: &bytes::Bytes) -> bool {
        self.pauses > 1 && self.recovery_sha256.contains(recovery_sha256)
    }
}

/// Marks the code in `command` as used. Returns `None` if it has already been used.
fn use_up(record: &mut FactorsRecord, command: &UseFactor) -> Option<()> {
    if command.factor.is_empty() {
        let codes = &mut record.recovery_sha256;
        let place = codes.iter().position(|hash| *hash == command.recovery_sha256)?;
        codes.remove(place);
        return Some(());
    }
    let factor = record.factors.iter_mut().find(|factor| factor.id == command.factor)?;
    (command.step > factor.last_step).then(|| factor.last_step = command.step)
}

/// Deletes one or all factors. Deleting the last factor also deletes the recovery codes.
pub(super) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteFactor,
) -> Result<Done, Stop> {
    let (key, mut record) = existing(transaction, &command.user)?;
    let before = record.factors.len();
    record.factors.retain(|factor| !command.factor.is_empty() && factor.id != command.factor);
    if record.factors.len() == before {
        return Err(no_factor());
    }
    if let Some(end) = &command.end {
        end_sessions(transaction, end)?;
    }
    if record.factors.is_empty() {
        transaction.delete(&key);
    } else {
        transaction.put(&key, &record);
    }
    Ok(Done::default())
}

fn existing(
    transaction: &Transaction<'_>,
    user: &[u8],
) -> Result<(FactorsKey, FactorsRecord), Stop> {
    let key = FactorsKey { user: id(user, "user id")? };
    let record = transaction.get(&key)?.ok_or_else(no_factor)?;
    Ok((key, record))
}

fn no_factor() -> Stop {
    refuse(RejectionCode::NotFound, "there is no such second factor")
}
