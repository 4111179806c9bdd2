//! Applies the rows of access control lists to a grant. No I/O.
//!
//! Invariants: a row that names an entry changes the rights at no root beside it, present or
//! future. A right that is withheld in the whole workspace is left in none of the grant's rows. A
//! policy row gives no right.

use std::cell::Cell;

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
    /// Returns the grant with one more row. A policy row limits the `inherited` rights if the grant
    /// has no rule at its entry.
    pub(super) fn add(
        mut self,
        row: &AclRow,
        inherited: Option<u32>,
    ) -> Result<GrantRecord, Failure> {
        self.check_single_policy(row)?;
        if row.action == AclAction::Policy {
            self.limit(row, inherited)?;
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
        inherited: Option<u32>,
    ) -> Result<GrantRecord, Failure> {
        if actions.iter().all(|(action, _)| *action != AclAction::Policy)
            && actions.iter().any(|(_, value)| value == "1")
        {
            let none = AclRow { action: AclAction::Policy, value: String::new(), ..place.clone() };
            self.check_single_policy(&none)?;
            self.grant.policy_group.clear();
        }
        let mut ordered = actions.to_vec();
        ordered.sort_by_key(|(action, _)| *action == AclAction::Policy);
        for (action, value) in ordered {
            let row = AclRow { action, value, ..place.clone() };
            self.grant = self.clone().add(&row, inherited)?;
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
        let rights =
            [AclAction::Read, AclAction::Write].map(|action| AclRow { action, ..row.clone() });
        if row.action != AclAction::Policy
            || group.is_empty()
            || *group == row.value
            || bits::anywhere(&self.clone().remove(&rights)) == 0
        {
            return Ok(());
        }
        let why = format!(
            "Action.Value: this role already has the policy {group} elsewhere in this workspace, \
             and can have only one; use another role, or delete those rows first"
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Puts a policy on the rights that the role has at a row's entry, and gives no further ones.
    fn limit(&mut self, row: &AclRow, inherited: Option<u32>) -> Result<(), Failure> {
        let has_rights = Cell::new(false);
        self.change(row, |rights| {
            has_rights.set(has_rights.get() || rights.or(inherited).is_some());
            rights.or(inherited)
        });
        if !has_rights.get() {
            let why = "Action: a policy row only limits rights, and this role has no read or write \
                       row here; send read, write and policy together as Actions";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        self.grant.policy_group.clone_from(&row.value);
        Ok(())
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
    let rights = rights.unwrap_or(0);
    if row.value == "0" { rights & !row.action.bits() } else { rights | row.action.bits() }
}

fn removed(row: &AclRow, rights: Option<u32>) -> Option<u32> {
    rights.map(|rights| rights & !row.action.bits()).filter(|left| *left != 0)
}
