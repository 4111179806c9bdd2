//! Protects workspace roots and their ancestors from being deleted or replaced, by marking them in
//! the datasource's group.
//!
//! Invariant: the root folder of an existing workspace is never deleted. The folder is marked
//! before the workspace is created in the system group, and the deleting command itself checks the
//! mark. If creating the workspace races with deleting the folder, whichever comes first in the
//! datasource's log wins, even if a node has a stale view of the workspaces.
//!
//! A mark is orphaned if its workspace was deleted or never created. A caller that is rejected
//! because of such a mark releases it. A mark younger than `WORKSPACE_CREATION_SECONDS` cannot be
//! released, because its workspace may still be created.

use skep_placement::ids::{EntryId, RecordId};

use crate::keys::RootWithinKey;
use crate::state::files::path::{self, Located};
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, id, refuse, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    Done, HeldRoot, MarkedRoot, Rejection, RejectionCode, ReleaseRoot, RootOf,
};

/// The time after marking a root within which its workspace must be created.
const WORKSPACE_CREATION_SECONDS: u64 = 60;

/// Marks a folder as the root of a workspace.
pub(crate) fn mark(
    transaction: &mut Transaction<'_>,
    located: &Located,
    of: &RootOf,
) -> Result<(), Stop> {
    let workspace: RecordId = id(&of.workspace, "workspace id")?;
    text(&of.slug, "slug", limits::NAME_BYTES_MAX)?;
    if bin_role::is_bin(transaction.state(), located)? {
        let detail = "a recycle bin cannot be the root of a workspace";
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    let mark = MarkedRoot { slug: of.slug.clone(), marked_at: transaction.stamp() };
    for folder in located.chain_with_self() {
        transaction.put(&RootWithinKey { folder, root: located.entry, workspace }, &mark);
    }
    Ok(())
}

/// Removes the mark of a root whose workspace no longer exists.
pub(crate) fn release(
    transaction: &mut Transaction<'_>,
    command: &ReleaseRoot,
) -> Result<Done, Stop> {
    let (root, workspace): (EntryId, RecordId) =
        (id(&command.entry, "entry id")?, id(&command.workspace, "workspace id")?);
    let Some(mark) = transaction.get(&RootWithinKey { folder: root, root, workspace })? else {
        return Ok(Done::default());
    };
    if !command.was_made
        && transaction.stamp()
            < mark.marked_at.saturating_add(WORKSPACE_CREATION_SECONDS * 1_000_000)
    {
        return Err(refuse(
            RejectionCode::Stale,
            format!(
                "the creation of the workspace {:?} may still be in progress; try again \
                 in a minute",
                mark.slug
            ),
        ));
    }
    if let Some(located) = path::locate(transaction.state(), root)? {
        for folder in located.chain_with_self() {
            transaction.delete(&RootWithinKey { folder, root, workspace });
        }
    }
    Ok(Done::default())
}

/// Rejects the removal of an entry that is or contains a workspace root.
pub(crate) fn check_removal(transaction: &Transaction<'_>, located: &Located) -> Result<(), Stop> {
    let Some((key, mark)) = first_within(transaction.state(), located)? else { return Ok(()) };
    let name = located.place.as_ref().map_or("", |(_, name)| name);
    let is_it = if key.root == located.entry { "is" } else { "is inside" };
    let detail = format!("the root of the workspace {:?} {is_it} {name:?}", mark.slug);
    Err(held(&key, RejectionCode::HoldsWorkspace, detail))
}

/// Rejects a move that would put a workspace root inside another workspace, whose users would then
/// see its files. Only an administrator may allow such an overlap, by choosing the roots. A move
/// into a recycle bin counts as a removal.
pub(crate) fn check_move(
    transaction: &Transaction<'_>,
    source: &Located,
    folder: &Located,
) -> Result<(), Stop> {
    let Some((key, mark)) = first_within(transaction.state(), source)? else { return Ok(()) };
    if bin_role::is_within_bin(transaction.state(), folder)? {
        return check_removal(transaction, source);
    }
    for entered in folder.chain_with_self().into_iter().filter(|it| !source.is_within(*it)) {
        if mark_on(transaction.state(), entered)?.is_some() {
            let detail = format!("the workspace {:?} cannot move into another one", mark.slug);
            return Err(held(&key, RejectionCode::HoldsWorkspace, detail));
        }
    }
    Ok(())
}

/// Returns a rejection that names a mark, so that the caller can release it if it is orphaned.
pub(crate) fn held(key: &RootWithinKey, code: RejectionCode, detail: String) -> Stop {
    let held =
        HeldRoot { entry: key.root.0.to_vec().into(), workspace: key.workspace.0.to_vec().into() };
    Stop::Refused(Rejection { code: code.into(), detail, held: Some(held), ..Rejection::default() })
}

/// Returns the first workspace root at or below an entry, if any.
pub(crate) fn first_within(
    state: &dyn ReadState,
    located: &Located,
) -> Result<Option<(RootWithinKey, MarkedRoot)>, StateError> {
    if !located.is_folder() {
        return Ok(None);
    }
    read::rows::<RootWithinKey>(state, &[&located.entry], Direction::Forward).next().transpose()
}

/// Returns the mark of a folder that is itself the root of a workspace.
pub(crate) fn mark_on(
    state: &dyn ReadState,
    folder: EntryId,
) -> Result<Option<RootWithinKey>, StateError> {
    let mut marks = read::rows::<RootWithinKey>(state, &[&folder, &folder], Direction::Forward);
    Ok(marks.next().transpose()?.map(|(key, _)| key))
}

/// Moves the marks for the roots within a moved folder from its old ancestors to its new ones.
pub(crate) fn follow(
    transaction: &mut Transaction<'_>,
    was: &Located,
    is: &Located,
) -> Result<(), StateError> {
    if !was.is_folder() {
        return Ok(());
    }
    let within =
        read::rows::<RootWithinKey>(transaction.state(), &[&was.entry], Direction::Forward)
            .collect::<Result<Vec<_>, _>>()?;
    for (RootWithinKey { root, workspace, .. }, mark) in within {
        for folder in &was.chain {
            transaction.delete(&RootWithinKey { folder: *folder, root, workspace });
        }
        for folder in &is.chain {
            transaction.put(&RootWithinKey { folder: *folder, root, workspace }, &mark);
        }
    }
    Ok(())
}
