//! Turns the figures of the scaling study into tables, and judges its aims.

use serde_json::json;

use super::{LoadPair, ScaleFigures};
use crate::row::Unit;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::amount;
use crate::workload::as_f64;

const MIXED: &str = "PUTs and GETs";
const GETS: &str = "GETs";

pub(super) fn study(figures: &ScaleFigures) -> Study {
    let groups = figures
        .shapes
        .iter()
        .map(|found| (found.shape.name.to_owned(), vec![gain(&found.mixed), gain(&found.gets)]));
    Study {
        name: "Scaling",
        tables: vec![aims(figures), loads(figures), idle(figures), footprint(figures)],
        plot: RatioPlot {
            title: "Projected capacity, as a multiple of three unspread nodes",
            series: vec![MIXED, GETS],
            groups: groups.collect(),
        },
        figures: json!(figures),
        failures: Vec::new(),
    }
}

fn gain(pair: &LoadPair) -> f64 {
    pair.spread.capacity() / pair.base.capacity()
}

fn at_least(what: String, found: f64, aim: f64) -> Vec<String> {
    vec![what, format!("{found:.2}"), format!("≥ {aim}"), verdict(found >= aim).to_owned()]
}

fn at_most(what: String, found: f64, aim: f64) -> Vec<String> {
    vec![what, format!("{found:.1}"), format!("≤ {aim}"), verdict(found <= aim).to_owned()]
}

fn aims(figures: &ScaleFigures) -> StudyTable {
    let mut lines = Vec::new();
    for found in &figures.shapes {
        let name = found.shape.name;
        for (load, pair, aim) in [(MIXED, &found.mixed, 1.5), (GETS, &found.gets, 2.5)] {
            let rate = pair.spread.rate() / pair.base.rate();
            lines.extend(match found.shape.nodes {
                3 => Some(at_least(format!("{name}: rate, {load}"), rate, 0.85)),
                12 => Some(at_least(format!("{name}: projection, {load}"), gain(pair), aim)),
                _between => None,
            });
        }
        if found.shape.nodes == 12 {
            let (work, index) = (found.mixed.spread.busiest_share(), found.index_share);
            lines.push(at_most(format!("{name}: % of work on one node"), 100.0 * work, 14.0));
            lines.push(at_most(format!("{name}: % of index on one node"), 100.0 * index, 30.0));
        }
    }
    if let Some(cost) = figures.idle.last() {
        lines.push(at_most("idle: % of a core".to_owned(), cost.core_percent, 5.0));
        lines.push(at_most("idle: MiB".to_owned(), as_f64(cost.resident_bytes >> 20), 256.0));
    }
    StudyTable {
        title: "Aims",
        legend: "Rates and projections are multiples of those of three unspread nodes.",
        header: vec!["figure", "result", "aim", ""],
        lines,
    }
}

fn loads(figures: &ScaleFigures) -> StudyTable {
    let mut lines = Vec::new();
    for found in &figures.shapes {
        for (load, pair) in [(MIXED, &found.mixed), (GETS, &found.gets)] {
            lines.push(vec![
                format!("{}, {load}", found.shape.name),
                found.groups.to_string(),
                amount(pair.spread.rate(), Unit::Requests),
                format!("{:.0}", 1e6 / pair.spread.capacity()),
                format!("{:.0} %", 100.0 * pair.spread.busiest_share()),
                amount(pair.spread.capacity(), Unit::Requests),
                amount(pair.base.capacity(), Unit::Requests),
                format!("{:.2}", gain(pair)),
            ]);
        }
    }
    StudyTable {
        title: "Under load",
        legend: "`µs` is the busiest node's processor time per request of the whole cluster, and \
                 `share` its\npart of all nodes' time. `projected` is the rate at which it would \
                 fill one core of its own.\n`base` is that projection for three unspread nodes, in \
                 alternating rounds.",
        header: vec!["cluster", "groups", "rate", "µs", "share", "projected", "base", "ratio"],
        lines,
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
