//! Searches, adds and deletes the rows of access control lists.
//!
//! Invariant: a grant is replaced only if it is still as it was read, so concurrent changes to its
//! rows are never lost.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::state::rights::{DENIALS, ROOT_GROUP, Target, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    GrantId, GrantRecord, PutGrants, WorkspaceRecord, WorkspaceScope, identity_command,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::acl_rows::{AclAction, AclFilter, AclNode, AclRow, AclRows, DATASOURCE_ROOT};
use super::grant_edit::GrantEdit;
use super::{example_policies, file_rules, open_alone, policy_row};
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::files::tree::is_folder;
use crate::service::lookup::datasource_named;
use crate::service::people::identity::record_id;
use crate::service::workspaces::WorkspaceChange;
use crate::service::{Service, id_bytes, is_outdated};

/// A row that an administrator wants to add.
#[derive(Clone, Debug)]
pub(crate) struct NewAclRow {
    pub(crate) role: RecordId,
    pub(crate) workspace: Option<RecordId>,
    /// The entry as clients name it. Empty for all roots of the workspace.
    pub(crate) node: String,
    pub(crate) action: AclAction,
    pub(crate) value: String,
    /// If there are any, these actions are set in one step, and `action` is the last of them.
    pub(crate) together: Vec<(AclAction, String)>,
    /// Takes a row that withholds reading from a single file.
    pub(crate) even_on_file: bool,
}

/// The entry that a row names.
#[derive(Default)]
pub(super) struct NamedEntry {
    pub(super) node: AclNode,
    /// The ids from the top to the entry itself. Empty if the row names its workspace.
    chain: Vec<EntryId>,
    pub(super) is_file: bool,
}

impl NewAclRow {
    fn names_workspace(&self) -> bool {
        self.node.is_empty() || self.workspace.is_some_and(|id| id.to_string() == self.node)
    }
}

impl Service {
    /// Visits the rows of all admin workspaces and all denials. A share's rows are visited only if
    /// `filters` name the share or one of its members.
    pub(crate) fn visit_acl(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        filters: &[AclFilter],
        mut visit: impl FnMut(AclRow),
    ) -> Result<(), Failure> {
        let mut named = BTreeSet::new();
        for filter in filters {
            named.extend(filter.workspaces.iter().copied());
            for role in &filter.roles {
                named
                    .extend(view.grants_of(*role)?.iter().map(|grant| record_id(&grant.workspace)));
            }
        }
        let is_narrowed = !filters.is_empty()
            && filters.iter().all(|filter| !filter.negated && !filter.workspaces.is_empty());
        let mut workspaces = editable_workspaces(view)?;
        workspaces.retain(|id, _| !is_narrowed || *id == DENIALS);
        for id in named {
            workspaces.extend(view.workspace(id)?.map(|record| (id, record)));
        }
        let (rows, mut examined) = (AclRows::new(view)?, 0);
        for (id, workspace) in &workspaces {
            let grants = view.grants_on(*id)?;
            let of_grants = grants.iter().flat_map(|grant| rows.of_grant(workspace, grant));
            for row in rows.of_workspace(workspace).into_iter().chain(of_grants) {
                examined += 1;
                if examined > limits::ACL_ROWS_EXAMINED {
                    return Err(Failure::new(
                        ErrorCode::TooLarge,
                        "there are too many rows; name some WorkspaceIDs",
                    ));
                }
                visit(row);
            }
        }
        Ok(())
    }

