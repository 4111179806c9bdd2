//! The `skep` binary: one node of a clustered file store, and its command line.
//!
//! Every node runs the same program. It serves clients through `skep_api`, replicates metadata
//! through `skep_raft`, stores contents through `skep_chunks`, and finds its peers and disks
//! through `skep_cluster`. This crate connects them.
//!
//! - **Start-up.** [`cli`] parses the command, and [`form`] creates a cluster. [`node`] starts and
//!   stops all components; read it first.
//! - **Operations.** [`admin_rpc`] serves the administrative commands, `backup` writes and restores
//!   backups, [`telemetry`] has the log and the metrics, and [`dev`] runs a whole cluster on one
//!   machine.

pub mod admin_rpc;
mod backup;
pub mod cli;
mod converter;
pub mod dev;
pub mod failpoints;
mod first_format;
pub mod form;
mod health;
pub mod node;
pub mod password;
mod readyz;
pub mod storage;
pub mod tasks;
pub mod telemetry;
