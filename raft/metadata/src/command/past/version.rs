//! Restores, describes and deletes versions of a file.
//!
//! Invariants: a file's current version always exists. A version that reuses another's content
//! holds its own reference on that content.

use skep_placement::ids::{ContentId, EntryId, VersionId};

use crate::command::access::replacement;
use crate::command::files::{note, put_file, save};
use crate::keys::{ByIdKey, Descending, VersionByIdKey, VersionKey};
use crate::level::Level;
use crate::state::access::reach::{self, Sight};
use crate::state::contents::content;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Parents};
use crate::state::files::{entry, lock, precondition};
use crate::state::past::feed::{self, TreeChange};
use crate::state::past::{hidden_version, history, version_number};
use crate::state::rejection::{Stop, id, refuse, text};
use crate::state::rights::bits;
use crate::state::transaction::{Transaction, take, take_saturating};
use crate::state::{limits, object_id, read};
use crate::store::StateError;
use crate::wire::meta::v1::{
    ChangeKind, CurrentRecord, DeleteVersion, DescribeVersion, Done, EntryKind, RejectionCode,
    TagVersion, UseVersion, VersionRecord,
};

/// The namespace under which the feed reports version changes that do not replace the current
/// version.
const VERSIONS: &str = "skep:versions";

/// Writes a new version at a path, reusing the content of an existing version.
pub(crate) fn use_again(
    transaction: &mut Transaction<'_>,
    command: &UseVersion,
) -> Result<Done, Stop> {
    let version_id: VersionId = id(&command.version, "version id")?;
    text(&command.description, "description", limits::TEXT_BYTES_MAX)?;
    let used = used(transaction, command)?;
    let parents = Parents { recursive: command.recursive, ids: &command.parents };
    let target = tree::target(transaction, command.path.as_ref(), parents)?;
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
    target.check_locks(transaction)?;
    content::share(transaction, ContentId(used.content))?;
    let stamp = transaction.stamp();
    let mut version = VersionRecord {
        version: version_id.0.to_vec().into(),
        number: 0,
        author: Some(transaction.actor().clone()),
        created_at: stamp,
        mtime: new_mtime(transaction, command, &used),
        description: command.description.clone(),
        rights_index: transaction.rights_index(),
        hidden_at: 0,
        ..used
    };
    let created = target.existing.is_none();
    let located = match &target.existing {
        Some(existing) => put_file::add_version(transaction, &target, existing, &mut version)?,
        None => {
            let entry = id(&command.entry, "entry id")?;
            let mut write = |it: &mut Transaction<'_>, entry: EntryId| {
                put_file::new_file(it, &target, entry, &mut version)
            };
            if transaction.restrictions().inherits {
                save::create_heir(transaction, &target, EntryKind::File, entry, write)?
            } else {
                write(transaction, entry)?
            }
        }
    };
    // Security policies can test notes. So when a content is reused in another file, copy the notes
    // too, to keep the same policies in force.
    if let Ok(source) = EntryId::try_from(command.of_entry.as_ref()) {
        if created {
            note::copy(transaction, source, located.entry)?;
            reach::origin::inherit_from(transaction, &target.folder, &located, source)?;
        } else if source != located.entry {
            replacement::carry_restored_notes(transaction, source, located.entry)?;
        }
    }
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { entry: Some(shown), created, version: Some(version), ..Done::default() })
}

/// Finds the source version. It belongs to `of_entry` if that is set, and otherwise to the file at
/// the path.
fn used(transaction: &Transaction<'_>, command: &UseVersion) -> Result<VersionRecord, Stop> {
    if !command.of_entry.is_empty() {
        let (sight, entry) = (transaction.source_sight(), id(&command.of_entry, "entry id")?);
        let (_, version) =
            find(transaction, sight, entry, &command.of_version, command.with_hidden)?;
        check_source(sight, entry, &version)?;
        return Ok(version);
    }
    let mut located = file(transaction, command.path.as_ref())?;
    let (_, version) = if command.with_hidden {
        find(transaction, transaction.sight(), located.entry, &command.of_version, true)?
    } else {
        find_of(transaction, &located, &command.of_version)?
    };
    if !transaction.sight().shows_with(&located, &version)? {
        return Err(no_version(id(&version.version, "version id")?));
    }
    (located.current.size, located.current.mtime) = (version.size, version.mtime);
    reach::check_new_time(transaction, &located, new_mtime(transaction, command, &version))?;
    Ok(version)
}

/// Returns the modification time of the version that reuses the content of `used`.
fn new_mtime(transaction: &Transaction<'_>, command: &UseVersion, used: &VersionRecord) -> u64 {
    match command.mtime {
        0 if command.keep_mtime => used.mtime,
        0 => transaction.stamp(),
        mtime => mtime,
    }
}

/// Checks that the caller may download a version of a file, which may have been deleted.
fn check_source(sight: Sight<'_>, entry: EntryId, version: &VersionRecord) -> Result<(), Stop> {
    if sight.reach.is_none() {
        return Ok(());
    }
    let file = read::expect(sight.state, &ByIdKey { entry })?;
    let record = CurrentRecord {
        entry: tree::bytes_of(entry),
        kind: file.kind,
        size: version.size,
        mtime: version.mtime,
        ..CurrentRecord::default()
    };
    let trail = sight.with_record(sight.last_trail(entry)?, &file.name, &record)?;
    if !trail.allows(bits::READ) {
        return Err(no_version(id(&version.version, "version id")?));
    }
    if !trail.allows(bits::DOWNLOAD) {
        return Err(refuse(RejectionCode::Forbidden, "this needs the right to download"));
    }
    Ok(())
}

