//! Turns the figures of the scaling study into tables, and judges its aims.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::ScaleFigures;
use super::busy::BusyGroups;
use super::catalog::{COUNT_AIMS, INDEX_AIM, LOADS, RATE_AIMS, SHAPES, SPREAD_AIMS, TWINS_AIM};
use super::load::{COUNTS, LoadPair, LoadRates, SENDS, count, mean};
use crate::row::Unit;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::{amount, thousands};
use crate::workload::as_f64;

pub(super) const NAME: &str = "Scaling";

pub(super) fn study(figures: &ScaleFigures, failures: Vec<String>) -> Study {
    let tables = [aims, rates, uses, counts, layouts, costs, idle, footprint, origins];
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

/// Returns the measured rows in the order of the catalogue, each with those of `--before`.
fn in_order<T>(measured: &BTreeMap<String, T>) -> Vec<(&String, &T)> {
    let names = super::row_names(true);
    let mut rows: Vec<_> = measured.iter().collect();
    rows.sort_by_key(|(row, _)| {
        names.iter().position(|it| row.split(' ').next() == Some(it.as_str()))
    });
    rows
}

/// Returns a line for each measured load that has a figure.
fn lines(figures: &ScaleFigures, cells: impl Fn(&LoadPair) -> Vec<String>) -> Vec<Vec<String>> {
    let lines = in_order(&figures.loads).into_iter().filter_map(|(row, pair)| {
        let cells = cells(pair);
        cells.iter().any(|cell| !cell.is_empty()).then(|| [vec![row.clone()], cells].concat())
    });
    lines.collect()
}

/// Shows a figure of the base, and then that of the row's cluster.
fn both(pair: &LoadPair, figure: impl Fn(&LoadRates) -> String) -> String {
    format!("{} → {}", figure(&pair.base), figure(&pair.scaled))
}

/// Like [`both`], but empty unless both clusters have the figure.
fn both_if_known(pair: &LoadPair, figure: impl Fn(&LoadRates) -> Option<String>) -> String {
    let figures = figure(&pair.base).zip(figure(&pair.scaled));
    figures.map(|(base, scaled)| format!("{base} → {scaled}")).unwrap_or_default()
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
    let (row, aim) = TWINS_AIM;
    if let Some(gain) = figures.loads.get(row).map(LoadPair::gain) {
        let difference = 100.0 * (gain.max(gain.recip()) - 1.0);
        lines.push(at_most(format!("{row}: % of difference"), difference, aim));
    }
    for (row, aim) in SPREAD_AIMS {
        if let Some(busy) = figures.loads.get(row).and_then(|pair| pair.scaled.busy.as_ref()) {
            let spread = count(busy.replicas_most - busy.replicas_least);
            lines.push(at_most(format!("{row}: spread of busy replicas"), spread, aim));
        }
    }
    for (row, name, aim) in COUNT_AIMS {
        let found = figures.loads.get(row).and_then(|pair| pair.scaled.counts.get(name));
        lines.extend(found.map(|found| at_most(format!("{row}: {name} per request"), *found, aim)));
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
            both(pair, |found| thousands(found.cpu_micros())),
        ]
    };
    StudyTable {
        title: "Rates",
        legend: "The base → the row's cluster, by the slowed clock, on which each node has one \
                 core. The base\nhas three nodes, except for `twins` and rows with ÷, where it is \
                 an equal cluster. Processor\ntime is per request, and summed over the nodes.",
        header: vec![
            "row",
            "ratio",
            "in single rounds",
            "requests per second",
            "median ms",
            "processor µs",
        ],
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
        let shown = |found: &LoadRates| format!("{:.2}", found.counts.get(name).unwrap_or(&0.0));
        if pair.scaled.counts.contains_key(name) { both(pair, shown) } else { String::new() }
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

fn layouts(figures: &ScaleFigures) -> StudyTable {
    let cells = |pair: &LoadPair| {
        let busy = |cell: fn(&BusyGroups) -> String| {
            both_if_known(pair, |found| found.busy.as_ref().map(cell))
        };
        vec![
            busy(|it| it.groups.to_string()),
            busy(|it| format!("{} to {}", it.replicas_least, it.replicas_most)),
            busy(|it| it.leaders_most.to_string()),
            busy(|it| it.changed.to_string()),
            both_if_known(pair, |found| found.connections.map(thousands)),
            both_if_known(pair, |found| found.memory_bytes.map(|it| (it >> 20).to_string())),
        ]
    };
    StudyTable {
        title: "Nodes under load",
        legend: "The groups that the load writes to, their replicas on a node, the most that a \
                 node leads, and those\nwhose leader or voters changed meanwhile. Then the mean \
                 node's connections with peers, and the\nlargest node's memory without mapped \
                 files.",
        header: vec!["row", "busy groups", "replicas", "leaders", "changed", "connections", "MiB"],
        lines: lines(figures, cells),
    }
}

fn costs(figures: &ScaleFigures) -> StudyTable {
    let lines = in_order(&figures.costs).into_iter().flat_map(|(row, costs)| {
        costs.iter().map(move |cost| {
            vec![
                row.clone(),
                cost.unit.clone(),
                thousands(cost.work.cpu_micros),
                format!("{:.1}", cost.work.calls),
                format!("{:.1}", cost.work.sends),
                thousands(cost.connections),
                (cost.memory_bytes >> 20).to_string(),
            ]
        })
    });
    StudyTable {
        title: "Costs",
        legend: "What an idle second costs the mean node, and what a request that shares no batch \
                 costs all nodes\ntogether. Then the mean node's connections with peers, and the \
                 largest node's memory.",
        header: vec!["row", "unit", "processor µs", "calls", "sends", "connections", "MiB"],
        lines: lines.collect(),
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
