//! Remembers which password was right for an account at an address, so that it is accepted there
//! again without a hash and without a queue.
//!
//! Only an HMAC is stored, under a random key that never leaves the process. The HMAC covers the
//! user's revision, so a new password, changed rights or a disabled account invalidate it
//! immediately.
//!
//! Invariant: only guesses for the same account from the same address count against an entry.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use ring::hmac;
use skep_admission::budget::subnet_of;
use skep_placement::ids::RecordId;
use skep_ports::Random;
use skep_ports::secret::Secret;
use tokio::time::Instant;

use crate::limits;

/// The stored password of a user or a link.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredPassword<'a> {
    /// The salted hash of the password. The login would not identify the user, because a new user
    /// can reuse a login.
    pub(crate) phc: &'a str,
    /// The revision of the user or link, as read for this request.
    pub(crate) revision: u64,
    /// The [account](crate::request::account) that is charged for the room in the cache.
    pub(crate) payer: RecordId,
}

/// The cache's answer to a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recall {
    Right,
    /// The password differs, or too many others were tried before it.
    NotAccepted,
    /// The cache has no password for this account and address.
    Absent,
}

struct RememberedPassword {
    tag: [u8; 32],
    payer: RecordId,
    used_at: Instant,
    ends_at: Option<Instant>,
    /// The number of wrong passwords since `first_miss`. Nothing else limits these guesses, because
    /// the client may leave or be refused before its password is hashed.
    misses: u32,
    first_miss: Instant,
}

type RememberedByKey = BTreeMap<[u8; 32], RememberedPassword>;

/// A bounded cache of verified passwords.
pub(crate) struct RememberedPasswords {
    key: hmac::Key,
    most: usize,
    lifetime: Option<Duration>,
    entries: Mutex<RememberedByKey>,
}

impl RememberedPasswords {
    /// Creates an empty cache with a new random key.
    pub(crate) fn new(random: &dyn Random, most: usize) -> Self {
        let mut key = zeroize::Zeroizing::new([0; 32]);
        random.fill(key.as_mut_slice());
        let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_slice());
        Self { key, most, lifetime: None, entries: Mutex::default() }
    }

    /// Forgets each password this long after it was verified, even if it is still in use.
    pub(crate) fn lasting(self, lifetime: Duration) -> Self {
        Self { lifetime: Some(lifetime), ..self }
    }

    /// Compares a password with the one that was verified for this address.
    pub(crate) fn recall(
        &self,
        stored: StoredPassword<'_>,
        address: IpAddr,
        password: &Secret,
        now: Instant,
    ) -> Recall {
        let (key, tag) = self.key_and_tag(stored, address, password);
        let mut entries = self.entries();
        let Some(known) = entries.get_mut(&key).filter(|known| known.is_current(now)) else {
            return Recall::Absent;
        };
        if known.misses == 0 || now >= known.first_miss + limits::ATTEMPT_WINDOW {
            (known.misses, known.first_miss) = (0, now);
        }
        if known.misses < limits::ATTEMPTS_PER_LOGIN && known.tag == tag {
            known.used_at = now;
            return Recall::Right;
        }
        known.misses = known.misses.saturating_add(1);
        Recall::NotAccepted
    }

    /// Caches a password that has just been verified.
    pub(crate) fn remember(
        &self,
        stored: StoredPassword<'_>,
        address: IpAddr,
        password: &Secret,
        now: Instant,
    ) {
        let (key, tag) = self.key_and_tag(stored, address, password);
        let payer = stored.payer;
        let ends_at = self.lifetime.map(|lifetime| now + lifetime);
        let known =
            RememberedPassword { tag, payer, used_at: now, ends_at, misses: 0, first_miss: now };
        let mut entries = self.entries();
        entries.retain(|_, known| known.is_current(now));
        entries.insert(key, known);
        if entries.len() > self.most {
            evict(&mut entries);
        }
    }

    fn entries(&self) -> MutexGuard<'_, RememberedByKey> {
        self.entries.lock().expect("no holder of this lock panics")
    }

    fn key_and_tag(
        &self,
        stored: StoredPassword<'_>,
        address: IpAddr,
        password: &Secret,
    ) -> ([u8; 32], [u8; 32]) {
        let mut context = hmac::Context::with_key(&self.key);
        context.update(&stored.revision.to_be_bytes());
        for part in [stored.phc, &subnet_of(address).to_string()] {
            let length = u64::try_from(part.len()).expect("a length fits 64 bits");
            context.update(&length.to_be_bytes());
            context.update(part.as_bytes());
        }
        let key = context.clone().sign();
        context.update(password.expose().as_bytes());
        let bytes = |tag: hmac::Tag| tag.as_ref().try_into().expect("HMAC-SHA-256 has 32 bytes");
        (bytes(key), bytes(context.sign()))
    }
}

