//! Tests that run real Skep processes under faults, with one module per scenario.

#![expect(
    clippy::unwrap_used,
    clippy::missing_assert_message,
    reason = "a test that fails shows the line and the value"
)]

mod administration;
mod backup;
mod balance;
mod basics;
mod certificates;
mod chaos;
mod clients;
mod collection;
mod deployment;
mod devices;
mod divided_search;
mod documents;
mod drain;
mod failpoints;
mod feed;
mod full;
mod growth;
mod healthy;
mod history;
mod hostile;
mod hung;
mod joining;
mod kill;
mod layouts;
mod listing;
mod locks;
mod lost;
mod metrics;
mod moving;
mod offsite;
mod operator;
mod overlaps;
mod peer_calls;
mod people_commands;
mod power;
mod programs;
mod prune;
mod racks;
mod recovery;
mod refusals;
mod request_log;
mod resumable;
mod retention;
mod s3;
mod search_speed;
mod self_repair;
mod spread_homes;
mod surroundings;
mod tree;
mod upgrade;
mod voters;
mod webdav;
mod webhooks;
mod working_day;
