//! Decisions about workspaces and the entries in them.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use super::cache::{self, Standing};
use super::gate::Rules;
use super::layers::Evaluation;
use super::{
    Action, Decision, Denial, Facts, Identity, Principal, ROOT_GROUP, Resource, bits, by_entry,
    own_layer, rights_at,
};
use crate::keys::{GrantKey, OwnedKind, RightsRevisionKey, WorkspaceKey};
use crate::state::access::reach::BIN;
use crate::state::files::tree::bytes_of;
use crate::state::indexes::derived::{GrantEffect, WorkspaceClass};
use crate::state::{lineage, people, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::system_view::memo::read_once;
use crate::wire::meta::v1::{
    Entry, EntryRights, Layer, LocateAnswer, Reach, ReadPurpose, RestoredName, Restrictions,
    UserRecord, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
};

/// An entry whose location has been looked up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The datasource that stores the entry.
    pub datasource: DatasourceId,
    /// The ids from the root of the tree to the entry itself.
    pub chain: Vec<EntryId>,
    /// The names of the same entries, except for the root of the tree.
    pub names: Vec<String>,
}

impl Target {
    /// Converts the answer to a locate query.
    ///
    /// # Errors
    /// [`StateError`] if it contains a malformed id.
    pub fn of(datasource: DatasourceId, located: &LocateAnswer) -> Result<Self, StateError> {
        let ids = located.ancestors.iter().chain(located.entry.as_ref().map(|own| &own.entry));
        let chain = ids.map(|id| read::stored_id(id, "an entry id")).collect::<Result<_, _>>()?;
        Ok(Self { datasource, chain, names: located.names.clone() })
    }

    /// Returns true if a restriction on `named` applies to the entry.
    pub(super) fn is_restricted_with(&self, named: EntryId) -> bool {
        self.chain.iter().any(|entry| lineage::are_related(&entry.0, &named.0))
    }

    /// Returns the position of a root in the chain. `whole` is the datasource of the entry's part.
    fn depth_of(&self, root: &WorkspaceRoot, whole: DatasourceId) -> Option<usize> {
        let depth = self.chain.iter().position(|entry| root.entry == entry.0.as_slice());
        depth.filter(|_| [self.datasource.0, whole.0].contains(&root.datasource))
    }

    /// Returns the user in whose own folder below `root` the entry is.
    pub(super) fn home_in(&self, root: &WorkspaceRoot, whole: DatasourceId) -> Option<RecordId> {
        self.names.get(self.depth_of(root, whole)?)?.parse().ok()
    }
}

/// Decides about a workspace or one of its roots.
pub(super) fn decide(
    evaluation: &Evaluation<'_>,
    action: Action,
    workspace: RecordId,
    resource: &Resource,
) -> Result<Decision, StateError> {
    // A thumbnail is a usable copy of a picture, so a link must not publish one of a file that it
    // may not show.
    let is_visitor = matches!(evaluation.principal, Principal::Visitor(_));
    let action =
        if is_visitor && action == Action::PreviewContent { Action::ViewContent } else { action };
    let Some((any_of, purpose)) = needs(action) else {
        return Ok(Decision::Denied { reason: Denial::Meaningless });
    };
    let is_asked = |candidate: &&WorkspaceRoot| {
        let Resource::Root { datasource, root, .. } = resource else { return true };
        candidate.datasource == datasource.0 && candidate.entry == root.0.as_slice()
    };
    let mut reason = Denial::NoResource;
    let workspace = evaluation.view.shared_workspace(workspace)?.unwrap_or_default();
    for root in workspace.roots.iter().filter(is_asked) {
        let mut reach = match evaluation.layers(&workspace, root)? {
            Ok(layers) => Reach { purpose: purpose.into(), ..layers.reach },
            Err(denial) => {
                reason = denial;
                continue;
            }
        };
        // The first layer of a visitor is the link's own permissions. Only there does a preview
        // stand in for a download, so the owner's rights and all bans on downloads still apply.
        if action == Action::ViewContent
            && is_visitor
            && let Some(of_link) = reach.layers.first_mut()
        {
            of_link.rights |= if of_link.rights & bits::READ == 0 { 0 } else { bits::DOWNLOAD };
        }
        let most = upper_bound(&reach.layers, root);
        if most & any_of != 0 {
            // The reach (the rights by entry) can be omitted only if the caller has all read
            // rights, or all rights, on every entry. In any other case the datasource's group must
            // check the exact right, because an action covers several.
            let is_uniform = matches!(most, bits::READING | bits::ALL)
                && reach.share_root.is_empty()
                && reach.since == 0
                && reach.entry_rules.is_empty()
                && reach.layers.iter().all(|layer| layer.at.is_empty());
            return Ok(Decision::Allowed { reach: (!is_uniform).then(|| Arc::new(reach)) });
        }
        let unscoped = reach.layers.split_last().filter(|_| !evaluation.scopes.is_empty());
        let is_scope = unscoped.is_some_and(|(_, rest)| upper_bound(rest, root) & any_of != 0);
        reason = if is_scope { Denial::Scope } else { Denial::NotGranted };
        if any_of & bits::READING == 0 && cache::is_frozen(evaluation.view, root.datasource)? {
            reason = Denial::Frozen;
        }
    }
    Ok(Decision::Denied { reason })
}

