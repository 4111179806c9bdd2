//! The keys of accounts: users, roles, signing in, tokens and connectors.

pub(super) mod connector;
pub(super) mod desktop;
pub(super) mod mail;
pub(super) mod organisation;
pub(super) mod pause;
pub(super) mod people;
pub(super) mod sign_in;
pub(super) mod token;
pub(super) mod user;
