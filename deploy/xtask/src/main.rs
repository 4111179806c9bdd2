//! Development tasks, run as `cargo xtask demo`, `test`, `web`, `tidy`, `bench` or `instructions`.
//!
//! This crate is not part of the product, and nothing depends on it. It must build with only a Rust
//! toolchain, so none of its dependencies may need a C compiler.

mod bench;
mod build;
mod chaos;
mod cli;
mod demo;
mod dist;
mod duration_text;
mod fault;
mod freeze;
mod heartbeat;
mod instructions;
mod interrupt;
mod jobs;
mod licence;
mod machine;
mod mutants;
mod output;
mod packages;
mod pgo;
mod profile;
mod releases;
mod rocksdb;
mod source_text;
mod sudo;
mod target;
mod test_run;
mod tidy;
mod version;
mod web;

use clap::Parser;
use cli::{Command, XtaskCli};
use std::process::ExitCode;

fn main() -> ExitCode {
    let cli = XtaskCli::parse();
    heartbeat::start();
    let result = match cli.command {
        Command::Demo(options) => demo::run(&options),
        Command::Test(options) => test_run::run(&options),
        Command::Web(options) => web::run(&options),
        Command::Mutants(options) => mutants::run(&options),
        Command::Dist(options) => dist::run(&options),
        Command::Freeze(options) => freeze::run(&options),
        Command::Version { number } => version::run(&number),
        Command::Chaos { arguments } => chaos::run(&arguments),
        Command::Env => target::print_variables(),
        Command::Tidy => tidy::run(),
        Command::Bench { arguments } => bench::run(&arguments),
        Command::Instructions(options) => instructions::run(&options),
    };
    match result {
        Ok(code) => code,
        Err(fault) => {
            output::error(&fault.to_string());
            ExitCode::FAILURE
        }
    }
}