/// Returns the rights that can allow an action. The gateway only requires one of them. The
/// datasource's group later checks the specific right that the command or query needs.
fn needs(action: Action) -> Option<(u32, ReadPurpose)> {
    const NEEDS: [(Action, u32, ReadPurpose); 7] = [
        (Action::SeeWorkspace, bits::ALL, ReadPurpose::Unspecified),
        (Action::ReadTree, bits::READ, ReadPurpose::Unspecified),
        (Action::PreviewContent, bits::READ, ReadPurpose::Preview),
        (Action::ViewContent, bits::DOWNLOAD, ReadPurpose::Download),
        (Action::ReadContent, bits::DOWNLOAD, ReadPurpose::Download),
        (Action::WriteTree, bits::WRITING, ReadPurpose::Unspecified),
        (Action::WriteContent, bits::ADD | bits::CHANGE, ReadPurpose::Unspecified),
    ];
    NEEDS.into_iter().find_map(|(of, any_of, purpose)| (of == action).then_some((any_of, purpose)))
}

/// Returns an upper bound on the rights that the layers allow anywhere below a root. It counts
/// every row of a layer, without checking whether the row's entry is below that root.
fn upper_bound(layers: &[Layer], root: &WorkspaceRoot) -> u32 {
    let closes_root = |row: &EntryRights| {
        row.rights == 0 && (row.entry == root.entry || row.entry == EntryId::ROOT.0.as_slice())
    };
    if layers.iter().flat_map(|layer| &layer.at).any(closes_root) {
        return 0;
    }
    let most = |layer: &Layer| layer.at.iter().fold(layer.rights, |most, row| most | row.rights);
    layers.iter().fold(bits::ALL, |all, layer| all & most(layer))
}

impl Evaluation<'_> {
    /// Returns the roots of a workspace through which the principal can get to an entry.
    pub(super) fn roots_above<'w>(
        &self,
        workspace: &'w WorkspaceRecord,
        target: &Target,
    ) -> Result<Vec<&'w WorkspaceRoot>, StateError> {
        let whole = self.view.whole_of(target.datasource)?;
        let is_own = |home: RecordId| match self.principal {
            Principal::User(user) => user.id == home.0.as_slice(),
            Principal::Visitor(_) => false,
        };
        let leads_there = |root: &&WorkspaceRoot| {
            let Some(depth) = target.depth_of(root, whole) else { return false };
            let outside_bins = match workspace.scope() {
                WorkspaceScope::Admin => 0,
                WorkspaceScope::Room => depth.saturating_sub(1),
                WorkspaceScope::Link | WorkspaceScope::Unspecified => target.names.len(),
            };
            target.names.iter().take(outside_bins).all(|name| name != BIN)
                && (!root.folder_per_user || target.home_in(root, whole).is_some_and(is_own))
        };
        Ok(workspace.roots.iter().filter(leads_there).collect())
    }

    /// Returns the rights on an entry through a workspace, and the conditions on them in words.
    pub(super) fn rights_on(
        &self,
        workspace: &WorkspaceRecord,
        target: &Target,
        found: Option<&LocateAnswer>,
    ) -> Result<(u32, Vec<String>), StateError> {
        let (mut rights, mut conditions) = (0, Vec::new());
        for root in self.roots_above(workspace, target)? {
            if let Ok(layers) = self.layers(workspace, root)? {
                let rules = layers.reach.entry_rules.iter();
                let denied = rules.fold(0, |all, it| all | found.map_or(0, |of| it.denied_on(of)));
                rights |= rights_at(&layers.reach, &target.chain) & !denied;
                conditions.extend(layers.conditions);
            }
        }
        Ok((rights, conditions))
    }

    fn rights_in(&self, workspace: &WorkspaceRecord) -> Result<u32, StateError> {
        workspace.roots.iter().try_fold(0, |most, root| {
            let layers = self.layers(workspace, root)?;
            Ok(most | layers.map_or(0, |layers| upper_bound(&layers.reach.layers, root)))
        })
    }
}

