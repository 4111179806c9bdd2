//! No route, field, command, flag, configuration key, metric or protobuf field of the last release
//! has gone. Each interface is reduced to lines, which must include those recorded for that
//! release, except the intended breaks in `fixtures/breaks.txt`. Stored fields have no exceptions.
//!
//! For `cargo xtask freeze`, the tests also write their lines to `SKEP_RECORD_INTERFACES`. They
//! then describe the binary `SKEP_BIN` and the source in `SKEP_RECORD_SOURCE`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::skep;

use super::release::{Release, newest_level};
use super::{json, workspace};

type Lines = BTreeSet<String>;

const BREAKS: &str = "chaos-tests/fixtures/breaks.txt";
const LISTS: [&str; 5] =
    ["api.txt", "calls.txt", "commands.txt", "configuration.txt", "metrics.txt"];

fn assert_kept(name: &str, current: &Lines) {
    record(name, current);
    let recorded = fs::read_to_string(Release::all().pop().unwrap().fixture(name)).unwrap();
    let breaks = fs::read_to_string(workspace().join(BREAKS)).unwrap();
    let changelog = fs::read_to_string(source().join("CHANGELOG.md")).unwrap();
    let breaks = IntendedBreak::all(&breaks).filter(|intended| intended.list == name);
    let faults = faults(&recorded, current, breaks, &upgrade_steps(&changelog));
    assert!(!recorded.is_empty() && faults.is_empty(), "{name} and {BREAKS}: {faults:#?}");
}

/// A row of [`BREAKS`].
struct IntendedBreak<'a> {
    list: &'a str,
    line: &'a str,
    /// The words with which the changelog names the break.
    words: &'a str,
}

impl<'a> IntendedBreak<'a> {
    fn all(text: &'a str) -> impl Iterator<Item = Self> {
        text.lines().filter(|row| !row.is_empty() && !row.starts_with('#')).map(|row| {
            match row.split(" | ").map(str::trim).collect::<Vec<_>>()[..] {
                [list, line, words] if LISTS.contains(&list) && !words.is_empty() => {
                    Self { list, line, words }
                }
                _ => panic!("malformed row of {BREAKS}: {row}"),
            }
        })
    }
}

/// Returns the newest release's section "Before you upgrade", as one line.
fn upgrade_steps(changelog: &str) -> String {
    let newest = changelog.split("\n## ").nth(1).unwrap();
    let steps = newest.split("\n### ").find_map(|part| part.strip_prefix("Before you upgrade"));
    steps.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}

fn faults<'a>(
    recorded: &str,
    current: &Lines,
    breaks: impl Iterator<Item = IntendedBreak<'a>>,
    steps: &str,
) -> Vec<String> {
    let mut gone: BTreeSet<_> = recorded.lines().filter(|line| !current.contains(*line)).collect();
    let mut faults = Vec::new();
    for IntendedBreak { line, words, .. } in breaks {
        if !gone.remove(line) {
            faults.push(format!("listed, but not gone: {line}"));
        } else if !steps.contains(words) {
            faults.push(format!("not named under \"Before you upgrade\": {words}"));
        }
    }
    faults.extend(gone.iter().map(|line| format!("gone, but not listed: {line}")));
    faults
}

#[test]
fn a_break_must_be_listed_and_gone_and_named_in_the_newest_steps() {
    let steps = upgrade_steps(
        "# Changelog\n## 2\n### Before you upgrade\n- Drop `a\n  b`.\n### Other\n- Use `c`.\n\
         ## 1\n### Before you upgrade\n- Drop `c`.",
    );
    let current = Lines::from(["kept".to_owned()]);
    let found = |breaks: &str| faults("kept\nold\n", &current, IntendedBreak::all(breaks), &steps);
    assert_eq!(found("api.txt | old | `a b`"), [""; 0]);
    assert_eq!(found("# A comment."), ["gone, but not listed: old"]);
    assert_eq!(found("api.txt | old | `c`"), ["not named under \"Before you upgrade\": `c`"]);
    for line in ["kept", "unknown"] {
        let breaks = format!("api.txt | old | `a b`\napi.txt | {line} | `a b`");
        assert_eq!(found(&breaks), [format!("listed, but not gone: {line}")]);
    }
}

