//! Gets the instructions and allocations of whole requests from `skep-bench --counts`.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};

use serde_json::Value;

use super::compare::{CountVerdict, compare};
use crate::fault::Fault;
use crate::{bench, build, target};

/// The rows with one client. With more, the counts depend on how requests fall into batches.
const ROWS: [&str; 3] = ["get/4k/c1", "stat/c1", "put/4k/c1"];
/// The node's timers shift a single round by several percent.
const ROUNDS: &str = "11";
/// How often the requests are counted again before a growth is believed.
const RECOUNTS: u32 = 2;

/// Counts again while a count exceeds its bound, and keeps the lowest of each.
pub(super) fn confirm(
    stored: &BTreeMap<String, u64>,
    counted: &mut BTreeMap<String, u64>,
    percent_max: u128,
    mut count: impl FnMut() -> Result<BTreeMap<String, u64>, Fault>,
) -> Result<(), Fault> {
    for _recount in 0..RECOUNTS {
        if compare(stored, counted, percent_max).iter().all(|it| it.verdict != CountVerdict::Grew) {
            break;
        }
        for (case, again) in count()? {
            counted.entry(case).and_modify(|lowest| *lowest = again.min(*lowest));
        }
    }
    Ok(())
}

/// Builds a release node and counts its requests.
pub(super) fn count_all() -> Result<BTreeMap<String, u64>, Fault> {
    let program = bench::build_bench()?;
    let mut command = Command::new(&program);
    command.args(["--counts", "--json", "--rounds", ROUNDS, "--rows", &ROWS.join(",")]);
    command.args(["--parent", &std::process::id().to_string()]);
    command
        .arg("--skep")
        .arg(build::skep()?)
        .arg("--dir")
        .arg(target::target_dir()?.join("counts"));
    let ran = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let ran = ran.map_err(|cause| Fault::at("run", &program, cause))?;
    counts_of(&ran.stdout)
        .ok_or_else(|| Fault::new("the requests could not be counted: see the output above"))
}

fn counts_of(json: &[u8]) -> Option<BTreeMap<String, u64>> {
    let record: Value = serde_json::from_slice(json).ok()?;
    let mut counts = BTreeMap::new();
    for row in ROWS {
        for unit in ["instructions", "allocations"] {
            let count = record["figures"]["skep"][row][unit].as_f64()?;
            counts.insert(format!("{row} {unit}"), format!("{count:.0}").parse().ok()?);
        }
    }
    Some(counts)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{BTreeMap, ROWS, confirm, counts_of};

    #[test]
    fn only_a_growth_in_every_run_stays() {
        let of = |count: u64| BTreeMap::from([("stat".to_owned(), count)]);
        let runs = [(vec![105], 105), (vec![109, 101], 101), (vec![109, 107, 108], 107)];
        for (counts, expected) in runs {
            let mut runs = counts.into_iter().map(of);
            let mut next = || runs.next().expect("no needless run is made");
            let mut counted = next();
            confirm(&of(100), &mut counted, 105, || Ok(next())).expect("no run fails");
            assert_eq!((counted, runs.next()), (of(expected), None));
        }
    }

    #[test]
    fn every_row_must_have_its_counts() {
        let mut record = json!({});
        for row in ROWS {
            assert_eq!(counts_of(record.to_string().as_bytes()), None);
            record["figures"]["skep"][row] = json!({"instructions": 9e4, "allocations": 70.0});
        }
        let counts = counts_of(record.to_string().as_bytes()).expect("the record is complete");
        assert_eq!((counts["stat/c1 instructions"], counts["stat/c1 allocations"]), (90_000, 70));
    }
}
