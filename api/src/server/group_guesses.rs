//! Guesses the groups that a request will query, so that one round confirms them together with the
//! system group. The real groups are known only after the rights have been read.
//!
//! The guess is what the same credentials and method needed at the longest known prefix of the
//! path. Only a wrong guess adds prefixes. It wastes a read id, and has no other effect.

use std::hash::{BuildHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::Request;
use http::header::{AUTHORIZATION, COOKIE};
use skep_metadata::store::cache_map::{CacheMap, CacheSeed};
use skep_placement::ids::GroupId;

use crate::limits;

/// Enough names for `/remote.php/dav/files/USER/WORKSPACE/SPACE`.
const PREFIXES_MAX: usize = 6;

/// The groups that recent requests have queried, by the hashes of their prefixes.
#[derive(Debug, Default)]
pub(super) struct GroupGuesses {
    hasher: CacheSeed,
    groups: Mutex<CacheMap<u64, Arc<[GroupId]>>>,
}

/// The guess for one request.
pub(super) struct GroupGuess {
    /// The hashes of the prefixes, the shortest first.
    keys: [Option<u64>; PREFIXES_MAX],
    pub(super) groups: Option<Arc<[GroupId]>>,
}

impl GroupGuesses {
    /// Makes a guess. `has_whole_body` sets small uploads apart, because they need no query.
    pub(super) fn guess(&self, request: &Request, path: &str, has_whole_body: bool) -> GroupGuess {
        let headers = request.headers();
        let sent = headers.get(AUTHORIZATION).or_else(|| headers.get(COOKIE));
        // In S3, a signature follows that differs for every request.
        let credentials =
            sent.and_then(|sent| sent.as_bytes().split(|byte| matches!(byte, b',' | b':')).next());
        let mut hasher = self.hasher.build_hasher();
        (credentials, request.method(), has_whole_body).hash(&mut hasher);
        let mut keys = [None; PREFIXES_MAX];
        for (key, name) in keys.iter_mut().zip(path.split('/').skip(1)) {
            name.hash(&mut hasher);
            *key = Some(hasher.finish());
        }
        let known = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        let groups = keys.iter().flatten().rev().find_map(|key| known.get(key)).cloned();
        GroupGuess { keys, groups }
    }

    /// Corrects a guess, if it was wrong.
    pub(super) fn learn(&self, guess: &GroupGuess, queried: &[GroupId]) {
        if guess.groups.as_deref().unwrap_or_default() == queried {
            return;
        }
        let groups = Arc::<[GroupId]>::from(queried);
        let mut known = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= limits::GROUP_GUESSES_MAX {
            known.clear();
        }
        known.extend(guess.keys.iter().flatten().map(|key| (*key, Arc::clone(&groups))));
    }
}