fn record(name: &str, current: &Lines) {
    if let Some(folder) = std::env::var_os("SKEP_RECORD_INTERFACES") {
        let text: String = current.iter().map(|line| format!("{line}\n")).collect();
        fs::write(Path::new(&folder).join(name), text).unwrap();
    }
}

fn source() -> PathBuf {
    std::env::var_os("SKEP_RECORD_SOURCE").map_or_else(workspace, PathBuf::from)
}

fn assert_includes(current: &Lines, recorded: &Path) {
    let text = fs::read_to_string(recorded).unwrap();
    let gone: Vec<_> = text.lines().filter(|line| !current.contains(*line)).collect();
    assert!(!text.is_empty() && gone.is_empty(), "gone since {}: {gone:#?}", recorded.display());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_route_or_field_has_gone() {
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(false);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    let (_, text) = cluster.client(0).open("/openapi.json").await.unwrap();
    let (api, mut lines) = (serde_json::from_str::<Value>(&text).unwrap(), Lines::new());
    for (path, methods) in api["paths"].as_object().unwrap() {
        for (method, call) in methods.as_object().unwrap() {
            let route = format!("{} {path}", method.to_uppercase());
            for parameter in call["parameters"].as_array().into_iter().flatten() {
                lines.insert(format!("{route} ?{}", parameter["name"].as_str().unwrap()));
            }
            add_schemas(&format!("{route} takes"), &call["requestBody"], &mut lines);
            add_schemas(&format!("{route} returns"), &call["responses"]["200"], &mut lines);
            lines.insert(route);
        }
    }
    for (name, schema) in api["components"]["schemas"].as_object().unwrap() {
        add_schemas(name, schema, &mut lines);
    }
    assert_kept("api.txt", &lines);
    let upgrade = json(&cluster, 0, "upgrade status").await;
    assert!(upgrade["finished"] == true, "a new cluster has the newest level: {upgrade}");
}

/// Adds a line for each type and enum value of each field below a part of the description.
fn add_schemas(place: &str, part: &Value, lines: &mut Lines) {
    for item in part.as_array().into_iter().flatten() {
        add_schemas(place, item, lines);
    }
    for (key, value) in part.as_object().into_iter().flatten() {
        match (key.as_str(), value) {
            ("properties", Value::Object(fields)) => {
                for (name, field) in fields {
                    add_schemas(&format!("{place}.{name}"), field, lines);
                }
            }
            ("type" | "$ref" | "enum", _) => {
                let all = value.as_array().into_iter().flatten().chain([value]);
                let words = all.filter_map(Value::as_str).filter(|word| *word != "null");
                let words = words.map(|word| word.trim_start_matches("#/components/schemas/"));
                lines.extend(words.map(|word| format!("{place} {word}")));
            }
            ("example" | "examples" | "default", _) => {}
            _ => add_schemas(place, value, lines),
        }
    }
}

#[test]
fn no_command_or_flag_has_gone() {
    let (mut lines, mut waiting) = (Lines::new(), vec!["skep".to_owned()]);
    while let Some(command) = waiting.pop() {
        let words: Vec<_> = command.split(' ').skip(1).chain(["-h"]).collect();
        let help = skep(&words).into_stdout().unwrap();
        let section = |title: &'static str| {
            let blocks = help.split("\n\n").filter_map(|block| block.split_once('\n'));
            let meant = blocks.filter(move |(heading, _)| heading.to_lowercase().ends_with(title));
            meant.flat_map(|(_, rest)| rest.lines()).filter(|line| !line.starts_with("       "))
        };
        let names = section("commands:").filter_map(|line| line.split_whitespace().next());
        waiting.extend(names.map(|name| format!("{command} {name}")));
        for line in
            section("options:").filter(|line| !line.contains("-h, ") && !line.contains("-V, "))
        {
            let flags = line.split_whitespace().take_while(|word| word.starts_with('-'));
            lines.extend(flags.map(|flag| format!("{command} {}", flag.trim_end_matches(','))));
        }
        lines.insert(command);
    }
    assert_kept("commands.txt", &lines);
}