    /// Adds a row, and returns it as searches show it.
    pub(crate) async fn put_acl(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        new: NewAclRow,
        context: &RequestContext,
    ) -> Result<AclRow, Failure> {
        let workspace = new.workspace.map(|id| admin_workspace(view, id)).transpose()?;
        let (named, is_all_roots) = self.acl_node(view, workspace.as_ref(), &new, context).await?;
        let NamedEntry { node, chain, is_file } = named;
        let row = AclRow {
            role: Some(new.role),
            workspace: new.workspace.filter(|_| new.action != AclAction::Deny).unwrap_or(DENIALS),
            node: AclRows::new(view)?.node(node.0, &node.1),
            root: (is_all_roots && !new.names_workspace()).then(|| node.clone()),
            inner: (new.action == AclAction::Deny || !is_all_roots).then_some(node),
            action: new.action,
            value: new.value,
        };
        if let Some(workspace) = workspace.filter(|_| row.action == AclAction::Quota) {
            let change = WorkspaceChange {
                quota_bytes: Some(quota_of(&row)?),
                ..WorkspaceChange::default()
            };
            self.change_workspace(proof, &workspace.slug, change, context).await?;
            return Ok(row);
        }
        let plan = |view: &SystemView| {
            let empty = GrantRecord {
                user: id_bytes(new.role.0),
                workspace: id_bytes(row.workspace.0),
                ..GrantRecord::default()
            };
            let was = view.grant(new.role, row.workspace)?.unwrap_or(empty);
            let workspace = view.workspace(row.workspace)?.unwrap_or_default();
            let edit = GrantEdit { grant: was.clone(), roots: &workspace.roots };
            let mut inherited = None;
            if row.action == AclAction::Policy {
                inherited = policy_row::inherited_rights(view, &workspace, &was, &row, &chain)?;
            }
            let grant = if new.together.is_empty() {
                edit.add(&row, inherited)?
            } else {
                edit.set(&row, &new.together, inherited)?
            };
            if grant.policy_group != was.policy_group {
                example_policies::check_new(view, &grant.policy_group)?;
            }
            if let Some(file) = chain.last().filter(|_| is_file && !new.even_on_file) {
                file_rules::check_grant(&was, &grant, *file)?;
            }
            Ok((vec![grant], 1))
        };
        self.change_grants(&proof, plan, context).await?;
        Ok(row)
    }

    /// Atomically deletes the matching rights and denials, and returns the number of their rows.
    /// `named` is the entry that the client named, if any.
    pub(crate) async fn delete_acl(
        &self,
        proof: Authorized<Administer, Cluster>,
        named: Option<EntryId>,
        matches: impl Fn(&AclRow) -> bool,
        context: &RequestContext,
    ) -> Result<usize, Failure> {
        if let Some(named) = named
            && let Some(heir) = Box::pin(open_alone::needed(self, named, &matches, context)).await?
        {
            return Box::pin(open_alone::open(self, &proof, heir, &matches, context)).await;
        }
        let plan = |view: &SystemView| {
            let (rows, mut changed, mut count) = (AclRows::new(view)?, Vec::new(), 0);
            for (id, workspace) in editable_workspaces(view)? {
                for grant in view.grants_on(id)? {
                    let of_grant = rows.of_grant(&workspace, &grant);
                    let found = policy_row::deleted_rows(of_grant, &matches)?;
                    let edit = GrantEdit { grant, roots: &workspace.roots };
                    count += found.len();
                    changed.extend((!found.is_empty()).then(|| edit.remove(&found)));
                }
            }
            Ok((changed, count))
        };
        self.change_grants(&proof, plan, context).await
    }

    /// Stores the grants that `plan` has read and changed, and returns its count of rows.
    pub(super) async fn change_grants(
        &self,
        proof: &Authorized<Administer, Cluster>,
        plan: impl Fn(&SystemView) -> Result<(Vec<GrantRecord>, usize), Failure>,
        context: &RequestContext,
    ) -> Result<usize, Failure> {
        loop {
            let view = self.metadata().system(context.deadline()).await?;
            let (grants, rows) = plan(&view)?;
            if grants.is_empty() {
                return Ok(rows);
            }
            let mut command = PutGrants::default();
            for grant in grants {
                let id = GrantId {
                    role: grant.user.clone(),
                    workspace: grant.workspace.clone(),
                    granted_at_was: grant.granted_at,
                };
                command.unchanged.push(id.clone());
                if bits::of_grant(&grant).is_none()
                    && grant.at.is_empty()
                    && grant.root_rules.is_empty()
                {
                    command.delete.push(id);
                } else {
                    command.put.push(grant);
                }
            }
            let what = identity_command::What::PutGrants(command);
            let done = self.propose_identity(proof, what, context).await;
            if !is_outdated(&done, context) {
                return done.map(|()| rows);
            }
        }
    }

