//! A short fixed set of chaos runs, and tests of the runner's own judgement.

use std::collections::BTreeSet;
use std::path::Path;

use clap::{Parser, ValueEnum};
use serde_json::{Value, json};
use skep_chaos_tests::chaos::history::KeyAction::{
    self, Append, Clear, Insert, Lacks, Read, Remove, Replace, Write,
};
use skep_chaos_tests::chaos::history::{KeyOperation, is_linearizable};
use skep_chaos_tests::chaos::options::ChaosOptions;
use skep_chaos_tests::chaos::plan::{self, Fault, LivenessRuns};
use skep_chaos_tests::chaos::results;
use skep_chaos_tests::cluster::ONE_AT_A_TIME;
use skep_chaos_tests::power::is_skipped;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::{is_long_run, is_short_run, skip};

/// Starts the runner. Returns whether all runs have passed, and its output.
async fn run_chaos(line: &str, environment: &[(&str, &str)]) -> (bool, String) {
    let _turn = ONE_AT_A_TIME.lock().await;
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_skep-chaos"));
    command.args(line.split(' ')).args(["--operations", "300"]).env("SKEP_BIN", skep_binary());
    let output = command.envs(environment.iter().copied()).output().await.unwrap();
    let report = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    for reason in report.lines().filter_map(|line| line.strip_prefix("SKIPPED: ")) {
        skip("chaos", reason);
    }
    (output.status.success(), report)
}

#[tokio::test]
async fn a_fixed_set_of_runs_passes() {
    // The first run of this seed kills a node during a partition. The delay makes rounds overlap.
    let short = "--seed 1 --runs 1 --delay 20 --fault kill,partition,one-way-partition";
    let long = "--seed 1 --liveness none";
    let (has_passed, report) = run_chaos(if is_long_run() { long } else { short }, &[]).await;
    assert!(has_passed, "{report}");
}

#[tokio::test]
async fn a_slow_network_shows_no_stale_file_or_right() {
    if is_short_run("a_slow_network_shows_no_stale_file_or_right") {
        return;
    }
    let line = "--seed 2 --delay 20 --liveness none --fault kill,pause,partition,partial-partition";
    let (has_passed, report) = run_chaos(line, &[]).await;
    assert!(has_passed, "{report}");
}

#[tokio::test]
async fn two_nodes_serve_and_tell_the_truth_while_the_third_half_works() {
    let name = "two_nodes_serve_and_tell_the_truth_while_the_third_half_works";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let line = "--seed 1 --nodes 3 --fault closed-port,hung-disk";
    let (has_passed, report) = run_chaos(line, &[]).await;
    assert!(has_passed && report.contains(", outage "), "{report}");
}

#[tokio::test]
async fn six_nodes_serve_while_two_are_dead() {
    if is_short_run("six_nodes_serve_while_two_are_dead") {
        return;
    }
    let (has_passed, report) = run_chaos("--seed 1 --runs 3 --fault kill-two", &[]).await;
    assert!(has_passed, "{report}");
}

#[tokio::test]
async fn a_spread_cluster_grows_from_three_nodes_to_seven_under_faults() {
    if is_short_run("a_spread_cluster_grows_from_three_nodes_to_seven_under_faults") {
        return;
    }
    let line = "--grow --seed 1 --fault kill,pause,power-cut,partition,partial-partition";
    let (has_passed, report) = run_chaos(line, &[]).await;
    assert!(has_passed && report.contains("5 of 5 runs passed"), "{report}");
}

#[tokio::test]
async fn a_lived_in_cluster_recovers_while_the_writes_go_on() {
    let name = "a_lived_in_cluster_recovers_while_the_writes_go_on";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let (has_passed, report) = run_chaos("--lived-in --seed 1 --runs 4", &[]).await;
    assert!(has_passed && report.matches(", recovery ").count() == 4, "{report}");
}

#[tokio::test]
async fn a_cluster_in_racks_loses_zones_and_grows() {
    let name = "a_cluster_in_racks_loses_zones_and_grows";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let (has_passed, report) = run_chaos("--racks --seed 1 --runs 4", &[]).await;
    assert!(has_passed && report.contains("4 of 4 runs passed"), "{report}");
}

