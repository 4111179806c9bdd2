//! The entry point of a bench binary. `--cases` lists the cases, `--count CASE` runs one for
//! callgrind, and any other arguments go to criterion.

use crate::case::{Amount, Case, PreparedWork, WorkOutput};
use criterion::{BatchSize, Criterion, Throughput};
use std::hint::black_box;
use std::process::ExitCode;

/// Runs the cases according to the command line and returns the exit code for `main`.
#[expect(clippy::print_stdout, clippy::print_stderr, reason = "the output of a bench binary")]
pub fn run(cases: &[Case]) -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["--cases"] => cases.iter().for_each(|case| println!("{}", case.name)),
        ["--count", name] => {
            let Some(case) = cases.iter().find(|case| case.name == *name) else {
                eprintln!("unknown case {name:?}; use --cases to list them");
                return ExitCode::FAILURE;
            };
            count(case);
        }
        _ => time(cases),
    }
    ExitCode::SUCCESS
}

fn time(cases: &[Case]) {
    let mut criterion = Criterion::default().configure_from_args();
    for case in cases {
        let (group, function) = case.name.split_once('/').unwrap_or((case.name, ""));
        let mut group = criterion.benchmark_group(group);
        group.throughput(match case.amount {
            Amount::Bytes(bytes) => Throughput::Bytes(bytes),
            Amount::Things(things) => Throughput::Elements(things),
        });
        group.bench_function(function, |bencher| {
            if case.is_used_up {
                bencher.iter_batched(|| case.prepare(), |mut work| work(), BatchSize::PerIteration);
            } else {
                bencher.iter(case.prepare());
            }
        });
        group.finish();
    }
    criterion.final_summary();
}

/// Runs the work once to trigger lazy initialisation, then again to be counted.
fn count(case: &Case) {
    let mut work = case.prepare();
    drop(work());
    if case.is_used_up {
        work = case.prepare();
    }
    drop(counted_by_callgrind(&mut work));
}

/// Callgrind counts only inside this function and finds it by name. It must not be inlined, and its
/// call must not become a tail call.
#[inline(never)]
fn counted_by_callgrind(work: &mut PreparedWork) -> WorkOutput {
    black_box(work())
}
