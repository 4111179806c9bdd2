//! Tests what webhooks deliver, in which order, and what faulty receivers can do.

pub(crate) mod receiver;

use std::time::Duration;

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::wire::meta::v1::{PruneHistory, tree_command};
use skep_placement::ids::GroupId;
use skep_raft::workers::WorkerName;

use self::receiver::{ACCEPT, FakeReceiver, SILENCE};
use crate::access::{Office, now};
use crate::harness::Node;
use crate::people_fixtures::text_of;

const HOOKS: &str = "/a/skep/webhooks";

/// Creates a hook with Bob's rights, and returns its address in the API.
async fn hook(office: &Office, receiver: &FakeReceiver, folder: &str, kinds: &[&str]) -> String {
    let new = json!({"Url": receiver.url, "Folder": folder, "Login": "bob", "Kinds": kinds});
    let made = office.node.call_as(&office.admin, "POST", HOOKS, new).await;
    receiver.trust(&text_of(&made["Secret"]));
    format!("{HOOKS}/{}", text_of(&made["Id"]))
}

/// Waits until a hook's row in the list satisfies `holds`, and returns it.
async fn state(office: &Office, hook: &str, holds: impl Fn(&Value) -> bool) -> Value {
    let row = async || {
        let all = office.node.call_as(&office.admin, "GET", HOOKS, Value::Null).await;
        let mut rows = all["Webhooks"].as_array().expect("a list").iter();
        rows.find(|row| hook.ends_with(&text_of(&row["Id"]))).expect("the hook").clone()
    };
    office.node.eventually("the hook's state", async || holds(&row().await)).await;
    row().await
}

