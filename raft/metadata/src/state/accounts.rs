//! The rules for accounts: connectors, duties and tickets.

pub(crate) mod connector;
pub(crate) mod duties;
pub(super) mod ticket;
