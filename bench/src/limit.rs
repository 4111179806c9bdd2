//! The limit program: the simplest server that does the same essential work as Skep, and so a
//! baseline for this machine.
//!
//! It runs one process per node. Clients use the same HTTP library as with Skep, and nodes exchange
//! frames over mutual TLS with rustls. Data is hashed with BLAKE3, encoded with the same codec, and
//! written with one fdatasync per batch. The size classes match Skep's:
//!
//! - Up to 4 KiB: a log record on a quorum.
//! - Up to 128 KiB: full copies and a log record.
//! - Larger: k+m shards per 4 MiB and a log record.
//!
//! Each batch of reads first confirms the leader with a quorum. There are no rights, tree, versions
//! or recovery, and it computes one hash instead of three.

mod appender;
pub mod cluster;
mod content;
mod http_server;
mod leader;
mod node;
mod peer;
mod record;
mod tls;

pub use node::{LimitNodeOptions, run};
