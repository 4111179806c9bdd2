//! Stores the versions that a move brings from another datasource, with their ids, numbers, authors
//! and dates. The current version comes first and creates the file.
//!
//! Invariant: an older version is never current in this datasource, so no past instant shows it.

use skep_placement::ids::EntryId;

use super::prune;
use crate::command::files::{adopt, put_file};
use crate::keys::{Descending, VersionByIdKey, VersionKey};
use crate::state::contents::content;
use crate::state::files::entry;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Target};
use crate::state::past::version_number;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{CarriedVersion, Done, PutFile, RejectionCode, VersionRecord};

/// Commits the content of `command` under the carried record.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    target: &Target,
    command: &PutFile,
    carried: &CarriedVersion,
) -> Result<Done, Stop> {
    let record = required(carried.record.as_ref(), "carried version")?;
    let is_numbered = (1..u64::MAX / 2).contains(&record.number);
    if target.folder.is_within(EntryId::ROOT) || record.size != command.size || !is_numbered {
        return Err(invalid("a carried version needs a detached folder, its size and a number"));
    }
    let mut version = VersionRecord {
        content: content::take_content(transaction, command)?.0,
        blake3: command.blake3.clone(),
        mtime: command.mtime,
        created_at: record.created_at.min(transaction.stamp()),
        rights_index: transaction.rights_index(),
        ..record.clone()
    };
    let file = match (&target.existing, carried.is_older) {
        (None, false) => {
            let entry = id(&command.entry, "entry id")?;
            put_file::new_file_after(transaction, target, entry, record.number - 1, &mut version)?
        }
        (Some(file), true) if file.current.entry == command.entry => {
            insert(transaction, file, &version)?;
            adopt::places(transaction, file.entry, &carried.places, &carried.stays)?;
            file.clone()
        }
        _ => return Err(refuse(RejectionCode::Stale, "the staged file has changed")),
    };
    let shown = entry::show(transaction.state(), &file, false)?;
    Ok(Done { entry: Some(shown), created: !carried.is_older, ..Done::default() })
}

fn insert(
    transaction: &mut Transaction<'_>,
    file: &Located,
    version: &VersionRecord,
) -> Result<(), Stop> {
    let entry = file.entry;
    let by_id = VersionByIdKey { entry, version: id(&version.version, "version id")? };
    if version.number >= file.current.version_number
        || version_number::find_counted(transaction, &by_id)?.is_some()
        || transaction.get(&VersionKey { entry, number: Descending(version.number) })?.is_some()
    {
        return Err(refuse(RejectionCode::PreconditionFailed, "the file already has this version"));
    }
    let ((key, mut record), due) = (tree::by_id(transaction, entry)?, transaction.stamp());
    prune::wait(transaction, entry, &mut record, due);
    transaction.put(&key, &record);
    put_file::store_version(transaction, &by_id, version)
}