impl RememberedPassword {
    fn is_current(&self, now: Instant) -> bool {
        now < self.ends_at.unwrap_or(self.used_at + limits::PASSWORD_REMEMBERED)
    }
}

/// Removes the least recently used entry of the account that has most, so that nobody can displace
/// the entries of others by signing in from many addresses.
fn evict(entries: &mut RememberedByKey) {
    let mut counts = BTreeMap::<RecordId, usize>::new();
    for known in entries.values() {
        *counts.entry(known.payer).or_default() += 1;
    }
    let rank =
        |known: &RememberedPassword| (counts.get(&known.payer), std::cmp::Reverse(known.used_at));
    if let Some(key) = entries.iter().max_by_key(|(_, known)| rank(known)).map(|(key, _)| *key) {
        entries.remove(&key);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::net::Ipv4Addr;

    use super::Recall::{Absent, NotAccepted, Right};
    use super::{Instant, IpAddr, Random, RecordId, RememberedPasswords, Secret, StoredPassword};
    use crate::limits;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    const THERE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));
    const ALICE: StoredPassword<'_> =
        StoredPassword { phc: "alice", revision: 4, payer: RecordId([1; 16]) };

    pub(in crate::auth) struct Zeros;

    impl Random for Zeros {
        fn fill(&self, buffer: &mut [u8]) {
            buffer.fill(0);
        }
    }

    fn right() -> Secret {
        Secret::new("right".to_owned())
    }

    fn wrong() -> Secret {
        Secret::new("wrong".to_owned())
    }

    fn memory_of_alice(now: Instant) -> RememberedPasswords {
        let memory = RememberedPasswords::new(&Zeros, 3);
        memory.remember(ALICE, HERE, &right(), now);
        memory
    }

    #[test]
    fn use_does_not_prolong_a_fixed_lifetime() {
        let (now, lifetime) = (Instant::now(), limits::DIRECTORY_PASSWORD_REMEMBERED);
        let memory = RememberedPasswords::new(&Zeros, 3).lasting(lifetime);
        memory.remember(ALICE, HERE, &right(), now);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now + lifetime / 2), Right);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now + lifetime), Absent);
    }

    #[test]
    fn a_password_is_known_for_one_hash_revision_and_address() {
        let now = Instant::now();
        let memory = memory_of_alice(now);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now), Right);
        assert_eq!(memory.recall(ALICE, HERE, &wrong(), now), NotAccepted);
        assert_eq!(memory.recall(ALICE, THERE, &right(), now), Absent);
        let others =
            [StoredPassword { phc: "bob", ..ALICE }, StoredPassword { revision: 5, ..ALICE }];
        for other in others {
            assert_eq!(memory.recall(other, HERE, &right(), now), Absent);
        }
    }

    #[test]
    fn a_password_is_forgotten_only_if_it_is_not_used() {
        let (now, half) = (Instant::now(), limits::PASSWORD_REMEMBERED / 2);
        let memory = memory_of_alice(now);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now + half), Right);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now + 2 * half), Right);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now + 4 * half), Absent);
    }

    #[test]
    fn guesses_against_the_cache_are_limited_for_each_address() {
        let now = Instant::now();
        let memory = memory_of_alice(now);
        memory.remember(ALICE, THERE, &right(), now);
        for _ in 0..limits::ATTEMPTS_PER_LOGIN {
            assert_eq!(memory.recall(ALICE, HERE, &right(), now), Right);
            assert_eq!(memory.recall(ALICE, HERE, &wrong(), now), NotAccepted);
        }
        assert_eq!(memory.recall(ALICE, HERE, &right(), now), NotAccepted);
        assert_eq!(memory.recall(ALICE, THERE, &right(), now), Right);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now + limits::ATTEMPT_WINDOW), Right);
    }

    #[test]
    fn an_account_with_many_addresses_displaces_only_its_own_entries() {
        let now = Instant::now();
        let memory = memory_of_alice(now);
        let mallory = StoredPassword { phc: "mallory", revision: 1, payer: RecordId([2; 16]) };
        for number in 0..100 {
            memory.remember(mallory, [10, 1, 0, number].into(), &right(), Instant::now());
        }
        assert_eq!(memory.entries().len(), 3);
        assert_eq!(memory.recall(ALICE, HERE, &right(), now), Right);
    }
}
