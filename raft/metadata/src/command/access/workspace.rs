//! Workspaces, which expose one or more subtrees under a name.

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId};

use super::{grant, link, old_grants, rights_revision};
use crate::command::buckets::hold;
use crate::command::compare_and_set;
use crate::keys::{
    DatasourceKey, OwnedKey, OwnedKind, TrailingName, WorkspaceByRootKey, WorkspaceBySlugKey,
    WorkspaceKey,
};
use crate::level::Level;
use crate::state::machines::{cluster, parts};
use crate::state::rejection::{Stop, id, invalid, refuse, refuse_at, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, overlap, read, rights};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    DeleteWorkspace, Done, Permission, PutWorkspace, RejectionCode, WorkspaceRecord, WorkspaceScope,
};

/// Creates or updates a workspace.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutWorkspace) -> Result<Done, Stop> {
    cluster::require(transaction)?;
    let given = required(command.workspace.as_ref(), "workspace")?;
    let key = WorkspaceKey { workspace: id(&given.id, "workspace id")? };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check(
        format_args!("workspace with the id {}", key.workspace),
        changed_at,
        command.changed_at_was,
    )?;
    if given.link.as_ref() != was.as_ref().and_then(|was| was.link.as_ref()) {
        return Err(invalid("the settings of a link can be changed only as a share"));
    }
    let has_new_roots = was.as_ref().is_none_or(|was| was.roots != given.roots);
    let mut record = given.clone();
    record.is_versioned &= !has_new_roots;
    // A bucket's policy was written for one name and one folder.
    if has_new_roots || was.as_ref().is_some_and(|was| was.slug != given.slug) {
        record.public_reading = None;
    }
    let opens_the_same = |was: &WorkspaceRecord| {
        was.roots == given.roots
            && was.owner == given.owner
            && was.scope == given.scope
            && was.default_permission == given.default_permission
            && was.public_reading == record.public_reading
    };
    if was.as_ref().is_some_and(|was| !opens_the_same(was)) {
        rights_revision::raise(transaction);
    }
    if let Some(was) = &was {
        old_grants::tie_to_root(transaction, was, given)?;
    }
    let created = write(transaction, record, was)?;
    if has_new_roots && !command.may_overlap {
        check_overlap(transaction, given)?;
    }
    Ok(Done { created, ..Done::default() })
}

/// Rejects a workspace that shares files with another one, whose users could then read and change
/// them.
fn check_overlap(transaction: &Transaction<'_>, given: &WorkspaceRecord) -> Result<(), Stop> {
    let (state, owner) = (transaction.state(), rights::ROOT_GROUP);
    let mut all =
        read::rows::<OwnedKey>(state, &[&owner, &OwnedKind::AdminWorkspace], Direction::Forward)
            .map(|row| read::expect(state, &WorkspaceKey { workspace: row?.0.id }))
            .collect::<Result<Vec<_>, StateError>>()?;
    let mut given = given.clone();
    if transaction.level() >= Level::TWO {
        all.iter_mut().chain([&mut given]).try_for_each(|it| parts::hide(state, it))?;
    }
    match all.iter().find(|other| other.id != given.id && overlap::do_overlap(other, &given)) {
        Some(other) => Err(refuse(
            RejectionCode::Overlap,
            format!("the workspace {:?} and {:?}", other.slug, given.slug),
        )),
        None => Ok(()),
    }
}

/// Stores a workspace, replacing `was`. Returns true if it is new.
pub(crate) fn write(
    transaction: &mut Transaction<'_>,
    given: WorkspaceRecord,
    was: Option<WorkspaceRecord>,
) -> Result<bool, Stop> {
    let key = WorkspaceKey { workspace: id(&given.id, "workspace id")? };
    check(transaction, &given)?;
    was.iter().try_for_each(|was| hold::check_workspace(was, Some(&given)))?;
    let by_slug = WorkspaceBySlugKey { slug: TrailingName(given.slug.clone()) };
    if transaction.get(&by_slug)?.is_some_and(|owner| owner != given.id) {
        return Err(refuse(
            RejectionCode::AlreadyExists,
            format!("a workspace {:?} already exists", given.slug),
        ));
    }
    if let Some(was) = was.as_ref().filter(|was| was.slug != given.slug) {
        transaction.delete(&WorkspaceBySlugKey { slug: TrailingName(was.slug.clone()) });
    }
    if let Some(was) = &was {
        WorkspaceByRootKey::of(was)?.iter().for_each(|root| transaction.delete(root));
    }
    WorkspaceByRootKey::of(&given)?.iter().for_each(|root| transaction.put(root, &()));
    let stamp = transaction.stamp();
    link::index(transaction, was.as_ref(), Some(&given))?;
    crate::command::accounts::owned::index_workspace(transaction, was.as_ref(), Some(&given));
    let created = was.is_none();
    let record = WorkspaceRecord {
        created_at: was.map_or(stamp, |was| was.created_at),
        changed_at: stamp,
        ..given
    };
    transaction.put(&by_slug, &Bytes::copy_from_slice(&key.workspace.0));
    transaction.put(&key, &record);
    Ok(created)
}

