//! Lifts a row for one entry, but not for the others of its lineage. The entry gets a new lineage
//! and copies of all its rows, and the copy of that row is then deleted.
//!
//! Invariant: the entry keeps every restriction until the last step. After an interruption it is
//! still closed, and deleting the row again by the entry's present id completes the work.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{self, DENIALS};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Attachment, AttachmentsQuery, EntryRights, FollowMove, GrantRecord, LocateAnswer, MovedRoot,
    Query, RenewLineage, TreeCommand, WorkspaceCommand, answer, attachment, command, query,
    tree_command, workspace_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::acl::editable_workspaces;
use super::acl_rows::{AclNode, AclRow, AclRows};
use super::grant_edit::GrantEdit;
use super::policy_row::deleted_rows;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::files::tree::entry_id;
use crate::service::{Service, id_bytes, required};

/// The number of shares that one command changes.
const SHARES_AT_ONCE: usize = 64;
/// The length of the prefix by which a datasource finds entries.
const PREFIX_BYTES: usize = 6;

/// An entry that shares a row with a relative.
#[derive(Clone, Copy)]
pub(super) struct BoundEntry {
    datasource: DatasourceId,
    entry: EntryId,
}

/// The change of an entry's id.
#[derive(Clone, Copy)]
struct IdChange {
    datasource: DatasourceId,
    from: EntryId,
    to: EntryId,
}

