//! Turns the times of the study of a slow network into round trips, and judges its aims.

use std::time::Duration;

use serde_json::json;

use super::requests::TimedKind;
use super::{BinaryTimes, KindTimes, ROLES};
use crate::study::{RatioPlot, Study, StudyTable, verdict};

/// Builds the tables. The last of the binaries is the one that is judged.
pub(super) fn study(delay: Duration, kinds: &[TimedKind], binaries: &[BinaryTimes]) -> Study {
    let names: Vec<_> = binaries.iter().map(|binary| binary.name.as_str()).collect();
    let setting = StudyTable {
        title: "Setting",
        legend: "With two programs, each cell below has the figure of the first → the second.",
        header: vec!["programs", "added to each round trip"],
        lines: vec![vec![names.join(" → "), format!("{} ms", delay.as_millis())]],
    };
    let mut alone = StudyTable {
        title: "One client",
        legend: "Round trips in a row, by the role of the client's node in the file's group, and \
                 syncs in a row.\nAims are judged after rounding.",
        header: vec!["request", "leader", "follower", "no replica", "aim", "", "syncs"],
        lines: Vec::new(),
    };
    let mut overlapping = StudyTable {
        title: "Four clients on each node",
        legend: "Round trips, including the wait for other requests. The aim allows one more.",
        header: alone.header[..6].to_vec(),
        lines: Vec::new(),
    };
    let waits = |delayed: f64, undelayed: f64| (delayed - undelayed).max(0.0) / delay.as_secs_f64();
    let mut groups = Vec::new();
    for (place, kind) in kinds.iter().enumerate() {
        let times = || binaries.iter().map(|binary| &binary.kinds[place]);
        let trips = |delayed: fn(&KindTimes) -> &[f64]| -> Vec<Vec<f64>> {
            let of = |role| times().map(move |it| waits(delayed(it)[role], it.undelayed[role]));
            (0..ROLES.len()).map(|role| of(role).collect()).collect()
        };
        let syncs: Vec<f64> = times().map(|it| waits(it.slow_syncs, it.undelayed[0])).collect();
        alone.lines.push([line(kind, &trips(|it| &it.alone), 0), vec![cell(&syncs)]].concat());
        let at_leader = times().next_back().map(|it| waits(it.alone[0], it.undelayed[0]));
        groups.push((kind.name.to_owned(), Vec::from_iter(at_leader)));
        overlapping.lines.push(line(kind, &trips(|it| &it.overlapping), 1));
    }
    Study {
        name: "Delay",
        tables: vec![setting, alone, overlapping],
        plot: RatioPlot {
            title: "Round trips of one client at the leader",
            series: Vec::new(),
            groups,
        },
        figures: json!({"delay_seconds": delay.as_secs_f64(), "binaries": binaries}),
        failures: Vec::new(),
    }
}

fn cell(figures: &[f64]) -> String {
    figures.iter().map(|figure| format!("{figure:.1}")).collect::<Vec<_>>().join(" → ")
}

/// Returns the line of a kind, given the round trips by role and then by binary.
fn line(kind: &TimedKind, trips: &[Vec<f64>], allowed_more: u8) -> Vec<String> {
    let judged = kind.aims.map(|aims| {
        let aims = aims.map(|aim| aim + allowed_more);
        let newest = trips.iter().filter_map(|binaries| binaries.last());
        let is_met = newest.zip(aims).all(|(trips, aim)| trips.round() <= f64::from(aim));
        [aims.map(|aim| aim.to_string()).join(", "), verdict(is_met).to_owned()]
    });
    let cells = trips.iter().map(|binaries| cell(binaries));
    [kind.name.to_owned()].into_iter().chain(cells).chain(judged.unwrap_or_default()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delay::KINDS;

    #[test]
    fn the_undelayed_time_is_subtracted_and_the_last_binary_is_judged() {
        let binary = |follower| BinaryTimes {
            name: String::new(),
            kinds: vec![KindTimes {
                kind: "",
                alone: vec![3.0, follower, 5.0],
                overlapping: vec![5.0, 5.0, 9.0],
                undelayed: vec![1.0; 3],
                slow_syncs: 0.9,
            }],
        };
        let tables = study(Duration::from_secs(2), &KINDS[..1], &[binary(7.0), binary(3.4)]).tables;
        let expected = ["1.0 → 1.0", "3.0 → 1.2", "2.0 → 2.0", "1, 1, 2", "met", "0.0 → 0.0"];
        assert_eq!(tables[1].lines[0][1..], expected);
        assert_eq!(tables[2].lines[0][4..], ["2, 2, 3", "MISSED"]);
    }
}
