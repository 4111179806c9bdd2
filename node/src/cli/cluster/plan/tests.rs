//! Tests of plans, from their descriptions and flags to their reports.

use clap::Parser;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::*;

const TB: u64 = 1_000_000_000_000;

#[derive(Debug, Parser)]
struct Flags {
    #[command(flatten)]
    changes: Changes,
}

fn plan_of(model: ClusterModel, flags: &str) -> Result<Plan, String> {
    let flags = Flags::try_parse_from(["plan"].into_iter().chain(flags.split_whitespace()));
    Plan::new(model, &flags.map_err(|error| error.to_string())?.changes)
}

/// Returns the JSON of the only pool after the changes, or before them if there are none.
fn pool(text: &str, flags: &str) -> Value {
    let all = report::json(&plan_of(description::parse(text).unwrap(), flags).unwrap());
    all[if flags.is_empty() { "before" } else { "after" }]["pools"][0].clone()
}

/// Describes zones named a, b and so on, with these numbers of nodes.
fn racks(nodes: &[usize], disks: &str) -> String {
    let rack = |(zone, count): (char, &usize)| {
        format!("[[node]]\ncount = {count}\nzone = \"{zone}\"\ndisks = \"{disks}\"\n")
    };
    ('a'..='z').zip(nodes).map(rack).collect()
}

fn assert_near(found: &Value, expected: u64) {
    assert!(found.as_u64().unwrap().abs_diff(expected) <= expected / 20, "{found} for {expected}");
}

#[test]
fn a_join_moves_its_share_and_a_new_code_moves_everything() {
    let text = format!("stored = \"20 TB\"\n{}", racks(&[4], "10TB"));
    let joined = pool(&text, "--add-node 10T,zone=a");
    assert_eq!(joined["profile"], "2+1/node");
    assert_near(&joined["usable_bytes"], 100 * TB / 3);
    assert_near(&joined["would_move"]["bytes"], 6 * TB);
    let encoded = pool(&text, "--profile 3+1");
    let everything = json!({"bytes": 80 * TB / 3, "percent": 100, "encodes_again": true});
    assert_eq!(encoded["would_move"], everything);
    assert_eq!(pool(&text, "--profile auto")["would_move"]["bytes"], 0);
    assert_near(
        &pool(&text, "--remove-disk n1=10TB --add-disk n1=10TB")["would_move"]["bytes"],
        15 * TB / 2,
    );
}

#[test]
fn small_nodes_veto_a_step_and_are_named() {
    let text = "[[node]]\ncount = 3\ndisks = \"1TB\"\n[[node]]\ncount = 2\ndisks = [\"10TB\"]";
    let after = pool(text, "--add-node 1TB,name=small");
    assert_eq!(after["profile"], "2+1/node");
    assert_eq!(after["not_taken"]["profile"], "4+2/node");
    let small = json!(["node n1", "node n2", "node n3", "node small"]);
    assert_eq!((&after["not_taken"]["enlarge"], &after["limited_by"]), (&small, &small));
}

#[test]
fn a_failure_must_leave_shards_voters_and_room_for_uploads() {
    let margin =
        |[disks, nodes, zones]: [u8; 3]| json!({"disks": disks, "nodes": nodes, "zones": zones});
    for (nodes, disks, without_outage, without_loss) in [
        (&[1][..], "4TB", [0, 0, 0], [0, 0, 0]),
        (&[1], "2x4TB", [0, 0, 0], [1, 0, 0]),
        (&[1], "3x4TB", [1, 0, 0], [1, 0, 0]),
        (&[1, 1], "4TB", [0, 0, 0], [1, 1, 1]),
        (&[1, 1, 1], "4TB", [1, 1, 1], [1, 1, 1]),
        (&[3, 3], "4TB", [2, 2, 0], [2, 2, 0]),
        (&[3, 3, 3], "4TB", [2, 2, 1], [2, 2, 1]),
    ] {
        let found = pool(&racks(nodes, disks), "");
        assert_eq!(found["may_fail"], margin(without_outage), "{nodes:?} {disks}");
        assert_eq!(found["may_fail_with_outage"], margin(without_loss), "{nodes:?} {disks}");
    }
}

