//! Turns the rates of Skep and its rivals into ratios, and judges the aims.

use serde_json::json;

use super::stores::Rival;
use super::{AIMS, Duel};
use crate::measure::Summary;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::rate_with_spread;

/// Skep's rate in one row as a multiple of each rival's.
struct RowRatios {
    row: &'static str,
    aim: Option<f64>,
    ratios: Vec<f64>,
}

pub(super) fn study(duels: &[Duel], versions: &[String], failures: Vec<String>) -> Study {
    let native = ratios(duels, |duel| &duel.skep);
    Study {
        name: "Rivals",
        tables: vec![
            judged("Skep through WebDAV and REST, the rivals through S3", &native),
            judged("S3 on both sides", &ratios(duels, |duel| &duel.skep_s3)),
            promises(versions),
            rates(duels),
        ],
        plot: RatioPlot {
            title: "Skep's rate (WebDAV, REST) as a multiple of each rival's (S3). Log scale; \
                    left of the line, Skep loses.",
            series: Rival::ALL.map(Rival::name).to_vec(),
            groups: native.into_iter().map(|found| (found.row.to_owned(), found.ratios)).collect(),
        },
        figures: json!(duels),
        failures,
    }
}

fn ratios(duels: &[Duel], ours: fn(&Duel) -> &Summary) -> Vec<RowRatios> {
    let rows = AIMS.into_iter().map(|aim| {
        let duels = duels.iter().filter(|duel| duel.row == aim.row);
        let ratios = duels.map(|duel| ours(duel).rate / duel.theirs.rate).collect();
        RowRatios { row: aim.title, aim: aim.ratio, ratios }
    });
    // An aim can be judged only against all rivals.
    rows.filter(|found| found.ratios.len() == Rival::ALL.len()).collect()
}

fn judged(title: &'static str, rows: &[RowRatios]) -> StudyTable {
    let line = |RowRatios { row, aim, ratios }: &RowRatios| {
        let mut line = vec![(*row).to_owned()];
        line.extend(ratios.iter().map(|ratio| format!("{ratio:.2}")));
        let judged = |aim| format!("≥ {aim} {}", verdict(ratios.iter().all(|it| *it >= aim)));
        line.push(aim.map(judged).unwrap_or_default());
        line
    };
    StudyTable {
        title,
        legend: "Skep's rate as a multiple of each rival's. Below 1, Skep loses.",
        header: ["row"].into_iter().chain(Rival::ALL.map(Rival::name)).chain(["aim"]).collect(),
        lines: rows.iter().map(line).collect(),
    }
}

fn promises(versions: &[String]) -> StudyTable {
    let mut lines = vec![["Skep", "2+1", "yes", "yes"].map(str::to_owned).to_vec()];
    for (rival, version) in Rival::ALL.into_iter().zip(versions) {
        let name = format!("{} {version}", rival.name());
        lines.push([name].into_iter().chain(rival.promises().map(str::to_owned)).collect());
    }
    StudyTable {
        title: "What each store does",
        legend: "Whether a store, as it is set up here, syncs a write before it answers, and \
                 encrypts the traffic\nbetween its nodes. Clients use plain HTTP. In the rows \
                 with TLS, all stores encrypt every hop,\nexcept that Garage cannot serve TLS \
                 to clients.",
        header: vec!["store", "redundancy", "syncs", "encrypts"],
        lines,
    }
}

fn rates(duels: &[Duel]) -> StudyTable {
    let line = |duel: &Duel| {
        let rates = [&duel.theirs, &duel.skep, &duel.skep_s3]
            .map(|summary| rate_with_spread(summary, duel.unit));
        [duel.row.clone(), duel.rival.name().to_owned()].into_iter().chain(rates).collect()
    };
    StudyTable {
        title: "Rates",
        legend: "The median of the rounds, and half their range. These hold for this machine only.",
        header: vec!["row", "rival", "its rate", "Skep", "Skep through S3"],
        lines: duels.iter().map(line).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::{RowRatios, judged};

    #[test]
    fn an_aim_is_met_only_against_the_best_rival() {
        let row = |lowest| RowRatios { row: "r", aim: Some(1.3), ratios: vec![3.0, lowest, 2.0] };
        let lines = judged("", &[row(1.3), row(1.2)]).lines;
        assert_eq!([&lines[0][4], &lines[1][4]], ["≥ 1.3 met", "≥ 1.3 MISSED"]);
    }
}
