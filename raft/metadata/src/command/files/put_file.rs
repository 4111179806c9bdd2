//! Creates a file, or adds a version to an existing one.

use skep_placement::ids::{EntryId, VersionId};

use super::{editor_save, save, visitor_file};
use crate::command::past::prune;
use crate::keys::{ByIdKey, CurrentKey, Descending, VersionByIdKey, VersionKey};
use crate::level::Level;
use crate::state::access::reach;
use crate::state::buckets::expiry;
use crate::state::contents::content;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Parents, Target, Weight};
use crate::state::files::{entry, precondition};
use crate::state::past::feed::{self, TreeChange};
use crate::state::past::{bin_role, hidden_version, version_number};
use crate::state::rejection::{Stop, id, invalid, refuse, text};
use crate::state::transaction::Transaction;
use crate::state::{implicit, limits};
use crate::wire::meta::v1::{
    ByIdRecord, Change, ChangeKind, Done, EntryKind, PutFile, RejectionCode, VersionProperties,
    VersionRecord,
};

/// Commits a content as the current version of a path.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutFile) -> Result<Done, Stop> {
    check_form(command)?;
    let parents = Parents { recursive: command.recursive, ids: &command.parents };
    let mut target = tree::target(transaction, command.path.as_ref(), parents)?;
    if let Some(save) = &command.editor {
        return editor_save::put(transaction, &target, command, save);
    }
    if !visitor_file::reclaim(transaction, &mut target, command)? {
        prepare_target(transaction, &mut target, command)?;
    }
    if let Some(carried) = &command.carried {
        return crate::command::past::carried_version::put(transaction, &target, command, carried);
    }
    let mut version = new_version(transaction, command)?;
    let created = target.existing.is_none();
    let located = match &target.existing {
        Some(existing) => add_version(transaction, &target, existing, &mut version)?,
        None => {
            save::create_file(transaction, &target, id(&command.entry, "entry id")?, &mut version)?
        }
    };
    visitor_file::mark(transaction, &located, command)?;
    if command.implicit_parents {
        implicit::check_listed(transaction.state(), command.path.as_ref(), &located)?;
        implicit::mark_new(transaction, &located.chain, &command.parents)?;
    }
    let mut shown = entry::show(transaction.state(), &located, false)?;
    if command.implicit_parents && transaction.level() >= Level::THREE {
        shown.expiry = expiry::notice(transaction.state(), command.path.as_ref(), &located)?;
    }
    Ok(Done { entry: Some(shown), created, ..Done::default() })
}

/// Takes the content of a command, and returns its version, which has no number yet.
pub(super) fn new_version(
    transaction: &mut Transaction<'_>,
    command: &PutFile,
) -> Result<VersionRecord, Stop> {
    let content = content::take_content(transaction, command)?;
    let stamp = transaction.stamp();
    Ok(VersionRecord {
        version: command.version.clone(),
        number: 0,
        content: content.0,
        size: command.size,
        blake3: command.blake3.clone(),
        md5: command.md5.clone(),
        author: Some(transaction.actor().clone()),
        created_at: stamp,
        mtime: if command.mtime == 0 { stamp } else { command.mtime },
        policy: command.policy.clone(),
        description: command.description.clone(),
        rights_index: transaction.rights_index(),
        media_type: command.media_type.clone(),
        properties: command.properties.clone().map(|it| VersionProperties { hold: None, ..it }),
        is_placeholder: false,
        hidden_at: 0,
        is_draft: false,
        ended_in: None,
        visitor_marks: Vec::new(),
    })
}

/// Numbers the name if the command asks for that, and checks that it may be written.
fn prepare_target(
    transaction: &mut Transaction<'_>,
    target: &mut Target,
    command: &PutFile,
) -> Result<(), Stop> {
    visitor_file::refuse_save(transaction, target, command)?;
    if command.keep_both && target.existing.take().is_some() {
        let folder = target.folder.entry;
        target.name =
            crate::command::past::recycle::free_name(transaction, folder, &target.name, false)?;
    }
    target.check_visible(transaction)?;
    if target.existing.as_ref().is_some_and(Located::is_folder) {
        return Err(refuse(RejectionCode::IsAFolder, format!("{:?} is a folder", target.name)));
    }
    precondition::check(
        transaction,
        command.condition.as_ref(),
        target.existing.as_ref(),
        Some(&target.folder),
    )?;
    target.check_locks(transaction)
}

fn check_form(command: &PutFile) -> Result<(), Stop> {
    id::<VersionId>(&command.version, "version id")?;
    // A content that was joined from parts has no hash, and neither have its copies.
    let may_lack_hash = command.properties.is_some() && command.blake3.is_empty();
    if command.blake3.len() != 32 && !may_lack_hash {
        return Err(invalid(format!(
            "the file's BLAKE3 has {} bytes, not 32",
            command.blake3.len()
        )));
    }
    if !matches!(command.md5.len(), 0 | 16) {
        return Err(invalid(format!("the file's MD5 has {} bytes, not 16", command.md5.len())));
    }
    if !matches!(command.policy.len(), 0 | 16) {
        return Err(invalid("the versioning policy id is malformed"));
    }
    command.properties.iter().try_for_each(crate::command::buckets::key::check_properties)?;
    text(&command.media_type, "media type", limits::NAME_BYTES_MAX)?;
    text(&command.description, "description", limits::TEXT_BYTES_MAX)
}

