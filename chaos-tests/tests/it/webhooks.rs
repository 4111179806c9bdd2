//! A webhook's deliveries rebuild the tree, although the leader is killed between a post and its
//! position. Python's `standardwebhooks` checks each signature.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;

use crate::programs::{has, program};

const TEST: &str = "webhooks::deliveries_rebuild_the_tree_although_the_leader_is_killed";
const LIMIT: Duration = Duration::from_secs(60);
const FOLDER: &str = "common-files/in";

/// The sizes of the files by their paths. A folder has none.
type SizeTree = BTreeMap<String, Option<usize>>;

/// Creates, changes, deletes and moves entries in a new folder.
async fn change(client: &Client, tree: &mut SizeTree, name: &str) {
    let draft = format!("/{FOLDER}/draft");
    let done = format!("{FOLDER}/{name}");
    assert_eq!(client.make_folder(&draft).await, Outcome::Acknowledged);
    for number in 0..30 {
        let file = number % 20;
        let put = client.put(&format!("{draft}/{file}"), vec![b'x'; number].into()).await;
        assert_eq!(put, Outcome::Acknowledged);
        tree.insert(format!("{done}/{file}"), Some(number));
    }
    assert_eq!(client.delete(&format!("{draft}/7")).await, Outcome::Acknowledged);
    tree.remove(&format!("{done}/7"));
    let moving = client.request(Method::from_bytes(b"MOVE").unwrap(), &format!("/dav{draft}"));
    let moved = moving.header("destination", format!("/dav/{done}")).send().await.unwrap();
    assert_eq!(moved.status(), 201);
    tree.insert(done, None);
}

async fn seen_by(receiver: &Client, path: &str) -> Value {
    let seen: Value = serde_json::from_str(&receiver.open(path).await.unwrap().1).unwrap();
    assert_eq!(seen["faults"], json!([]));
    seen
}

fn skep(cluster: &Cluster, line: &str) -> Result<Value, String> {
    let words: Vec<&str> = line.split(' ').chain(["--json"]).collect();
    Ok(serde_json::from_str(&cluster.skep(0, &words).into_stdout()?).unwrap())
}

/// Starts a receiver and creates its hook. Returns its process, a client for it, and the hook's id.
async fn start_hook(cluster: &Cluster) -> (Child, Client, String) {
    let secret = cluster.folder().join("webhook-secret");
    let mut python = program("python3");
    python.args(["-B", "clients/webhook_receiver.py"]).arg(&secret).stdout(Stdio::piped());
    let mut python = python.spawn().unwrap();
    let mut output = BufReader::new(python.stdout.take().unwrap()).lines();
    let url = output.next_line().await.unwrap().unwrap();
    let receiver = Client::new(&url, "", "");

    assert_eq!(cluster.client(0).make_folder(&format!("/{FOLDER}")).await, Outcome::Acknowledged);
    let made =
        skep(cluster, &format!("webhook create {url} --folder {FOLDER} --as admin")).unwrap();
    std::fs::write(&secret, made["secret"].as_str().unwrap()).unwrap();
    (python, receiver, made["id"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_receiver_gets_past_a_burst() {
    let test = "webhooks::a_slow_receiver_gets_past_a_burst";
    if is_short_run(test) || !has(test, "python3 -c 'import standardwebhooks'").await {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let (_python, receiver, _id) = start_hook(&cluster).await;
    seen_by(&receiver, "/slow").await;
    cluster.skep(0, &["worker", "pause", "webhooks"]).into_stdout().unwrap();
    let mut tree = SizeTree::new();
    for round in 0..4 {
        change(&cluster.client(0), &mut tree, &format!("burst-{round}")).await;
    }
    cluster.skep(0, &["worker", "resume", "webhooks"]).into_stdout().unwrap();
    wait_for("the whole tree", 3 * LIMIT, async || {
        let seen = seen_by(&receiver, "/").await;
        if seen["tree"] == json!(tree) { Ok(()) } else { Err(seen.to_string()) }
    })
    .await;
    assert_ne!(seen_by(&receiver, "/").await["repeats"], 0, "no message took too long");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deliveries_rebuild_the_tree_although_the_leader_is_killed() {
    if is_short_run(TEST) || !has(TEST, "python3 -c 'import standardwebhooks'").await {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let (mut python, receiver, id) = start_hook(&cluster).await;
    skep(&cluster, &format!("webhook test {id}")).unwrap();
    assert_eq!(seen_by(&receiver, "/").await["tests"], 1);

    let mut tree = SizeTree::new();
    for round in 1..=2 {
        seen_by(&receiver, "/hold").await;
        change(&cluster.client(0), &mut tree, &format!("before-{round}")).await;
        wait_for("a post without an answer", LIMIT, async || {
            let held = seen_by(&receiver, "/").await["held"].clone();
            if held == round { Ok(()) } else { Err(format!("{held} are held")) }
        })
        .await;
        let leader = cluster.leader(0, "system").unwrap();
        cluster.kill(leader);
        change(&cluster.client((leader + 1) % 3), &mut tree, &format!("after-{round}")).await;
        wait_for("the whole tree", LIMIT, async || {
            let seen = seen_by(&receiver, "/").await;
            if seen["tree"] == json!(tree) { Ok(()) } else { Err(seen.to_string()) }
        })
        .await;
        cluster.start_again(leader).await;
    }
    assert!(
        seen_by(&receiver, "/").await["repeats"].as_u64() >= Some(2),
        "the held posts come again"
    );

    python.kill().await.unwrap();
    change(&cluster.client(0), &mut tree, "unheard").await;
    wait_for("a warning", LIMIT, async || {
        let warnings = cluster.status(0)?["warnings"].to_string();
        if warnings.contains(&format!("the webhook {id} is failing")) {
            Ok(())
        } else {
            Err(warnings)
        }
    })
    .await;
    assert_eq!(skep(&cluster, "webhook list").unwrap()[0]["failing"], true);
    assert!(skep(&cluster, &format!("webhook test {id}")).unwrap_err().contains("did not answer"));
    let refusal = skep(&cluster, &format!("webhook delete {id}")).unwrap_err();
    assert!(refusal.contains("unsent changes"), "{refusal}");
    skep(&cluster, &format!("webhook delete {id} --yes")).unwrap();
    assert_eq!(skep(&cluster, "webhook list").unwrap(), json!([]));
}
