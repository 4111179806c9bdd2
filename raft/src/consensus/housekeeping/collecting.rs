//! Garbage collection of contents, driven by the leader of a datasource's group.
//!
//! A content that no version has referenced for the whole grace period releases its chunks.
//! Unreferenced chunks go on the delete list, and a worker later deletes them from the devices.
//! Each step is a separate command that a later leader can repeat, so this module keeps no state.

use std::sync::Arc;
use std::time::Duration;

use skep_metadata::command::is_due;
use skep_metadata::keys::{CondemnedKey, PinKey};
use skep_metadata::state::ages::Ages;
use skep_metadata::state::read;
use skep_metadata::store::{Direction, ReadState, StateError};
use skep_metadata::wire::meta::v1::{ContentCommand, TakeContentsApart, command, content_command};

use super::sweep_step::propose;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// Returns the interval between checks: half the grace period, within limits. The lower limit keeps
/// checks from being too frequent. The upper limit ensures that the chunks of an aborted upload,
/// which get no grace period, are freed soon.
pub(super) fn interval(grace: Duration) -> Duration {
    (grace / 2).clamp(limits::COLLECT_INTERVAL_MIN, limits::COLLECT_INTERVAL_MAX)
}

/// Collects the contents that are due, in a bounded number of steps.
pub(super) async fn run(context: &Arc<Context>, replica: &Replica) {
    // The command takes whole seconds. Round up, so that the grace period is never shortened.
    let grace_seconds = context.options.collect_after.as_secs()
        + u64::from(context.options.collect_after.subsec_nanos() > 0);
    let (state, clock) = (Arc::clone(&replica.state), context.clocks.now().unwrap_or(0));
    let grace_micros = grace_seconds.saturating_mul(1_000_000);
    let look = tokio::task::spawn_blocking(move || {
        has_work(state.store().snapshot().as_ref(), grace_micros, clock)
    })
    .await;
    if !matches!(look, Ok(Ok(true))) {
        return;
    }
    for _ in 0..limits::PRUNING_STEPS_MAX {
        let take_apart = TakeContentsApart { grace_seconds, limit: limits::RELEASED_CHUNKS_MAX };
        let content =
            ContentCommand { what: Some(content_command::What::TakeContentsApart(take_apart)) };
        match propose(context, replica, command::What::Content(content)).await {
            Some(done) if !done.cursor.is_empty() => {}
            Some(_) | None => return,
        }
    }
}

/// Returns whether an unreferenced content is due for collection, or a reader's pin has expired.
fn has_work(state: &dyn ReadState, grace_micros: u64, clock: u64) -> Result<bool, StateError> {
    let oldest = read::rows::<CondemnedKey>(state, &[], Direction::Forward).next().transpose()?;
    let expired_until = Ages::read(state, clock)?.cutoff(grace_micros);
    if oldest.is_some_and(|(key, ())| is_due(&key, 0, expired_until)) {
        return Ok(true);
    }
    let mut pins = read::rows::<PinKey>(state, &[], Direction::Forward)
        .take(skep_metadata::state::limits::PAGE_MAX);
    pins.try_fold(false, |found, pin| Ok(found || pin?.1.expires_at <= clock))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_grace_period_is_watched_closely() {
        let seconds = |grace| interval(Duration::from_secs(grace)).as_secs();
        assert_eq!([1, 2, 8, 24 * 3_600].map(seconds), [1, 1, 4, 10]);
    }
}
