//! Points shares and grants at the successor that an entry has got in another datasource.
//!
//! Invariant: a share keeps its address, its members and its dates, and never shows more of the
//! past than it did.

use skep_placement::ids::EntryId;

use super::{rights_revision, workspace};
use crate::keys::{GrantKey, WorkspaceKey};
use crate::state::lineage;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    Done, FollowMove, GrantId, MovedRoot, RejectionCode, WorkspaceRoot, WorkspaceScope,
};

/// Changes the named shares and grants.
pub(crate) fn apply(transaction: &mut Transaction<'_>, command: &FollowMove) -> Result<Done, Stop> {
    id::<EntryId>(&command.successor, "id of the successor")?;
    if command.entry == command.successor
        || !(command.leaves_lineage || lineage::are_related(&command.entry, &command.successor))
    {
        return Err(invalid("the entry has no such successor"));
    }
    command.shares.iter().try_for_each(|moved| share(transaction, command, moved))?;
    command.grants.iter().try_for_each(|named| grant(transaction, command, named))?;
    rights_revision::raise(transaction);
    Ok(Done::default())
}

fn share(
    transaction: &mut Transaction<'_>,
    command: &FollowMove,
    moved: &MovedRoot,
) -> Result<(), Stop> {
    let was = transaction.get(&WorkspaceKey { workspace: id(&moved.share, "share id")? })?;
    let Some(was) = was.filter(|was| was.scope() != WorkspaceScope::Admin) else { return Ok(()) };
    if was.owner != moved.owner {
        return Err(refuse(RejectionCode::Stale, "the share has got another owner"));
    }
    let (mut share, new) = (was.clone(), required(moved.root.as_ref(), "root")?);
    // The owner may have added the successor by hand while the move was interrupted.
    share.roots.retain(|root| root.entry != command.successor);
    let Some(root) = share.roots.iter_mut().find(|root| root.entry == command.entry) else {
        return Ok(());
    };
    *root = WorkspaceRoot {
        datasource: command.datasource,
        entry: command.successor.clone(),
        name: root.name.clone(),
        shared_at: root.shared_at.max(new.shared_at),
        // The gateway has judged the former places only since `shared_at`.
        open_before: Vec::new(),
        ..new.clone()
    };
    workspace::write(transaction, share, Some(was)).map(|_created| ())
}

fn grant(
    transaction: &mut Transaction<'_>,
    command: &FollowMove,
    named: &GrantId,
) -> Result<(), Stop> {
    let key = GrantKey {
        user: id(&named.role, "role id")?,
        workspace: id(&named.workspace, "workspace id")?,
    };
    let Some(mut grant) = transaction.get(&key)? else { return Ok(()) };
    if grant.at.iter().all(|row| row.entry != command.successor)
        && let Some(row) = grant.at.iter_mut().find(|row| row.entry == command.entry)
    {
        (row.datasource, row.entry) = (command.datasource, command.successor.clone());
        grant.granted_at = transaction.stamp();
        transaction.put(&key, &grant);
    }
    Ok(())
}
