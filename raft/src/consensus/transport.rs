//! The RPCs between replicas.
//!
//! [`network`] sends them, over a shared [`mod@line`] if they are small, and [`router`] serves
//! them. [`admission`] authenticates the caller, and [`codec`] converts the messages.

pub(crate) mod admission;
pub(crate) mod codec;
pub(crate) mod line;
pub(crate) mod network;
pub(crate) mod router;
