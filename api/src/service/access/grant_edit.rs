//! Applies the rows of access control lists to a grant. No I/O.
//!
//! Invariants: a row that names an entry changes the rights at no root beside it, present or
//! future. A right that is withheld in the whole workspace is left in none of the grant's rows.

use std::cell::Cell;
use std::collections::BTreeSet;

use skep_metadata::state::people::ROOT_GROUP;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    EntryRights, GrantRecord, Permission, RootRule, WorkspaceRoot,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::acl_rows::{AclAction, AclNode, AclRow};

/// A grant that is being changed.
#[derive(Clone)]
pub(super) struct GrantEdit<'a> {
    pub(super) grant: GrantRecord,
    /// The roots of the grant's workspace.
    pub(super) roots: &'a [WorkspaceRoot],
}

impl GrantEdit<'_> {
    /// Returns the grant with one more row. `default` is the workspace's permission for everybody.
    pub(super) fn add(mut self, row: &AclRow, default: Permission) -> Result<GrantRecord, Failure> {
        self.check_single_policy(row)?;
        if row.action == AclAction::Policy {
            self.grant.policy_group.clone_from(&row.value);
        }
        if row.action == AclAction::Policy && row.role == Some(ROOT_GROUP) {
            self.keep_rights(row, bits::of_permission(default))?;
        } else {
            self.change(row, |rights| Some(added(row, rights)));
        }
        let is_whole = row.inner.is_none() && row.root.is_none();
        self.grant.caps_rows |= is_whole;
        if row.inner.is_none() && row.value == "0" {
            // A client may send `write` = 0 first on its way to read-only access.
            let is_closed = row.action == AclAction::Read
                && self.roots.iter().all(|root| bits::at_root(&self.grant, root) == Some(0));
            if is_closed {
                bits::narrow_rows(&mut self.grant, 0);
            } else if is_whole {
                bits::narrow_rows(&mut self.grant, bits::ALL & !row.action.bits());
            }
        }
        Ok(self.finish())
    }

    /// Returns the grant with several actions at the entry of `place`. If they give a right and
    /// name no policy, the policy at that entry is dropped.
    pub(super) fn set(
        mut self,
        place: &AclRow,
        actions: &[(AclAction, String)],
        default: Permission,
    ) -> Result<GrantRecord, Failure> {
        if actions.iter().all(|(action, _)| *action != AclAction::Policy)
            && actions.iter().any(|(_, value)| value == "1")
        {
            let none = AclRow { action: AclAction::Policy, value: String::new(), ..place.clone() };
            self.check_single_policy(&none)?;
            self.grant.policy_group.clear();
        }
        for (action, value) in actions {
            let row = AclRow { action: *action, value: value.clone(), ..place.clone() };
            self.grant = self.clone().add(&row, default)?;
        }
        Ok(self.grant)
    }

    /// Returns the grant without some of its rows.
    pub(super) fn remove(mut self, rows: &[AclRow]) -> GrantRecord {
        for row in rows {
            self.change(row, |rights| removed(row, rights));
        }
        // No row would show a right that is left at no root, yet the next root would get it.
        let at_roots = self.roots.iter().filter_map(|root| bits::at_root(&self.grant, root));
        let shown = at_roots.reduce(|all, rights| all | rights);
        let whole = bits::of_grant(&self.grant);
        let left = whole.zip(shown).map(|(whole, shown)| whole & shown);
        if left != whole {
            self.set_whole(left);
        }
        self.finish()
    }

    /// Refuses a policy row that would also replace the policy on another entry, because a grant
    /// has only one policy group.
    fn check_single_policy(&self, row: &AclRow) -> Result<(), Failure> {
        let group = &self.grant.policy_group;
        if row.action != AclAction::Policy
            || group.is_empty()
            || *group == row.value
            || bits::anywhere(&self.clone().remove(std::slice::from_ref(row))) == 0
        {
            return Ok(());
        }
        let why = format!(
            "Action.Value: this role already has the policy {group} elsewhere in this workspace, \
             and can have only one; use another role, or delete those rows first"
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Puts a policy on the rights that everybody has at a row's entry, and gives no further ones.
    fn keep_rights(&mut self, row: &AclRow, default: u32) -> Result<(), Failure> {
        let mut inherited = BTreeSet::from([default]);
        if row.inner.is_some() {
            // Any root, and any narrower row, may be the one above the entry.
            let at_root = |root| bits::at_root(&self.grant, root).unwrap_or(default);
            inherited = self.roots.iter().map(at_root).collect();
            let most = inherited.last().copied().unwrap_or(0);
            inherited.extend(self.grant.at.iter().map(|other| other.rights & most));
        }
        let certain = inherited.pop_first().filter(|it| *it != 0 && inherited.is_empty());
        let has_rights = Cell::new(true);
        self.change(row, |rights| {
            has_rights.set(has_rights.get() && rights.or(certain).is_some());
            rights.or(certain)
        });
        if has_rights.get() {
            return Ok(());
        }
        let why = "RoleID: a policy row could open this to everybody; give ROOT_GROUP its read or \
                   write row here first, or restrict the item by a security policy";
        Err(Failure::new(ErrorCode::BadRequest, why))
    }

    /// Changes the rights that a row is about. `None` means that the grant has no rule there.
    fn change(&mut self, row: &AclRow, change: impl Fn(Option<u32>) -> Option<u32>) {
        match (&row.inner, &row.root) {
            (Some(node), _) if self.root_rule(node).is_some() && self.entry_row(node).is_none() => {
                self.change_root(node, change);
            }
            (Some(node), _) => self.change_entry(node, change),
            (None, Some(node)) => self.change_root(node, change),
            (None, None) => {
                self.set_whole(change(bits::of_grant(&self.grant)));
                for rule in &mut self.grant.root_rules {
                    if self.roots.iter().any(|root| rule.is_for(root)) {
                        rule.rights = change(rule.rights);
                    }
                }
            }
        }
    }

    fn change_entry(&mut self, node: &AclNode, change: impl Fn(Option<u32>) -> Option<u32>) {
        let rights = change(self.entry_row(node).map(|index| self.grant.at.remove(index).rights));
        let (datasource, entry) = node.clone();
        self.grant.at.extend(rights.map(|rights| EntryRights {
            datasource,
            entry,
            rights,
            restricts_since: 0,
        }));
    }

    fn change_root(&mut self, node: &AclNode, change: impl Fn(Option<u32>) -> Option<u32>) {
        let was = match self.root_rule(node) {
            Some(index) => self.grant.root_rules.remove(index).rights,
            None => bits::of_grant(&self.grant),
        };
        let (datasource, entry) = node.clone();
        self.grant.root_rules.push(RootRule { datasource, entry, rights: change(was) });
    }

    fn entry_row(&self, (datasource, entry): &AclNode) -> Option<usize> {
        self.grant.at.iter().position(|row| row.datasource == *datasource && row.entry == *entry)
    }

    fn root_rule(&self, (datasource, entry): &AclNode) -> Option<usize> {
        let mut rules = self.grant.root_rules.iter();
        rules.position(|rule| rule.datasource == *datasource && rule.entry == *entry)
    }

    fn set_whole(&mut self, rights: Option<u32>) {
        self.grant.rights = rights;
        self.grant.caps_rows &= rights.is_some();
        self.grant.set_permission(Permission::Unspecified);
    }

    /// Drops the rules for single roots that only repeat the one for the whole workspace.
    fn finish(mut self) -> GrantRecord {
        let whole = bits::of_grant(&self.grant);
        self.grant.root_rules.retain(|rule| rule.rights != whole);
        self.grant
    }
}

fn added(row: &AclRow, rights: Option<u32>) -> u32 {
    match row.action {
        AclAction::Policy => rights.unwrap_or(bits::ALL),
        action if row.value == "0" => rights.unwrap_or(0) & !action.bits(),
        action => rights.unwrap_or(0) | action.bits(),
    }
}

/// Removing a policy row also removes the rights that it limited, which would otherwise become
/// unconditional.
fn removed(row: &AclRow, rights: Option<u32>) -> Option<u32> {
    let gone = if row.action == AclAction::Policy { bits::ALL } else { row.action.bits() };
    rights.map(|rights| rights & !gone).filter(|left| *left != 0)
}