/// Returns the rights that a caller has on an entry through a workspace. Rules on the properties of
/// files, and the origin of a recycled entry, can restrict them further.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn rights_on(
    view: &SystemView,
    who: &Identity,
    facts: &Facts,
    workspace: &WorkspaceRecord,
    target: &Target,
) -> Result<u32, StateError> {
    let Ok(principal) = Principal::of(view, who)? else { return Ok(0) };
    Ok(Evaluation::new(view, &principal, &who.scopes, facts)?.rights_on(workspace, target, None)?.0)
}

/// Returns the rights that a caller may have somewhere in a workspace.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn rights_in(
    view: &SystemView,
    who: &Identity,
    facts: &Facts,
    workspace: &WorkspaceRecord,
) -> Result<u32, StateError> {
    let Ok(principal) = Principal::of(view, who)? else { return Ok(0) };
    Evaluation::new(view, &principal, &who.scopes, facts)?.rights_in(workspace)
}

/// Returns the rights that a cell grants to a user, or 0 if the user is not a member. This ignores
/// its dates, its owner's rights and all denials.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn member_rights(
    view: &SystemView,
    user: &UserRecord,
    cell: &WorkspaceRecord,
) -> Result<u32, StateError> {
    if user.id == cell.owner {
        return Ok(bits::ALL);
    }
    let grants = cache::grants(view, user, cell)?;
    let granted = own_layer::cell_grants(&grants, user).iter().filter_map(bits::of_grant);
    Ok(granted.fold(0, |all, rights| all | rights))
}

/// Returns true if an entry or a folder above it is denied to one of a user's roles.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn is_denied(
    view: &SystemView,
    user: &UserRecord,
    target: &Target,
) -> Result<bool, StateError> {
    let standing = Standing::of_user(view, user)?;
    let whole = view.whole_of(target.datasource)?;
    let mut rows = standing.denials.iter().flat_map(|of| own_layer::rows(of, whole.0));
    Ok(rows.any(|(entry, _)| target.is_restricted_with(entry)))
}

/// Returns true if a grant, a denial or a security policy can withhold a right on one of these
/// entries, because it names that entry or another of the same lineage (see `state::lineage`).
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn restricts_any(view: &SystemView, entries: &[Bytes]) -> Result<bool, StateError> {
    for entry in entries {
        if by_entry::is_restricted(view, entry)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns true if one of these entries may have readers that its folder does not have. This is so
/// if it is the root of a workspace, cell or link, or if a grant gives a right on it.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn opens_any(
    view: &SystemView,
    datasource: DatasourceId,
    entries: &BTreeSet<Bytes>,
) -> Result<bool, StateError> {
    for entry in entries {
        if view.is_root(datasource, read::stored_id(entry, "an entry id")?)?
            || !by_entry::grants_opening(view, entry)?.is_empty()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the entries and notes by which grants, denials and security policies can withhold a
/// right from anybody. The list grows with the cluster, so prefer [`super::restricted_relative`].
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn restrictions(view: &SystemView) -> Result<Restrictions, StateError> {
    let rules = Rules::of(view)?;
    let mut entries = cache::restricted_by_grants(view)?.to_vec();
    entries.extend(rules.folders().map(bytes_of));
    Ok(Restrictions { entries, ..by_entry::note_restrictions(view)? })
}

/// Returns the entries on which a row of a grant gives a right to a user, or to the owner of an
/// external user. Such a row follows its entry wherever that is moved.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn granted_entries(view: &SystemView, user: RecordId) -> Result<Vec<Bytes>, StateError> {
    let Some(user) = view.user(user)? else { return Ok(Vec::new()) };
    let owner = people::optional_id(&user.owner).map(|owner| view.user(owner)).transpose()?;
    let mut entries = BTreeSet::new();
    for person in owner.flatten().iter().chain([&user]) {
        for role in &Standing::of_user(view, person)?.roles {
            let rows = view.grants_of(*role)?.into_iter().flat_map(|grant| grant.at);
            entries.extend(rows.filter(|row| row.rights != 0).map(|row| row.entry));
        }
    }
    Ok(entries.into_iter().collect())
}

/// Returns true if a security policy tests the paths of files.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn has_rules_on_paths(view: &SystemView) -> Result<bool, StateError> {
    Ok(Rules::of(view)?.test_paths())
}

/// Returns true if a security policy tests the notes of files.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn has_rules_on_notes(view: &SystemView) -> Result<bool, StateError> {
    Ok(!Rules::of(view)?.tested_namespaces().is_empty())
}

