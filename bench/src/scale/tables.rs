//! Turns the figures of the scaling study into tables, and judges its aims.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::ScaleFigures;
use super::catalog::{INDEX_AIM, LOADS, MOVED_AIM, RATE_AIMS, SEND_AIMS, SHAPES};
use super::load::{COUNTS, LoadPair, LoadRates, SENDS, mean};
use crate::row::Unit;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::{amount, thousands};
use crate::workload::as_f64;

pub(super) const NAME: &str = "Scaling";

pub(super) fn study(figures: &ScaleFigures, failures: Vec<String>) -> Study {
    let tables = [aims, rates, uses, counts, idle, footprint, origins];
    Study {
        name: NAME,
        tables: tables.iter().map(|table| table(figures)).collect(),
        plot: plot(figures),
        figures: json!(figures),
        failures,
    }
}

fn plot(figures: &ScaleFigures) -> RatioPlot {
    let series = vec!["Skep, 2+1", "Skep, 8+3", "MinIO", "Garage"];
    let groups = LOADS.iter().filter_map(|load| {
        let pairs = SHAPES[..series.len()].iter().map(|shape| figures.loads.get(&shape.row(load)));
        let gains: Vec<f64> = pairs.map(|pair| pair.map_or(f64::NAN, LoadPair::gain)).collect();
        gains.iter().any(|gain| !gain.is_nan()).then(|| (load.name(), gains))
    });
    let groups = groups.collect();
    RatioPlot {
        title: "The rate of twelve nodes as a multiple of three. Log scale.",
        series,
        groups,
    }
}

/// Returns a line for each measured row, in the order of the catalogue.
fn lines(figures: &ScaleFigures, cells: impl Fn(&LoadPair) -> Vec<String>) -> Vec<Vec<String>> {
    let line = |row: String| {
        let cells = cells(figures.loads.get(&row)?);
        cells.iter().any(|cell| !cell.is_empty()).then(|| [vec![row], cells].concat())
    };
    super::row_names(true).into_iter().filter_map(line).collect()
}

/// Shows a figure of the three nodes, and then that of the row's cluster.
fn both(pair: &LoadPair, figure: impl Fn(&LoadRates) -> String) -> String {
    format!("{} → {}", figure(&pair.base), figure(&pair.scaled))
}

fn percent(part: f64) -> String {
    format!("{:.0}", 100.0 * part)
}

fn busiest(found: &LoadRates) -> f64 {
    found.uses.iter().copied().fold(0.0, f64::max)
}

fn at_least(what: String, found: f64, aim: f64) -> Vec<String> {
    vec![what, format!("{found:.2}"), format!("≥ {aim}"), verdict(found >= aim).to_owned()]
}

fn at_most(what: String, found: f64, aim: f64) -> Vec<String> {
    vec![what, format!("{found:.2}"), format!("≤ {aim}"), verdict(found <= aim).to_owned()]
}

fn aims(figures: &ScaleFigures) -> StudyTable {
    let mut lines = Vec::new();
    for (row, aim) in RATE_AIMS {
        let gain = figures.loads.get(row).map(LoadPair::gain);
        lines.extend(gain.map(|gain| at_least(format!("{row}: rate"), gain, aim)));
    }
    let gains = [MOVED_AIM.row, MOVED_AIM.base].map(|row| figures.loads.get(row));
    if let [Some(moved), Some(base)] = gains {
        let what = format!("{}: part of 12n's rate", MOVED_AIM.row);
        lines.push(at_least(what, moved.gain() / base.gain(), MOVED_AIM.share));
    }
    for (row, aim) in SEND_AIMS {
        let sends = figures.loads.get(row).and_then(|pair| pair.scaled.counts.get(SENDS));
        lines.extend(sends.map(|sends| at_most(format!("{row}: sends per request"), *sends, aim)));
    }
    let (row, aim) = INDEX_AIM;
    if let Some(share) = figures.loads.get(row).and_then(|pair| pair.index_share) {
        lines.push(at_most(format!("{row}: % of index on one node"), 100.0 * share, aim));
    }
    if let Some(cost) = figures.idle.last() {
        lines.push(at_most("idle: % of a core".to_owned(), cost.core_percent, 5.0));
        lines.push(at_most("idle: MiB".to_owned(), as_f64(cost.resident_bytes >> 20), 256.0));
    }
    StudyTable {
        title: "Aims",
        legend: "Rates are multiples of those of three unspread nodes.",
        header: vec!["figure", "result", "aim", ""],
        lines,
    }
}

