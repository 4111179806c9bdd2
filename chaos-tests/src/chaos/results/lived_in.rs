//! The part of the results page about lived-in clusters.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{RunReport, SeriesReport, row, seconds};
use crate::chaos::plan::Fault;

const HEAD: &str = "\
## Lived-in clusters

These runs are not counted above. The fill of the fullest disk and the size of the state are the
least with which a run began. A recovery lasts from the beginning of the fault until full
redundancy, while the writes go on.

| nodes | fault | runs | operations | unknown outcomes | passed | invalid | failed \
| fill | state | longest outage | longest recovery |
|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|
";

/// The further figures of a run on a lived-in cluster.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LivedInFigures {
    /// The fill of the fullest device's disk before the run.
    pub(crate) full_percent: u64,
    /// The size of the largest state before the run.
    pub(crate) state_mib: u64,
    /// The time from the beginning of the faults until full redundancy, if that was regained.
    pub(crate) recovery_ms: Option<u32>,
}

/// Returns the section, which is empty if no such run is recorded.
pub(super) fn section(all: &[SeriesReport]) -> String {
    let mut groups: BTreeMap<(usize, Fault), Vec<&RunReport>> = BTreeMap::new();
    for series in all {
        let Some(nodes) = series.lived_in_nodes else { continue };
        for run in &series.runs {
            for fault in &run.faults {
                groups.entry((nodes, *fault)).or_default().push(run);
            }
        }
    }
    let mut rows = String::new();
    for ((nodes, fault), runs) in &groups {
        let figures = runs.iter().filter_map(|run| run.lived_in);
        let outages = runs.iter().filter_map(|run| run.outages);
        let cells = [
            figures.clone().map(|run| run.full_percent).min().map(|fill| format!("{fill} %")),
            figures.clone().map(|run| run.state_mib).min().map(|size| format!("{size} MiB")),
            outages.map(|run| run.alone_ms.max(run.after_kill_ms.unwrap_or(0))).max().map(seconds),
            figures.filter_map(|run| run.recovery_ms).max().map(seconds),
        ];
        let cells = cells.map(Option::unwrap_or_default).join(" | ");
        rows += &format!("| {nodes} {} {cells} |\n", row(fault, runs).trim_end());
    }
    if rows.is_empty() { rows } else { format!("{HEAD}{rows}\n") }
}

impl fmt::Display for LivedInFigures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} % full, state {} MiB", self.full_percent, self.state_mib)?;
        self.recovery_ms.map_or(Ok(()), |time| write!(f, ", recovery {}", seconds(time)))
    }
}