fn check(transaction: &Transaction<'_>, workspace: &WorkspaceRecord) -> Result<(), Stop> {
    let fits =
        |character: char| !character.is_control() && !matches!(character, '/' | '\\' | '?' | '#');
    if matches!(workspace.slug.as_str(), "" | "." | "..") || !workspace.slug.chars().all(fits) {
        return Err(refuse(
            RejectionCode::NameInvalid,
            format!("{:?} is not a valid slug", workspace.slug),
        ));
    }
    text(&workspace.slug, "slug", limits::NAME_BYTES_MAX)?;
    text(&workspace.label, "label", limits::TEXT_BYTES_MAX)?;
    text(&workspace.description, "description", limits::TEXT_BYTES_MAX)?;
    if WorkspaceScope::try_from(workspace.scope).unwrap_or_default() == WorkspaceScope::Unspecified
    {
        return Err(invalid("the workspace scope is not specified"));
    }
    if Permission::try_from(workspace.default_permission).is_err() {
        return Err(invalid("the default permission is unknown"));
    }
    if workspace.id == rights::DENIALS.0.as_slice() {
        return Err(invalid("this workspace id is reserved"));
    }
    if !matches!(workspace.owner.len(), 0 | 16) {
        return Err(invalid("the owner id is malformed"));
    }
    let is_one_folder = matches!(workspace.roots.as_slice(), [root] if !root.folder_per_user);
    if workspace.public_reading.is_some()
        && !(is_one_folder && workspace.scope() == WorkspaceScope::Admin)
    {
        return Err(invalid("only a bucket with a single folder can be public"));
    }
    // In a grant or a token's scope, the workspace's id stands for all of its roots.
    if workspace.roots.len() > 1 && workspace.roots.iter().any(|root| root.entry == workspace.id) {
        return Err(invalid(
            "this workspace shares its id with its root, so it cannot have others",
        ));
    }
    if workspace.roots.is_empty() || workspace.roots.len() > limits::WORKSPACE_ROOTS_MAX {
        return Err(invalid(format!(
            "a workspace must have 1 to {} roots",
            limits::WORKSPACE_ROOTS_MAX
        )));
    }
    for (place, root) in workspace.roots.iter().enumerate() {
        id::<EntryId>(&root.entry, "entry id of a root")?;
        if root.above.len() > limits::PATH_NAMES_MAX {
            return Err(invalid(format!(
                "a root with {} ancestors exceeds the maximum depth",
                root.above.len()
            )));
        }
        root.above.iter().try_for_each(|folder| {
            id::<EntryId>(folder, "id of a folder above a root").map(|_id| ())
        })?;
        if transaction.get(&DatasourceKey { datasource: DatasourceId(root.datasource) })?.is_none()
        {
            return Err(refuse_at(
                RejectionCode::NotFound,
                format!("there is no datasource {}", root.datasource),
                place,
            ));
        }
    }
    Ok(())
}

/// Deletes a workspace and its grants. Its files are kept.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteWorkspace,
) -> Result<Done, Stop> {
    let (key, record) = existing(transaction, &command.workspace)?;
    hold::check_workspace(&record, None)?;
    WorkspaceByRootKey::of(&record)?.iter().for_each(|root| transaction.delete(root));
    grant::delete_of_workspace(transaction, key.workspace)?;
    link::index(transaction, Some(&record), None)?;
    crate::command::accounts::owned::index_workspace(transaction, Some(&record), None);
    transaction.delete(&WorkspaceBySlugKey { slug: TrailingName(record.slug) });
    transaction.delete(&key);
    rights_revision::raise(transaction);
    Ok(Done::default())
}

/// Returns a workspace's key and record. Rejects the command if the workspace does not exist.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    workspace: &[u8],
) -> Result<(WorkspaceKey, WorkspaceRecord), Stop> {
    let key = WorkspaceKey { workspace: id(workspace, "workspace id")? };
    let record = transaction.get(&key)?;
    let record = record.ok_or_else(|| {
        refuse(
            RejectionCode::NotFound,
            format!("there is no workspace with the id {}", key.workspace),
        )
    })?;
    Ok((key, record))
}