#[test]
fn wrong_changes_are_refused_with_the_reason() {
    let model = description::parse(&racks(&[2, 1], "4TB")).unwrap();
    for (flags, reason) in [
        ("--remove-node n9", "there is no node n9; the nodes are n1, n2, n3"),
        ("--remove-node n1 --add-disk n1=4TB", "node n1 is leaving"),
        ("--remove-node n1,n2,n3", "no disk would be left"),
        ("--add-disk n1=16", "has no unit"),
        ("--add-disk 16TB", "expected NODE=DISKS"),
        ("--add-node 16TB", "needs zone=NAME"),
        ("--add-node zone=a", "needs disks"),
        ("--add-node 16TB,rack=a", "`rack` is unknown"),
        ("--add-node 16TB,zone=a,zone=b", "given twice"),
        ("--add-node 16TB,zone=a,name=n2", "a node n2 already"),
        ("--remove-disk n1=8TB", "no disk of 7.3 TiB; it has 3.6 TiB"),
        ("--profile 2+1/zone", "needs 3 zones, but the cluster has 2"),
        ("--profile 2+1 --remove-node n3", "needs 3 nodes, but the cluster has 2"),
    ] {
        let refusal = plan_of(model.clone(), flags).unwrap_err();
        assert!(refusal.contains(reason), "{flags}: {refusal}");
    }
}

#[test]
fn wrong_descriptions_are_refused_with_the_reason() {
    for (text, reason) in [
        ("", "there is no [[node]]"),
        ("[[node]]\nzoen = \"a\"\ndisks = \"1T\"", "unknown field `zoen`"),
        ("[[node]]\ndisks = \"1T\"\n\n[[node]]\ndisks = [16]", "line 4: `16` has no unit"),
        ("[[node]]\ndisks = []", "needs disks"),
        ("[[node]]\nname = \"a\"\ncount = 2\ndisks = \"1T\"", "cannot share a name"),
        ("stored = 5\n[[node]]\ndisks = \"1T\"", "stored: `5` has no unit"),
        ("profile = \"4+2\"\n[[node]]\ndisks = \"1T\"", "needs 6 nodes, but the cluster has 1"),
    ] {
        let refusal = description::parse(text).unwrap_err();
        assert!(refusal.contains(reason), "{text}: {refusal}");
    }
}

#[test]
fn a_pool_of_an_earlier_release_protects_its_zones_once_it_grows() {
    let node = |id: u64| {
        let zone = format!("z{}", id % 3);
        json!({"id": id, "name": format!("n{id}"), "zone": zone, "state": "active"})
    };
    let device = |id: u64| {
        json!({"id": id, "node": id, "weight": 931, "state": "active", "total_bytes": TB,
               "free_bytes": TB / 2, "live_bytes": TB / 2})
    };
    let status = json!({
        "nodes": (1..=9).map(node).collect::<Vec<_>>(),
        "devices": (1..=9).map(device).collect::<Vec<_>>(),
        "pools": [{"id": 1, "code": "4+2", "domain": "node", "automatic": true}],
        "datasources": [{"name": "a", "pool": 1, "available": true,
                         "copies": {"logical_bytes": 0}, "coded": {"logical_bytes": 3 * TB}}],
    });
    let model = running::model(&status.to_string()).unwrap();
    let zones = |flags: &str| {
        let all = report::json(&plan_of(model.clone(), flags).unwrap());
        assert_eq!(all["before"]["pools"][0]["full_percent"], 50);
        ["before", "after"].map(|time| all[time]["pools"][0]["may_fail"]["zones"].clone())
    };
    assert_eq!(zones("--remove-node n9"), [0, 0]);
    assert_eq!(zones("--add-disk n9=100GB"), [0, 1]);
}

/// `UPDATE_GOLDEN` does not rewrite the examples, because the text around them explains them.
#[test]
fn the_manual_shows_the_real_output() {
    let page = include_str!("../../../../../docs/operating/sizing.md");
    let mut text = "";
    let mut examples = 0;
    for block in page.split("```").skip(1).step_by(2) {
        text = block.strip_prefix("toml\n").unwrap_or(text);
        let Some((_, example)) = block.split_once("$ skep plan cluster.toml") else { continue };
        let (flags, shown) = example.split_once('\n').unwrap();
        let plan = plan_of(description::parse(text).unwrap(), flags).unwrap();
        let printed = report::lines(&plan).join("\n");
        assert!(printed == shown.trim_end(), "`skep plan{flags}` prints:\n{printed}");
        examples += 1;
    }
    assert_eq!(examples, 3);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32,
        rng_seed: RngSeed::Fixed(1),
        ..Default::default()
    })]

    #[test]
    fn a_description_is_read_however_it_was_saved(
        nodes in prop::collection::vec(1..4_usize, 1..5),
        disks in 1..5_usize,
        mark in "\u{feff}?",
        line_end in " ?(# note)?\r?\n",
    ) {
        let text = racks(&nodes, &format!("{disks}x4TB"));
        let saved = format!("{mark}{}", text.replace('\n', &line_end));
        let model = description::parse(&saved).unwrap();
        prop_assert_eq!(model.view.devices().count(), nodes.iter().sum::<usize>() * disks);
        prop_assert_eq!(pool(&saved, ""), pool(&text, ""));
    }
}
