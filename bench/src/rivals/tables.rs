//! Turns the rates of Skep and its rivals into ratios, and judges the aims.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::stores::Rival;
use super::{AIMS, Duel, RivalAim};
use crate::measure::Summary;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::rate_with_spread;

pub(super) const NAME: &str = "Rivals";

pub(super) fn study(duels: &[Duel], versions: &[String], failures: Vec<String>) -> Study {
    let group = |aim: &RivalAim| {
        let own = of_row(duels, aim);
        let ratios = own.iter().map(|duel| duel.skep.rate / duel.theirs.rate).collect();
        (own.len() == Rival::ALL.len()).then(|| (aim.title.to_owned(), ratios))
    };
    Study {
        name: NAME,
        tables: vec![judged(duels), promises(versions), rates(duels), origins(duels)],
        plot: RatioPlot {
            title: "Skep's rate (WebDAV, REST) as a multiple of each rival's (S3). Log scale; \
                    left of the line, Skep loses.",
            series: Rival::ALL.map(Rival::name).to_vec(),
            groups: AIMS.iter().filter_map(group).collect(),
        },
        figures: json!(duels),
        failures,
    }
}

/// Returns the duels of one row, in the order of the rivals.
fn of_row<'a>(duels: &'a [Duel], aim: &RivalAim) -> Vec<&'a Duel> {
    let find = |rival: Rival| duels.iter().find(|duel| duel.row == aim.row && duel.rival == rival);
    Rival::ALL.into_iter().filter_map(find).collect()
}

fn judged(duels: &[Duel]) -> StudyTable {
    let line = |aim: &RivalAim| {
        // An aim can be judged only against all rivals.
        let own: [&Duel; 3] = of_row(duels, aim).try_into().ok()?;
        let lowest = |ours: fn(&Duel) -> &Summary| {
            let ratios = own.iter().map(|duel| (ours(duel).rate / duel.theirs.rate, duel.rival));
            ratios.min_by(|a, b| a.0.total_cmp(&b.0))
        };
        let native = lowest(|duel| &duel.skep)?;
        let s3 = lowest(|duel| &duel.skep_s3)?;
        let (least, best) = if native.0 < s3.0 { native } else { s3 };
        Some(vec![
            aim.title.to_owned(),
            format!("{:.2}", native.0),
            format!("{:.2}", s3.0),
            best.name().to_owned(),
            aim.ratio.map(|aim| format!("≥ {aim} {}", verdict(least >= aim))).unwrap_or_default(),
        ])
    };
    StudyTable {
        title: "Skep ÷ the best rival",
        legend: "The rivals speak S3. Below 1, Skep loses. An aim must hold in both columns.",
        header: vec!["row", "WebDAV, REST", "S3", "best rival", "aim"],
        lines: AIMS.iter().filter_map(line).collect(),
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
                 with TLS, all stores encrypt every hop,\nand Garage has nginx in front of \
                 each node.",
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
        title: "Rates beside each rival",
        legend: "The median of the rounds, and half their range. These hold for this machine only.",
        header: vec!["row", "rival", "its rate", "Skep", "Skep through S3"],
        lines: AIMS.iter().flat_map(|aim| of_row(duels, aim)).map(line).collect(),
    }
}

fn origins(duels: &[Duel]) -> StudyTable {
    let mut runs = BTreeMap::<&str, BTreeSet<&str>>::new();
    for duel in duels {
        runs.entry(&duel.origin).or_default().insert(&duel.row);
    }
    let lines =
        runs.into_iter().map(|(run, rows)| vec![Vec::from_iter(rows).join(", "), run.to_owned()]);
    StudyTable {
        title: "Runs beside the rivals",
        legend: "A run replaces only the rows that it measures.",
        header: vec!["rows", "commit, time and machine"],
        lines: lines.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::{Duel, Rival, judged};
    use crate::results::tests::summary;
    use crate::row::Unit;

    #[test]
    fn an_aim_is_met_only_against_the_best_rival_and_through_both_protocols() {
        let duels = |through_s3| {
            Rival::ALL.map(|rival| Duel {
                row: "3n/stat/c64".to_owned(),
                unit: Unit::Requests,
                rival,
                skep: summary(200.0),
                skep_s3: summary(through_s3),
                theirs: summary(if rival == Rival::Seaweedfs { 100.0 } else { 50.0 }),
                origin: String::new(),
            })
        };
        let met = ["stat", "2.00", "1.80", "SeaweedFS", "≥ 1.7 met"];
        assert_eq!(judged(&duels(180.0)).lines, [met]);
        assert_eq!(judged(&duels(160.0)).lines[0][4], "≥ 1.7 MISSED");
        assert!(judged(&duels(180.0)[..2]).lines.is_empty());
    }
}
