//! The rights on an entry, as bits. They are stored, so their values never change.

use crate::wire::meta::v1::{EntryRights, GrantRecord, Permission, RootRule, WorkspaceRoot};

/// The right to see names, sizes, notes and changes, and to view contents in the web page.
pub const READ: u32 = 1;
/// The right to download contents, or to copy them elsewhere.
pub const DOWNLOAD: u32 = 2;
/// The right to create a new name in a folder.
pub const ADD: u32 = 4;
/// The right to write versions and notes, and to lock.
pub const CHANGE: u32 = 8;
/// The right to delete an entry, to move it away or to replace it.
pub const REMOVE: u32 = 16;

/// The rights that clients call "read".
pub const READING: u32 = READ | DOWNLOAD;
/// The rights that clients call "write".
pub const WRITING: u32 = ADD | CHANGE | REMOVE;
/// All rights.
pub const ALL: u32 = READING | WRITING;

/// Returns the name of each right in `rights`.
#[must_use]
pub fn names(rights: u32) -> Vec<&'static str> {
    [(READ, "read"), (DOWNLOAD, "download"), (ADD, "add"), (CHANGE, "change"), (REMOVE, "remove")]
        .into_iter()
        .filter_map(|(bit, name)| (rights & bit != 0).then_some(name))
        .collect()
}

/// Returns the rights that a permission stands for.
#[must_use]
pub fn of_permission(permission: Permission) -> u32 {
    match permission {
        Permission::Unspecified => 0,
        Permission::Read => READING,
        Permission::ReadWrite => ALL,
    }
}

/// Returns a grant's rule for the whole workspace, or `None` if it concerns only some entries.
#[must_use]
pub fn of_grant(grant: &GrantRecord) -> Option<u32> {
    grant.rights.or_else(|| Some(of_permission(grant.permission())).filter(|rights| *rights != 0))
}

/// Returns a grant's rule for one root, which is usually that for the whole workspace.
#[must_use]
pub fn at_root(grant: &GrantRecord, root: &WorkspaceRoot) -> Option<u32> {
    let own = grant.root_rules.iter().find(|rule| rule.is_for(root));
    own.map_or_else(|| of_grant(grant), |rule| rule.rights)
}

/// Returns the rights that a grant gives anywhere.
#[must_use]
pub fn anywhere(grant: &GrantRecord) -> u32 {
    let at_roots = grant.root_rules.iter().filter_map(|rule| rule.rights).chain(of_grant(grant));
    at_roots.chain(grant.at.iter().map(|row| row.rights)).fold(0, |all, rights| all | rights)
}

impl RootRule {
    /// Returns true if the rule names this root.
    #[must_use]
    pub fn is_for(&self, root: &WorkspaceRoot) -> bool {
        self.datasource == root.datasource && self.entry == root.entry
    }
}

/// Returns true if a row of a grant can withhold one of `rights`. Under a policy group every row
/// can, whatever rights it stores.
#[must_use]
pub fn may_withhold(grant: &GrantRecord, row: &EntryRights, rights: u32) -> bool {
    row.rights & rights != rights || !grant.policy_group.is_empty()
}

/// Removes all but `most` from the rows of a grant. A row that restricts its entry stays, so that a
/// later, wider permission does not uncover that entry.
pub fn narrow_rows(grant: &mut GrantRecord, most: u32) {
    for rights in grant.root_rules.iter_mut().filter_map(|rule| rule.rights.as_mut()) {
        *rights &= most;
    }
    let rows = std::mem::take(&mut grant.at).into_iter();
    let kept = rows.filter(|row| most == ALL || may_withhold(grant, row, ALL));
    grant.at = kept.map(|row| EntryRights { rights: row.rights & most, ..row }).collect();
}
