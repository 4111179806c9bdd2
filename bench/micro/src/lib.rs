//! The microbenchmark harness for all crates. For cluster benchmarks, see `skep-bench`.
//!
//! A bench target builds a list of [`Case`]s and passes it to [`run()`]. The same cases can be
//! timed by criterion, or run under callgrind to count their instructions.
//!
//! Invariant: no case depends on the clock, randomness or the environment, so two runs of the same
//! build execute the same instructions.

mod case;
mod run;

pub use case::{Amount, Case};
pub use run::run;
