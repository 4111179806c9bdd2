//! A harness that runs clusters of real Skep processes under faults.
//!
//! A test starts a [`cluster::Cluster`], writes through a [`client::Client`], and then kills or
//! suspends nodes or cuts their [`power`]. The tests themselves are in `tests/it`.
//!
//! The [`oracle`] is deliberately simple. A successful write is *acknowledged* and must always read
//! back unchanged. A write that failed or timed out is *unknown* and may or may not be present.

#![expect(clippy::missing_panics_doc, reason = "the harness fails tests by panicking")]

pub mod chaos;
pub mod client;
pub mod cluster;
pub mod content;
pub mod hostile;
pub mod https;
pub mod manual_cluster;
pub mod memory;
pub mod oracle;
pub mod power;
pub mod processes;
pub mod replica_counts;
pub mod skipped;
pub mod timed;
pub mod wait;
