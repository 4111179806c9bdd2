//! Microbenchmarks of the stored keys, and of the state machine on the in-memory store.
//!
//! Ids and clocks come from counters, so that every run does the same work.

mod apply;
mod group;
mod keys;

use std::process::ExitCode;

fn main() -> ExitCode {
    let mut cases = keys::cases();
    cases.extend(apply::cases());
    skep_micro::run(&cases)
}