/// Returns the named entry if a matching row was made for another one, and deleting it would also
/// open a relative that is in use. Fails if the two cannot be separated.
pub(super) async fn needed(
    service: &Service,
    named: EntryId,
    matches: &impl Fn(&AclRow) -> bool,
    context: &RequestContext,
) -> Result<Option<BoundEntry>, Failure> {
    let view = service.metadata().system(context.deadline()).await?;
    let rows = AclRows::new(&view)?;
    let mut relatives = BTreeSet::new();
    for (id, workspace) in editable_workspaces(&view)? {
        for grant in view.grants_on(id)? {
            let found = deleted_rows(rows.of_grant(&workspace, &grant), matches)?;
            relatives.extend(found.into_iter().filter_map(|row| row.inner));
        }
    }
    relatives.retain(|(_, entry)| *entry != named.0.as_slice());
    let can_separate =
        rights::is_restricted(&view, &named.0)? && !rights::is_named_by_policy(&view, &named.0)?;
    for (datasource, entry) in relatives {
        let datasource = DatasourceId(datasource);
        let entry = EntryId::try_from(entry.as_ref()).unwrap_or_default();
        let found = service.located(datasource, entry, context).await?.filter(|it| !it.is_of_bin());
        if can_separate
            && (found.is_some() || has_relative(service, datasource, named, context).await?)
        {
            let own = service.locate_anywhere(&view, &named.to_string(), context).await?;
            return Ok(Some(BoundEntry { datasource: DatasourceId(own.node.0), entry: named }));
        }
        if let Some(found) = found {
            let why = format!(
                "NodeID: this entry shares its restrictions with /{}, from whose past it was \
                 made; to lift them for both, send the id {entry}",
                found.names.join("/")
            );
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
    }
    Ok(None)
}

/// Lifts the matching rows for one entry, and returns their number.
pub(super) async fn open(
    service: &Service,
    proof: &Authorized<Administer, Cluster>,
    bound: BoundEntry,
    matches: &impl Fn(&AclRow) -> bool,
    context: &RequestContext,
) -> Result<usize, Failure> {
    let BoundEntry { datasource, entry: from } = bound;
    let step = || context.aside().continued();
    let tree = |renew: RenewLineage| {
        command::What::Tree(TreeCommand { what: Some(tree_command::What::RenewLineage(renew)) })
    };
    let mut renew = RenewLineage { entry: id_bytes(from.0), ..RenewLineage::default() };
    let planned = service.propose(proof, datasource.into(), tree(renew.clone()), &step()).await?;
    renew.successor = planned.done.chosen_entry;
    renew.attachments = attachments(service, bound, &step()).await?;
    let to = EntryId::try_from(renew.successor.as_ref()).ok();
    let change = IdChange { datasource, from, to: required(to, "new id")? };
    let copy = |view: &SystemView| change.grants(view, &|_: &AclRow| false);
    service.change_grants(proof, copy, &step()).await?;
    // The shares go first, because the old id leads to them only while its entry exists.
    move_shares(service, proof, change, &step()).await?;
    let failure = service.propose(proof, datasource.into(), tree(renew), &step()).await.err();
    if let Some(failure) = failure {
        if failure.code != ErrorCode::Unknown
            && service.located(datasource, change.to, &step()).await?.is_none()
        {
            let back = IdChange { datasource, from: change.to, to: from };
            move_shares(service, proof, back, &step()).await?;
        }
        return Err(failure);
    }
    // These also bring along the shares and rows that were added meanwhile.
    move_shares(service, proof, change, &step()).await?;
    let lift = |view: &SystemView| change.grants(view, matches);
    service.change_grants(proof, lift, &step()).await
}

impl IdChange {
    /// Returns the grants that name the old lineage, with copies of those rows that are not
    /// `lifted`, and the number of the others.
    fn grants(
        self,
        view: &SystemView,
        lifted: &impl Fn(&AclRow) -> bool,
    ) -> Result<(Vec<GrantRecord>, usize), Failure> {
        let rows = AclRows::new(view)?;
        let mut changed = Vec::new();
        let mut count = 0;
        for (id, workspace) in editable_workspaces(view)? {
            for mut grant in view.grants_on(id)? {
                let mut related = grant.at.clone();
                related.retain(|row| lineage::are_related(&row.entry, &self.from.0));
                if related.is_empty() {
                    continue;
                }
                let mut found = rows.of_grant(&workspace, &grant);
                found.retain(|row| row.inner.is_some() && lifted(row));
                for row in &mut found {
                    row.inner = row.inner.take().map(|(_, entry)| self.node_for(&grant, &entry));
                }
                for row in related {
                    let (datasource, entry) = self.node_for(&grant, &row.entry);
                    grant.at.retain(|copy| copy.entry != entry);
                    grant.at.push(EntryRights { datasource, entry, ..row });
                }
                count += found.len();
                let edit = GrantEdit { grant, roots: &workspace.roots };
                changed.push(edit.remove(&found));
            }
        }
        Ok((changed, count))
    }

    /// Returns the entry that the copy of a row names. A relative's row may take rights but give
    /// none, so its copy names a relative of the new id. That id itself ends like the old one.
    fn node_for(self, grant: &GrantRecord, named: &[u8]) -> AclNode {
        let is_denial = grant.workspace == DENIALS.0.as_slice();
        let named = if is_denial { self.to } else { EntryId::try_from(named).unwrap_or_default() };
        (self.datasource.0, id_bytes(lineage::successor(&self.to.0, named.0)))
    }
}

async fn move_shares(
    service: &Service,
    proof: &Authorized<Administer, Cluster>,
    change: IdChange,
    context: &RequestContext,
) -> Result<(), Failure> {
    let view = service.metadata().system(context.deadline()).await?;
    let shares = view.workspaces_at(change.datasource, change.from)?;
    for some in shares.chunks(SHARES_AT_ONCE) {
        let mut follow = FollowMove {
            entry: id_bytes(change.from.0),
            successor: id_bytes(change.to.0),
            datasource: change.datasource.0,
            leaves_lineage: true,
            ..FollowMove::default()
        };
        for id in some {
            let Some(share) = view.workspace(*id)? else { continue };
            let root = share.roots.into_iter().find(|root| root.entry == follow.entry);
            follow.shares.push(MovedRoot { share: share.id, owner: share.owner, root });
        }
        let what = WorkspaceCommand { what: Some(workspace_command::What::FollowMove(follow)) };
        let what = command::What::Workspace(what);
        service.propose(proof, GroupId::SYSTEM, what, &context.continued()).await?;
    }
    Ok(())
}

/// Returns an entry's comments, watches and private notes.
async fn attachments(
    service: &Service,
    of: BoundEntry,
    context: &RequestContext,
) -> Result<Vec<Attachment>, Failure> {
    let wanted = AttachmentsQuery { entries: vec![id_bytes(of.entry.0)], ..Default::default() };
    match ask(service, of.datasource, query::What::Attachments(wanted), context).await? {
        Some(answer::What::Attachments(page)) if page.entries_done == 1 => {
            let rows = page.found.into_iter().flat_map(|it| it.rows);
            Ok(rows.filter(|row| !matches!(row.what, Some(attachment::What::Version(_)))).collect())
        }
        _ => {
            let why = "it cannot be opened alone, because it has too many comments";
            Err(Failure::new(ErrorCode::Conflict, why))
        }
    }
}

/// Returns true if another entry of this one's lineage is in use in a datasource.
async fn has_relative(
    service: &Service,
    datasource: DatasourceId,
    entry: EntryId,
    context: &RequestContext,
) -> Result<bool, Failure> {
    let prefix: Bytes = entry.0.into_iter().take(PREFIX_BYTES).collect();
    let found = ask(service, datasource, query::What::LocateByPrefix(prefix), context).await?;
    let Some(answer::What::LocateMany(all)) = found else { return Ok(false) };
    let in_use = |it: &LocateAnswer| it.entry.as_ref().filter(|_| !it.is_of_bin()).map(entry_id);
    let mut others = all.found.iter().filter_map(in_use).filter(|other| *other != entry);
    Ok(others.any(|other| lineage::are_related(&other.0, &entry.0)))
}

async fn ask(
    service: &Service,
    datasource: DatasourceId,
    what: query::What,
    context: &RequestContext,
) -> Result<Option<answer::What>, Failure> {
    let question = Query { what: Some(what), reach: None };
    Ok(service.metadata().query(datasource.into(), question, context.deadline()).await?.what)
}
