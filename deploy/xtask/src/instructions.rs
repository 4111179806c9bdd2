//! `cargo xtask instructions`: compares the counts of the microbenchmarks and of whole requests
//! with the baseline in the repository.
//!
//! Counts vary far less than times, so they reveal regressions that timing cannot. They do
//! depend on the compiler, so the comparison is skipped if the baseline came from a different one.
//! The code is built in release mode, without debug assertions.

mod baseline;
mod binaries;
mod callgrind;
mod compare;
mod environment;
mod requests;

use crate::cli::InstructionsOptions;
use crate::fault::Fault;
use crate::{output, packages};
use baseline::Baseline;
use callgrind::Callgrind;
use compare::{Comparison, PERCENT_MAX, PERCENT_MAX_ELSEWHERE};
use std::process::ExitCode;

/// The result of comparing instruction counts.
#[derive(Debug)]
pub(crate) enum InstructionCheck {
    /// The numbers of cases that passed and failed.
    Compared { held: usize, broken: usize },
    /// The comparison was skipped for the given reason.
    Skipped(String),
}

/// Runs the command.
pub(crate) fn run(options: &InstructionsOptions) -> Result<ExitCode, Fault> {
    packages::ensure(&packages::TO_BUILD)?;
    if options.update {
        return update();
    }
    match check()? {
        InstructionCheck::Compared { broken: 0, .. } => Ok(ExitCode::SUCCESS),
        InstructionCheck::Compared { .. } => Ok(ExitCode::FAILURE),
        InstructionCheck::Skipped(why) => Err(Fault::new(format!("nothing was compared: {why}"))),
    }
}

/// Counts the instructions of each case and compares the counts with the baseline. Skips the
/// comparison if valgrind is missing or the baseline is from another compiler or platform.
pub(crate) fn check() -> Result<InstructionCheck, Fault> {
    let callgrind = match Callgrind::find() {
        Some(callgrind) => callgrind,
        None => {
            return Ok(InstructionCheck::Skipped(
                "valgrind is not installed (sudo apt-get install valgrind)".to_owned(),
            ));
        }
    };
    let baseline = Baseline::read(&Baseline::path())?;
    let compiler = binaries::compiler()?;
    if baseline.compiler != compiler {
        let stored = &baseline.compiler;
        return Ok(InstructionCheck::Skipped(format!(
            "the baseline is from {stored}, but this is {compiler}: check out a known good commit \
             and run `cargo xtask instructions --update`"
        )));
    }
    let mut counted = count(&callgrind)?;
    let percent_max = if counted.environment == baseline.environment {
        PERCENT_MAX
    } else {
        output::warning(&format!(
            "the bound is {PERCENT_MAX_ELSEWHERE}% instead of {PERCENT_MAX}%, because the baseline \
             is from {:?}, but this is {:?}",
            baseline.environment, counted.environment
        ));
        PERCENT_MAX_ELSEWHERE
    };
    requests::confirm(&baseline.requests, &mut counted.requests, percent_max, requests::count_all)?;
    let comparisons = compare::compare(&baseline.cases(), &counted.cases(), percent_max);
    show(&comparisons);
    advise(&comparisons);
    let broken = comparisons.iter().filter(|comparison| comparison.verdict.is_broken()).count();
    Ok(InstructionCheck::Compared { held: comparisons.len() - broken, broken })
}

fn update() -> Result<ExitCode, Fault> {
    let callgrind = Callgrind::find().ok_or_else(|| {
        Fault::new("counting instructions requires valgrind: sudo apt-get install valgrind")
    })?;
    let path = Baseline::path();
    let before = if path.exists() { Baseline::read(&path)?.cases() } else { Default::default() };
    let baseline = count(&callgrind)?;
    show(&compare::compare(&before, &baseline.cases(), PERCENT_MAX));
    baseline.write(&path)?;
    output::good(&format!("{} counts written to {}", baseline.cases().len(), path.display()));
    Ok(ExitCode::SUCCESS)
}

fn count(callgrind: &Callgrind) -> Result<Baseline, Fault> {
    Ok(Baseline {
        compiler: binaries::compiler()?,
        environment: environment::describe(),
        instructions: binaries::count_all(callgrind)?,
        requests: requests::count_all()?,
    })
}

fn show(comparisons: &[Comparison]) {
    let number =
        |count: Option<u64>| count.map_or_else(|| "-".to_owned(), |count| count.to_string());
    let row = |comparison: &Comparison| {
        let ratio =
            comparison.ratio().map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.3}"));
        vec![
            comparison.case.clone(),
            number(comparison.stored),
            number(comparison.counted),
            ratio,
            comparison.verdict.word().to_owned(),
        ]
    };
    output::table(
        &["case", "stored", "counted", "ratio", ""],
        &comparisons.iter().map(row).collect::<Vec<_>>(),
    );
}

fn advise(comparisons: &[Comparison]) {
    for comparison in comparisons {
        match comparison.verdict.advice() {
            Some(advice) if comparison.verdict.is_broken() => {
                output::bad(&format!("{}: {advice}", comparison.case));
            }
            Some(advice) => output::warning(&format!("{}: {advice}", comparison.case)),
            None => {}
        }
    }
}
