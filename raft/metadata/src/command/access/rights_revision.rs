//! Rejects commands that were authorized before the latest change of rights.
//!
//! A gateway authorizes a request against a snapshot, and the command is applied slightly later. If
//! the command is rejected, the gateway authorizes the request again and retries, so a user sees an
//! error only if they have really lost the right.
//!
//! Invariants:
//! - In the system group, a user's command takes effect only if no rights changed in between.
//! - Once a datasource has applied a command that was authorized after a revocation, it applies no
//!   command that was authorized before that revocation.

use crate::keys::{RightsRateKey, RightsRevisionKey};
use crate::state::limits;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{RejectionCode, RightsRate};

/// Records that the current command changes access rights. Creating an object on which no one has
/// rights yet does not count.
pub(crate) fn raise(transaction: &mut Transaction<'_>) {
    let index = transaction.position().index;
    transaction.put(&RightsRevisionKey {}, &index);
    transaction.note_change_of_rights();
}

/// Rejects a user's command that was authorized before the latest change of rights. Internal and
/// operator commands are exempt, because their rights cannot change.
pub(crate) fn check(transaction: &Transaction<'_>) -> Result<(), Stop> {
    if transaction.actor().user.is_empty() || transaction.rights_index() == 0 {
        return Ok(());
    }
    let changed_at = transaction.get(&RightsRevisionKey {})?.unwrap_or(0);
    if transaction.rights_index() >= changed_at {
        return Ok(());
    }
    let detail = format!(
        "authorized at index {}, but rights changed at {changed_at}",
        transaction.rights_index()
    );
    Err(refuse(RejectionCode::RightsStale, detail))
}

/// Rejects a datasource command if the group has already applied one that was authorized at a newer
/// rights revision. Otherwise records the command's revision. The revision 0 is exempt.
pub(crate) fn advance(transaction: &mut Transaction<'_>, revision: u64) -> Result<(), Stop> {
    if revision == 0 {
        return Ok(());
    }
    let highest = transaction.get(&RightsRevisionKey {})?.unwrap_or(0);
    if revision < highest {
        let detail = format!("authorized at revision {revision}, but rights changed at {highest}");
        return Err(refuse(RejectionCode::RightsStale, detail));
    }
    if revision > highest {
        transaction.put(&RightsRevisionKey {}, &revision);
    }
    Ok(())
}

/// Limits how often users change rights, because each change makes the commands in flight retry. It
/// uses the clock instead of stamps, because stamps barely advance while they are ahead of the
/// clock.
pub(crate) fn check_rate(transaction: &mut Transaction<'_>) -> Result<(), Stop> {
    let second = transaction.clock() / 1_000_000;
    if !transaction.has_changed_rights() || transaction.actor().user.is_empty() || second == 0 {
        return Ok(());
    }
    let rate = transaction.get(&RightsRateKey {})?.filter(|rate| rate.second == second);
    let changes = rate.map_or(0, |rate| rate.changes) + 1;
    if changes > limits::RIGHTS_CHANGES_PER_SECOND_MAX {
        let detail = "rights are being changed too often; try again in a second";
        return Err(refuse(RejectionCode::TooFrequent, detail));
    }
    transaction.put(&RightsRateKey {}, &RightsRate { second, changes });
    Ok(())
}
