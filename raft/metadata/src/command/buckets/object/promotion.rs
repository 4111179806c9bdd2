//! Makes a key's newest kept version the current one, after the latest has been deleted.
//!
//! To the tree this is a new write, with history and feed. The entries that it creates are
//! successors of those that the version had, so their restrictions still apply.

use std::rc::Rc;

use bytes::Bytes;
use skep_placement::ids::{ContentId, EntryId};

use super::{rows, set_id, take_out};
use crate::command::files::{note, put_file};
use crate::command::hex;
use crate::keys::CurrentKey;
use crate::state::buckets::object::ObjectName;
use crate::state::contents::content;
use crate::state::files::lock;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Target};
use crate::state::implicit::{self, KEY_NOTE};
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::{KeptVersion, RejectionCode, Restrictions, VersionRecord};

/// Rejects the deletion of the latest version `id` if the one before would lose a restriction,
/// because one of its folders has been replaced by an unrelated one of the same name.
pub(super) fn check_restrictions(
    transaction: &Transaction<'_>,
    name: &ObjectName,
    id: u64,
    restricted: Option<&Restrictions>,
) -> Result<(), Stop> {
    let state = transaction.state();
    let latest = name.kept(id);
    let next = read::rows_after(state, &[&latest.root, &latest.key], &latest).next().transpose()?;
    let Some((_, next)) = next.filter(|(_, next)| !next.is_marker()) else { return Ok(()) };
    let present = name.entries_to(&name.deepest(state)?.0);
    let folders = next.entries.iter().zip(&present).take(name.key.matches('/').count());
    for (former, _) in folders.filter(|(former, now)| !lineage::are_related(former, now)) {
        let Some(restricted) = restricted else {
            return Err(refuse(RejectionCode::PreconditionFailed, "the key's folder is a new one"));
        };
        if restricted.entries.iter().any(|entry| lineage::are_related(entry, former)) {
            let detail = "the version before would lose the restrictions of its former folder; \
                          copy it by its id instead";
            return Err(refuse(RejectionCode::Forbidden, detail));
        }
    }
    Ok(())
}

/// Lets the newest kept row, if any, follow the latest version. `current` is the entry of that
/// version, unless it was a marker.
pub(super) fn replace_latest(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    current: Option<&Located>,
    removable: &[Bytes],
) -> Result<(), Stop> {
    if let Some((key, next)) = name.newest_kept(transaction.state())? {
        if !next.is_marker() {
            return promote(transaction, name, current, key.id.0, &next);
        }
        transaction.put(&key, &KeptVersion { superseded_at: 0, ..next });
    }
    current.map_or(Ok(()), |current| take_out(transaction, current, removable).map(drop))
}

fn promote(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    current: Option<&Located>,
    id: u64,
    kept: &KeptVersion,
) -> Result<(), Stop> {
    let located = if let Some(version) = kept.file() {
        rows::remember_former(transaction, name, id, kept)?;
        write_file(transaction, name, current, kept, version)?
    } else {
        let folder = make_folders(transaction, name, &kept.entries)?;
        lock::check_change(transaction, &folder)?;
        note::write(transaction, folder.entry, KEY_NOTE, None)?;
        folder
    };
    for (namespace, json) in &kept.notes {
        note::write(transaction, located.entry, namespace, Some(json.clone()))?;
    }
    let mtime = kept.version.as_ref().map_or(0, |version| version.mtime);
    set_id(transaction, &located, kept.shown(id), mtime)?;
    Ok(rows::remove(transaction, name, id, kept)?)
}

fn write_file(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    current: Option<&Located>,
    kept: &KeptVersion,
    old: &VersionRecord,
) -> Result<Located, Stop> {
    let same = current.filter(|it| lineage::are_related(&it.entry.0, &kept.entry().0));
    if let Some(unrelated) = current.filter(|_| same.is_none()) {
        take_out(transaction, unrelated, &[])?;
    }
    let folders = kept.entries.split_last().map(|(_, folders)| folders).unwrap_or_default();
    let target = Target {
        folder: Rc::new(make_folders(transaction, name, folders)?),
        name: name.names().last().unwrap_or_default().to_owned(),
        existing: same.cloned(),
    };
    target.check_locks(transaction)?;
    content::share(transaction, ContentId(old.content))?;
    let mut version = VersionRecord {
        version: next_id(transaction, &old.version)?.to_vec().into(),
        created_at: transaction.stamp(),
        ..old.clone()
    };
    // Without an MD5, S3 derives the ETag from the id that has just changed.
    let properties = version.properties.get_or_insert_default();
    if old.md5.is_empty() && properties.multipart_etag.is_empty() {
        properties.multipart_etag = format!("{}-1", hex(&old.version));
    }
    if let Some(existing) = same {
        return put_file::add_version(transaction, &target, existing, &mut version);
    }
    if transaction.get(&CurrentKey::new(target.folder.entry, &target.name))?.is_some() {
        return Err(in_the_way(&target.name));
    }
    let entry = EntryId(next_id(transaction, &kept.entry().0)?);
    put_file::new_file(transaction, &target, entry, &mut version)
}

/// Returns the folder that the first names of a key lead to, one name for each of `former`.
fn make_folders(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    former: &[Bytes],
) -> Result<Located, Stop> {
    let mut here = name.locate_root(transaction.state())?;
    for (step, former) in name.names().zip(former) {
        if let Some(current) = transaction.get(&CurrentKey::new(here.entry, step))? {
            here = Located::linked(here.entry, step, current, here.chain_with_self())?;
            if !here.is_folder() || here.current.is_bin(step) {
                return Err(in_the_way(step));
            }
        } else {
            lock::check_new_member(transaction, &here)?;
            let entry = EntryId(next_id(transaction, former)?);
            here = tree::create_folder(transaction, &here, step, entry, 0)?;
            implicit::set(transaction, entry, true)?;
        }
    }
    Ok(here)
}

/// Derives a new id in the lineage of `former`.
fn next_id(transaction: &Transaction<'_>, former: &[u8]) -> Result<[u8; 16], StateError> {
    let number = u128::from_be_bytes(read::stored_id(former, "an id")?);
    Ok(lineage::successor(former, number.wrapping_add(transaction.stamp().into()).to_be_bytes()))
}

fn in_the_way(name: &str) -> Stop {
    let detail = format!(
        "the version before cannot return, because {name:?} would be both a file and a folder; \
         delete that version or the other key first"
    );
    refuse(RejectionCode::AlreadyExists, detail)
}
