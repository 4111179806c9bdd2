//! The program that `cargo xtask chaos` starts. It starts itself again inside a sandbox.

use std::process::ExitCode;

use clap::Parser;
use skep_chaos_tests::chaos::options::ChaosOptions;
use skep_chaos_tests::chaos::sandbox::Sandbox;
use skep_chaos_tests::chaos::{delay_proxy, run, say};

#[tokio::main]
async fn main() -> ExitCode {
    if let Err(error) = delay_proxy::serve_if_asked().await {
        say(&format!("error: the proxy of a node: {error}"));
        return ExitCode::FAILURE;
    }
    let options = ChaosOptions::parse();
    let has_passed = match Sandbox::entered() {
        Some(sandbox) => run(options, &sandbox).await,
        None => Sandbox::start_runner().await,
    };
    match has_passed.inspect_err(|why| say(&format!("error: {why}"))) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) | Err(_) => ExitCode::FAILURE,
    }
}
