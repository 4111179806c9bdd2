//! Decides where Skep stores data and how it is encoded.
//!
//! A file's content is split into chunks. Each chunk is encoded into k data and m parity shards
//! ([`profile`], [`erasure`]), protected by block checksums ([`checksum`]). One such encoding is an
//! *instance*. A chunk's id hashes to a placement group ([`chunk`]), which maps to a set of devices
//! in different failure domains ([`placement_map`]). That set is the chunk's *home*.
//!
//! - [`pool_layout`] gives a pool its profile, its sets and its room.
//! - [`choose`] places the shards of a write and reacts to failing devices.
//! - [`assessment`] compares the devices of a chunk with its home.
//! - [`repair_plan`] restores a chunk's redundancy and brings it home.
//! - [`invariants`] checks the safety rules, and [`ids`] defines the id types for all crates.
//!
//! The crate is pure: it does no I/O, reads no clock and generates no random numbers. Callers pass
//! in what they observe and carry out the returned decisions.
#![deny(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

pub mod assessment;
pub mod checksum;
pub mod choose;
pub mod chunk;
pub mod cluster_view;
pub mod erasure;
pub mod ids;
pub mod invariants;
mod layout;
pub mod limits;
pub mod placement_map;
pub mod pool_layout;
pub mod profile;
mod rendezvous;
pub mod repair_plan;
pub mod testing;

pub use rendezvous::hash_numbers as rendezvous_hash;
