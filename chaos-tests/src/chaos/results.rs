//! Adds each series to `runs.jsonl`, and writes `RESULTS.md` from that file.
//!
//! Nothing is ever removed, so failed runs stay visible with their commit.

pub(super) mod lived_in;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::{fmt, fs};

use serde::{Deserialize, Serialize};

use super::plan::Fault;
use lived_in::LivedInFigures;

/// The heading of the last section, which `cargo xtask mutants` writes.
const SEEDED_BUGS: &str = "## Seeded bugs";
const INTRODUCTION: &str = "\
# Results of the chaos runs

`cargo xtask chaos` writes this page from [runs.jsonl](runs.jsonl).
[Chaos runs](../docs/developing/chaos.md) explains the faults and the verdicts. Only answered
operations are counted. A run with overlapping faults appears in the row of each.
";

/// The runs on one cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SeriesReport {
    /// The commit that was tested.
    pub(super) commit: String,
    /// The command that repeats the series.
    pub(super) command: String,
    /// The runs in order. The last one carries the verdict of the checks that end a series.
    pub(super) runs: Vec<RunReport>,
    /// The number of nodes, if the cluster was lived-in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lived_in_nodes: Option<usize>,
}

/// The figures of one run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RunReport {
    /// The faults that overlapped.
    pub(super) faults: Vec<Fault>,
    /// The number of operations with a definite result.
    pub(super) operations: usize,
    /// The number of changes whose outcome is unknown.
    pub(super) unknown: usize,
    /// The number of bits that were flipped.
    pub(super) bit_flips: u64,
    /// The oracle's verdict.
    pub(super) verdict: RunVerdict,
    /// The outages, if this is a liveness run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) outages: Option<Outages>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lived_in: Option<LivedInFigures>,
}

/// The longest times that a healthy node took to write and read a file.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Outages {
    /// While only one node was faulty, or was returning.
    pub(super) alone_ms: u32,
    /// After a further node was killed, if one was.
    pub(super) after_kill_ms: Option<u32>,
}

/// The verdict on a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum RunVerdict {
    /// Every fault has taken effect, and every check holds.
    Passed,
    /// The run proves nothing, for this reason.
    Invalid(String),
    /// Skep has broken this promise.
    Failed(String),
}

/// Records a series in a folder. Several runners may do so at once.
///
/// # Errors
/// Fails if a file cannot be read or written, or if `runs.jsonl` is malformed.
pub fn append(folder: &Path, series: &SeriesReport) -> io::Result<()> {
    let (records, page) = (folder.join("runs.jsonl"), folder.join("RESULTS.md"));
    let mut file = fs::File::options().append(true).create(true).open(&records)?;
    file.lock()?;
    file.write_all((serde_json::to_string(series)? + "\n").as_bytes())?;
    let lines = fs::read_to_string(records)?;
    let all: Vec<SeriesReport> =
        lines.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let old = fs::read_to_string(&page).unwrap_or_default();
    let kept = old.find(SEEDED_BUGS).map(|start| format!("\n{}", &old[start..]));
    fs::write(page, render(&all) + &kept.unwrap_or_default())
}

fn render(all: &[SeriesReport]) -> String {
    let mut by_fault: BTreeMap<Fault, Vec<&RunReport>> = BTreeMap::new();
    let mut by_commit: BTreeMap<&str, Vec<&RunReport>> = BTreeMap::new();
    let mut problems = String::new();
    for series in all {
        for run in &series.runs {
            if series.lived_in_nodes.is_none() {
                run.faults.iter().for_each(|fault| by_fault.entry(*fault).or_default().push(run));
            }
            by_commit.entry(&series.commit).or_default().push(run);
            if run.verdict != RunVerdict::Passed {
                problems += &format!("\n```\n{}: {run}\n{}\n```\n", series.commit, series.command);
            }
        }
    }
    let fresh = all.iter().filter(|series| series.lived_in_nodes.is_none());
    let passed = fresh.clone().filter(|series| series.has_passed()).map(|series| &series.runs);
    let bit_flips: u64 = passed.clone().flatten().map(|run| run.bit_flips).sum();
    let streaks =
        passed.flat_map(|runs| runs.split(|run| !run.faults.contains(&Fault::PowerCutAll)));
    let streaks: Vec<usize> = streaks.map(<[RunReport]>::len).collect();
    format!(
        "{INTRODUCTION}\n## Faults\n\n{}{}\n\
         - Power cuts of a whole cluster without a loss: **{}**, of which up to {} in a row\n\
         - Bits flipped without a wrong byte served: **{bit_flips}**\n\n\
         ## Outages\n\n{}\n{}## Commits\n\n{}\n## Runs that did not pass\n{}",
        table("fault", &by_fault),
        row("**all runs**", &fresh.flat_map(|series| &series.runs).collect::<Vec<_>>()),
        streaks.iter().sum::<usize>(),
        streaks.iter().max().unwrap_or(&0),
        outage_table(&by_fault),
        lived_in::section(all),
        table("commit", &by_commit),
        if problems.is_empty() { "\nNone.\n" } else { &problems },
    )
}

