//! Frees the contents of a copy that was deleted before it became visible. No instant shows it, so
//! it waits neither for the history nor for the grace period. Its other rows are reaped as usual.
//!
//! Invariant: the queue holds only entries at or below a deleted one that was never visible.

use crate::command::past::purge;
use crate::keys::{AbandonedKey, CurrentKey};
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::Done;

/// Works on the queue for about `room` rows. Returns true if more is left.
pub(crate) fn free(transaction: &mut Transaction<'_>, mut room: usize) -> Result<bool, Stop> {
    for (key, after) in first(transaction, room)? {
        if room == 0 || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
        let last = CurrentKey::new(key.entry, &after);
        let members = read::rows_after(transaction.state(), &[&key.entry], &last)
            .take(room)
            .collect::<Result<Vec<_>, StateError>>()?;
        for (_, member) in &members {
            let entry = read::stored_id(&member.entry, "an entry id")?;
            transaction.put(&AbandonedKey { entry }, &String::new());
        }
        let mut dropped = Done::default();
        if let Some((place, _)) = members.last() {
            transaction.put(&key, &place.name.0);
        } else if purge::drop_all_versions(transaction, key.entry, &mut dropped)? {
            transaction.delete(&key);
        }
        let versions = usize::try_from(dropped.count).unwrap_or(room);
        room = room.saturating_sub(members.len() + versions);
    }
    Ok(!first(transaction, 1)?.is_empty())
}

fn first(
    transaction: &Transaction<'_>,
    limit: usize,
) -> Result<Vec<(AbandonedKey, String)>, StateError> {
    read::rows::<AbandonedKey>(transaction.state(), &[], Direction::Forward).take(limit).collect()
}
