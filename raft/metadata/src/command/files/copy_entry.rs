//! Copies entries within a datasource. The copies share their contents with the originals.
//!
//! Invariant: new ids are derived from the command's seed and the source ids, so all replicas
//! assign the same ones.

use std::rc::Rc;

use skep_placement::chunk::FileHasher;
use skep_placement::ids::{ContentId, EntryId};

use super::move_entry::{check_not_nested, replace};
use super::{note, overwrite, put_file, save};
use crate::command::access::replacement::{self, Replacement};
use crate::command::past::recycle::Bin;
use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::state::access::reach;
use crate::state::contents::content;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Parents, Target};
use crate::state::files::{entry, lock, precondition, predecessor};
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{CopyEntry, CurrentRecord, Done, RejectionCode, VersionRecord};

/// Copies an entry and, unless the copy is shallow, its descendants.
pub(crate) fn apply(transaction: &mut Transaction<'_>, command: &CopyEntry) -> Result<Done, Stop> {
    if command.seed.len() != 16 {
        return Err(invalid(format!("the seed has {} bytes, not 16", command.seed.len())));
    }
    let source =
        transaction.as_source(|transaction| reach::existing(transaction, command.from.as_ref()))?;
    transaction.as_source(|transaction| reach::check(transaction, &source, bits::DOWNLOAD))?;
    precondition::check(transaction, command.condition.as_ref(), Some(&source), None)?;
    let target = tree::target(transaction, command.to.as_ref(), Parents::MUST_EXIST)?;
    target.check_visible(transaction)?;
    precondition::check(
        transaction,
        command.target_condition.as_ref(),
        target.existing.as_ref(),
        Some(&target.folder),
    )?;
    check_not_nested(&source, &target)?;
    bin_role::check_name(transaction, &target.name)?;
    if !command.shallow {
        let entries = tree::weight(transaction, &source)?.entries();
        if entries > limits::ENTRIES_TOUCHED_MAX {
            let detail = format!(
                "cannot copy {entries} entries in one command; the maximum is {}",
                limits::ENTRIES_TOUCHED_MAX
            );
            return Err(refuse(RejectionCode::TooManyEntries, detail));
        }
    }
    let created = target.existing.is_none();
    let mut final_path = String::new();
    if let Some(existing) = &target.existing {
        if !command.overwrite {
            return Err(refuse(
                RejectionCode::AlreadyExists,
                format!("an entry {:?} already exists", target.name),
            ));
        }
        lock::check_removal(transaction, existing)?;
        reach::check(transaction, &target.folder, bits::ADD)?;
        let bin =
            command.recycle_root.as_ref().map(|root| Bin { root: Some(root), id: &command.bin });
        if Replacement::Copy(source.entry).lifts_restriction(transaction, existing)?
            || overwrite::continues(transaction, &source, existing)?
        {
            if !save::acts_as_upload(transaction, &source)? {
                overwrite::keep_in_bin(transaction, existing, bin.as_ref())?;
            }
            let saved = replacement::add_as_version(transaction, &source, &target, existing)?;
            let shown = entry::show(transaction.state(), &saved, false)?;
            return Ok(Done { entry: Some(shown), count: 1, ..Done::default() });
        }

        final_path = replace(transaction, existing, bin, &command.recycle_note_json)?;
    } else {
        lock::check_new_member(transaction, &target.folder)?;
    }
    let copy = copy_top(transaction, command, &source, &target)?;
    let mut count = 1;
    if !command.shallow && source.is_folder() {
        count += copy_below(transaction, command, &source, copy.clone())?;
    }
    let shown = entry::show(transaction.state(), &copy, false)?;
    Ok(Done { entry: Some(shown), created, count, final_path, ..Done::default() })
}

