//! Microbenchmarks of the Raft log on simulated files.
//!
//! They need neither RocksDB nor a disk, and every run does the same work.

mod log;

use std::process::ExitCode;

fn main() -> ExitCode {
    skep_micro::run(&log::cases())
}