#[tokio::test]
async fn a_run_fails_if_nodes_skip_their_syncs() {
    let name = "a_run_fails_if_nodes_skip_their_syncs";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let environment = [("SKEP_FAILPOINTS", "device-skip-sync:on")];
    let (has_passed, report) = run_chaos("--seed 1 --fault power-cut-all", &environment).await;
    assert!(!has_passed && report.contains("FAILED"), "{report}");
    assert!(report.contains("cargo xtask chaos --seed 1 --runs 1"), "{report}");
}

/// Returns a history in which each action is answered before the next is called.
fn in_sequence(actions: &[KeyAction]) -> Vec<KeyOperation> {
    let operation =
        |(action, called)| KeyOperation { node: 0, called, returned: Some(called + 5), action };
    actions.iter().cloned().zip((0_i64..).step_by(10)).map(operation).collect()
}

#[test]
fn histories_that_are_known_to_be_bad_are_rejected() {
    for (fault, actions) in [
        ("a lost write", vec![Write(1), Read(vec![])]),
        ("a stale read", vec![Write(1), Write(2), Read(vec![1])]),
        ("a refused write with an effect", vec![Write(1), Read(vec![2])]),
        ("two winners", vec![Write(1), Replace(1, 2), Replace(1, 3)]),
        ("a groundless refusal", vec![Write(1), Lacks(1)]),
        ("half a rename", vec![Insert(1), Replace(1, 2), Read(vec![1, 2])]),
        ("a revived member", vec![Insert(2), Insert(1), Remove(2), Read(vec![1, 2])]),
        ("a reordered list", vec![Append(2), Append(1), Read(vec![1, 2])]),
        ("a repeated append", vec![Append(1), Read(vec![1, 1])]),
        ("a read after a revocation", vec![Write(1), Clear, Read(vec![1])]),
    ] {
        let mut history = in_sequence(&actions);
        assert_eq!(is_linearizable(&history), Some(false), "{fault}");
        history.pop();
        assert_eq!(is_linearizable(&history), Some(true), "before {fault}");
    }
}

#[test]
fn histories_may_apply_an_unanswered_write_once_or_never() {
    for (reads, is_legal) in [([1, 1], true), ([1, 2], true), ([2, 2], true), ([2, 1], false)] {
        let [first, second] = reads.map(|number| Read(vec![number]));
        let mut history = in_sequence(&[Write(1), Replace(1, 2), first, second]);
        history[1].returned = None;
        assert_eq!(is_linearizable(&history), Some(is_legal), "{reads:?}");
    }
    let mut early = in_sequence(&[Read(vec![1]), Write(1)]);
    early[1].returned = None;
    assert_eq!(is_linearizable(&early), Some(false), "a write has no effect before its call");
    early[0].returned = Some(11);
    assert_eq!(is_linearizable(&early), Some(true), "overlapping operations have any order");
}

#[test]
fn plans_cover_every_fault_and_overlap_only_different_layers() {
    let all = Fault::value_variants();
    for seed in 0..20 {
        let runs: Vec<_> =
            plan::schedule(seed, all.to_vec(), LivenessRuns::Some).take(all.len()).collect();
        let covered: BTreeSet<_> = runs.iter().flat_map(|run| &run.faults).collect();
        assert_eq!(covered.len(), all.len());
        assert!(runs.iter().any(|run| run.faults.len() > 1));
        assert!(runs.iter().all(|run| run.faults.is_sorted_by(|a, b| a.layer() < b.layer())));
    }
}

#[test]
fn the_printed_command_repeats_the_plan() {
    let first = ChaosOptions::parse_from(["chaos", "--fault", "pause,lossy-link,kill"]);
    let again = ChaosOptions::parse_from(first.repeating_command(7, 30).split(' ').skip(2));
    assert_eq!((again.runs, again.series), (Some(30), 30));
    let repeated = plan::schedule(again.seed.unwrap(), again.faults, again.liveness);
    assert!(plan::schedule(7, first.faults, first.liveness).take(30).eq(repeated.take(30)));
}

#[test]
fn the_printed_command_keeps_gray_failures_and_the_choice_of_liveness_runs() {
    let line = "cargo xtask chaos --seed 7 --runs 2 --series 2 --operations 9 --nodes 3 \
                --delay 20 --liveness all --fault hung-disk,kill";
    assert_eq!(ChaosOptions::parse_from(line.split(' ').skip(2)).repeating_command(7, 2), line);
}

