//! `cargo xtask test`: runs all checks and prints a summary.
//!
//! A failed step does not stop later steps. The quick checks run first. The slow lints and the
//! quick models run beside the tests, because tests of real clusters mostly wait.

mod client_programs;
mod counts;
mod deployment_tools;
mod long_part;
mod page;
mod steps;

use crate::cli::TestOptions;
use crate::duration_text::duration;
use crate::fault::Fault;
use crate::instructions::{self, InstructionCheck};
use crate::profile::Profile;
use crate::{output, packages, rocksdb, target, tidy};
use counts::{TestCounts, TestResults};
use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};
use steps::{StepAction, TestStep};

pub(crate) use deployment_tools::search_path;
pub(crate) use long_part::LongPart;

/// The nice value of the lowest priority.
const NICEST: i32 = 19;

/// The status of a finished step.
#[derive(Clone, Debug, PartialEq, Eq)]
enum StepStatus {
    Passed,
    Failed,
    /// The step cannot run on this machine, for the given reason.
    Skipped(String),
}

impl StepStatus {
    fn of(passed: bool) -> Self {
        if passed { StepStatus::Passed } else { StepStatus::Failed }
    }
}

/// A finished step with its status, test counts and duration.
#[derive(Debug)]
struct StepOutcome {
    title: &'static str,
    verdict: StepStatus,
    counts: TestCounts,
    failed_names: Vec<String>,
    took: Duration,
}

/// Runs the command.
pub(crate) fn run(options: &TestOptions) -> Result<ExitCode, Fault> {
    deployment_tools::install_missing(options)?;
    client_programs::install_missing(options)?;
    deployment_tools::unpack_servers()?;
    run_steps(&steps::of(options), options)
}

/// Runs only the steps that test the web page.
pub(crate) fn run_page() -> Result<ExitCode, Fault> {
    run_steps(&steps::of_page(), &TestOptions::default())
}

fn run_steps(steps: &[TestStep], options: &TestOptions) -> Result<ExitCode, Fault> {
    output::heading("Checking the machine");
    packages::ensure(&packages::TO_BUILD)?;
    packages::ensure_if_possible(&packages::TO_TEST);
    // Install these before the builds, after which sudo has forgotten the password.
    if steps.iter().any(|step| matches!(step.work, StepAction::Page(_))) {
        packages::ensure_if_possible(&packages::TO_BUILD_PAGE);
        packages::ensure_if_possible(&packages::TO_TEST_PAGE);
    }
    let target = target::target_dir()?;
    fs::create_dir_all(&target).map_err(|cause| Fault::at("create", &target, cause))?;
    output::good(&format!("building into {}", target.display()));
    rocksdb::ensure(Profile::Dev)?;
    let skipped_log = target.join(format!("skipped-{}.log", std::process::id()));
    let outcomes = run_in_two_lanes(steps, |step| run_step(step, options, &skipped_log));
    let skipped = skipped_lines(&skipped_log);
    // The file does not exist if no test was skipped.
    fs::remove_file(&skipped_log).ok();
    Ok(summarize(&outcomes?, &skipped))
}

