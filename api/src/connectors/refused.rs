//! Remembers the passwords that a directory has refused, so that a client with an old password does
//! not lock its owner out of the directory by repeating it.
//!
//! Only an HMAC is stored, under a random key that never leaves the process. It covers neither the
//! client's address nor the spelling of the login, because the directory counts them all together.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use ring::hmac;
use skep_ports::Random;
use skep_ports::secret::Secret;
use tokio::sync::Semaphore;

use super::error::ConnectorError;
use super::ldap::BindVerdict;
use crate::limits;

/// The time in microseconds at which each refusal is forgotten, by its HMAC.
type RefusalEnds = BTreeMap<[u8; 32], u64>;

/// A bounded cache of refused passwords.
pub(super) struct RefusedPasswords {
    key: hmac::Key,
    most: usize,
    ends: Mutex<RefusalEnds>,
    /// One turn for each first byte of an HMAC, so that equal attempts wait for the first verdict.
    turns: Vec<Semaphore>,
}

impl RefusedPasswords {
    pub(super) fn new(random: &dyn Random, most: usize) -> Self {
        let mut key = zeroize::Zeroizing::new([0; 32]);
        random.fill(key.as_mut_slice());
        Self {
            key: hmac::Key::new(hmac::HMAC_SHA256, key.as_slice()),
            most,
            ends: Mutex::default(),
            turns: (0..=u8::MAX).map(|_| Semaphore::new(1)).collect(),
        }
    }

    /// Returns true if `bind` accepts the password. Does not run it if it has refused the same
    /// password for `account`, a text that must change whenever the account's password does.
    pub(super) async fn check(
        &self,
        account: &str,
        password: &Secret,
        now_micros: u64,
        bind: impl Future<Output = Result<BindVerdict, ConnectorError>>,
    ) -> Result<bool, ConnectorError> {
        let tag = self.tag(account, password);
        let _turn = self.turns[usize::from(tag[0])].acquire().await.expect("it is never closed");
        if self.ends().get(&tag).is_some_and(|end| now_micros < *end) {
            return Ok(false);
        }
        let lifetime = match bind.await? {
            BindVerdict::Accepted => return Ok(true),
            BindVerdict::Wrong => limits::DIRECTORY_WRONG_PASSWORD_REMEMBERED,
            BindVerdict::Refused => limits::DIRECTORY_REFUSAL_REMEMBERED,
        };
        let mut ends = self.ends();
        if ends.len() >= self.most
            && let Some(first) = ends.iter().min_by_key(|(_, end)| **end).map(|(tag, _)| *tag)
        {
            ends.remove(&first);
        }
        ends.insert(tag, now_micros + lifetime.as_secs() * 1_000_000);
        Ok(false)
    }

    fn ends(&self) -> MutexGuard<'_, RefusalEnds> {
        self.ends.lock().expect("no holder of this lock panics")
    }

    fn tag(&self, account: &str, password: &Secret) -> [u8; 32] {
        let mut context = hmac::Context::with_key(&self.key);
        context.update(&account.len().to_be_bytes());
        context.update(account.as_bytes());
        context.update(password.expose().as_bytes());
        context.sign().as_ref().try_into().expect("HMAC-SHA-256 has 32 bytes")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::future::join_all;

    use super::{BindVerdict, Random, RefusedPasswords, Secret};
    use crate::auth::time_bounds::DAY_MICROS;
    use crate::connectors::MINUTE_MICROS;

    struct Zeros;

    impl Random for Zeros {
        fn fill(&self, buffer: &mut [u8]) {
            buffer.fill(0);
        }
    }

    /// Returns the number of binds that ten concurrent attempts cause.
    async fn binds(cache: &RefusedPasswords, account: &str, at: u64, verdict: BindVerdict) -> u32 {
        let count = AtomicU32::new(0);
        let password = Secret::new("old".to_owned());
        let bind = async || {
            count.fetch_add(1, Ordering::Relaxed);
            tokio::task::yield_now().await;
            Ok(verdict)
        };
        for answer in join_all((0..10).map(|_| cache.check(account, &password, at, bind()))).await {
            assert!(!answer.unwrap());
        }
        count.load(Ordering::Relaxed)
    }

    #[tokio::test]
    async fn equal_attempts_cause_one_bind_until_the_refusal_ends() {
        for (verdict, end) in
            [(BindVerdict::Refused, 5 * MINUTE_MICROS), (BindVerdict::Wrong, DAY_MICROS)]
        {
            let cache = RefusedPasswords::new(&Zeros, 10);
            for (at, expected) in [(0, 1), (end - 1, 0), (end, 1)] {
                assert_eq!(binds(&cache, "ana", at, verdict).await, expected, "{at}");
            }
        }
    }

    #[tokio::test]
    async fn a_full_cache_forgets_the_refusal_that_ends_first() {
        let cache = RefusedPasswords::new(&Zeros, 2);
        assert_eq!(binds(&cache, "ana", 0, BindVerdict::Wrong).await, 1);
        for account in ["bob", "cy", "bob"] {
            assert_eq!(binds(&cache, account, 1, BindVerdict::Refused).await, 1);
        }
        assert_eq!(binds(&cache, "ana", 2, BindVerdict::Wrong).await, 0);
    }
}
