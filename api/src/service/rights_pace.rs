//! Slows down a user who changes rights very often.
//!
//! The system group accepts only a few changes of rights per second. Without this limit, one user
//! could use them all up and keep others from revoking anything.

use std::collections::BTreeMap;
use std::sync::Mutex;

use skep_placement::ids::RecordId;
use tokio::time::Instant;

use crate::error_code::{ErrorCode, Failure};
use crate::limits::{RIGHTS_CHANGE_INTERVAL, RIGHTS_CHANGES_AT_ONCE};

/// A leaky bucket for each user who has changed rights recently.
#[derive(Debug, Default)]
pub(super) struct RightsPace {
    empty_at: Mutex<BTreeMap<RecordId, Instant>>,
}

impl RightsPace {
    /// Waits until the user's bucket has room. Fails at once if the wait would go past the
    /// deadline.
    pub(super) async fn wait(&self, user: RecordId, deadline: Instant) -> Result<(), Failure> {
        let now = Instant::now();
        let empty_at =
            self.empty_at.lock().expect("no holder of this lock panics").get(&user).copied();
        let full_at = now + RIGHTS_CHANGE_INTERVAL * RIGHTS_CHANGES_AT_ONCE;
        let pause = empty_at.unwrap_or(now).saturating_duration_since(full_at);
        if pause.is_zero() {
            return Ok(());
        }
        if now + pause >= deadline {
            let why = "nothing was changed: you have changed rights too often; try again";
            return Err(Failure::new(ErrorCode::TooBusy, why).retry_after(pause));
        }
        tokio::time::sleep(pause).await;
        Ok(())
    }

    /// Counts one change of rights.
    pub(super) fn count(&self, user: RecordId) {
        let now = Instant::now();
        let mut empty_at = self.empty_at.lock().expect("no holder of this lock panics");
        empty_at.retain(|_, at| *at > now);
        *empty_at.entry(user).or_insert(now) += RIGHTS_CHANGE_INTERVAL;
    }
}
