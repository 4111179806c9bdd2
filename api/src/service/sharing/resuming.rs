//! Resumes a share whose item was deleted, on the entry that has that item's path now. Many
//! programs save a file by deleting it and writing a new one. A share that has lost the way to its
//! item is resumed on that item, through another of its owner's workspaces.
//!
//! Invariant: only the owner resumes, and gives no more than a new share could. The address, the
//! members and all limits stay, and the earlier past of the entry is hidden.

use skep_metadata::wire::meta::v1::{
    Entry, PutShare, WorkspaceRoot, answer, query, workspace_command,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::links::broken_rules;
use super::roots::{self, Selected, entry_of};
use super::{Share, ShareOperation, authorize, forbidden, propose};
use crate::app::Caller;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// An entry that can take the place of an ended root.
pub(crate) struct ResumableRoot {
    /// The position of the ended root in the share.
    position: usize,
    pub(crate) root: WorkspaceRoot,
    /// The owner's path to the entry.
    pub(crate) path: UserPath,
}

/// A root that its share no longer shows.
struct EndedRoot {
    position: usize,
    /// False if its entry exists, but the owner does not find it in the parent workspace.
    is_deleted: bool,
}

/// Returns the entries on which the caller could resume a share. `seen` is the result of
/// [`roots::seen_by`].
pub(crate) async fn offers(
    caller: &Caller,
    share: &Share,
    seen: &[Option<(Place, Entry)>],
) -> Result<Vec<ResumableRoot>, Failure> {
    if share.owner() != caller.user() {
        return Ok(Vec::new());
    }
    let ended = ended_roots(caller, share, seen).await?;
    if ended.is_empty() || has_expired(caller, share).await? {
        return Ok(Vec::new());
    }
    replacements(caller, share, ended).await
}

/// Resumes a share on the `chosen` entries, or on all that are offered if there are none. A share
/// that works is left as it is, so the request can be repeated.
pub(crate) async fn resume(
    caller: &Caller,
    mut share: Share,
    chosen: &[RecordId],
) -> Result<(), Failure> {
    check_allowed(caller, &share)?;
    if has_expired(caller, &share).await? {
        return Err(conflict("this share has expired, or its downloads are used up"));
    }
    let seen = roots::seen_by(caller, &share).await?;
    let ended = ended_roots(caller, &share, &seen).await?;
    if ended.is_empty() {
        return Ok(());
    }
    let why_not = if ended.iter().any(|it| it.is_deleted) {
        "no matching item has the path of the deleted one; restore that, or reload the share. If \
         its home has moved since the deletion, share the item anew"
    } else {
        "none of your workspaces lets you download the shared item; ask an administrator for access"
    };
    let mut found = replacements(caller, &share, ended).await?;
    found.retain(|it| chosen.is_empty() || chosen.contains(&record_id(&it.root.entry)));
    if found.is_empty() {
        return Err(conflict(why_not));
    }
    let mut resumed = Vec::new();
    for ResumableRoot { position, root, .. } in found {
        resumed.push(root.entry.clone());
        share.record.roots[position] = root;
    }
    share.record.is_broken = false;
    let put = PutShare { resumed, ..share.put_command(caller).await? };
    let proof = authorize(caller, ShareOperation::Widen(share.id()))?;
    propose(caller, proof, workspace_command::What::PutShare(put)).await.map(drop)
}

/// Refuses a caller who is not the owner, or who could not create this share today.
fn check_allowed(caller: &Caller, share: &Share) -> Result<(), Failure> {
    if caller.user() != share.owner() {
        return Err(forbidden("only the owner of a share can resume it"));
    }
    let _may_create = authorize(caller, ShareOperation::Create(share.record.scope()))?;
    caller.as_if("PUT", if share.is_link() { "/a/share/link" } else { "/a/share/cell" })?;
    if !share.is_link() {
        return Ok(());
    }
    let rules = caller.view().sharing_rules()?;
    let broken = broken_rules(&share.record, &rules, caller.facts().now_micros);
    broken.into_iter().next().map_or(Ok(()), |rule| Err(forbidden(rule)))
}

async fn has_expired(caller: &Caller, share: &Share) -> Result<bool, Failure> {
    let record = &share.record;
    let downloads_max = record.link.as_ref().map_or(0, |link| link.downloads_max);
    let context = caller.context().continued();
    let is_used_up = downloads_max != 0
        && caller.service().downloads_of(record, &context).await? >= downloads_max;
    Ok(is_used_up || (1..=caller.facts().now_micros).contains(&record.access_end))
}

/// Returns the roots that the owner cannot open, and those that a save has brought back.
async fn ended_roots(
    caller: &Caller,
    share: &Share,
    seen: &[Option<(Place, Entry)>],
) -> Result<Vec<EndedRoot>, Failure> {
    let mut ended = Vec::new();
    for (position, root) in share.record.roots.iter().enumerate() {
        let datasource = DatasourceId(root.datasource);
        let context = caller.context().continued();
        let found = caller.service().located(datasource, entry_of(&root.entry), &context).await?;
        let is_deleted = found.is_none_or(|found| !found.is_open_to_share(root.shared_at));
        if is_deleted || matches!(seen.get(position), Some(None)) {
            ended.push(EndedRoot { position, is_deleted });
        }
    }
    Ok(ended)
}

async fn replacements(
    caller: &Caller,
    share: &Share,
    ended: Vec<EndedRoot>,
) -> Result<Vec<ResumableRoot>, Failure> {
    use ErrorCode::{BadRequest, Forbidden, NameInvalid, NotFound};
    let known = &share.record.roots;
    let mut found: Vec<ResumableRoot> = Vec::new();
    for EndedRoot { position, is_deleted } in ended {
        let caller = &caller.continued();
        let new = if is_deleted {
            replacement(caller, &known[position], position).await
        } else {
            other_way(caller, &known[position], position).await
        };
        let new = match new {
            Err(it) if matches!(it.code, NotFound | Forbidden | BadRequest | NameInvalid) => None,
            other => other?,
        };
        let Some(new) = new else { continue };
        // A cell lists each entry once.
        let listed_at = known.iter().position(|root| root.entry == new.root.entry);
        if listed_at.is_none_or(|at| at == position)
            && found.iter().all(|it| it.root.entry != new.root.entry)
        {
            found.push(new);
        }
    }
    Ok(found)
}

/// Finds an entry of the same kind at the last path of `old`. Fails if the caller cannot share it.
async fn replacement(
    caller: &Caller,
    old: &WorkspaceRoot,
    position: usize,
) -> Result<Option<ResumableRoot>, Failure> {
    let question = query::What::Namesake(old.entry.clone());
    let found = caller.service().query_as_cluster(DatasourceId(old.datasource), question).await?;
    let Some(answer::What::Locate(found)) = found.what else { return Ok(None) };
    let namesake = WorkspaceRoot { entry: found.entry.unwrap_or_default().entry, ..old.clone() };
    let Some(place) = roots::in_parent(caller, &namesake).await? else { return Ok(None) };
    let selected = Selected { path: place.path().clone(), uuid: String::new() };
    // The members of a cell know the item by its old name.
    let root = WorkspaceRoot { name: old.name.clone(), ..roots::resolve(caller, &selected).await? };
    let fits = root.entry == namesake.entry && root.is_file == old.is_file;
    Ok(fits.then_some(ResumableRoot { position, root, path: selected.path }))
}

/// Finds the entry of `old` in the caller's workspaces. Fails if the caller cannot share it.
async fn other_way(
    caller: &Caller,
    old: &WorkspaceRoot,
    position: usize,
) -> Result<Option<ResumableRoot>, Failure> {
    let selected = Selected { uuid: record_id(&old.entry).to_string(), ..Selected::default() };
    let root = WorkspaceRoot { name: old.name.clone(), ..roots::resolve(caller, &selected).await? };
    let is_other = root.from_workspace != old.from_workspace || root.from_root != old.from_root;
    let place = roots::in_parent(caller, &root).await?.filter(|_| is_other);
    Ok(place.map(|place| ResumableRoot { position, root, path: place.path().clone() }))
}

fn conflict(why: &str) -> Failure {
    Failure::new(ErrorCode::Conflict, why)
}
