//! Judges the costs at both sizes, and turns them into tables and a plot.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::site::SiteFilling;
use crate::measure::median;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::thousands;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum CostUnit {
    Seconds,
    CpuSeconds,
    Bytes,
    Count,
}

impl CostUnit {
    fn show(self, value: f64) -> String {
        match self {
            Self::Seconds if value < 1.0 => format!("{:.2} ms", value * 1e3),
            Self::Seconds => format!("{value:.2} s"),
            Self::CpuSeconds if value < 1e-3 => format!("{:.0} µs CPU", value * 1e6),
            Self::CpuSeconds => format!("{} CPU", Self::Seconds.show(value)),
            Self::Bytes => format!("{:.0} MiB", value / 1_048_576.0),
            Self::Count => thousands(value),
        }
    }
}

/// The cost of one kind of work, in each round at both sizes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SizeCost {
    pub(super) work: String,
    pub(super) unit: CostUnit,
    pub(super) ratio_max: f64,
    pub(super) smaller: Vec<f64>,
    pub(super) larger: Vec<f64>,
}

impl SizeCost {
    fn ratio(&self) -> f64 {
        // Work that has vanished at both sizes has the ratio 1.
        let least = if self.unit == CostUnit::Count { 1.0 } else { 0.0 };
        middle(&self.larger).max(least) / middle(&self.smaller).max(least)
    }

    fn is_met(&self) -> bool {
        self.ratio() <= self.ratio_max
    }

    pub(super) fn line(&self) -> Vec<String> {
        vec![
            self.work.clone(),
            self.unit.show(middle(&self.smaller)),
            self.unit.show(middle(&self.larger)),
            format!("{:.2}", self.ratio()),
            self.ratio_max.to_string(),
            verdict(self.is_met()).to_owned(),
        ]
    }
}

fn middle(rounds: &[f64]) -> f64 {
    let mut sorted = rounds.to_vec();
    sorted.sort_by(f64::total_cmp);
    median(&sorted).expect("every cost has a round")
}

/// Returns the findings. A missed aim is a failure.
pub(super) fn study(
    costs: &[SizeCost],
    fillings: &[SiteFilling],
    mut failures: Vec<String>,
) -> Study {
    let missed = costs.iter().filter(|cost| !cost.is_met()).count();
    if missed > 0 {
        failures.push(format!("aims: {missed} of {} missed", costs.len()));
    }
    let line = |it: &SiteFilling| {
        vec![
            it.label(),
            CostUnit::Seconds.show(it.seconds),
            Vec::from_iter(it.commits.clone()).join(", "),
        ]
    };
    let clusters = StudyTable {
        title: "The clusters",
        legend: "Each has three nodes. It is filled once, so the import may be an earlier run's.",
        header: vec!["size", "filled in", "by commit"],
        lines: fillings.iter().map(line).collect(),
    };
    let title = "The cost at ten times the size ÷ the cost at the size";
    let aims = StudyTable {
        title,
        legend: "CPU is the processor time of all nodes. Requests go to random old files, and come \
                 from a user\nwho has nothing to do with the other people. Sweeps and backups \
                 follow no change.\nThe larger folder of members has a hundred times the size.",
        header: vec!["more of: work", "the size", "ten times", "ratio", "at most", "aim"],
        lines: costs.iter().map(SizeCost::line).collect(),
    };
    let bar = |cost: &SizeCost| {
        let mut ratios = vec![f64::NAN; 2];
        ratios[usize::from(!cost.is_met())] = cost.ratio();
        (format!("{} (≤ {})", cost.work, cost.ratio_max), ratios)
    };
    let groups = costs.iter().filter(|cost| cost.ratio().is_finite()).map(bar).collect();
    let figure = |it: &SizeCost| json!({"cost": it, "ratio": it.ratio(), "met": it.is_met()});
    Study {
        name: "Size",
        tables: vec![clusters, aims],
        plot: RatioPlot { title, series: vec!["aim met", "aim missed"], groups },
        figures: json!({"clusters": fillings, "aims": Vec::from_iter(costs.iter().map(figure))}),
        failures,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::{CostUnit, SizeCost, study};

    pub(in crate::large) fn reads(smaller: &[f64], larger: &[f64]) -> SizeCost {
        SizeCost {
            work: "reads".to_owned(),
            unit: CostUnit::Count,
            ratio_max: 2.0,
            smaller: smaller.to_vec(),
            larger: larger.to_vec(),
        }
    }

    #[test]
    fn medians_decide_an_aim_and_a_miss_fails_the_run() {
        let met = [reads(&[5.0], &[10.0, 90.0, 9.0]), reads(&[0.0], &[0.0])];
        assert!(study(&met, &[], Vec::new()).failures.is_empty());
        let unmeasured = SizeCost { unit: CostUnit::CpuSeconds, ..reads(&[0.0], &[0.0]) };
        let missed = [reads(&[5.0], &[11.0]), reads(&[0.0], &[3.0]), unmeasured];
        assert_eq!(study(&missed, &[], Vec::new()).failures, ["aims: 3 of 3 missed"]);
    }
}
