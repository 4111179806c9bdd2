//! The commands for access: workspaces, grants, shares, links and security policies.

pub(super) mod copy_closing;
pub(super) mod follow_move;
pub(super) mod grant;
pub(super) mod link;
pub(super) mod lost_rights;
pub(super) mod old_grants;
pub(super) mod policy_group;
mod reopening;
pub(super) mod replacement;
pub(super) mod rights_revision;
pub(super) mod share;
pub(super) mod workspace;
