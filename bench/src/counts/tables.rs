//! Shows the counts, and compares them with those of another binary.

use serde_json::json;

use super::{CountsByRow, WorkCounts};
use crate::study::{RatioPlot, Study, StudyTable};
use crate::table::thousands;

/// Returns the findings. `before` is empty if no other binary was counted.
pub(super) fn study(now: &CountsByRow, before: &CountsByRow, before_name: &str) -> Study {
    let pair = |counts: &WorkCounts| [counts.instructions, counts.allocations];
    let (mut lines, mut compared, mut groups) = (Vec::new(), Vec::new(), Vec::new());
    for (&row, new) in now {
        let [instructions, allocations] = pair(new).map(thousands);
        lines.push(vec![row.to_owned(), instructions, allocations]);
        let Some(old) = before.get(row) else { continue };
        let ratios = [new.instructions / old.instructions, new.allocations / old.allocations];
        let mut line = vec![row.to_owned(), before_name.to_owned()];
        for (count, ratio) in pair(old).into_iter().zip(ratios) {
            line.extend([thousands(count), format!("{:+.0} %", 100.0 * (ratio - 1.0))]);
        }
        compared.push(line);
        groups.push((row.to_owned(), ratios.to_vec()));
    }
    let own = StudyTable {
        title: "Work per request",
        legend: "One node, all its threads, without the kernel. `c16` means 16 requests at once.",
        header: vec!["row", "instructions", "allocations"],
        lines,
    };
    let other = StudyTable {
        title: "Compared with another build",
        legend: "The other build's counts, and the change from them to those above.",
        header: vec!["row", "build", "instructions", "change", "allocations", "change"],
        lines: compared,
    };
    Study {
        name: "Counts",
        tables: vec![own, other],
        plot: RatioPlot {
            title: "Work per request as a multiple of the other build's. Less is better.",
            series: vec!["instructions", "allocations"],
            groups,
        },
        figures: json!({"skep": now, "before": before}),
        failures: Vec::new(),
    }
}
