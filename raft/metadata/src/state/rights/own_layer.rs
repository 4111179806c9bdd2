//! The rights that one principal has in one workspace by grants and denials.
//!
//! - In an admin workspace, the last role whose grant covers a folder determines the rights on it.
//!   The last rule for the whole workspace, with its policy, also limits the rows of earlier roles.
//!   One that release 0.1.0 stored limits only their rows on its roots, unless it gives no access.
//! - In a cell, the rights of all roles and teams add up, unless the user has a personal grant.
//!   An external user without one gets at most what its owner's personal grant gives.
//! - Through a link, only its visitors have rights, and they can never change or remove anything.
//! - A denial overrides all of these. An external user is also bound by its owner's denials, unless
//!   a personal grant gives it a right in the whole workspace.
//! - In an admin workspace, the grants of that owner and the root group's rows limit an external
//!   user, but give it nothing.

use std::sync::Arc;

use skep_placement::ids::{EntryId, RecordId};

use super::cache::{self, Standing};
use super::gate::Asking;
use super::layers::{Evaluation, LayerDraft, Layers};
use super::{Cause, LayerKind, Principal, ROOT_GROUP, bits};
use crate::state::{people, read};
use crate::store::StateError;
use crate::wire::meta::v1::{
    GrantRecord, UserRecord, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
};