fn outage_table(by_fault: &BTreeMap<Fault, Vec<&RunReport>>) -> String {
    let mut rows = String::new();
    for (fault, runs) in by_fault {
        let outages = runs.iter().filter_map(|run| run.outages);
        let Some(longest) = outages.clone().map(|run| run.alone_ms).max() else { continue };
        let kills = outages.clone().filter_map(|run| run.after_kill_ms);
        rows += &format!(
            "| {fault} | {} | {} | {} | {} |\n",
            outages.count(),
            seconds(longest),
            kills.clone().count(),
            kills.max().map(seconds).unwrap_or_default(),
        );
    }
    if rows.is_empty() {
        return "No liveness run is recorded.\n".to_owned();
    }
    format!(
        "An outage is the time that a healthy node took to write and read a file in a liveness \
         run.\nThe aim is 5 s. At 15 s, the run fails and the measurement ends.\n\n\
         | fault | liveness runs | longest outage | further kills | longest outage after one |\n\
         |---|--:|--:|--:|--:|\n{rows}"
    )
}

fn seconds(milliseconds: u32) -> String {
    format!("{:.1} s", f64::from(milliseconds) / 1_000.0)
}

fn table(title: &str, groups: &BTreeMap<impl fmt::Display, Vec<&RunReport>>) -> String {
    let rows: String = groups.iter().map(|(name, runs)| row(name, runs)).collect();
    format!(
        "| {title} | runs | operations | unknown outcomes | passed | invalid | failed |\n\
         |---|--:|--:|--:|--:|--:|--:|\n{rows}"
    )
}

fn row(name: impl fmt::Display, runs: &[&RunReport]) -> String {
    let sum = |of: fn(&RunReport) -> usize| runs.iter().copied().map(of).sum::<usize>();
    format!(
        "| {name} | {} | {} | {} | {} | {} | {} |\n",
        runs.len(),
        sum(|run| run.operations),
        sum(|run| run.unknown),
        sum(|run| (run.verdict == RunVerdict::Passed).into()),
        sum(|run| matches!(run.verdict, RunVerdict::Invalid(_)).into()),
        sum(|run| matches!(run.verdict, RunVerdict::Failed(_)).into()),
    )
}

impl SeriesReport {
    pub(super) fn has_passed(&self) -> bool {
        self.runs.iter().all(|run| run.verdict == RunVerdict::Passed)
    }
}

impl RunReport {
    /// Returns the record of a run that has not been judged yet.
    pub(super) fn new(faults: &[Fault]) -> Self {
        let verdict = RunVerdict::Invalid("it was not judged".to_owned());
        Self {
            faults: faults.to_vec(),
            operations: 0,
            unknown: 0,
            bit_flips: 0,
            verdict,
            outages: None,
            lived_in: None,
        }
    }
}

impl fmt::Display for RunReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults: Vec<String> = self.faults.iter().map(ToString::to_string).collect();
        write!(
            f,
            "{}, {} operations, {} unknown",
            faults.join(" + "),
            self.operations,
            self.unknown
        )?;
        if let Some(outages) = self.outages {
            write!(f, ", outage {}", seconds(outages.alone_ms))?;
            if let Some(after_kill) = outages.after_kill_ms {
                write!(f, ", {} after a further kill", seconds(after_kill))?;
            }
        }
        if let Some(figures) = self.lived_in {
            write!(f, ", {figures}")?;
        }
        f.write_str(": ")?;
        match &self.verdict {
            RunVerdict::Passed => f.write_str("passed"),
            RunVerdict::Invalid(why) => write!(f, "INVALID: {why}"),
            RunVerdict::Failed(why) => write!(f, "FAILED: {why}"),
        }
    }
}