async fn expect(office: &Office, receiver: &FakeReceiver, lines: &[&str]) {
    office.node.eventually("the deliveries", async || receiver.lines().len() >= lines.len()).await;
    assert_eq!(receiver.lines(), lines, "the deliveries");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_arrive_in_order_and_only_with_what_the_user_may_see() {
    let paths = ["common-files/in/hr/pay.txt", "common-files/inner/box/x.txt"];
    let office = Office::with(&paths).await;
    office.set(&office.bob.id, "deny", "common-files/in/hr").await;
    let all = FakeReceiver::start(ACCEPT).await;
    let deletions = FakeReceiver::start(ACCEPT).await;
    hook(&office, &all, "common-files/in", &[]).await;
    hook(&office, &deletions, "common-files", &["delete"]).await;
    let worker = office.node.start_webhooks();
    let script = "PUT ~/in/a.txt one 201
                  PUT ~/in/a.txt two 204
                  PUT ~/inner/outside.txt one 201
                  PUT ~/in/hr/secret.txt one 201
                  MOVE ~/in/a.txt ~/in/b.txt 201
                  MOVE ~/inner/box ~/in/box 201
                  MOVE ~/in/box/x.txt ~/inner/x.txt 201
                  MOVE ~/in/b.txt ~/in/hr/hidden.txt 201
                  MKCOL ~/in/d 201
                  MOVE ~/in/hr/secret.txt ~/in/d/open.txt 201
                  DELETE ~/in/box 204";
    office.play(&office.ana, script).await;
    let seen = [
        "create ~/in/a.txt",
        "update ~/in/a.txt",
        "move ~/in/b.txt from ~/in/a.txt",
        "create ~/in/box to list",
        "delete ~/in/box/x.txt",
        "delete ~/in/b.txt",
        "create ~/in/d",
        "create ~/in/d/open.txt",
        "delete ~/in/box",
    ];
    expect(&office, &all, &seen).await;
    expect(&office, &deletions, &["delete ~/in/b.txt", "delete ~/in/box"]).await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_faulty_receiver_delays_only_its_own_hook_and_shows_no_body() {
    let office = Office::with(&["common-files/in"]).await;
    let good = FakeReceiver::start(ACCEPT).await;
    let elsewhere = FakeReceiver::start(ACCEPT).await;
    let redirect = format!("HTTP/1.1 307 Moved\r\nlocation: {}\r\n\r\n", elsewhere.url);
    let answers = [SILENCE, "MARKER\r\n\r\n", "HTTP/1.1 500 MARKER\r\n\r\nMARKER", &redirect];
    let mut faulty = Vec::new();
    for answer in answers {
        let receiver = FakeReceiver::start(answer).await;
        faulty.push((hook(&office, &receiver, "common-files/in", &[]).await, receiver));
    }
    hook(&office, &good, "common-files/in", &[]).await;
    let worker = office.node.start_webhooks();
    office.play(&office.ana, "PUT ~/in/a.txt one 201").await;
    let all_were_called = async || faulty.iter().all(|(_, it)| !it.message_ids().is_empty());
    office.node.eventually("the first posts", all_were_called).await;
    office.play(&office.ana, "PUT ~/in/b.txt one 201").await;
    let both = ["create ~/in/a.txt", "create ~/in/b.txt"];
    expect(&office, &good, &both).await;
    assert_eq!(
        faulty[0].1.message_ids().len(),
        1,
        "the silent receiver still holds its first post"
    );

    for ((hook, receiver), cause) in faulty[1..].iter().zip(["did not answer", "500", "307"]) {
        let row =
            state(&office, hook, |row| row["Failing"] == true && row["LagSeconds"] != 0).await;
        assert!(text_of(&row["LastError"]).contains(cause), "{row}");
        let test = format!("{hook}/test");
        let tested = office.node.call_as(&office.admin, "POST", &test, json!({})).await;
        assert_eq!(tested, json!({"Success": false, "Error": row["LastError"]}));
        assert!(!row.to_string().contains("MARKER") && row.get("Secret").is_none(), "{row}");
        receiver.answer(ACCEPT);
        let tested = office.node.call_as(&office.admin, "POST", &test, json!({})).await;
        assert_eq!(tested["Success"], true, "{tested}");
        expect(&office, receiver, &both).await;
        let mut ids = receiver.message_ids();
        ids.dedup();
        assert_eq!(ids.len(), 2, "a retry has the id of its first attempt, and no later change");
    }
    assert!(elsewhere.message_ids().is_empty(), "a redirect was followed");
    state(&office, &faulty[1].0, |row| row["Failing"] == false && row["LagSeconds"] == 0).await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_message_is_halved_and_later_ones_grow_again() {
    let office = Office::with(&["common-files/in"]).await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    hook(&office, &receiver, "common-files/in", &[]).await;
    let mut lines = Vec::new();
    for number in 0..12 {
        office.play(&office.ana, &format!("MKCOL ~/in/{number} 201\nMKCOL ~/{number} 201")).await;
        lines.push(format!("create ~/in/{number}"));
    }
    receiver.limit(5);
    let worker = office.node.start_webhooks();
    expect(&office, &receiver, &lines.iter().map(String::as_str).collect::<Vec<_>>()).await;
    assert_eq!(receiver.sizes(), [12, 6, 3, 5, 4]);
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_has_the_rights_of_its_time_and_a_disabled_user_stops_the_hook() {
    let office = Office::with(&["common-files/in/hr"]).await;
    let receiver = FakeReceiver::start("HTTP/1.1 503 Busy\r\n\r\n").await;
    let hook = hook(&office, &receiver, "common-files/in", &[]).await;
    office.play(&office.ana, "PUT ~/in/hr/pay.txt one 201\nPUT ~/in/a.txt one 201").await;
    let worker = office.node.start_webhooks();
    state(&office, &hook, |row| row["Failing"] == true).await;
    office.set(&office.bob.id, "deny", "common-files/in/hr").await;
    receiver.answer(ACCEPT);
    expect(&office, &receiver, &["create ~/in/a.txt"]).await;

    let lock = async |locks: &str| {
        let change = json!({"Attributes": {"locks": locks}});
        office.node.call_as(&office.admin, "PUT", "/a/user/bob", change).await;
    };
    lock(r#"["logout"]"#).await;
    office.play(&office.ana, "PUT ~/in/b.txt one 201").await;
    state(&office, &hook, |row| row["LastError"] == "its user is disabled or deleted").await;
    assert_eq!(receiver.lines(), ["create ~/in/a.txt"]);
    lock("[]").await;
    expect(&office, &receiver, &["create ~/in/a.txt", "create ~/in/b.txt"]).await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_position_and_a_move_above_the_folder_ask_for_a_listing() {
    let office = Office::with(&["common-files/top/in"]).await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    let hook = hook(&office, &receiver, "common-files/top/in", &[]).await;
    office.play(&office.ana, "PUT ~/top/in/missed.txt one 201").await;
    let then = format!("common-files@{}/top", now());
    let is_forgotten = async || {
        let prune = PruneHistory { retention_seconds: 1, limit: 1_000 };
        office.node.propose_tree_command(tree_command::What::PruneHistory(prune)).await;
        office.dav(&office.ana, "PROPFIND", &then, "").await.status == 410
    };
    office.node.eventually("the change to expire", is_forgotten).await;
    let worker = office.node.start_webhooks();
    expect(&office, &receiver, &["resync"]).await;
    let script = "PUT ~/top/in/a.txt one 201
                  MOVE ~/top ~/away 201
                  PUT ~/away/in/b.txt one 201
                  MOVE ~/away ~/top 201
                  PUT ~/top/in/c.txt one 201";
    office.play(&office.ana, script).await;
    let seen = ["resync", "create ~/top/in/a.txt", "resync", "resync", "create ~/top/in/c.txt"];
    expect(&office, &receiver, &seen).await;

    office.node.call_as(&office.admin, "DELETE", &hook, Value::Null).await;
    assert_eq!(office.node.status_as(&office.admin, "DELETE", &hook, Value::Null).await, 404);
    let log = office.node.audit(GroupId::SYSTEM).await;
    let actions = log.iter().map(|line| line.action.as_str()).filter(|it| it.contains("webhook"));
    assert_eq!(actions.collect::<Vec<_>>(), ["create-webhook", "delete-webhook"]);
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_hook_writes_nothing_and_a_new_worker_repeats_nothing_that_was_stored() {
    let office = Office::with(&["common-files/in"]).await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    let hook = hook(&office, &receiver, "personal-files", &[]).await;
    office.play(&office.bob, "PUT personal-files/a.txt one 201").await;
    let worker = office.node.start_webhooks();
    state(&office, &hook, |row| row["DeliveredAt"].is_string()).await;
    // `watch_system` would announce the write of the progress late, as if it were a further one.
    let mut applied = office.node.metadata.watch_applied(GroupId::SYSTEM).expect("a replica");
    applied.borrow_and_update();
    let quiet = tokio::time::timeout(Duration::from_secs(5), applied.changed());
    assert!(quiet.await.is_err(), "the system group was written to");
    worker.stop().await;

    office.play(&office.ana, "PUT personal-files/hers.txt one 201").await;
    office.play(&office.bob, "PUT personal-files/b.txt one 201").await;
    let worker = office.node.start_webhooks();
    let seen = ["create personal-files/a.txt", "create personal-files/b.txt"];
    expect(&office, &receiver, &seen).await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_hooks_are_refused_with_the_reason() {
    let office = Office::with(&["common-files/hr/pay.txt", "common-files/a.txt"]).await;
    office.set(&office.bob.id, "deny", "common-files/hr").await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    let good = json!({"Url": receiver.url, "Folder": "common-files", "Login": "bob"});
    for (field, value, reason) in [
        ("Url", json!(receiver.url.replace("http", "ftp")), "Url:"),
        ("Url", json!(receiver.url.replace("//", "//me:secret@")), "Url:"),
        ("Url", json!(format!("{}{}", receiver.url, "x".repeat(5_000))), "address"),
        ("Login", json!("nobody"), "Login:"),
        ("Folder", json!(""), "name a workspace"),
        ("Folder", json!("common-files/hr"), "cannot read"),
        ("Folder", json!("common-files/a.txt"), "cannot read"),
        ("Folder", json!("nowhere"), "cannot read"),
        ("Folder", json!(format!("common-files@{}", now())), "time"),
        ("Kinds", json!(["read"]), "unknown variant"),
        ("Kind", json!(["create"]), "did you mean Kinds?"),
    ] {
        let mut new = good.clone();
        new[field] = value;
        let answer = office.node.rest(&office.admin.token, "POST", HOOKS, &new).await;
        assert!(answer.status == 400 && answer.text().contains(reason), "{}", answer.text());
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_into_the_bin_of_a_cell_is_a_deletion() {
    let office = Office::with(&["common-files/in/team/a.txt"]).await;
    let cell =
        office.node.create_cell(&office.ana.token, "Team", &["common-files/in/team"], &[]).await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    hook(&office, &receiver, "common-files/in", &[]).await;
    let worker = office.node.start_webhooks();
    let script = format!("DELETE {}/a.txt 204\nMKCOL ~/in/last 201", cell.slug);
    office.play(&office.ana, &script).await;
    expect(&office, &receiver, &["delete ~/in/team/a.txt", "create ~/in/last"]).await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_that_moves_asks_for_a_listing_and_never_looks_deleted() {
    let office = Office::on(Node::start_unspread(AppOptions::default()).await).await;
    office.node.spread().await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    office.expect(&office.bob, "MKCOL personal-files/in 201").await;
    hook(&office, &receiver, "personal-files/in", &[]).await;
    let hooks = office.node.start_webhooks();
    let jobs = office.node.start_worker();
    office.expect(&office.bob, "PUT personal-files/in/a.txt one 201").await;
    expect(&office, &receiver, &["create personal-files/in/a.txt"]).await;

    let mut request = json!({"Login": "bob", "To": "personal.2"});
    while request["Job"] != "" {
        let moving =
            office.node.call_as(&office.admin, "POST", "/a/skep/spread/move", request.clone());
        request["Job"] = moving.await["Job"].take();
    }
    expect(&office, &receiver, &["create personal-files/in/a.txt", "resync"]).await;
    office.expect(&office.bob, "PUT personal-files/in/b.txt one 201").await;
    let seen = ["create personal-files/in/a.txt", "resync", "create personal-files/in/b.txt"];
    expect(&office, &receiver, &seen).await;
    hooks.stop().await;
    jobs.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_paused_worker_sends_nothing_and_then_only_what_the_user_may_still_see() {
    let office = Office::with(&["common-files/in/hr/pay.txt"]).await;
    let receiver = FakeReceiver::start(ACCEPT).await;
    hook(&office, &receiver, "common-files/in", &[]).await;
    let task = office.node.start_webhooks();
    office.play(&office.ana, "PUT ~/in/a.txt one 201").await;
    expect(&office, &receiver, &["create ~/in/a.txt"]).await;
    let worker = office.node.pause_worker(WorkerName::Webhooks, true).await;
    office.play(&office.ana, "PUT ~/in/hr/secret.txt one 201\nPUT ~/in/b.txt one 201").await;
    // An unpaused hook would send these within its pause for gathering changes.
    tokio::time::sleep(Duration::from_millis(600)).await;
    assert_eq!(receiver.lines().len(), 1);
    office.set(&office.bob.id, "deny", "common-files/in/hr").await;
    office.node.pause_worker(WorkerName::Webhooks, false).await;
    expect(&office, &receiver, &["create ~/in/a.txt", "create ~/in/b.txt"]).await;
    office.node.eventually("the report", async || worker.report().done == 2).await;
    task.stop().await;
    office.node.stop().await;
}
