//! Ends one object, version or upload that the lifecycle rules of its bucket have made due.
//!
//! Invariants:
//! - The search only suggests. The command judges by the rules, tags and ages of its own moment, so
//!   it may come late or twice.
//! - It deletes through the commands of a client, so locks, holds, bins and the history apply.

use skep_placement::ids::EntryId;

use super::{key, object};
use crate::keys::{LimitsKey, MultipartKey};
use crate::level::Level;
use crate::state::buckets::expiry::{self, Deadline, ExpiringBucket};
use crate::state::buckets::object::ObjectName;
use crate::state::buckets::{multipart, root_rules};
use crate::state::files::path::{self, Located};
use crate::state::files::tree::{self, Weight};
use crate::state::files::{closed_name, lock};
use crate::state::rejection::{Stop, id, refuse, required};
use crate::state::rights::Denial;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::expire_object::What;
use crate::wire::meta::v1::{DeleteEntry, Done, ExpireObject, RejectionCode, RemoveKey};

/// Restarts the age of a folder whose key is written again.
pub(crate) fn renew_folder(
    transaction: &mut Transaction<'_>,
    folder: &Located,
) -> Result<(), Stop> {
    if transaction.level() >= Level::THREE
        && root_rules::above(transaction.state(), &folder.chain)?.is_some()
    {
        tree::add(transaction, &folder.chain_with_self(), Weight::NOTHING)?;
    }
    Ok(())
}

pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &ExpireObject,
) -> Result<Done, Stop> {
    // The general check sees only changes of the tree.
    if transaction.get(&LimitsKey {})?.is_some_and(|limits| limits.frozen) {
        return Err(refuse(RejectionCode::Forbidden, Denial::Frozen.to_string()));
    }
    let root: EntryId = id(&required(command.path.as_ref(), "path")?.base, "root")?;
    let bucket = ExpiringBucket::at(transaction.state(), root)?.ok_or_else(not_due)?;
    match required(command.what.as_ref(), "object")? {
        What::Current(changed_at) => {
            let path = expiry::path_of(root, &command.key);
            let located = path::existing(transaction.state(), Some(&path))?;
            if located.current.changed_at != *changed_at {
                return Err(not_due());
            }
            check_due(transaction, bucket.of_current(&command.key, &located.current)?)?;
            if let Some((parent, name)) = located.place.as_ref().filter(|_| command.is_restricted) {
                let row = closed_name::row_for(transaction, &located, *parent, name);
                closed_name::store(transaction, row)?;
            }
            key::remove(transaction, &removal(command, root, &located))
        }
        What::Kept(version) => {
            let name = ObjectName { root, key: command.key.clone() };
            path::checked(Some(&expiry::path_of(root, &name.key)))?;
            let key = name.kept(*version);
            let kept = transaction.get(&key)?.ok_or_else(not_due)?;
            check_due(transaction, bucket.of_kept(&key, &kept)?)?;
            if let Some(current) = name.current(transaction.state())? {
                lock::check_change(transaction, &current)?;
            }
            object::delete_version(transaction, &name, *version, &[])
        }
        What::Upload(upload) => {
            let owner = id(&upload.owner, "user id")?;
            let key = MultipartKey { owner, upload: id(&upload.id, "upload id")? };
            let record = transaction.get(&key)?.ok_or_else(not_due)?;
            check_due(transaction, bucket.of_upload(&record))?;
            multipart::end(transaction, &key, &record)?;
            Ok(Done::default())
        }
    }
}

/// Returns the action that the audit log shows.
pub(crate) fn action(command: &ExpireObject) -> &'static str {
    match command.what {
        Some(What::Kept(_)) => "delete-version",
        Some(What::Upload(_)) => "abort-upload",
        Some(What::Current(_)) | None if command.bin.is_empty() => "delete",
        Some(What::Current(_)) | None => "recycle",
    }
}

fn check_due(transaction: &Transaction<'_>, deadline: Option<Deadline<'_>>) -> Result<(), Stop> {
    let ages = transaction.ages()?;
    let is_due = deadline.is_some_and(|it| it.due_at(&ages) <= ages.now());
    if is_due { Ok(()) } else { Err(not_due()) }
}

fn not_due() -> Stop {
    refuse(RejectionCode::Stale, "no lifecycle rule ends this now")
}

fn removal(command: &ExpireObject, root: EntryId, located: &Located) -> RemoveKey {
    let origin = format!("./{}", command.key.trim_end_matches('/'));
    let has_bin = !command.bin.is_empty();
    let delete = DeleteEntry {
        path: Some(expiry::path_of(root, &command.key)),
        permanently: !has_bin,
        recycle_root: has_bin.then(|| path::of_id(root)),
        bin: command.bin.clone(),
        recycle_note_json: serde_json::Value::String(origin).to_string(),
        ..DeleteEntry::default()
    };
    RemoveKey {
        delete: Some(delete),
        kind: located.kind.into(),
        removable: command.removable.clone(),
        ..RemoveKey::default()
    }
}