impl Evaluation<'_> {
    pub(super) fn add_own_layer(
        &self,
        layers: &mut Layers,
        kind: LayerKind,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<(), StateError> {
        let mut draft = self.draft(kind);
        (draft.within, draft.inherits) = (root.entry.clone(), root.inherits);
        match (self.principal, workspace.scope()) {
            (Principal::Visitor(link), WorkspaceScope::Link)
                if workspace.id == link.0.as_slice() =>
            {
                let rights = workspace.link.as_ref().map_or(0, |link| link.rights);
                draft.set(None, rights & (bits::READING | bits::ADD), || Cause::Link);
            }
            (Principal::Visitor(bucket), WorkspaceScope::Admin)
                if workspace.id == bucket.0.as_slice() =>
            {
                draft.set(None, bits::READING, || Cause::Link);
            }
            (Principal::Visitor(_), _)
            | (_, WorkspaceScope::Link | WorkspaceScope::Unspecified) => {}
            (Principal::User(user), _) if user.id == workspace.owner => {
                draft.set(None, bits::ALL, || Cause::Ownership);
            }
            (Principal::User(user), WorkspaceScope::Admin) => {
                let default = default_rights(user, workspace);
                if default != 0 {
                    draft.set(None, default, || Cause::DefaultPermission);
                }
                self.add_ordered_grants(layers, &mut draft, user, workspace, root)?;
            }
            (Principal::User(user), WorkspaceScope::Room) => {
                let grants = cache::grants(self.view, user, workspace)?;
                for grant in cell_grants(&grants, user) {
                    let rights = bits::of_grant(grant).unwrap_or(0) & self.limit(layers, grant)?;
                    if draft.rights == 0 {
                        draft.set(None, rights, || cause_of(grant));
                    } else {
                        draft.add(None, rights, || cause_of(grant));
                    }
                }
            }
        }
        let standing = Standing::of(self.view, self.principal)?;
        let owner = self.binding_owner(workspace, root)?;
        let of_owner = owner.as_ref().map(|it| Standing::of_user(self.view, it)).transpose()?;
        for denial in standing.denials.iter().chain(of_owner.iter().flat_map(|of| &of.denials)) {
            let (role, by) = (id_of(&denial.user).unwrap_or_default(), id_of(&denial.granted_by));
            for (entry, _) in rows(denial, self.whole_of(root)?) {
                draft.set(Some(entry), 0, || Cause::Denial { role, by, at: denial.granted_at });
            }
        }
        layers.push(draft);
        if let Principal::User(user) = self.principal
            && workspace.scope() == WorkspaceScope::Admin
            && !people::is_internal(user)
        {
            self.add_root_group_limits(layers, user, workspace, root)?;
            if let Some(owner) = owner {
                self.add_owner_limits(layers, user, owner, workspace, root)?;
            }
        }
        Ok(())
    }

    /// Starts a layer that allows everything below a root.
    fn draft_limits(&self, root: &WorkspaceRoot) -> LayerDraft {
        let mut draft = self.draft(LayerKind::Limit);
        (draft.within, draft.rights) = (root.entry.clone(), bits::ALL);
        draft.inherits = root.inherits;
        draft
    }

    /// Keeps an external user out of the folders that are hidden or read-only for everybody. As for
    /// any user, a row of one of its own roles overrides the root group's.
    fn add_root_group_limits(
        &self,
        layers: &mut Layers,
        user: &UserRecord,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<(), StateError> {
        let id = read::stored_id(&workspace.id, "a workspace id")?;
        let common = self.view.grant(ROOT_GROUP, id)?;
        let restricts =
            |it: &GrantRecord| it.at.iter().any(|row| bits::may_withhold(it, row, bits::ALL));
        let Some(common) = common.filter(restricts) else { return Ok(()) };
        let (mut draft, limit) = (self.draft_limits(root), self.limit(layers, &common)?);
        for (entry, rights) in rows(&common, self.whole_of(root)?) {
            draft.set(Some(entry), rights & limit, || cause_of(&common));
        }
        for grant in cache::grants(self.view, user, workspace)?.iter() {
            for (entry, rights) in rows(grant, self.whole_of(root)?) {
                draft.set(Some(entry), rights, || cause_of(grant));
            }
        }
        layers.push(draft);
        Ok(())
    }

    /// Withholds from an external user whatever a grant withholds from its owner. Otherwise a user
    /// who has been shut out could create an account, and get in by a role of all external users.
    /// The workspace's default permission counts as a grant.
    /// A personal row of the external user makes an exception for its own entry.
    fn add_owner_limits(
        &self,
        layers: &mut Layers,
        user: &UserRecord,
        owner: UserRecord,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<(), StateError> {
        let default =
            Some(default_rights(&owner, workspace)).filter(|it| ![0, bits::ALL].contains(it));
        if default.is_none() && cache::grants(self.view, &owner, workspace)?.is_empty() {
            return Ok(());
        }
        let (owner, mut draft) = (Arc::new(owner), self.draft_limits(root));
        if let Some(default) = default {
            draft.set(None, default, || Cause::DefaultPermission);
        }
        let principal = &Principal::User(Arc::clone(&owner));
        let as_owner = Evaluation { principal, rules: Arc::clone(&self.rules), ..*self };
        as_owner.add_ordered_grants(layers, &mut draft, &owner, workspace, root)?;
        for own in cache::grants(self.view, user, workspace)?.iter().filter(|it| it.user == user.id)
        {
            let limit = self.limit(&mut Layers::default(), own)?;
            for (entry, rights) in rows(own, self.whole_of(root)?).filter(|row| row.1 & limit != 0)
            {
                draft.set(Some(entry), rights & limit, || cause_of(own));
            }
        }
        layers.push(draft);
        Ok(())
    }

    /// Returns the owner of an external user, unless a personal grant gives that user a right in
    /// the whole workspace. The owner could sign in as that user, so the owner's restrictions must
    /// apply too.
    pub(super) fn binding_owner(
        &self,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<Option<UserRecord>, StateError> {
        let Principal::User(user) = self.principal else { return Ok(None) };
        let Some(owner) = people::optional_id(&user.owner) else { return Ok(None) };
        let admits =
            |grant: &GrantRecord| grant.user == user.id && bits::at_root(grant, root) > Some(0);
        if cache::grants(self.view, user, workspace)?.iter().any(admits) {
            return Ok(None);
        }
        self.view.user(owner)
    }

    fn add_ordered_grants(
        &self,
        layers: &mut Layers,
        draft: &mut LayerDraft,
        user: &UserRecord,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<(), StateError> {
        let default = default_rights(user, workspace);
        let grants = cache::grants(self.view, user, workspace)?;
        let last = grants.iter().rposition(|grant| bits::at_root(grant, root).is_some());
        let last_whole = grants.iter().rposition(|grant| bits::of_grant(grant).is_some());
        for (place, grant) in grants.iter().enumerate() {
            // Roots can be nested, so the rules for the others count as rows on their folders.
            let inherits = root.inherits && Some(place) >= last_whole;
            let inherited = rules_for_other_roots(grant, root).filter(|_| inherits);
            let mut on_entries = inherited.chain(rows(grant, self.whole_of(root)?)).peekable();
            let has_rows = !grant.at.is_empty() || on_entries.peek().is_some();
            // If a later grant overrides this one completely, its conditions have no effect, so
            // collect them in a throwaway `Layers`.
            let limit = if Some(place) == last || has_rows {
                self.limit(layers, grant)?
            } else {
                self.limit(&mut Layers::default(), grant)?
            };
            if let Some(rights) = bits::at_root(grant, root) {
                let least =
                    if grant.rights.is_none() && grant.root_rules.is_empty() { default } else { 0 };
                let limited = (rights | least) & limit;
                draft.set(None, limited, || cause_of(grant));
                if Some(place) == last {
                    draft.limit_rows(|_entry| true, limit, || cause_of(grant));
                }
                if Some(place) == last || rights == 0 {
                    let is_covered = |entry: EntryId| {
                        grant.caps_rows || rights == 0 || root.entry == entry.0.as_slice()
                    };
                    draft.limit_rows(is_covered, limited, || cause_of(grant));
                }
            }
            for (entry, rights) in on_entries {
                draft.set(Some(entry), rights & limit, || cause_of(grant));
            }
        }
        Ok(())
    }

    /// Returns the rights that a grant's policy group allows for this request. Even if it allows
    /// none, the grant still overrides those of earlier roles. Otherwise, a user whose grant is
    /// limited to office hours would fall back to an earlier role in the evening, and could get
    /// more rights.
    fn limit(&self, layers: &mut Layers, grant: &GrantRecord) -> Result<u32, StateError> {
        if grant.policy_group.is_empty() {
            return Ok(bits::ALL);
        }
        let asking = Asking { person: &self.person()?, facts: self.facts };
        let limit = self.rules.on_grant(&grant.policy_group, &asking);
        for (name, rule) in limit.entry_rules {
            layers.add_entry_rule(name, rule);
        }
        layers.conditions.extend(limit.conditions);
        Ok(limit.rights)
    }
}

fn default_rights(user: &UserRecord, workspace: &WorkspaceRecord) -> u32 {
    if people::is_internal(user) { bits::of_permission(workspace.default_permission()) } else { 0 }
}

/// Returns the grants that add up in a cell: the user's own if there is one, and otherwise all.
pub(super) fn cell_grants<'a>(grants: &'a [GrantRecord], user: &UserRecord) -> &'a [GrantRecord] {
    grants.iter().find(|grant| grant.user == user.id).map_or(grants, std::slice::from_ref)
}

/// Returns the entries and rights of the grant's rows that can apply in a datasource. This includes
/// rows that name another datasource, because their entries may have moved here.
pub(super) fn rows(grant: &GrantRecord, datasource: u64) -> impl Iterator<Item = (EntryId, u32)> {
    let rows = grant
        .at
        .iter()
        .filter(move |row| row.datasource == datasource || row.entry != EntryId::ROOT.0.as_slice());
    rows.filter_map(|row| Some((EntryId::try_from(row.entry.as_ref()).ok()?, row.rights)))
}

fn rules_for_other_roots(
    grant: &GrantRecord,
    root: &WorkspaceRoot,
) -> impl Iterator<Item = (EntryId, u32)> {
    let nearby = grant.root_rules.iter().filter(move |rule| rule.datasource == root.datasource);
    let others = nearby.filter(move |rule| rule.entry != root.entry);
    others.filter_map(|rule| Some((EntryId::try_from(rule.entry.as_ref()).ok()?, rule.rights?)))
}

fn cause_of(grant: &GrantRecord) -> Cause {
    Cause::Grant {
        role: id_of(&grant.user).unwrap_or_default(),
        workspace: id_of(&grant.workspace).unwrap_or_default(),
        by: id_of(&grant.granted_by),
        at: grant.granted_at,
        policy_group: grant.policy_group.clone(),
    }
}

fn id_of(bytes: &[u8]) -> Option<RecordId> {
    RecordId::try_from(bytes).ok()
}
