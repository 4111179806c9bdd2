//! The hash map of the caches that every request reads many times.
//!
//! Its hash is much cheaper than the standard one. Clients cannot prepare colliding keys, because
//! each map has a random seed and never shows its order. Use it only for maps of bounded size.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use foldhash::SharedSeed;
use foldhash::fast::{FoldHasher, SeedableRandomState};

/// A map with the cheap hash.
pub type CacheMap<Key, Value> = HashMap<Key, Value, CacheSeed>;

/// The seed of one map. It comes from the operating system, unlike the default of `foldhash`.
#[derive(Debug)]
pub struct CacheSeed(SeedableRandomState);

impl Default for CacheSeed {
    fn default() -> Self {
        static SHARED: LazyLock<SharedSeed> = LazyLock::new(|| SharedSeed::from_u64(random()));
        Self(SeedableRandomState::with_seed(random(), &SHARED))
    }
}

impl BuildHasher for CacheSeed {
    type Hasher = FoldHasher<'static>;

    fn build_hasher(&self) -> Self::Hasher {
        self.0.build_hasher()
    }
}

fn random() -> u64 {
    RandomState::new().hash_one(0_u8)
}
