//! Integration tests of the client interfaces.
//!
//! Each test runs one node with real metadata groups in memory and fake chunk storage. Requests go
//! through the production router.

// Proving that a spawned future is `Send` descends through the whole path of a proposal.
#![recursion_limit = "256"]

mod access;
mod across_protocols;
mod administration;
mod dav;
mod harness;
mod history;
mod jobs;
mod office;
mod people;
mod people_fixtures;
mod rest;
mod s3;
mod scanning;
mod search;
mod security;
mod server;
mod shares;
mod sharing;
mod sign_in;
mod sync;
mod thumbnails;
pub(crate) mod webhooks;

#[global_allocator]
static ALLOCATOR: skep_heap::Allocator = skep_heap::Allocator;
