//! The commands for the office editor, the virus scanner and webhooks.

pub(super) mod office;
pub(super) mod scan;
pub(super) mod webhook;
