//! Evaluates the WebDAV `If` header atomically with the change that it guards.
//!
//! Invariant: a tree command that carries state lists runs only if all tests of at least one list
//! hold at its stamp. A lock token does not match if its lock is no longer live or does not cover
//! the entry.
//!
//! Source: RFC 4918, section 10.4.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::EntryId;

use crate::state::files::lock::StoredLock;
use crate::state::files::path::{self, Located, Lookup};
use crate::state::files::{entry, lock};
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::{Command, EntryPath, RejectionCode, StateList, StateTest};

/// Rejects a command if it has state lists and none of them holds.
pub(crate) fn check(transaction: &Transaction<'_>, command: &Command) -> Result<(), Stop> {
    if command.lock_tokens.len() > limits::LOCK_TOKENS_MAX {
        return Err(invalid(format!(
            "a command can submit at most {} lock tokens",
            limits::LOCK_TOKENS_MAX
        )));
    }
    let lists = &command.state_lists;
    if lists.is_empty() || !matches!(command.what, Some(What::Tree(_))) {
        return Ok(());
    }
    if lists.len() > limits::STATE_TESTS_MAX
        || lists.iter().any(|list| list.tests.len() > limits::STATE_TESTS_MAX)
    {
        return Err(invalid(format!(
            "a command has at most {0} lists of at most {0} states",
            limits::STATE_TESTS_MAX
        )));
    }
    let mut known = KnownLocks::new();
    for list in lists {
        if holds(transaction, list, &mut known)? {
            return Ok(());
        }
    }
    let detail =
        "no condition in the If header holds: the lock may have expired, or the entry has changed";
    Err(refuse(RejectionCode::PreconditionFailed, detail))
}

/// The resource that a state list refers to.
enum ListResource {
    Entry(Located),
    /// An unused name in this folder.
    Free(Located),
    Nothing,
}

/// The locks that were read for earlier lists. A header can have thousands of tests, and without
/// this cache every replica could read thousands of locks for each test.
type KnownLocks = BTreeMap<EntryId, Vec<StoredLock>>;

fn holds(
    transaction: &Transaction<'_>,
    list: &StateList,
    known: &mut KnownLocks,
) -> Result<bool, Stop> {
    let about = about(transaction, list.path.as_ref())?;
    let tokens = covering_tokens(transaction, &about, known)?;
    for test in &list.tests {
        if test_holds(transaction, &about, &tokens, test)? == test.negated {
            return Ok(false);
        }
    }
    // An empty list never holds.
    Ok(!list.tests.is_empty())
}

fn about(transaction: &Transaction<'_>, path: Option<&EntryPath>) -> Result<ListResource, Stop> {
    let Some(path) = path else { return Ok(ListResource::Nothing) };
    let (base, names) = path::checked(Some(path))?;
    let mut found = transaction.sight().look_up(base, names, bits::READ)?;
    if matches!(found, Lookup::NoBase) {
        found = transaction.source_sight().look_up(base, names, bits::READ)?;
    }
    Ok(match found {
        Lookup::Found(located) => ListResource::Entry(located),
        Lookup::Missing { at, folder } if at + 1 == names.len() => ListResource::Free(folder),
        Lookup::Missing { .. } | Lookup::NoBase | Lookup::NotAFolder { .. } => {
            ListResource::Nothing
        }
    })
}

fn test_holds(
    transaction: &Transaction<'_>,
    about: &ListResource,
    tokens: &BTreeSet<[u8; 16]>,
    test: &StateTest,
) -> Result<bool, StateError> {
    if !test.etag.is_empty() {
        let ListResource::Entry(located) = about else { return Ok(false) };
        return Ok(entry::etag(transaction.state(), located)? == test.etag);
    }
    Ok(<[u8; 16]>::try_from(&test.lock_token[..]).is_ok_and(|token| tokens.contains(&token)))
}

/// Returns the tokens of the live locks that cover a resource.
fn covering_tokens(
    transaction: &Transaction<'_>,
    about: &ListResource,
    known: &mut KnownLocks,
) -> Result<BTreeSet<[u8; 16]>, StateError> {
    let mut tokens = BTreeSet::new();
    let (located, own) = match about {
        ListResource::Entry(located) => (located, Some(located.entry)),
        // A name that is not in use has no locks of its own, so only deep locks can cover it.
        ListResource::Free(folder) => (folder, None),
        ListResource::Nothing => return Ok(tokens),
    };
    for id in located.chain_with_self() {
        let locks = match known.entry(id) {
            Entry::Occupied(read) => read.into_mut(),
            Entry::Vacant(unread) => unread.insert(lock::on(transaction.state(), id)?),
        };
        let covering = locks.iter().filter(|(_, held)| {
            (held.deep || own == Some(id)) && lock::is_live(held, transaction.stamp())
        });
        tokens.extend(covering.map(|(key, _)| key.token));
    }
    Ok(tokens)
}