/// Creates a file with its first version.
pub(crate) fn new_file(
    transaction: &mut Transaction<'_>,
    target: &Target,
    entry: EntryId,
    version: &mut VersionRecord,
) -> Result<Located, Stop> {
    bin_role::check_name(transaction, &target.name)?;
    new_file_after(transaction, target, entry, 0, version)
}

/// Creates a file whose first version has the number after `last_version`.
pub(crate) fn new_file_after(
    transaction: &mut Transaction<'_>,
    target: &Target,
    entry: EntryId,
    last_version: u64,
    version: &mut VersionRecord,
) -> Result<Located, Stop> {
    let record = tree::first_record(
        transaction,
        entry,
        Some((target.folder.entry, &target.name)),
        EntryKind::File,
    )?;
    let record = ByIdRecord { last_version, ..record };
    // A new file has no versions yet, so the version id cannot be a duplicate.
    let by_id = VersionByIdKey { entry, version: id(&version.version, "version id")? };
    write_version(transaction, &by_id, record, version)?;
    let current = tree::new_current(transaction, entry, version);
    tree::link(transaction, target.folder.entry, &target.name, &current)?;
    let chain = target.folder.chain_with_self();
    tree::add(transaction, &chain, Weight::file(version.size))?;
    let made = Located::linked(target.folder.entry, &target.name, current, chain)?;
    feed::record_change(transaction, TreeChange::in_place(ChangeKind::Created, &made, false));
    reach::origin::inherit(transaction, &target.folder, &made)?;
    reach::check_arrival(transaction, &made, None)?;
    Ok(made)
}

pub(crate) fn add_version(
    transaction: &mut Transaction<'_>,
    target: &Target,
    existing: &Located,
    version: &mut VersionRecord,
) -> Result<Located, Stop> {
    assert!(!existing.is_folder(), "writing a version over a folder would orphan its members");
    let by_id =
        VersionByIdKey { entry: existing.entry, version: id(&version.version, "version id")? };
    if version_number::find_counted(transaction, &by_id)?.is_some() {
        return Err(invalid(format!("the version id {} is already in use", by_id.version)));
    }
    save::mark_placeholder(transaction, existing, version)?;
    let (_key, record) = tree::by_id(transaction, existing.entry)?;
    write_version(transaction, &by_id, record, version)?;
    let parent = target.folder.entry;
    let superseded = tree::save_history(
        transaction,
        parent,
        &target.name,
        &existing.current,
        Change::NewVersion,
    )?;
    let current = tree::new_current(transaction, existing.entry, version);
    tree::put_current(transaction, &CurrentKey::new(parent, &target.name), &current)?;
    tree::subtract(
        transaction,
        &existing.chain,
        Weight { bytes: existing.current.size, ..Weight::NOTHING },
    )?;
    tree::add(transaction, &existing.chain, Weight { bytes: version.size, ..Weight::NOTHING })?;
    let changed = Located::linked(parent, &target.name, current, existing.chain.clone())?;
    feed::record_change(
        transaction,
        TreeChange::in_place(ChangeKind::NewVersion, &changed, superseded),
    );
    reach::check_arrival(transaction, &changed, None)?;
    Ok(changed)
}

/// Stores a version under the file's next version number.
fn write_version(
    transaction: &mut Transaction<'_>,
    by_id: &VersionByIdKey,
    mut record: ByIdRecord,
    version: &mut VersionRecord,
) -> Result<(), Stop> {
    let (entry, stamp) = (by_id.entry, transaction.stamp());
    record.last_version += 1;
    (record.freed, version.is_placeholder) = (None, false);
    version.is_draft = false;
    version.ended_in = None;
    version.visitor_marks.clear();
    record.rights_index = transaction.rights_index();
    version.number = record.last_version;
    if record.last_version > 1 {
        prune::wait(transaction, entry, &mut record, stamp);
    }
    transaction.put(&ByIdKey { entry }, &record);
    store_version(transaction, by_id, version)
}

/// Writes and counts the rows of a version that has its number.
pub(crate) fn store_version(
    transaction: &mut Transaction<'_>,
    by_id: &VersionByIdKey,
    version: &VersionRecord,
) -> Result<(), Stop> {
    let entry = by_id.entry;
    version_number::list(transaction, by_id, version.number);
    hidden_version::list(transaction, entry, version);
    transaction.put(&VersionKey { entry, number: Descending(version.number) }, version);
    transaction.count(|totals| {
        totals.versions += 1;
        totals.version_bytes = totals.version_bytes.saturating_add(version.size);
        Ok(())
    })?;
    Ok(())
}
