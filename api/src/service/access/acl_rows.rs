//! Presents grants, denials and workspace roots as the rows of Cells' access control lists.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{DENIALS, ROOT_GROUP, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{GrantRecord, WorkspaceRecord};
use skep_placement::ids::{EntryId, RecordId};
use skep_ports::error_code::Failure;

use crate::service::people::identity::record_id;

/// The prefix with which clients refer to the root of a datasource.
pub(crate) const DATASOURCE_ROOT: &str = "DATASOURCE:";

/// The action of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AclAction {
    Read,
    Write,
    Deny,
    Policy,
    Quota,
    WorkspacePath,
    RecycleRoot,
}

impl AclAction {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Deny => "deny",
            Self::Policy => "policy",
            Self::Quota => "quota",
            Self::WorkspacePath => "workspace-path",
            Self::RecycleRoot => "recycle_root",
        }
    }

    /// Returns the rights that the action stands for.
    pub(super) fn bits(self) -> u32 {
        match self {
            Self::Read => bits::READING,
            Self::Write => bits::WRITING,
            _ => 0,
        }
    }
}

/// An entry and the id of its datasource.
pub(super) type AclNode = (u64, Bytes);

/// One action of one role at one entry.
#[derive(Clone, Debug)]
pub(crate) struct AclRow {
    /// The role, or `None` in a row that describes a root.
    pub(crate) role: Option<RecordId>,
    /// The workspace, or [`DENIALS`].
    pub(crate) workspace: RecordId,
    /// The id of the entry, or `DATASOURCE:<name>`.
    pub(crate) node: String,
    pub(crate) action: AclAction,
    pub(crate) value: String,
    /// The entry below the roots to which this row applies, or `None` for the rights at the roots.
    pub(super) inner: Option<AclNode>,
    /// The one root that such a row is about, or `None` for the whole workspace.
    pub(super) root: Option<AclNode>,
}

/// A filter for rows. An empty list matches anything.
#[derive(Clone, Debug, Default)]
pub(crate) struct AclFilter {
    pub(crate) roles: BTreeSet<RecordId>,
    pub(crate) workspaces: BTreeSet<RecordId>,
    pub(crate) nodes: BTreeSet<String>,
    /// Names of actions with their values. An empty name or value matches any.
    pub(crate) actions: Vec<(String, String)>,
    pub(crate) negated: bool,
}

impl AclFilter {
    pub(crate) fn matches(&self, row: &AclRow) -> bool {
        let is_action = |(name, value): &(String, String)| {
            (name.is_empty() || name == row.action.name())
                && (value.is_empty() || *value == row.value)
        };
        // Clients send a workspace along with a denial, although a denial applies in all
        // workspaces.
        let is_named_denial =
            row.action == AclAction::Deny && !self.nodes.is_empty() && !self.actions.is_empty();
        // Listings show a root under its workspace's id, so clients may name the root by that id.
        let is_named_root =
            || row.inner.is_none() && self.nodes.contains(&row.workspace.to_string());
        // A row also restricts its entry after a restore or move has given the entry a new id.
        let is_related = || {
            row.inner.as_ref().is_some_and(|(_, entry)| {
                let mut named = self.nodes.iter().filter_map(|node| node.parse::<EntryId>().ok());
                named.any(|node| node != EntryId::ROOT && lineage::are_related(&node.0, entry))
            })
        };
        let holds = (self.roles.is_empty()
            || row.role.is_some_and(|role| self.roles.contains(&role)))
            && (self.workspaces.is_empty()
                || self.workspaces.contains(&row.workspace)
                || is_named_denial)
            && (self.nodes.is_empty()
                || self.nodes.contains(&row.node)
                || is_named_root()
                || is_related())
            && (self.actions.is_empty() || self.actions.iter().any(is_action));
        holds != self.negated
    }
}

/// Turns records into rows.
pub(super) struct AclRows {
    datasources: BTreeMap<u64, String>,
}

impl AclRows {
    pub(super) fn new(view: &SystemView) -> Result<Self, Failure> {
        let datasources = view.datasources()?.into_iter().map(|record| (record.id, record.name));
        Ok(Self { datasources: datasources.collect() })
    }

    /// Returns the rows that describe the roots and the quota of a workspace.
    pub(super) fn of_workspace(&self, workspace: &WorkspaceRecord) -> Vec<AclRow> {
        let mut rows = Vec::new();
        for root in &workspace.roots {
            let row = |role, action, value| AclRow {
                role,
                workspace: record_id(&workspace.id),
                node: self.node(root.datasource, &root.entry),
                action,
                value,
                inner: None,
                root: None,
            };
            let name = if root.name.is_empty() { &workspace.slug } else { &root.name };
            rows.push(row(None, AclAction::WorkspacePath, name.clone()));
            if !workspace.skip_recycle && !root.is_file {
                rows.push(row(None, AclAction::RecycleRoot, "1".to_owned()));
            }
            if workspace.quota_bytes != 0 {
                rows.push(row(
                    Some(ROOT_GROUP),
                    AclAction::Quota,
                    workspace.quota_bytes.to_string(),
                ));
            }
        }
        rows
    }

    /// Returns the rows of a grant in `workspace`.
    pub(super) fn of_grant(&self, workspace: &WorkspaceRecord, grant: &GrantRecord) -> Vec<AclRow> {
        let (role, id) = (Some(record_id(&grant.user)), record_id(&workspace.id));
        let at_roots = workspace.roots.iter().filter_map(|root| {
            Some(((root.datasource, root.entry.clone()), true, bits::at_root(grant, root)?))
        });
        let at_former_roots = grant
            .root_rules
            .iter()
            .filter(|rule| !workspace.roots.iter().any(|root| rule.is_for(root)))
            .filter_map(|rule| Some(((rule.datasource, rule.entry.clone()), true, rule.rights?)));
        let inside =
            grant.at.iter().map(|at| ((at.datasource, at.entry.clone()), false, at.rights));
        let mut rows = Vec::new();
        for (entry, is_root, rights) in at_roots.chain(at_former_roots).chain(inside) {
            let actions = [
                (AclAction::Deny, "1", id == DENIALS),
                (AclAction::Read, "0", id != DENIALS && rights == 0),
                (AclAction::Read, "1", rights & bits::READING != 0),
                (AclAction::Write, "1", rights & bits::WRITING != 0),
                (AclAction::Policy, grant.policy_group.as_str(), !grant.policy_group.is_empty()),
            ];
            for (action, value, _) in actions.into_iter().filter(|(_, _, applies)| *applies) {
                rows.push(AclRow {
                    role,
                    workspace: id,
                    node: self.node(entry.0, &entry.1),
                    action,
                    value: value.to_owned(),
                    inner: (!is_root).then(|| entry.clone()),
                    root: is_root.then(|| entry.clone()),
                });
            }
        }
        rows
    }

    pub(super) fn node(&self, datasource: u64, entry: &[u8]) -> String {
        let entry = EntryId::try_from(entry).unwrap_or_default();
        match self.datasources.get(&datasource) {
            Some(name) if entry == EntryId::ROOT => format!("{DATASOURCE_ROOT}{name}"),
            _ => entry.to_string(),
        }
    }
}
