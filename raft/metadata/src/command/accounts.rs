//! The commands for accounts: users, roles, signing in, tokens and connectors.

pub(super) mod circles;
pub(super) mod connector;
pub(super) mod desktop;
pub(super) mod hand_over;
pub(super) mod membership;
pub(super) mod organisation;
pub(super) mod owned;
pub(super) mod people_described;
pub(super) mod role;
pub(super) mod sign_in;
pub(super) mod token;
pub(super) mod user;
pub(super) mod user_group;
