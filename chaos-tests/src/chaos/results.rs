//! Adds each series to `runs.jsonl`, and writes `RESULTS.md` from that file.
//!
//! Nothing is ever removed, so failed runs stay visible with their commit.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::{fmt, fs};

use serde::{Deserialize, Serialize};

use super::plan::FaultKind;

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
pub struct SeriesRecord {
    /// The commit that was tested.
    pub commit: String,
    /// The command that repeats the series.
    pub command: String,
    /// The runs in order. The last one carries the verdict of the checks that end a series.
    pub runs: Vec<RunRecord>,
}

/// The figures of one run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunRecord {
    /// The faults that overlapped.
    pub faults: Vec<FaultKind>,
    /// The number of operations with a definite result.
    pub operations: usize,
    /// The number of changes whose outcome is unknown.
    pub unknown: usize,
    /// The number of bits that were flipped.
    pub bit_flips: u64,
    /// The oracle's verdict.
    pub verdict: RunVerdict,
}

/// The verdict on a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunVerdict {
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
pub fn add(folder: &Path, series: &SeriesRecord) -> io::Result<()> {
    let (records, page) = (folder.join("runs.jsonl"), folder.join("RESULTS.md"));
    let mut file = fs::File::options().append(true).create(true).open(&records)?;
    file.lock()?;
    file.write_all((serde_json::to_string(series)? + "\n").as_bytes())?;
    let lines = fs::read_to_string(records)?;
    let all: Vec<SeriesRecord> =
        lines.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let old = fs::read_to_string(&page).unwrap_or_default();
    let kept = old.find(SEEDED_BUGS).map(|start| format!("\n{}", &old[start..]));
    fs::write(page, render(&all) + &kept.unwrap_or_default())
}

fn render(all: &[SeriesRecord]) -> String {
    let mut by_fault: BTreeMap<FaultKind, Vec<&RunRecord>> = BTreeMap::new();
    let mut by_commit: BTreeMap<&str, Vec<&RunRecord>> = BTreeMap::new();
    let mut problems = String::new();
    for series in all {
        for run in &series.runs {
            run.faults.iter().for_each(|fault| by_fault.entry(*fault).or_default().push(run));
            by_commit.entry(&series.commit).or_default().push(run);
            if run.verdict != RunVerdict::Passed {
                problems += &format!("\n```\n{}: {run}\n{}\n```\n", series.commit, series.command);
            }
        }
    }
    let passed = all.iter().filter(|series| series.has_passed()).map(|series| &series.runs);
    let bit_flips: u64 = passed.clone().flatten().map(|run| run.bit_flips).sum();
    let streaks =
        passed.flat_map(|runs| runs.split(|run| !run.faults.contains(&FaultKind::PowerCutAll)));
    format!(
        "{INTRODUCTION}\n## Faults\n\n{}{}\n\
         - Power cuts of one whole cluster in a row, without a loss: **{}**\n\
         - Bits flipped without a wrong byte served: **{bit_flips}**\n\n\
         ## Commits\n\n{}\n## Runs that did not pass\n{}",
        table("fault", &by_fault),
        row("**all runs**", &all.iter().flat_map(|series| &series.runs).collect::<Vec<_>>()),
        streaks.map(<[RunRecord]>::len).max().unwrap_or(0),
        table("commit", &by_commit),
        if problems.is_empty() { "\nNone.\n" } else { &problems },
    )
}

fn table(title: &str, groups: &BTreeMap<impl fmt::Display, Vec<&RunRecord>>) -> String {
    let rows: String = groups.iter().map(|(name, runs)| row(name, runs)).collect();
    format!(
        "| {title} | runs | operations | unknown outcomes | passed | invalid | failed |\n\
         |---|--:|--:|--:|--:|--:|--:|\n{rows}"
    )
}

fn row(name: impl fmt::Display, runs: &[&RunRecord]) -> String {
    let sum = |of: fn(&RunRecord) -> usize| runs.iter().copied().map(of).sum::<usize>();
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

impl SeriesRecord {
    pub(super) fn has_passed(&self) -> bool {
        self.runs.iter().all(|run| run.verdict == RunVerdict::Passed)
    }
}

impl RunRecord {
    /// Returns the record of a run that has not been judged yet.
    pub fn new(faults: &[FaultKind]) -> Self {
        let verdict = RunVerdict::Invalid("it was not judged".to_owned());
        Self { faults: faults.to_vec(), operations: 0, unknown: 0, bit_flips: 0, verdict }
    }
}

impl fmt::Display for RunRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults: Vec<String> = self.faults.iter().map(ToString::to_string).collect();
        write!(
            f,
            "{}, {} operations, {} unknown: ",
            faults.join(" + "),
            self.operations,
            self.unknown
        )?;
        match &self.verdict {
            RunVerdict::Passed => f.write_str("passed"),
            RunVerdict::Invalid(why) => write!(f, "INVALID: {why}"),
            RunVerdict::Failed(why) => write!(f, "FAILED: {why}"),
        }
    }
}
