//! Integration tests of the client interfaces.
//!
//! Each test runs one node with real metadata groups in memory and fake chunk storage. Requests go
//! through the production router.

// Proving that a spawned future is `Send` descends through the whole path of a proposal.
#![recursion_limit = "256"]

mod access;
mod accounts;
mod across_protocols;
mod activities;
mod administration;
mod audit;
mod batch;
mod cells_clients;
mod changes;
mod chat;
mod cluster;
mod counted_rows;
mod dav;
mod everyday_requests;
mod fair_shares;
mod fixed_fields;
mod folder_facts;
mod freeze;
mod full_disk;
mod go_sdk;
mod harness;
mod held_memory;
mod jobs;
mod languages;
mod locks;
mod names;
mod null_fields;
mod openapi;
mod outages;
mod page;
mod past;
mod past_copies;
mod people;
mod people_fixtures;
mod privacy;
mod properties;
mod proxy;
mod pruning;
mod recycle;
mod rest;
mod restore;
mod resumable;
mod routing;
mod same_entry;
mod scanning;
mod search;
mod security;
mod server;
mod shares;
mod sharing;
mod shortcuts;
mod sign_in;
mod socket;
mod stalling_stores;
mod stand_in_editor;
mod sync;
mod teams;
mod test_clock;
mod texts;
mod thumbnails;
mod unauthenticated;
mod upload_headers;
mod user_meta;
mod user_summary;
mod versions;
mod web;
mod workers;

#[global_allocator]
static ALLOCATOR: skep_heap::Allocator = skep_heap::Allocator;
