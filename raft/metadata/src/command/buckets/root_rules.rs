//! Changes the rules of a bucket's root.
//!
//! Invariants: versioning ends only with the root, versioned roots do not nest, and no root is both
//! locked and suspended.

use prost::Message;

use super::hold;
use crate::command::hex;
use crate::keys::{KeptKey, RootRulesKey};
use crate::level::Level;
use crate::state::access::root;
use crate::state::buckets::{root_rules, versioned_guard};
use crate::state::files::path::{self, Located};
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::set_root_rules::Part;
use crate::wire::meta::v1::{Done, RejectionCode, RootRules, SetRootRules};

pub(crate) fn set(transaction: &mut Transaction<'_>, command: &SetRootRules) -> Result<Done, Stop> {
    let state = transaction.state();
    let root = path::existing_folder(state, Some(&path::of_id(id(&command.root, "entry id")?)))?;
    if root.place.is_none()
        || root::mark_on(state, root.entry)?.is_none()
        || bin_role::is_within_bin(state, &root)?
    {
        return Err(invalid("only the folder of a bucket can have rules"));
    }
    let mut rules = root_rules::of(state, root.entry)?;
    match required(command.part.as_ref(), "rule")? {
        Part::Versioned(true) => enable_versioning(transaction, &root, &mut rules)?,
        Part::Versioned(false) => return Err(invalid("versioning cannot be suspended")),
        Part::Suspended(false) => return Err(invalid("enable versioning to end its suspension")),
        Part::Suspended(true) if rules.lock.is_some() => {
            return Err(invalid("a bucket with object lock stays versioned"));
        }
        Part::Suspended(true) => rules.is_suspended = true,
        Part::Expiry(expiry) if expiry.encoded_len() > limits::EXPIRY_RULES_BYTES_MAX => {
            return Err(invalid("the rules of expiry are too large"));
        }
        Part::Expiry(expiry) => rules.expiry = (expiry.encoded_len() != 0).then(|| expiry.clone()),
        Part::Lock(lock) => {
            hold::check_rule(lock, rules.versioned && !rules.is_suspended)?;
            rules.lock = Some(*lock);
        }
    }
    let key = RootRulesKey { root: root.entry };
    if rules == RootRules::default() {
        transaction.delete(&key);
    } else {
        transaction.put(&key, &rules);
    }
    Ok(Done::default())
}

/// Returns the subject of the audit line.
pub(crate) fn described(command: &SetRootRules) -> String {
    let part = match command.part {
        Some(Part::Versioned(_)) => "versioning",
        Some(Part::Suspended(_)) => "suspension of versioning",
        Some(Part::Expiry(_)) => "expiry",
        Some(Part::Lock(_)) => "object lock",
        None => "nothing",
    };
    format!("{part} of {}", hex(&command.root))
}

fn enable_versioning(
    transaction: &mut Transaction<'_>,
    root: &Located,
    rules: &mut RootRules,
) -> Result<(), Stop> {
    rules.is_suspended = false;
    if rules.versioned {
        return Ok(());
    }
    if transaction.sums(root.entry)?.is_some_and(|sums| sums.versioned_roots != 0)
        || versioned_guard::has_versioned(transaction, root.chain.iter().copied())?
    {
        return Err(invalid("this bucket overlaps with one that is versioned"));
    }
    rules.versioned = true;
    Ok(mark_versioned(transaction, root, true)?)
}

/// Removes the rules of a root that is about to be deleted. It must have no version or marker.
pub(crate) fn remove(transaction: &mut Transaction<'_>, root: &Located) -> Result<(), Stop> {
    if transaction.level() < Level::THREE {
        return Ok(());
    }
    let first =
        read::rows::<KeptKey>(transaction.state(), &[&root.entry], Direction::Forward).next();
    if first.transpose()?.is_some() {
        let detail = "the bucket still has old versions or delete markers";
        return Err(refuse(RejectionCode::NotEmpty, detail));
    }
    if root_rules::of(transaction.state(), root.entry)?.versioned {
        mark_versioned(transaction, root, false)?;
    }
    transaction.delete(&RootRulesKey { root: root.entry });
    Ok(())
}

fn mark_versioned(
    transaction: &mut Transaction<'_>,
    root: &Located,
    is_versioned: bool,
) -> Result<(), StateError> {
    let step = if is_versioned { 1 } else { -1 };
    for folder in root.chain_with_self() {
        let mut sums = transaction.sums(folder)?.unwrap_or_default();
        sums.is_versioned = is_versioned && folder == root.entry;
        sums.versioned_roots = sums.versioned_roots.saturating_add_signed(step);
        transaction.set_sums(folder, sums);
    }
    Ok(())
}
