//! Integration tests of the client interfaces.
//!
//! Each test runs one node with real metadata groups in memory and fake chunk storage. Requests go
//! through the production router.

mod accounts;
mod administration;
mod audit;
mod batch;
mod changes;
mod dav;
mod harness;
mod jobs;
mod locks;
mod openapi;
mod past;
mod past_copies;
mod privacy;
mod properties;
mod recycle;
mod rest;
mod restore;
mod server;
mod shortcuts;
mod socket;
mod unauthenticated;
mod user_meta;
mod versions;
mod web;