fn rates(figures: &ScaleFigures) -> StudyTable {
    let cells = |pair: &LoadPair| {
        let gains = pair.scaled.rates.iter().zip(&pair.base.rates).map(|(ours, base)| ours / base);
        let least = gains.clone().fold(f64::INFINITY, f64::min);
        vec![
            format!("{:.2}", pair.gain()),
            format!("{least:.2} to {:.2}", gains.fold(0.0, f64::max)),
            both(pair, |found| thousands(mean(&found.rates))),
            both(pair, |found| format!("{:.1}", found.median_ms)),
        ]
    };
    StudyTable {
        title: "Rates",
        legend: "Three nodes → the row's cluster, by the slowed clock, on which each node has one \
                 core.",
        header: vec!["row", "ratio", "in single rounds", "requests per second", "median ms"],
        lines: lines(figures, cells),
    }
}

fn uses(figures: &ScaleFigures) -> StudyTable {
    let cells = |pair: &LoadPair| {
        vec![
            both(pair, |found| percent(mean(&found.uses))),
            both(pair, |found| percent(busiest(found))),
            percent(pair.generator_use),
            both(pair, |found| format!("{:.1}", 100.0 * found.refused)),
        ]
    };
    StudyTable {
        title: "Saturation",
        legend: "In percent: what the nodes used of their shares, what the clients used of a real \
                 core, and the\nrequests that got 503 and are in no rate. If the clients are near \
                 100, they limit the rates.",
        header: vec!["row", "mean node", "busiest node", "clients", "refused"],
        lines: lines(figures, cells),
    }
}

fn counts(figures: &ScaleFigures) -> StudyTable {
    let names = || [SENDS].into_iter().chain(COUNTS.map(|(name, _metrics)| name));
    let cell = |pair: &LoadPair, name: &str| {
        let count = |found: &LoadRates| format!("{:.2}", found.counts.get(name).unwrap_or(&0.0));
        if pair.scaled.counts.contains_key(name) { both(pair, count) } else { String::new() }
    };
    StudyTable {
        title: "Counts per request",
        legend: "Summed over the nodes: writes to peers' sockets, calls to peers, calls that \
                 forward commands to a\nleader, applied log entries, syncs of logs and devices, \
                 and downloads that are audited.",
        header: ["row"].into_iter().chain(names()).collect(),
        lines: lines(figures, |pair| names().map(|name| cell(pair, name)).collect()),
    }
}

fn origins(figures: &ScaleFigures) -> StudyTable {
    let mut runs = BTreeMap::<&str, BTreeSet<&str>>::new();
    for (row, origin) in &figures.origins {
        // A cluster stands for its rows if they are all of one run.
        let cluster = row.split_inclusive('/').next().unwrap_or(row);
        let mut siblings = figures.origins.iter().filter(|(other, _)| other.starts_with(cluster));
        let name = if siblings.all(|(_row, other)| other == origin) { cluster } else { row };
        runs.entry(origin).or_default().insert(name.trim_end_matches('/'));
    }
    let lines =
        runs.into_iter().map(|(run, rows)| vec![Vec::from_iter(rows).join(", "), run.to_owned()]);
    StudyTable {
        title: "Runs",
        legend: "A run replaces only the rows that it measures.",
        header: vec!["rows", "commit, time and machine"],
        lines: lines.collect(),
    }
}

fn idle(figures: &ScaleFigures) -> StudyTable {
    let lines = figures.idle.iter().map(|cost| {
        vec![
            cost.groups.to_string(),
            cost.sockets.to_string(),
            format!("{:.1}", cost.core_percent),
            amount(as_f64(cost.resident_bytes), Unit::Memory),
        ]
    });
    StudyTable {
        title: "Idle",
        legend: "The highest use of three nodes. Each has every group, and one has all sockets.",
        header: vec!["groups", "sockets", "% of a core", "memory"],
        lines: lines.collect(),
    }
}

fn footprint(figures: &ScaleFigures) -> StudyTable {
    let items = figures.footprint.iter().flat_map(|found| {
        [
            ("metadata of a user with a session, a home and two folders", found.metadata_per_user),
            ("metadata of a file with one version and one chunk", found.metadata_per_file),
            ("search index of a file without text", found.index_per_file),
        ]
    });
    StudyTable {
        title: "Footprint",
        legend: "The growth of one replica, audit lines included, or of one copy of the index.",
        header: vec!["item", "bytes"],
        lines: items.map(|(item, bytes)| vec![item.to_owned(), format!("{bytes:.0}")]).collect(),
    }
}
