//! Stores and deletes security policies.
//!
//! Invariant: each change gives the rules a new digest, and makes commands that were authorized
//! under the old rules stale.

use bytes::Bytes;
use prost::Message;
use skep_placement::chunk::FileHasher;

use super::rights_revision;
use crate::command::compare_and_set;
use crate::keys::{PolicyDigestKey, PolicyGroupKey, TrailingName};
use crate::level::Level;
use crate::state::rejection::{Stop, invalid, refuse, required};
use crate::state::rights::dates;
use crate::state::transaction::Transaction;
use crate::state::{limits, policy_groups, read};
use crate::wire::meta::v1::{
    DeletePolicyGroup, Done, PolicyGroupRecord, PutPolicyGroup, RejectionCode,
};

/// Creates or replaces a group. The outcome's number is the group's new `changed_at`.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    command: &PutPolicyGroup,
) -> Result<Done, Stop> {
    let group = required(command.group.as_ref(), "policy group")?;
    policy_groups::check_form(group).map_err(|fault| invalid(fault.to_string()))?;
    let key = PolicyGroupKey { uuid: TrailingName(group.uuid.clone()) };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|stored| stored.changed_at);
    compare_and_set::check("policy group", changed_at, command.changed_at_was)?;
    let created = changed_at.is_none() && !policy_groups::is_default(&group.uuid);
    let count_max = limits::POLICY_GROUPS_MAX;
    if created && read::count::<PolicyGroupKey>(transaction.state(), &[])? >= count_max {
        let detail = format!("the cluster already has the maximum of {count_max} policy groups");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    let mut record = PolicyGroupRecord { changed_at: transaction.stamp(), ..group.clone() };
    if transaction.level() >= Level::FOUR {
        dates::date_policy(&mut record, was.as_ref(), transaction.position().index);
    }
    transaction.put(&key, &record);
    note_change(transaction, &record.encode_to_vec())?;
    Ok(Done { created, number: record.changed_at, ..Done::default() })
}

/// Deletes a stored policy group. If it had replaced a default group, the default applies again. A
/// grant that names a deleted group gives nothing.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeletePolicyGroup,
) -> Result<Done, Stop> {
    if policy_groups::find(transaction.state(), &command.uuid)?.is_none() {
        return Err(refuse(RejectionCode::NotFound, "there is no such policy group"));
    }
    transaction.delete(&PolicyGroupKey { uuid: TrailingName(command.uuid.clone()) });
    note_change(transaction, command.uuid.as_bytes())?;
    Ok(Done::default())
}

fn note_change(transaction: &mut Transaction<'_>, change: &[u8]) -> Result<(), Stop> {
    let mut hasher = FileHasher::new();
    hasher.update(&transaction.get(&PolicyDigestKey {})?.unwrap_or_default());
    hasher.update(change);
    transaction.put(&PolicyDigestKey {}, &Bytes::copy_from_slice(&hasher.hash()));
    rights_revision::raise(transaction);
    Ok(())
}
