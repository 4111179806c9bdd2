//! Creates folders.

use skep_placement::ids::EntryId;

use crate::state::access::{reach, root};
use crate::state::files::tree::{self, Parents};
use crate::state::files::{entry, lock, path, predecessor};
use crate::state::past::feed::{self, TreeChange};
use crate::state::rejection::{Stop, id, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    BinRole, ChangeKind, CreateFolder, Done, EntryKind, OpenHidden, RejectionCode,
};

/// Creates a folder and, if requested, its missing ancestors.
pub(crate) fn create(
    transaction: &mut Transaction<'_>,
    command: &CreateFolder,
) -> Result<Done, Stop> {
    let entry_id: EntryId = id(&command.entry, "entry id")?;
    let mut ids = command.parents.as_slice();
    if command.parents_by_name {
        let (base, names) = path::checked(command.path.as_ref())?;
        if let path::Lookup::Missing { at, .. } =
            transaction.sight().look_up(base, names, bits::ALL)?
        {
            ids = ids.get(at..).unwrap_or_default();
        }
    }
    let parents = Parents { recursive: command.recursive, ids };
    let target = tree::target(transaction, command.path.as_ref(), parents)?;
    target.check_visible(transaction)?;
    let (located, created) = match target.existing {
        Some(existing) if existing.is_folder() && command.existing_ok => (existing, false),
        Some(_) => {
            return Err(refuse(
                RejectionCode::AlreadyExists,
                format!("an entry {:?} already exists", target.name),
            ));
        }
        None if command.is_carried_bin && !target.folder.is_within(EntryId::ROOT) => {
            let bin = (target.name.as_str(), BinRole::Bin);
            (
                tree::create_folder_as(transaction, &target.folder, bin, entry_id, command.mtime)?,
                true,
            )
        }
        None => {
            lock::check_new_member(transaction, &target.folder)?;
            let entry_id =
                predecessor::folder_id(transaction, &target.folder, &target.name, entry_id)?;
            (
                tree::create_folder(
                    transaction,
                    &target.folder,
                    &target.name,
                    entry_id,
                    command.mtime,
                )?,
                true,
            )
        }
    };
    if created && let Ok(source) = EntryId::try_from(command.notes_of.as_ref()) {
        super::note::copy(transaction, source, located.entry)?;
        reach::origin::inherit_from(transaction, &target.folder, &located, source)?;
    }
    if let Some(of) = &command.root_of {
        root::mark(transaction, &located, of)?;
    }
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { entry: Some(shown), created, ..Done::default() })
}

/// Creates a detached folder, which has no parent. Repeating the command with the same id returns
/// the same folder with a new ETag. A node that takes over a job uses this to fence off the job's
/// previous owner, which only knows the old ETag.
pub(crate) fn open_hidden(
    transaction: &mut Transaction<'_>,
    command: &OpenHidden,
) -> Result<Done, Stop> {
    let entry_id: EntryId = id(&command.entry, "entry id")?;
    let existing = path::locate(transaction.state(), entry_id)?
        .filter(|located| located.place.is_none() && entry_id != EntryId::ROOT);
    let created = existing.is_none();
    if created {
        tree::create(transaction, entry_id, None, EntryKind::Folder)?;
        let sums = tree::empty_sums(transaction.stamp());
        transaction.set_sums(entry_id, sums);
        let (kind, entry_kind) = (ChangeKind::Created, EntryKind::Folder);
        feed::record_change(
            transaction,
            TreeChange {
                kind,
                entry: entry_id,
                entry_kind,
                current: None,
                to: None,
                from: None,
                superseded: false,
            },
        );
    } else {
        tree::touch(transaction, &[entry_id])?;
    }
    let located = path::existing(
        transaction.state(),
        Some(&crate::wire::meta::v1::EntryPath::new(command.entry.clone(), Vec::new())),
    )?;
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { entry: Some(shown), created, ..Done::default() })
}
