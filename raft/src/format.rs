//! Skep's own binary formats: a version followed by fixed-width little-endian fields. Decoders
//! check all lengths and reject trailing bytes.
//!
//! The tests contain a frozen byte vector for each version of each format. A new version must keep
//! the decoder of the previous one.

pub(crate) mod fields;
pub mod raft_types;
