//! The RPCs between replicas.
//!
//! [`network`] sends them, over a shared [`mod@line`] if they are small, and [`router`] serves
//! them. [`admission`] authenticates the caller, and [`codec`] converts the messages.
//! [`progress`] reveals a process that was put back to a snapshot.

pub(crate) mod admission;
pub(crate) mod call_counts;
pub(crate) mod codec;
pub(crate) mod commit_notices;
pub(crate) mod direct_line;
mod framing;
pub(crate) mod latency;
pub(crate) mod line;
pub(crate) mod network;
pub(crate) mod progress;
pub(crate) mod router;
