//! Counts the rows of a datasource that are due for pruning. The pruning worker reports this number
//! as the length of its queue.

use std::sync::Arc;

use skep_metadata::command::is_due;
use skep_metadata::keys::{
    CondemnedKey, HistoryHorizonKey, LockExpiryKey, PruneDueKey, ReapKey, StateKey,
};
use skep_metadata::state::ages::Ages;
use skep_metadata::state::read;
use skep_metadata::store::{Direction, ReadState};

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// Counts the files with old versions, deleted entries, expired locks and unused contents that are
/// due. If a row cannot be read, the remaining rows of that kind are not counted.
pub(super) async fn count(context: &Context, replica: &Replica) -> usize {
    let (state, clock) = (Arc::clone(&replica.state), context.clocks.now().unwrap_or(0));
    let grace = u64::try_from(context.options.collect_after.as_micros()).unwrap_or(u64::MAX);
    let counted = tokio::task::spawn_blocking(move || {
        let state = state.snapshot();
        let horizon = read::get(&*state, &HistoryHorizonKey {}).ok().flatten().unwrap_or(0);
        let expired_until = Ages::read(&*state, clock).map_or(0, |ages| ages.cutoff(grace));
        count_while(&*state, |key: &PruneDueKey| key.due.0 <= clock)
            + count_while(&*state, |key: &ReapKey| key.since.0 <= horizon)
            + count_while(&*state, |key: &LockExpiryKey| key.expires_at.0 <= clock)
            + count_while(&*state, |key: &CondemnedKey| is_due(key, 0, expired_until))
    });
    counted.await.unwrap_or(0)
}

fn count_while<K: StateKey>(state: &dyn ReadState, holds: impl Fn(&K) -> bool) -> usize {
    let rows = read::rows::<K>(state, &[], Direction::Forward).take(limits::DUE_ROWS_COUNTED_MAX);
    rows.map_while(Result::ok).take_while(|(key, _)| holds(key)).count()
}
