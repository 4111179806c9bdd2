//! The cluster benchmark. It starts its own clusters, loads them over HTTP like a real client, and
//! verifies every byte it reads.
//!
//! - A [`row`] is one workload on one kind of cluster.
//! - A [`side`] is a system being measured: Skep, an older Skep, a [`peer`] or the limit program.
//! - The [`limit`] program is a minimal server that shows how fast this machine can do the same
//!   work.
//! - A *round* is one timed run of a row on one side. The sides alternate, round by round.
//! - A row's *base* is a plainer workload on the same cluster, such as an unconditional PUT.
//!
//! Invariants: every process that the benchmark starts exits with it, a result is reported only if
//! all its requests succeeded, and the limit is measured in the same run as Skep.

mod ageing;
mod backup;
pub mod child;
pub mod cli;
pub mod cluster;
pub mod content;
mod counts;
mod delay;
mod encryption;
pub mod fault;
pub mod http_client;
mod large;
pub mod limit;
pub mod machine;
pub mod measure;
mod output;
pub mod peer;
mod preload;
pub mod processes;
pub mod protocol;
mod refusals;
pub mod report;
pub mod results;
mod results_page;
mod rivals;
pub mod row;
pub mod run;
mod scale;
mod scanning;
pub mod side;
mod sockets;
mod study;
pub mod table;
mod training;
mod versioning;
mod webhooks;
pub mod work_folder;
pub mod workload;

use std::process::ExitCode;

use clap::Parser;

use cli::{BenchCli, InternalCommand};

/// Parses the command line and runs the benchmark.
pub fn run() -> ExitCode {
    let cli = BenchCli::parse();
    let ended = match cli.own {
        Some(InternalCommand::Guard { words }) => Err(child::exec_guarded(&words)),
        Some(InternalCommand::LimitNode(options)) => {
            limit::run(&options).map(|()| ExitCode::SUCCESS)
        }
        None => run::studies::run(&cli.run),
    };
    ended.unwrap_or_else(|fault| {
        output::error(&fault.to_string());
        ExitCode::FAILURE
    })
}