#[test]
fn no_configuration_key_has_gone() {
    let example = skep(&["config", "example"]).into_stdout().unwrap();
    let (mut lines, mut section) = (Lines::new(), "");
    for line in example.lines().filter(|line| !line.starts_with("# ")) {
        if line.starts_with('[') {
            section = line.trim_matches(['[', ']']);
        } else if let Some((key, _value)) = line.trim_start_matches('#').split_once(" = ") {
            lines.insert(format!("{section}.{key}"));
        }
    }
    assert_kept("configuration.txt", &lines);
}

/// A node exports many metrics only after a fault, so this reads the generated reference.
#[test]
fn no_metric_has_gone() {
    let page = fs::read_to_string(source().join("docs/reference/metrics.md")).unwrap();
    let names = page.split('`').filter(|word| word.starts_with("skep_"));
    assert_kept("metrics.txt", &names.map(str::to_owned).collect());
}

#[test]
fn no_protobuf_field_has_gone_or_changed() {
    let stored = declarations(&source().join("raft/metadata/proto"));
    record("stored.txt", &stored);
    for Release { level, .. } in Release::all() {
        let frozen = workspace().join(format!("raft/metadata/proto/level-{level}.txt"));
        assert_includes(&stored, &frozen);
    }
    let folders = ["raft/proto", "node/cluster/proto", "node/frames/proto"].into_iter();
    let calls = folders.flat_map(|folder| declarations(&source().join(folder))).collect();
    assert_kept("calls.txt", &calls);
}

/// With an unchanged number, apt and Kubernetes would keep the old release.
#[test]
fn only_a_released_level_has_a_released_number() {
    let last = Release::all().pop().unwrap();
    let has_its_number = last.name == env!("CARGO_PKG_VERSION");
    assert_eq!(has_its_number, last.level == newest_level(), "see docs/developing/releasing.md");
}

/// A new field would pass as one of the released level, and stop that release's replicas.
#[test]
fn a_released_level_gains_no_field() {
    let last = Release::all().pop().unwrap();
    if last.level < newest_level() {
        return;
    }
    let frozen = workspace().join(format!("raft/metadata/proto/level-{}.txt", last.level));
    let frozen: Lines = fs::read_to_string(frozen).unwrap().lines().map(str::to_owned).collect();
    let added = &declarations(&source().join("raft/metadata/proto")) - &frozen;
    assert!(
        added.is_empty(),
        "open the next level first (docs/developing/releasing.md): {added:#?}"
    );
}

/// Returns the fields, enum values and calls of all `.proto` files below a path.
fn declarations(path: &Path) -> Lines {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|entry| declarations(&entry.unwrap().path())).collect();
    }
    let (mut lines, mut owner, mut label) = (Lines::new(), String::new(), "");
    if path.extension().is_none_or(|extension| extension != "proto") {
        return lines;
    }
    for line in fs::read_to_string(path).unwrap().lines() {
        let code =
            line.split("//").next().unwrap().replace(", ", ",").replace([';', '(', ')'], " ");
        let words = code.split_whitespace().map(|word| word.rsplit('.').next().unwrap());
        match words.collect::<Vec<_>>()[..] {
            ["message" | "enum" | "service", name, "{"] => name.clone_into(&mut owner),
            ["oneof", _, "{"] => label = " oneof",
            ["}"] => label = "",
            ["syntax", ..] => {}
            ["rpc", ref call @ ..] => lines.extend([format!("{owner} rpc {}", call.join(" "))]),
            [name, "=", number] => lines.extend([format!("{owner} {number} {name}")]),
            [kind, name, "=", number] => {
                lines.insert(format!("{owner} {number} {name} {kind}{label}"));
            }
            [label, kind, name, "=", number] => {
                lines.insert(format!("{owner} {number} {name} {kind} {label}"));
            }
            _ => {}
        }
    }
    lines
}