fn record_series(folder: &Path, commit: &str, runs: &[Value]) {
    let series = json!({"commit": commit, "command": "again", "runs": runs});
    results::append(folder, &serde_json::from_value(series).unwrap()).unwrap();
}

#[test]
fn results_give_the_longest_outage_of_each_fault() {
    let folder = tempfile::tempdir().unwrap();
    let run = |alone_ms: u32, after_kill_ms: Option<u32>| {
        json!({
            "faults": ["hung-disk"], "operations": 1, "unknown": 0, "bit_flips": 0,
            "verdict": "passed", "outages": {"alone_ms": alone_ms, "after_kill_ms": after_kill_ms},
        })
    };
    let runs = [run(4_200, None), run(900, Some(2_500))];
    let earlier = json!({"commit": "aaa", "command": "again", "runs": runs});
    std::fs::write(folder.path().join("runs.jsonl"), format!("{earlier}\n")).unwrap();
    record_series(folder.path(), "bbb", &[]);
    let page = std::fs::read_to_string(folder.path().join("RESULTS.md")).unwrap();
    assert!(page.contains("| hung-disk | 2 | 4.2 s | 1 | 2.5 s |"), "{page}");
}

#[test]
fn the_printed_command_keeps_a_cluster_lived_in() {
    let options = ChaosOptions::parse_from(["chaos", "--lived-in", "--fault", "lost-index,kill"]);
    let command = options.repeating_command(7, 2);
    assert!(command.ends_with("--operations 300 --lived-in --fault lost-index,kill"), "{command}");
}

#[test]
fn the_printed_command_keeps_a_cluster_in_racks() {
    let options = ChaosOptions::parse_from(["chaos", "--racks", "--fault", "add-disk,kill"]);
    let command = options.repeating_command(7, 2);
    assert!(command.ends_with("--operations 300 --racks --fault add-disk,kill"), "{command}");
}

#[test]
fn results_show_lived_in_clusters_apart_and_by_size() {
    let folder = tempfile::tempdir().unwrap();
    let series = |nodes: usize, full_percent: u64, recovery_ms: u32| {
        let run = json!({
            "faults": ["lost-index"], "operations": 5, "unknown": 0, "bit_flips": 0,
            "verdict": "passed", "outages": {"alone_ms": 900, "after_kill_ms": 2_500},
            "lived_in": {"full_percent": full_percent, "state_mib": 30, "recovery_ms": recovery_ms},
        });
        let series =
            json!({"commit": "aaa", "command": "again", "runs": [run], "lived_in_nodes": nodes});
        format!("{series}\n")
    };
    let earlier = [series(3, 72, 41_000), series(3, 70, 30_000), series(6, 71, 25_000)];
    std::fs::write(folder.path().join("runs.jsonl"), earlier.concat()).unwrap();
    record_series(folder.path(), "bbb", &[]);
    let page = std::fs::read_to_string(folder.path().join("RESULTS.md")).unwrap();
    for part in [
        "| 3 | lost-index | 2 | 10 | 0 | 2 | 0 | 0 | 70 % | 30 MiB | 2.5 s | 41.0 s |",
        "| 6 | lost-index | 1 | 5 | 0 | 1 | 0 | 0 | 71 % | 30 MiB | 2.5 s | 25.0 s |",
        "| **all runs** | 0 |",
        "| aaa | 3 |",
    ] {
        assert!(page.contains(part), "{part} is not in {page}");
    }
}

#[test]
fn results_accumulate_and_keep_the_seeded_bugs() {
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("RESULTS.md");
    std::fs::write(&page, "## Seeded bugs\n\na table\n").unwrap();
    for (commit, verdict, count) in
        [("aaa", json!("passed"), 2), ("bbb", json!({"invalid": "no bite"}), 3)]
    {
        let run = json!({
            "faults": ["power-cut-all"], "operations": 10, "unknown": 0, "bit_flips": 0,
            "verdict": verdict,
        });
        record_series(folder.path(), commit, &vec![run; count]);
    }
    let page = std::fs::read_to_string(page).unwrap();
    for part in
        ["| power-cut-all | 5 | 50 | 0 | 2 | 3 | 0 |", "| aaa | 2 |", "loss: **2**", "no bite"]
    {
        assert!(page.contains(part), "{part} is not in {page}");
    }
    assert!(page.ends_with("\n\n## Seeded bugs\n\na table\n"), "{page}");
}
