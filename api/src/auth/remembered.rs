//! Caches successful password checks for a few minutes, so that WebDAV requests do not each pay for
//! a password hash.
//!
//! Only an HMAC is stored, under a random key that never leaves the process. The HMAC covers the
//! user's revision, so a new password, changed rights or a disabled account invalidate it
//! immediately.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use ring::hmac;
use tokio::time::Instant;

use crate::auth::secret::Secret;
use crate::limits;
use crate::ports::Random;

/// An account at a specific revision.
#[derive(Clone, Copy, Debug)]
pub struct AccountRevision<'a> {
    /// The salted hash of the password. The login would not identify the account, because a new
    /// account can reuse a login.
    pub phc: &'a str,
    /// The user's revision as read for this request.
    pub revision: u64,
}

/// The stage of a sign-in at which the cache is consulted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Asked {
    /// The request has not queued for its password check yet. A wrong guess here may never be
    /// counted, because the queue may be full or the client may leave. To keep attackers from
    /// guessing without limit, after a few wrong guesses a cached password is no longer accepted at
    /// this stage.
    BeforeQueue,
    /// The request is at the front of the queue, and a wrong guess is counted at once.
    InTurn,
}

struct RememberedPassword {
    tag: [u8; 32],
    until: Instant,
    misses: u32,
}

/// A bounded cache of verified passwords.
pub struct RememberedPasswords {
    key: hmac::Key,
    lifetime: Duration,
    most: usize,
    by_account: Mutex<BTreeMap<[u8; 32], RememberedPassword>>,
}

impl std::fmt::Debug for RememberedPasswords {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RememberedPasswords").field("most", &self.most).finish_non_exhaustive()
    }
}

impl RememberedPasswords {
    /// Creates an empty cache with a new random key.
    #[must_use]
    pub fn new(random: &dyn Random, lifetime: Duration, most: usize) -> Self {
        let mut key = zeroize::Zeroizing::new([0; 32]);
        random.fill(key.as_mut_slice());
        Self {
            key: hmac::Key::new(hmac::HMAC_SHA256, key.as_slice()),
            lifetime,
            most,
            by_account: Mutex::default(),
        }
    }

    /// Returns true if this password was recently verified for this revision of the account.
    pub fn knows(
        &self,
        account: AccountRevision<'_>,
        password: &Secret,
        asked: Asked,
        now: Instant,
    ) -> bool {
        let (key, tag) = (self.tag(account, ""), self.tag(account, password.expose()));
        let mut all = self.by_account();
        let Some(known) = all.get_mut(&key).filter(|known| now < known.until) else { return false };
        if asked == Asked::BeforeQueue {
            if known.misses >= limits::ATTEMPTS_PER_LOGIN {
                return false;
            }
            known.misses += u32::from(known.tag != tag);
        }
        known.tag == tag
    }

    /// Caches a password that has just been verified.
    pub fn remember(&self, account: AccountRevision<'_>, password: &Secret, now: Instant) {
        let (key, tag) = (self.tag(account, ""), self.tag(account, password.expose()));
        let mut all = self.by_account();
        if all.len() >= self.most {
            all.retain(|_, known| now < known.until);
        }
        if all.len() >= self.most {
            // Any entry can be evicted: it only costs its owner one more check.
            all.pop_first();
        }
        all.insert(key, RememberedPassword { tag, until: now + self.lifetime, misses: 0 });
    }

    fn by_account(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], RememberedPassword>> {
        self.by_account.lock().expect("no holder of this lock panics")
    }

    fn tag(&self, account: AccountRevision<'_>, password: &str) -> [u8; 32] {
        let mut context = hmac::Context::with_key(&self.key);
        let phc_length = u64::try_from(account.phc.len()).expect("a length fits 64 bits");
        context.update(&account.revision.to_be_bytes());
        context.update(&phc_length.to_be_bytes());
        context.update(account.phc.as_bytes());
        context.update(password.as_bytes());
        context.sign().as_ref().try_into().expect("HMAC-SHA-256 has 32 bytes")
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::Asked::{BeforeQueue, InTurn};
    use super::{AccountRevision, RememberedPasswords};
    use crate::auth::secret::Secret;
    use crate::ports::Random;

    struct Zeros;

    impl Random for Zeros {
        fn fill(&self, buffer: &mut [u8]) {
            buffer.fill(0);
        }
    }

    fn memory(most: usize) -> RememberedPasswords {
        RememberedPasswords::new(&Zeros, Duration::from_secs(600), most)
    }

    #[test]
    fn a_password_is_known_for_one_hash_revision_and_time() {
        let (memory, now) = (memory(10), Instant::now());
        let (right, wrong) = (Secret::new("right".to_owned()), Secret::new("wrong".to_owned()));
        let alice = AccountRevision { phc: "alice", revision: 4 };
        memory.remember(alice, &right, now);
        assert!(memory.knows(alice, &right, InTurn, now));
        assert!(!memory.knows(alice, &wrong, InTurn, now));
        assert!(!memory.knows(AccountRevision { phc: "bob", ..alice }, &right, InTurn, now));
        assert!(!memory.knows(AccountRevision { revision: 5, ..alice }, &right, InTurn, now));
        assert!(!memory.knows(alice, &right, InTurn, now + Duration::from_secs(600)));
    }

    #[test]
    fn the_boundary_between_hash_and_password_is_unambiguous() {
        let (memory, now) = (memory(10), Instant::now());
        memory.remember(
            AccountRevision { phc: "ab", revision: 1 },
            &Secret::new("c".to_owned()),
            now,
        );
        assert!(!memory.knows(
            AccountRevision { phc: "a", revision: 1 },
            &Secret::new("bc".to_owned()),
            InTurn,
            now
        ));
    }

    #[test]
    fn guesses_against_the_cache_are_limited_even_if_they_never_queue() {
        let (memory, now) = (memory(10), Instant::now());
        let (right, wrong) = (Secret::new("right".to_owned()), Secret::new("wrong".to_owned()));
        let alice = AccountRevision { phc: "alice", revision: 4 };
        memory.remember(alice, &right, now);
        for _ in 0..crate::limits::ATTEMPTS_PER_LOGIN {
            assert!(memory.knows(alice, &right, BeforeQueue, now));
            assert!(!memory.knows(alice, &wrong, BeforeQueue, now));
        }
        assert!(memory.knows(alice, &right, InTurn, now), "the owner needs no new hash");
        assert!(!memory.knows(alice, &right, BeforeQueue, now));
    }

    #[test]
    fn the_memory_is_bounded() {
        let (memory, now) = (memory(3), Instant::now());
        for revision in 0..100 {
            memory.remember(
                AccountRevision { phc: "alice", revision },
                &Secret::new("right".to_owned()),
                now,
            );
        }
        assert_eq!(memory.by_account().len(), 3);
    }
}
