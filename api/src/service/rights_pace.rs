//! Slows down a user who changes rights, or anything else in the system group, very often.
//!
//! The system group accepts only a few changes of rights per second. Without this limit, one user
//! could use them all up and keep others from revoking anything.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use skep_placement::ids::RecordId;
use tokio::time::Instant;

use crate::error_code::{ErrorCode, Failure};
use crate::limits::{RIGHTS_CHANGE_INTERVAL, RIGHTS_CHANGES_AT_ONCE};

/// The time between an account's commands for the system group, once it has sent a burst of them.
const COMMAND_INTERVAL: Duration = Duration::from_millis(4);
/// The number of commands in such a burst.
const COMMANDS_AT_ONCE: u32 = 256;

/// A leaky bucket for each user who has changed rights recently.
#[derive(Debug, Default)]
pub(super) struct RightsPace {
    empty_at: Mutex<BTreeMap<RecordId, Instant>>,
    /// The same for commands of any kind.
    commands_empty_at: Mutex<BTreeMap<RecordId, Instant>>,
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

    /// Waits for the account's turn to send a command of any kind. The command counts before it is
    /// sent, so neither parallel nor abandoned requests can queue up more in the system group,
    /// which every request has to read.
    pub(super) async fn reserve(
        &self,
        account: RecordId,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let now = Instant::now();
        let turn = {
            let mut all = self.commands_empty_at.lock().expect("no holder of this lock panics");
            all.retain(|_, at| *at > now);
            let empty_at = all.entry(account).or_insert(now);
            let pause =
                empty_at.saturating_duration_since(now + COMMAND_INTERVAL * COMMANDS_AT_ONCE);
            // Leave at least as much time for the command as for the wait.
            if !pause.is_zero() && now + 2 * pause >= deadline {
                let why = "nothing was changed: you have sent too many changes at once; try again";
                return Err(Failure::new(ErrorCode::TooBusy, why).retry_after(pause));
            }
            *empty_at += COMMAND_INTERVAL;
            now + pause
        };
        if turn > now {
            tokio::time::sleep_until(turn).await;
        }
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

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{COMMANDS_AT_ONCE, Duration, Instant, RecordId, RightsPace};

    #[tokio::test]
    async fn abandoned_commands_count_only_against_their_own_account() {
        let (pace, deadline) = (RightsPace::default(), Instant::now() + Duration::from_secs(4));
        let send = |account| pace.reserve(RecordId([account; 16]), deadline).now_or_never();
        assert!((0..COMMANDS_AT_ONCE).all(|_| matches!(send(1), Some(Ok(())))));
        assert!((0..10_000).any(|_| matches!(send(1), Some(Err(_)))));
        assert!(matches!(send(2), Some(Ok(()))));
    }
}
