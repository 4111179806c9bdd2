//! The rules for accounts: connectors and tickets.

pub(crate) mod connector;
pub(super) mod ticket;
