//! Off-site backups: encrypted copies of all metadata and contents, in a folder or an S3 bucket.
//!
//! A *target* holds *blobs*, which are chunks and pages of rows. They are named by a keyed hash,
//! and stored in *packs*. A backup is a *manifest* that lists pages, whose rows name the chunks.
//!
//! Invariants:
//! - A run only adds objects, and writes its manifest after all its packs are durable. So a failed
//!   run harms no earlier one, and the next run reuses its packs.
//! - Only `prune` deletes data, and never during a run ([`lock`]).
//! - No deletion and no success rests on a single answer of the target. Absence, damage and
//!   listings are asked for twice, and a read confirms each new or deleted pack and manifest.
//! - The target and the master key are enough to read everything.

mod bounded_http;
pub(crate) mod catalog;
pub(crate) mod credentials;
pub(crate) mod errors;
pub(crate) mod extract;
pub(crate) mod first_node;
mod index_cache;
pub(crate) mod key;
pub(crate) mod key_change;
pub(crate) mod known_folders;
pub(crate) mod limits;
pub(crate) mod location;
pub(crate) mod lock;
pub(crate) mod manifest;
pub(crate) mod nearness;
pub(crate) mod new_key;
mod pack;
mod pages;
mod plain_file;
pub(crate) mod prune;
pub(crate) mod retention;
mod retrying_http;
pub(crate) mod run;
mod s3_answer;
pub(crate) mod scheduler;
pub(crate) mod scratch;
mod store;
pub(crate) mod target;
#[cfg(test)]
mod tests;
pub(crate) mod verify;
pub(crate) mod work_meter;
