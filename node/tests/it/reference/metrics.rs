//! The reference of metrics, from the descriptions that a node registers.
//!
//! Labels come from the calls that record each metric. A test in `chaos-tests` compares the page
//! with the output of a running cluster.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use regex::Regex;

use super::{check, code_list, sources, table};

#[test]
fn the_page_is_current() {
    let descriptions = Descriptions::default();
    metrics::with_local_recorder(&descriptions, || {
        skep::telemetry::Metrics::begin();
        skep::telemetry::describe_all();
    });
    let (described, labels) = (descriptions.0.into_inner(), labels_by_metric());
    assert_eq!(
        Vec::from_iter(described.keys()),
        Vec::from_iter(labels.keys()),
        "each metric has a description and a constant"
    );
    let rows = described.into_iter().map(|(name, [kind, unit, help])| {
        [format!("`{name}`"), kind, unit, code_list(&labels[&name]), help]
    });
    let top = check("metrics", &table(["Metric", "Type", "Unit", "Labels", "Meaning"], rows));
    for label in labels.values().flatten() {
        assert!(top.contains(&format!("| `{label}` |")), "explain the label `{label}` in the page");
    }
}

/// Finds the calls that name each metric's constant. If there are none, the metric is recorded
/// through a variable, in the file that defines it.
fn labels_by_metric() -> BTreeMap<String, BTreeSet<String>> {
    let head = Regex::new(r"(?-u:\b)(?:counter|gauge|histogram)!\(").unwrap();
    let call = Regex::new(r"^\s*(?:\w+::)*(\w+)([^;!]*)").unwrap();
    let label = Regex::new(r#", *(?:\n *)?("\w+"|[A-Z_]{2,}) =>"#).unwrap();
    let files = sources::all();
    let calls: Vec<_> = files
        .iter()
        .flat_map(|file| head.split(&file.text).skip(1).map(move |rest| (file, rest)))
        .filter_map(|(file, rest)| Some((file, call.captures(rest)?)))
        .collect();
    let mut labels = BTreeMap::new();
    let signs = ["fn describe()", "counter!("];
    for home in files.iter().filter(|file| signs.iter().any(|sign| file.text.contains(sign))) {
        let constants = home.constants();
        let text_of = |word: &str| {
            let constant = constants.iter().find(|constant| constant.name == word);
            constant.map_or(word, |constant| &constant.expression).replace('"', "")
        };
        for metric in constants.iter().filter(|item| item.expression.starts_with("\"skep_")) {
            let mut own: Vec<_> = calls
                .iter()
                .filter(|(file, call)| file.package() == home.package() && call[1] == metric.name)
                .collect();
            if own.is_empty() {
                own.extend(calls.iter().filter(|(file, call)| {
                    file.path == home.path && call[1].starts_with(char::is_lowercase)
                }));
            }
            let found = own.iter().flat_map(|(_file, call)| label.captures_iter(&call[2]));
            labels.insert(text_of(&metric.name), found.map(|found| text_of(&found[1])).collect());
        }
    }
    labels
}

/// A recorder that keeps the type, the unit and the help text of each metric.
#[derive(Default)]
struct Descriptions(RefCell<BTreeMap<String, [String; 3]>>);

impl Descriptions {
    fn add(&self, kind: &str, name: &KeyName, help: &str) {
        let name = name.as_str();
        let unit = name.split('_').find(|word| ["bytes", "seconds"].contains(word));
        // The exporter has buckets only for these units, and for sizes.
        let has_buckets = unit.is_some() || name.ends_with("_size");
        let kind = if kind == "histogram" && !has_buckets { "summary" } else { kind };
        let help = format!("{}{}.", help[..1].to_uppercase(), help[1..].trim_end_matches('.'));
        let row = [kind.to_owned(), unit.unwrap_or_default().to_owned(), help];
        self.0.borrow_mut().insert(name.to_owned(), row);
    }
}

impl Recorder for Descriptions {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add("counter", &name, &help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add("gauge", &name, &help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add("histogram", &name, &help);
    }

    fn register_counter(&self, _: &Key, _: &Metadata<'_>) -> Counter {
        Counter::noop()
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
