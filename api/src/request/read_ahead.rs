//! Lets a read wait for the system group and for its datasource at the same time.
//!
//! The datasource is known only after the rights have been read. So a node guesses the one that the
//! same credentials last read in the same folder. A wrong guess only wastes a read id.
//!
//! Invariant: **a read that began early is never paired with rights from after its beginning.**
//! Otherwise a new member could see a file that was deleted just before they were let in.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::Request;
use http::HeaderValue;
use http::header::{AUTHORIZATION, COOKIE, UPGRADE};
use skep_placement::ids::GroupId;
use skep_raft::consensus::EarlyRead;
use skep_raft::handle::Metadata;

use crate::limits;

/// The groups that recent requests have read, by a hash of their credentials and folder.
#[derive(Debug, Default)]
pub(crate) struct GroupGuesses {
    hasher: RandomState,
    groups: Mutex<HashMap<u64, GroupId>>,
}

/// The early read of one request, which only its first query can use.
#[derive(Debug)]
pub(crate) struct ReadAhead(Mutex<Option<GuessedRead>>);

#[derive(Debug)]
struct GuessedRead {
    guesses: Arc<GroupGuesses>,
    key: u64,
    read: Option<EarlyRead>,
}

impl ReadAhead {
    /// Returns `None` for a request that may write, or that becomes a socket.
    pub(crate) fn begin(
        guesses: &Arc<GroupGuesses>,
        metadata: &Metadata,
        request: &Request,
    ) -> Option<Arc<Self>> {
        let headers = request.headers();
        let reads = matches!(request.method().as_str(), "GET" | "HEAD" | "PROPFIND");
        if !reads || headers.contains_key(UPGRADE) {
            return None;
        }
        let sent = headers.get(AUTHORIZATION).or_else(|| headers.get(COOKIE));
        // In S3, the part after the first comma differs for every request.
        let credentials = sent.map(HeaderValue::as_bytes)?.split(|byte| *byte == b',').next();
        let (folder, _name) = request.uri().path().rsplit_once('/')?;
        let key = guesses.hasher.hash_one((credentials, folder));
        let group =
            guesses.groups.lock().unwrap_or_else(PoisonError::into_inner).get(&key).copied();
        let read = group.and_then(|group| metadata.begin_read(group));
        let guessed = GuessedRead { guesses: Arc::clone(guesses), key, read };
        Some(Arc::new(Self(Mutex::new(Some(guessed)))))
    }

    /// Returns the early read, if it suits a query to `group` under the rights at `rights_index`.
    pub(crate) fn take(&self, group: GroupId, rights_index: u64) -> Option<EarlyRead> {
        let GuessedRead { guesses, key, read } =
            self.0.lock().unwrap_or_else(PoisonError::into_inner).take()?;
        let read = read.filter(|read| read.group == group);
        if read.is_none() {
            let mut groups = guesses.groups.lock().unwrap_or_else(PoisonError::into_inner);
            if groups.len() >= limits::GROUP_GUESSES_MAX {
                groups.clear();
            }
            groups.insert(key, group);
        }
        read.filter(|read| rights_index <= read.system_index)
    }
}
