//! Lists the locks that cover an entry, and optionally those on its descendants. A list that
//! grows too large ends early, and says so.
//!
//! Invariant: locks that had expired at the group's last stamp are never listed.

use prost::Message;
use skep_placement::ids::EntryId;

use super::{Found, look_up, path_bytes};
use crate::keys::{ByIdKey, LockKey, StampKey, TotalsKey};
use crate::state::access::reach::Sight;
use crate::state::files::lock::{self, is_live};
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{HeldLock, LockRecord, LocksPage, LocksQuery};

pub(super) fn locks(sight: &Sight<'_>, query: &LocksQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let located = match look_up(sight, query.path.as_ref())? {
        Ok(located) => located,
        Err(absence) => return Ok(Found::Absence(absence)),
    };
    if read::get(state, &TotalsKey {})?.is_none_or(|totals| totals.locks == 0) {
        return Ok(Found::Locks(LocksPage::default()));
    }
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
    let mut held = lock::in_scope(state, &located, stamp)?;
    if query.below {
        for (key, lock) in lock::below(state, &located)? {
            let is_wanted = !query.members_only
                || read::expect(state, &ByIdKey { entry: key.entry })?.parent
                    == located.entry.0[..];
            if is_wanted && is_live(&lock, stamp) {
                held.push((key, lock));
            }
        }
    }
    let (mut locks, mut bytes) = (Vec::new(), 0);
    for (key, lock) in held {
        if sight.shows_id(key.entry)? {
            if bytes > limits::PAGE_PATHS_BYTES {
                return Ok(Found::Locks(LocksPage { locks, truncated: true }));
            }
            bytes += lock.encoded_len() + size_of_val(lock.chain.as_slice());
            let lock = shown(state, &key)?;
            bytes += path_bytes(&lock.names);
            locks.push(lock);
        }
    }
    Ok(Found::Locks(LocksPage { locks, truncated: false }))
}

fn shown(state: &dyn ReadState, key: &LockKey) -> Result<HeldLock, StateError> {
    let lock = read::expect(state, key)?;
    let mut names = Vec::with_capacity(lock.chain.len());
    for entry in lock::chain(&lock)?.into_iter().skip(1).chain([key.entry]) {
        names.push(name(state, entry)?);
    }
    Ok(HeldLock {
        lock: Some(LockRecord { chain: Vec::new(), ..lock }),
        entry: key.entry.0.to_vec().into(),
        names,
    })
}

fn name(state: &dyn ReadState, entry: EntryId) -> Result<String, StateError> {
    Ok(read::expect(state, &ByIdKey { entry })?.name)
}