/// Sets a version's description.
pub(crate) fn describe(
    transaction: &mut Transaction<'_>,
    command: &DescribeVersion,
) -> Result<Done, Stop> {
    text(&command.description, "description", limits::TEXT_BYTES_MAX)?;
    let located = file(transaction, command.path.as_ref())?;
    lock::check_change(transaction, &located)?;
    let (key, mut version) = find_of(transaction, &located, &command.version)?;
    version.description.clone_from(&command.description);
    transaction.put(&key, &version);
    feed::record_note_change(
        transaction,
        TreeChange::in_place(ChangeKind::Meta, &located, false),
        VERSIONS,
    );
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { entry: Some(shown), version: Some(version), ..Done::default() })
}

/// Replaces a version's tags.
pub(crate) fn tag(transaction: &mut Transaction<'_>, command: &TagVersion) -> Result<Done, Stop> {
    let located = file(transaction, command.path.as_ref())?;
    lock::check_change(transaction, &located)?;
    let is_null = transaction.level() >= Level::THREE
        && object_id::of_version(&command.version) == Some(object_id::NULL);
    let wanted = if command.version.is_empty() || is_null {
        &located.current.version
    } else {
        &command.version
    };
    let (key, mut version) = find_of(transaction, &located, wanted)?;
    let properties = version.properties.get_or_insert_default();
    properties.tags.clone_from(&command.tags);
    crate::command::buckets::key::check_properties(properties)?;
    transaction.put(&key, &version);
    let change = TreeChange::in_place(ChangeKind::Meta, &located, false);
    feed::record_note_change(transaction, change, VERSIONS);
    Ok(Done { entry: Some(entry::show(transaction.state(), &located, false)?), ..Done::default() })
}

/// Hides a version that is not the current one. Below level 3, it is dropped instead.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteVersion,
) -> Result<Done, Stop> {
    let located = file(transaction, command.path.as_ref())?;
    lock::check_change(transaction, &located)?;
    let (key, version) = find_of(transaction, &located, &command.version)?;
    if located.current.version == version.version {
        return Err(refuse(
            RejectionCode::AlreadyExists,
            "this is the current version: revert to another one first, or delete the file",
        ));
    }
    reach::check_destruction(transaction, &located)?;
    if transaction.level() >= Level::THREE {
        let hidden = VersionRecord { hidden_at: transaction.stamp(), ..version.clone() };
        transaction.put(&key, &hidden);
        hidden_version::list(transaction, key.entry, &hidden);
    } else {
        drop_version(transaction, &key, &version)?;
    }
    feed::record_note_change(
        transaction,
        TreeChange::in_place(ChangeKind::Meta, &located, false),
        VERSIONS,
    );
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { entry: Some(shown), version: Some(version), ..Done::default() })
}

/// Deletes a version's records and releases its reference on the content.
pub(crate) fn drop_version(
    transaction: &mut Transaction<'_>,
    key: &VersionKey,
    version: &VersionRecord,
) -> Result<(), StateError> {
    transaction.delete(key);
    hidden_version::unlist(transaction, key.entry, version);
    let version_id: VersionId = read::stored_id(&version.version, "a version id")?;
    transaction.delete(&VersionByIdKey { entry: key.entry, version: version_id });
    transaction.count(|totals| {
        take_saturating(&mut totals.version_bytes, version.size);
        take(&mut totals.versions, 1, "versions")
    })?;
    content::release(transaction, ContentId(version.content))
}

fn file(
    transaction: &Transaction<'_>,
    path: Option<&crate::wire::meta::v1::EntryPath>,
) -> Result<Located, Stop> {
    let located = reach::existing(transaction, path)?;
    if located.is_folder() {
        return Err(refuse(RejectionCode::IsAFolder, "a folder has no versions"));
    }
    Ok(located)
}

/// Finds a version of a linked file by id. Uses the history to distinguish a pruned version from
/// one that never existed.
fn find_of(
    transaction: &Transaction<'_>,
    located: &Located,
    version: &[u8],
) -> Result<(VersionKey, VersionRecord), Stop> {
    let found = find(transaction, transaction.sight(), located.entry, version, false);
    let unknown = matches!(
        &found,
        Err(Stop::Refused(rejection)) if rejection.code() == RejectionCode::VersionNotFound
    );
    if unknown && history::had_version(&transaction.sight(), located, version)? {
        return Err(refuse(
            RejectionCode::Pruned,
            "it was deleted, or pruned by the versioning policy",
        ));
    }
    let (key, record) = found?;
    if transaction.level() >= Level::FOUR && transaction.sight().hides_by_rule(located, &record)? {
        return Err(no_version(id(version, "version id")?));
    }
    Ok((key, record))
}

/// Finds a version by id, even if its file has been deleted.
fn find(
    transaction: &Transaction<'_>,
    sight: Sight<'_>,
    entry: EntryId,
    version: &[u8],
    with_hidden: bool,
) -> Result<(VersionKey, VersionRecord), Stop> {
    let version: VersionId = id(version, "version id")?;
    let number = version_number::find_counted(transaction, &VersionByIdKey { entry, version })?;
    let key = VersionKey { entry, number: Descending(number.ok_or_else(|| no_version(version))?) };
    let record = read::expect(sight.state, &key)?;
    if record.is_hidden() && !with_hidden {
        return Err(no_version(version));
    }
    if sight.shows_version(entry, &record)? { Ok((key, record)) } else { Err(no_version(version)) }
}

pub(crate) fn no_version(version: VersionId) -> Stop {
    let detail = format!("there is no version {version}; it may have been deleted or pruned");
    refuse(RejectionCode::VersionNotFound, detail)
}