/// Runs the steps in order. From the first one that runs beside the others, all such steps get a
/// thread of their own. Their outcomes come last.
fn run_in_two_lanes<T: Send>(
    steps: &[TestStep],
    run: impl Fn(&TestStep) -> Result<T, Fault> + Sync,
) -> Result<Vec<T>, Fault> {
    let (first, rest) = steps.split_at(steps.iter().take_while(|step| !step.is_beside).count());
    let lane = |steps: &[TestStep], is_beside: bool| -> Result<Vec<T>, Fault> {
        steps.iter().filter(|step| step.is_beside == is_beside).map(&run).collect()
    };
    let mut outcomes = lane(first, false)?;
    thread::scope(|scope| {
        let beside = scope.spawn(|| {
            // On Linux, this applies only to this thread and to the programs that it starts.
            let _lowered_or_not = rustix::process::nice(NICEST);
            lane(rest, true)
        });
        outcomes.extend(lane(rest, false)?);
        outcomes.extend(beside.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        Ok(outcomes)
    })
}

fn run_step(
    step: &TestStep,
    options: &TestOptions,
    skipped_log: &Path,
) -> Result<StepOutcome, Fault> {
    if !step.is_beside {
        output::heading(step.title);
    }
    let start = Instant::now();
    let mut results = TestResults::default();
    let verdict = match &step.work {
        StepAction::Tidy => StepStatus::of(
            tidy::run().map_or_else(|fault| report_error(&fault), |code| code == ExitCode::SUCCESS),
        ),
        StepAction::PythonLints => client_programs::lint_scripts()?.map_or_else(
            || {
                results.counts.skipped = 1;
                StepStatus::Skipped("ruff could not be installed".to_owned())
            },
            StepStatus::of,
        ),
        StepAction::Instructions => match instructions::check() {
            Ok(InstructionCheck::Compared { held, broken }) => {
                results.counts = TestCounts { passed: held, failed: broken, skipped: 0 };
                StepStatus::of(broken == 0)
            }
            Ok(InstructionCheck::Skipped(why)) => {
                results.counts.skipped = 1;
                StepStatus::Skipped(why)
            }
            Err(fault) => StepStatus::of(report_error(&fault)),
        },
        StepAction::Page(step) => page::run(*step, options, &mut results)
            .unwrap_or_else(|fault| StepStatus::of(report_error(&fault))),
        StepAction::Cargo(arguments) => {
            StepStatus::of(steps::cargo(arguments, options, skipped_log, &mut results)?)
        }
    };
    let took = start.elapsed();
    let line = format!("{} ({})", step.title, duration(took));
    match &verdict {
        StepStatus::Passed => output::good(&line),
        StepStatus::Failed => output::bad(&line),
        StepStatus::Skipped(why) => output::warning(&skipped_line(step.title, why)),
    }
    let TestResults { counts, failed_names } = results;
    Ok(StepOutcome { title: step.title, verdict, counts, failed_names, took })
}

/// Prints an error that prevented a step from running. Returns false, since the step failed.
fn report_error(fault: &Fault) -> bool {
    output::bad(&fault.to_string());
    false
}

/// Formats a skipped step like a skipped test.
fn skipped_line(title: &str, why: &str) -> String {
    format!("SKIPPED: {title}: {why}")
}

/// Returns a line for each failed test of a step, or one for a step that failed without them.
fn failed_lines(outcome: &StepOutcome) -> Vec<String> {
    let title = outcome.title;
    match (&outcome.verdict, outcome.failed_names.as_slice()) {
        (StepStatus::Failed, []) => vec![format!("FAILED: {title}")],
        (_, names) => names.iter().map(|name| format!("FAILED: {title}: {name}")).collect(),
    }
}

/// Reads the lines that skipped tests wrote to the log.
fn skipped_lines(log: &Path) -> Vec<String> {
    fs::read_to_string(log)
        .unwrap_or_default()
        .lines()
        .filter(|line| !line.trim().is_empty())
        .map(str::to_owned)
        .collect()
}

fn summarize(outcomes: &[StepOutcome], skipped: &[String]) -> ExitCode {
    output::heading("Summary");
    let row = |outcome: &StepOutcome| {
        let tests = if outcome.counts == TestCounts::default() {
            String::new()
        } else {
            outcome.counts.to_string()
        };
        let result = match outcome.verdict {
            StepStatus::Passed => "ok",
            StepStatus::Failed => "FAILED",
            StepStatus::Skipped(_) => "SKIPPED",
        };
        vec![outcome.title.to_owned(), result.to_owned(), duration(outcome.took), tests]
    };
    output::table(
        &["step", "result", "time", "tests"],
        &outcomes.iter().map(row).collect::<Vec<_>>(),
    );
    output::line("");
    for line in skipped {
        output::line(line);
    }
    for outcome in outcomes {
        if let StepStatus::Skipped(why) = &outcome.verdict {
            output::line(&skipped_line(outcome.title, why));
        }
    }
    // The failures come last, so that the end of a long log names them.
    for line in outcomes.iter().flat_map(failed_lines) {
        output::line(&line);
    }
    output::line(&total(outcomes, skipped.len()).to_string());
    if outcomes.iter().all(|outcome| outcome.verdict != StepStatus::Failed) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Sums the counts of all steps. A step that failed without a failed test (lints, build errors,
/// crashes) counts as one failure. A test that skipped itself counts as skipped, although the test
/// runner reports it as passed.
fn total(outcomes: &[StepOutcome], skipped: usize) -> TestCounts {
    let mut sum = TestCounts::default();
    for outcome in outcomes {
        sum += outcome.counts;
        if outcome.verdict == StepStatus::Failed && outcome.counts.failed == 0 {
            sum.failed += 1;
        }
    }
    sum.passed = sum.passed.saturating_sub(skipped);
    sum.skipped += skipped;
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(passed: bool, counts: TestCounts) -> StepOutcome {
        let (verdict, failed_names) = (StepStatus::of(passed), Vec::new());
        StepOutcome { title: "x", verdict, counts, failed_names, took: Duration::ZERO }
    }

    #[test]
    fn the_summary_names_the_failed_tests_or_else_their_step() {
        let mut step = outcome(false, TestCounts::default());
        assert_eq!(failed_lines(&step), ["FAILED: x"]);
        step.failed_names = vec!["a::b".to_owned(), "c".to_owned()];
        assert_eq!(failed_lines(&step), ["FAILED: x: a::b", "FAILED: x: c"]);
        assert!(failed_lines(&outcome(true, TestCounts::default())).is_empty());
    }

    #[test]
    fn every_step_runs_once_and_only_lints_lose_priority() {
        let steps = steps::of(&TestOptions { long: true, ..TestOptions::default() });
        let priority = || rustix::process::getpriority_process(None).unwrap();
        let usual = priority();
        let ran = run_in_two_lanes(&steps, |step| Ok((step.title, priority()))).unwrap();
        let (beside, others): (Vec<_>, Vec<_>) = steps.iter().partition(|step| step.is_beside);
        let others = others.iter().map(|step| (step.title, usual));
        let expected: Vec<_> =
            others.chain(beside.iter().map(|step| (step.title, NICEST))).collect();
        assert_eq!(ran, expected);
    }

    #[test]
    fn a_fault_in_either_lane_is_reported() {
        let steps = steps::of(&TestOptions::default());
        for title in ["Tidy", "Lints", "Tests"] {
            let run =
                |step: &TestStep| if step.title == title { Err(Fault::new(title)) } else { Ok(()) };
            assert_eq!(run_in_two_lanes(&steps, run).unwrap_err().to_string(), title);
        }
    }

    #[test]
    fn a_failed_step_counts_at_least_one_failure() {
        let good = outcome(true, TestCounts { passed: 10, failed: 0, skipped: 1 });
        let lints = outcome(false, TestCounts::default());
        let tests = outcome(false, TestCounts { passed: 3, failed: 2, skipped: 0 });
        assert_eq!(total(&[good, lints, tests], 4).to_string(), "9 passed, 3 failed, 5 skipped");
    }

    #[test]
    fn a_step_that_cannot_run_is_counted_and_fails_nothing() {
        let skipped = TestCounts { passed: 0, failed: 0, skipped: 1 };
        let step = StepOutcome {
            title: "x",
            verdict: StepStatus::Skipped("no valgrind".into()),
            counts: skipped,
            failed_names: Vec::new(),
            took: Duration::ZERO,
        };
        let good = outcome(true, TestCounts { passed: 10, failed: 0, skipped: 0 });
        assert_eq!(total(&[good, step], 2).to_string(), "8 passed, 0 failed, 3 skipped");
        let step = StepOutcome {
            title: "x",
            verdict: StepStatus::Skipped("no valgrind".into()),
            counts: skipped,
            failed_names: Vec::new(),
            took: Duration::ZERO,
        };
        assert_eq!(summarize(&[step], &[]), ExitCode::SUCCESS);
    }

    #[test]
    fn a_failed_step_fails_the_command() {
        assert_eq!(summarize(&[outcome(true, TestCounts::default())], &[]), ExitCode::SUCCESS);
        assert_eq!(
            summarize(
                &[outcome(true, TestCounts::default()), outcome(false, TestCounts::default())],
                &[]
            ),
            ExitCode::FAILURE
        );
    }
}
