//! The runner behind `cargo xtask chaos`, which `docs/developing/chaos.md` describes.
//!
//! A *series* starts a new cluster and takes it through several *runs*. In each run, clients work
//! while one to four faults overlap. The faults then end, and the oracle gives its verdict. In a
//! *liveness run*, the cluster is also judged while the fault of a node or a zone lasts.

pub mod delay_proxy;
mod faults;
pub mod history;
mod lived_in;
mod liveness;
mod name_servers;
mod network;
pub mod options;
pub mod plan;
mod racks;
pub mod results;
pub mod sandbox;
mod series;
mod slow_syncs;
mod testbed;
mod verdict;
mod workload;

use std::time::{Duration, Instant};

use options::ChaosOptions;
use results::RunVerdict;
use sandbox::Sandbox;

/// The time limit of every wait outside the rules of liveness. It is generous, so that no other
/// verdict depends on the machine's speed.
const WAIT_LIMIT: Duration = Duration::from_secs(120);

/// Runs series until the options' goal is reached. Returns true if every run has passed.
///
/// # Errors
/// Fails if no fault is possible on this machine, or if the results cannot be written.
pub async fn run(mut options: ChaosOptions, sandbox: &Sandbox) -> Result<bool, String> {
    if options.lived_in && !(sandbox.has_disks && sandbox.slow_sync_library.is_some()) {
        return Err("--lived-in needs root, loop devices, ext4, python3 and `cc`".to_owned());
    }
    if options.racks && !sandbox.has_disks {
        return Err("--racks needs root, loop devices, ext4 and python3".to_owned());
    }
    let mut faults = options.wanted_faults();
    faults.retain(|fault| {
        let obstacle = sandbox.obstacle(*fault).or_else(|| options.obstacle(*fault));
        obstacle.inspect(|what| say(&format!("SKIPPED: {fault}: it needs {what}"))).is_none()
    });
    options.faults = faults;
    if options.faults.is_empty() {
        return Err("this machine can inject none of these faults".to_owned());
    }
    let mut goal = options.goal(Instant::now());
    let mut seed = options.seed.unwrap_or_else(|| rand::random::<u32>().into());
    let (mut runs, mut passed) = (0, 0);
    while !goal.is_reached() {
        let record = series::run(&options, sandbox, seed, &mut goal).await;
        runs += record.runs.len();
        passed += record.runs.iter().filter(|run| run.verdict == RunVerdict::Passed).count();
        if let Some(folder) = &options.results {
            results::append(folder, &record).map_err(|error| format!("results: {error}"))?;
        }
        if !record.has_passed() {
            say(&format!("to repeat it: {}", record.command));
            if !options.keep_going {
                break;
            }
        }
        seed = seed.wrapping_add(1);
    }
    say(&format!("{passed} of {runs} runs passed"));
    Ok(runs > 0 && passed == runs)
}

/// Prints a line for the person who started the runner.
#[expect(clippy::print_stdout, reason = "this is the runner's output")]
pub fn say(line: &str) {
    println!("{line}");
}

/// Polls until the condition holds, for at most [`WAIT_LIMIT`].
async fn eventually<T>(
    what: &str,
    condition: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, String> {
    crate::wait::try_wait_for(what, WAIT_LIMIT, condition).await
}

/// Returns the reason as an error unless the condition holds.
fn require(holds: bool, reason: impl ToString) -> Result<(), String> {
    if holds { Ok(()) } else { Err(reason.to_string()) }
}

/// Turns an error into the text that a report shows.
fn text(error: impl ToString) -> String {
    error.to_string()
}