/// Copies the entry that the command names. A file may fill the name that a save has freed.
fn copy_top(
    transaction: &mut Transaction<'_>,
    command: &CopyEntry,
    source: &Located,
    target: &Target,
) -> Result<Located, Stop> {
    let entry = EntryId(derive(&command.seed, b"entry", source.entry));
    if source.is_folder() {
        let entry = predecessor::folder_id(transaction, &target.folder, &target.name, entry)?;
        return copy_one(transaction, command, &source.current, target, entry);
    }
    save::create_copy(transaction, target, entry, |transaction, entry| {
        copy_one(transaction, command, &source.current, target, entry)
    })
}

/// Copies those descendants of `folder` that the caller may see into `copy`, and rejects the
/// command if one of them may not be downloaded. Returns the number of entries copied. Recycle bins
/// are left out, because a copy would not record when and where their entries were deleted.
fn copy_below(
    transaction: &mut Transaction<'_>,
    command: &CopyEntry,
    folder: &Located,
    copy: Located,
) -> Result<u64, Stop> {
    let mut count = 0;
    let may_inherit = save::members_may_inherit(transaction, &copy)?;
    let mut open = vec![(folder.entry, transaction.source_sight().trail(folder)?, Rc::new(copy))];
    while let Some((folder, trail, copy)) = open.pop() {
        let members = read::rows::<CurrentKey>(transaction.state(), &[&folder], Direction::Forward);
        for (key, current) in members.collect::<Result<Vec<_>, StateError>>()? {
            let trail = transaction.source_sight().member(&trail, &key.name.0, &current)?;
            if !trail.allows(bits::READ) || current.is_bin(&key.name.0) {
                continue;
            }
            if !trail.allows(bits::DOWNLOAD) {
                let detail = "something in it may not be downloaded";
                return Err(refuse(RejectionCode::Forbidden, detail));
            }
            let target = Target { folder: Rc::clone(&copy), name: key.name.0, existing: None };
            let member: EntryId = read::stored_id(&current.entry, "an entry id")?;
            let entry = EntryId(derive(&command.seed, b"entry", member));
            let made = if may_inherit {
                save::create_heir(transaction, &target, current.kind(), entry, |it, entry| {
                    copy_one(it, command, &current, &target, entry)
                })?
            } else {
                copy_one(transaction, command, &current, &target, entry)?
            };
            transaction.check_size()?;
            count += 1;
            if made.is_folder() {
                let trail = trail.kept(transaction.state());
                open.push((member, trail, Rc::new(made)));
            }
        }
    }
    Ok(count)
}

/// Copies a single entry, without descendants, to an unused name.
fn copy_one(
    transaction: &mut Transaction<'_>,
    command: &CopyEntry,
    current: &CurrentRecord,
    target: &Target,
    entry: EntryId,
) -> Result<Located, Stop> {
    let source: EntryId = read::stored_id(&current.entry, "an entry id")?;
    let copy = if current.version.is_empty() {
        tree::create_folder(transaction, &target.folder, &target.name, entry, current.mtime)?
    } else {
        let key = VersionKey { entry: source, number: Descending(current.version_number) };
        let copied = read::expect(transaction.state(), &key)?;
        content::share(transaction, ContentId(copied.content))?;
        let version_id = if command.keeps_version_ids {
            current.version.clone()
        } else {
            derive(&command.seed, b"version", source).to_vec().into()
        };
        let mut version = VersionRecord {
            version: version_id,
            author: Some(transaction.actor().clone()),
            created_at: transaction.stamp(),
            mtime: current.mtime,
            rights_index: transaction.rights_index(),
            ..copied
        };
        put_file::new_file(transaction, target, entry, &mut version)?
    };
    note::copy(transaction, source, entry)?;
    Ok(copy)
}

/// Derives a unique id by hashing the seed, the source id and the purpose `what`.
pub(crate) fn derive(seed: &[u8], what: &[u8], source: EntryId) -> [u8; 16] {
    let mut hasher = FileHasher::new();
    hasher.update(seed);
    hasher.update(&source.0);
    hasher.update(what);
    let hash = hasher.hash();
    let (first, _) = hash.split_first_chunk::<16>().expect("a hash has 32 bytes");
    *first
}
