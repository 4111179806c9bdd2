//! The released form of the results, which has only basic faults and no outages.

use std::path::Path;
use std::{fmt, io};

use serde::{Deserialize, Serialize};

use super::{RunReport, RunVerdict, SeriesReport};
use crate::chaos::plan::{Fault, FaultKind};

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

/// Records a series in a folder. Several runners may do so at once.
///
/// # Errors
/// Fails if a file cannot be read or written, or if `runs.jsonl` is malformed.
pub fn add(folder: &Path, series: &SeriesRecord) -> io::Result<()> {
    let SeriesRecord { commit, command, runs } = series.clone();
    let runs = runs.iter().map(RunRecord::report).collect();
    super::append(folder, &SeriesReport { commit, command, runs, lived_in_nodes: None })
}

impl RunRecord {
    /// Returns the record of a run that has not been judged yet.
    pub fn new(faults: &[FaultKind]) -> Self {
        let RunReport { operations, unknown, bit_flips, verdict, .. } = RunReport::new(&[]);
        Self { faults: faults.to_vec(), operations, unknown, bit_flips, verdict }
    }

    fn report(&self) -> RunReport {
        let Self { faults, operations, unknown, bit_flips, verdict } = self.clone();
        let faults = faults.into_iter().map(Fault::Basic).collect();
        RunReport { faults, operations, unknown, bit_flips, verdict, outages: None, lived_in: None }
    }
}

impl fmt::Display for RunRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.report(), f)
    }
}