    /// Finds the entry of a new row. Also returns true if the row covers all present roots.
    async fn acl_node(
        &self,
        view: &SystemView,
        workspace: Option<&WorkspaceRecord>,
        new: &NewAclRow,
        context: &RequestContext,
    ) -> Result<(NamedEntry, bool), Failure> {
        let is_denial = new.action == AclAction::Deny;
        if workspace.is_none() && !is_denial {
            return Err(bad("WorkspaceID: rights are always granted through a workspace"));
        }
        // A denial belongs to an entry, so it would not cover roots that are added later.
        if is_denial && new.node.is_empty() {
            return Err(bad("NodeID: name the folder to deny; to shut a role out of a whole \
                            workspace, set its `read` and `write` to 0"));
        }
        let roots = workspace.map_or(&[][..], |workspace| &workspace.roots);
        if new.names_workspace() {
            let root = roots.first().filter(|_| !is_denial || roots.len() == 1);
            let root = root.ok_or_else(|| bad("NodeID: name the folder to deny"))?;
            let node = (root.datasource, root.entry.clone());
            return Ok((NamedEntry { node, ..NamedEntry::default() }, true));
        }
        let named = self.locate_anywhere(view, &new.node, context).await?;
        let datasource = named.node.0;
        let nearby = [datasource, view.whole_of(DatasourceId(datasource))?.0];
        let is_root = |entry: &EntryId| {
            roots
                .iter()
                .any(|root| nearby.contains(&root.datasource) && root.entry == entry.0.as_slice())
        };
        if !is_denial && !named.chain.iter().any(is_root) {
            return Err(bad("NodeID: this entry is not in the workspace"));
        }
        let is_all_roots = roots.len() == 1 && named.chain.last().is_some_and(is_root);
        Ok((named, is_all_roots))
    }

    /// Finds the entry that a client names.
    pub(super) async fn locate_anywhere(
        &self,
        view: &SystemView,
        node: &str,
        context: &RequestContext,
    ) -> Result<NamedEntry, Failure> {
        if let Some(name) = node.strip_prefix(DATASOURCE_ROOT) {
            let node = (datasource_named(view, name)?.id, id_bytes(EntryId::ROOT.0));
            return Ok(NamedEntry { node, chain: vec![EntryId::ROOT], is_file: false });
        }
        let entry = node.parse().ok().filter(|entry| *entry != EntryId::ROOT);
        let entry = entry.ok_or_else(|| bad("NodeID: expected a UUID or DATASOURCE:name"))?;
        let mut failure = Failure::not_found(node);
        for datasource in view.serving_datasources()? {
            let datasource = DatasourceId(datasource.id);
            match self.located(datasource, entry, &context.continued()).await {
                Ok(Some(found)) => {
                    return Ok(NamedEntry {
                        node: (datasource.0, id_bytes(entry.0)),
                        chain: Target::of(datasource, &found)?.chain,
                        is_file: found.entry.is_some_and(|entry| !is_folder(&entry)),
                    });
                }
                Ok(None) => {}
                Err(unavailable) => failure = unavailable,
            }
        }
        Err(failure)
    }
}

/// Looks up a workspace whose rights administrators edit directly.
pub(crate) fn admin_workspace(view: &SystemView, id: RecordId) -> Result<WorkspaceRecord, Failure> {
    let workspace = view.workspace(id)?.ok_or_else(|| Failure::not_found(&id.to_string()))?;
    if workspace.scope() != WorkspaceScope::Admin {
        return Err(bad("WorkspaceID: cells and links are changed through /a/share"));
    }
    Ok(workspace)
}

/// Returns the admin workspaces, plus a placeholder workspace record under which the denials are
/// listed.
pub(super) fn editable_workspaces(
    view: &SystemView,
) -> Result<BTreeMap<RecordId, WorkspaceRecord>, Failure> {
    let denials = WorkspaceRecord { id: id_bytes(DENIALS.0), ..WorkspaceRecord::default() };
    let all = view.admin_workspaces()?.into_iter().chain([denials]);
    Ok(all.map(|workspace| (record_id(&workspace.id), workspace)).collect())
}

fn quota_of(row: &AclRow) -> Result<u64, Failure> {
    if row.role != Some(ROOT_GROUP) || row.inner.is_some() {
        return Err(bad(
            "a quota applies to a whole workspace and ROOT_GROUP; for one user, use /a/user",
        ));
    }
    row.value.parse().map_err(|_no_number| bad("Action.Value: expected a number of bytes"))
}

fn bad(why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
