//! The keys of access: workspaces, grants, shares, links and security policies.

pub(super) mod closed_name;
pub(super) mod grant;
pub(super) mod link;
pub(super) mod revocation;
pub(super) mod rights_rate;
pub(super) mod root_within;
pub(super) mod security;
pub(super) mod workspace;
pub(super) mod workspace_by_root;