/// Returns true if one of these changes of name could end a security policy's ban on reading.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn escapes_by_name(view: &SystemView, names: &[RestoredName]) -> Result<bool, StateError> {
    Ok(Rules::of(view)?.lapse_with(names))
}

/// Returns the entries that a security policy names, or that someone may not read or download.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn confidential_entries(view: &SystemView) -> Result<Vec<Bytes>, StateError> {
    let mut entries: Vec<Bytes> = Rules::of(view)?.folders().map(bytes_of).collect();
    entries.extend(cache::entries_without(view, bits::READING)?);
    Ok(entries)
}

/// Returns true if every restriction that names the file `source`, or another entry of its lineage,
/// is certain to apply to the file `target` too.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn restricts_alike(
    view: &SystemView,
    source: &Entry,
    target: &Entry,
) -> Result<bool, StateError> {
    if Rules::of(view)?.folders().any(|named| lineage::are_related(&named.0, &source.entry)) {
        return Ok(false);
    }
    let covers = |row: &EntryRights, of_source: &EntryRights| match row.rights {
        0 => lineage::are_related(&row.entry, &target.entry),
        rights => row.entry == target.entry && rights & !of_source.rights == 0,
    };
    for key in by_entry::rows_naming(view, GrantEffect::Withholds, &source.entry)? {
        let key = key?;
        let grant =
            read::expect(view.state(), &GrantKey { user: key.role, workspace: key.workspace })?;
        let mut of_source = grant.at.iter().filter(|row| {
            bits::may_withhold(&grant, row, bits::ALL)
                && lineage::are_related(&row.entry, &source.entry)
        });
        if !of_source.all(|of_source| grant.at.iter().any(|row| covers(row, of_source))) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the workspaces in which a caller may have any right, ordered by id. It evaluates only
/// those that the caller owns, has a grant in, or may open without one.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn workspaces_of(
    view: &SystemView,
    who: &Identity,
    facts: &Facts,
) -> Result<Vec<WorkspaceRecord>, StateError> {
    let Ok(principal) = Principal::of(view, who)? else { return Ok(Vec::new()) };
    let mut candidates = BTreeSet::new();
    if who.link {
        candidates.insert(who.user);
    } else {
        candidates.extend(view.ids_in(WorkspaceClass::OpenByDefault)?);
        candidates.extend(view.owned(who.user, OwnedKind::Cell)?);
    }
    let standing = Standing::of(view, &principal)?;
    for role in standing.roles.iter().chain(&standing.teams) {
        for grant in view.grants_of(*role)? {
            candidates.insert(read::stored_id(&grant.workspace, "a workspace id")?);
        }
    }
    let evaluation = Evaluation::new(view, &principal, &who.scopes, facts)?;
    let mut open = Vec::new();
    for id in candidates {
        if let Some(workspace) = view.workspace(id)?
            && evaluation.rights_in(&workspace)? != 0
        {
            open.push(workspace);
        }
    }
    Ok(open)
}

/// The getters fail only if the store fails or is corrupt.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Returns a number that grows with each change of rights. It is never 0.
    pub fn rights_revision(&self) -> Result<u64, StateError> {
        read_once(&self.decoded.rights_revision, || {
            Ok(self.one(&RightsRevisionKey {})?.unwrap_or(1))
        })
    }

    /// Returns the workspaces that are neither cells nor links, ordered by id.
    pub fn admin_workspaces(&self) -> Result<Vec<WorkspaceRecord>, StateError> {
        let ids = self.owned(ROOT_GROUP, OwnedKind::AdminWorkspace)?.into_iter();
        ids.map(|workspace| read::expect(self.state(), &WorkspaceKey { workspace })).collect()
    }
}
