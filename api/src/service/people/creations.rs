//! Limits how often a user tries to create an external user, because each attempt reveals whether
//! a login is free. Each node counts for itself.

use std::collections::BTreeMap;
use std::sync::Mutex;

use skep_placement::ids::RecordId;
use tokio::time::Instant;

use crate::error_code::{ErrorCode, Failure};
use crate::limits;

/// For each user, the end of the current period and the number of attempts in it.
#[derive(Debug, Default)]
pub(crate) struct Creations(Mutex<BTreeMap<RecordId, (Instant, u32)>>);

impl Creations {
    /// Counts an attempt, or refuses it.
    pub(super) fn count(&self, user: RecordId) -> Result<(), Failure> {
        let now = Instant::now();
        let mut periods = self.0.lock().expect("no holder of this lock panics");
        periods.retain(|_, (end, _)| *end > now);
        let fresh = (now + limits::USER_CREATIONS_PERIOD, 0);
        let (end, attempts) = periods.entry(user).or_insert(fresh);
        if *attempts >= limits::USER_CREATIONS {
            let why = "you have tried to create too many users; try again later";
            return Err(Failure::new(ErrorCode::TooManyAttempts, why).retry_after(*end - now));
        }
        *attempts += 1;
        Ok(())
    }
}
