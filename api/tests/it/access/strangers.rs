//! Tests that a request does not pay for other people's accounts, workspaces, rules and jobs.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    self as meta, Command, WorkspaceRecord, WorkspaceScope, command, identity_command, job_command,
    workspace_command,
};
use skep_placement::ids::GroupId;

use super::{Office, request};
use crate::harness::Node;
use crate::people_fixtures::column;

/// The requests, each with its caller and its body or target. `#` stands for the round.
const REQUESTS: &str = r#"ana GET /a/skep/start
    ana PROPFIND /remote.php/dav/files/ana/
    ana PROPFIND /dav/
    ana PUT /dav/common-files/#.txt new
    ana PUT /dav/common-files/#.txt changed
    ana MOVE /dav/common-files/#.txt common-files/d/a.txt
    ana POST /a/tree/stats {"NodePaths":["common-files/d/*"]}
    ana POST /a/jobs/user {}
    ana POST /a/user {"Queries":[{"Login":"Bob"}]}
    ana POST /a/share/resources {}
    admin POST /a/share/resources {"Subject":"*","Limit":2}"#;

/// Returns the id of one of a stranger's things. The ids are spread like random ones.
fn id(what: &str, stranger: u8) -> Bytes {
    let digest =
        ring::digest::digest(&ring::digest::SHA256, format!("{what}{stranger}").as_bytes());
    Bytes::copy_from_slice(&digest.as_ref()[..16])
}

async fn office() -> Office {
    let node = Node::start_unspread(AppOptions::default()).await;
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    let bob = node.person("bob").await;
    let office = Office { node, admin, ana, bob };
    office.create(&["common-files/d/a.txt", "common-files/d/b.txt"]).await;
    office
}

async fn propose(node: &Node, what: command::What) {
    node.propose(GroupId::SYSTEM, Command { what: Some(what), ..Command::default() }).await;
}

fn identity(what: identity_command::What) -> command::What {
    command::What::Identity(meta::IdentityCommand { what: Some(what) })
}

/// Gives a stranger a grant, and denies them another entry than before.
async fn change_rights(node: &Node, number: u8, denied: &str) {
    let of_user = meta::GrantRecord { user: id("user", number), ..Default::default() };
    let at = vec![meta::EntryRights {
        datasource: 1,
        entry: id(denied, number),
        rights: 0,
        restricts_since: 0,
    }];
    let denial = meta::GrantRecord { workspace: vec![0; 16].into(), at, ..of_user.clone() };
    let grant =
        meta::GrantRecord { workspace: id("w", number), rights: Some(bits::ALL), ..of_user };
    let put = meta::PutGrants { put: vec![grant, denial], ..Default::default() };
    propose(node, identity(identity_command::What::PutGrants(put))).await;
}

/// Adds a user with a workspace, a cell, a grant, a denial and a finished job.
async fn add_stranger(node: &Node, number: u8) {
    let owner = id("user", number);
    let user =
        meta::UserRecord { id: owner.clone(), login: format!("u{number}"), ..Default::default() };
    let put = meta::PutUser { user: Some(user), changed_at_was: 0 };
    propose(node, identity(identity_command::What::PutUser(put))).await;
    let record = |name: &str, scope: WorkspaceScope| WorkspaceRecord {
        id: id(name, number),
        slug: format!("{name}{number}"),
        label: format!("{name}{number}"),
        scope: scope.into(),
        roots: vec![meta::WorkspaceRoot {
            datasource: 1,
            entry: id("root", number),
            name: "root".to_owned(),
            ..Default::default()
        }],
        ..WorkspaceRecord::default()
    };
    let mut cell = WorkspaceRecord { owner: owner.clone(), ..record("c", WorkspaceScope::Room) };
    cell.roots[0].from_workspace = id("w", number);
    cell.roots[0].from_root = id("root", number);
    let workspace = Some(record("w", WorkspaceScope::Admin));
    let put = meta::PutWorkspace { workspace, changed_at_was: 0, may_overlap: true };
    let share = meta::PutShare { workspace: Some(cell), ..Default::default() };
    for what in
        [workspace_command::What::PutWorkspace(put), workspace_command::What::PutShare(share)]
    {
        propose(node, command::What::Workspace(meta::WorkspaceCommand { what: Some(what) })).await;
    }
    change_rights(node, number, "denied").await;
    let job = meta::JobRecord {
        id: id("job", number),
        name: "delete".to_owned(),
        user: owner,
        state: meta::JobState::Finished.into(),
        ..Default::default()
    };
    let what = Some(job_command::What::Create(meta::CreateJob { job: Some(job) }));
    propose(node, command::What::Job(meta::JobCommand { what })).await;
}

/// Returns the rows that each request reads right after a change of rights has emptied all caches.
async fn costs(office: &Office, round: &str) -> Vec<usize> {
    let mut costs = Vec::new();
    for line in REQUESTS.replace('#', round).lines() {
        let words: Vec<&str> = line.split_whitespace().chain([""]).collect();
        let who = if words[0] == "admin" { &office.admin } else { &office.ana };
        change_rights(&office.node, 0, line).await;
        office.node.stores.rows_read.store(0, Relaxed);
        let answer = office.node.send(request(&who.token, words[1], words[2], words[3])).await;
        assert!(answer.status.is_success(), "{line}: {}", answer.text());
        costs.push(office.node.stores.rows_read.load(Relaxed));
    }
    costs
}

/// Takes the best of three rounds, because a background write makes a request reread its rows.
async fn least_costs(office: &Office, name: &str) -> Vec<usize> {
    let mut least = costs(office, name).await;
    for round in 1..3 {
        let next = costs(office, &format!("{name}{round}")).await;
        least = least.into_iter().zip(next).map(|(one, other)| one.min(other)).collect();
    }
    least
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_times_the_strangers_cost_no_more_reads() {
    let office = office().await;
    for number in 0..4 {
        add_stranger(&office.node, number).await;
    }
    let few = least_costs(&office, "few").await;
    for number in 4..40 {
        add_stranger(&office.node, number).await;
    }
    let many = least_costs(&office, "many").await;
    assert!(few.iter().all(|rows| *rows > 0), "no reads are counted: {few:?}");
    let grown = few.iter().zip(&many).filter(|(few, many)| 10 * **many > 13 * **few).count();
    assert_eq!(grown, 0, "{few:?} rows, and then {many:?}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_and_shares_are_found_through_the_indexes() {
    let Office { node, admin, ana, bob } = office().await;
    node.user_group("/Bob").await;
    for (operation, queries, users, total) in [
        ("OR", json!([{"Login": "BOB"}]), "bob", 2),
        ("OR", json!([{"Login": "ana"}, {"Uuid": bob.id}, {"FullPath": "/bob"}]), "ana bob", 2),
        ("OR", json!([{"Login": "ana"}, {"Login": "ad*"}]), "admin ana", 2),
        ("AND", json!([{"NodeType": "USER"}, {"Login": "bob"}]), "bob", 1),
        ("AND", json!([{"Login": "bob", "not": true}]), "admin ana", 2),
        ("OR", json!([{"Uuid": "ROOT_GROUP"}, {"Uuid": "x"}, {"Login": "b\0"}]), "", 0),
    ] {
        let search = json!({"Operation": operation, "Queries": queries});
        let found = node.call_as(&ana, "POST", "/a/user", search).await;
        assert_eq!(column(&found["Users"], "/Login").join(" "), users, "{queries}");
        assert_eq!(found["Total"], total, "{queries}");
    }
    for number in 0..4 {
        add_stranger(&node, number).await;
    }
    node.create_link(&ana.token, "common-files/d", &["Preview"]).await;
    for (kind, labels, total) in [("ANY", "c3 c2", 5), ("CELLS", "c2 c1", 4), ("LINKS", "", 1)] {
        let page = json!({"Subject": "*", "ShareType": kind, "Offset": 1, "Limit": 2});
        let page = node.call_as(&admin, "POST", "/a/share/resources", page).await;
        assert_eq!(column(&page["Resources"], "/Cells/0/Label").join(" "), labels);
        assert_eq!(page["Total"], total);
    }
    node.stop().await;
}

/// Sends Ana's moves in `common-files` as a batch, of which the last overwrites.
async fn batch(office: &Office, moves: &[[&str; 2]]) -> u16 {
    let step = |ends: &[&str; 2]| {
        let [from, to] = ends.map(|end| format!("common-files/{end}"));
        json!({"Type": "MOVE", "Path": from, "Target": to, "Overwrite": Some(ends) == moves.last()})
    };
    let steps: Vec<Value> = moves.iter().map(step).collect();
    office.node.status_as(&office.ana, "POST", "/a/tree/batch", json!({"Operations": steps})).await
}

/// Counts how often some bytes occur in the files below a path.
fn occurrences(path: &Path, bytes: &[u8]) -> usize {
    if let Ok(members) = path.read_dir() {
        return members.flatten().map(|member| occurrences(&member.path(), bytes)).sum();
    }
    std::fs::read(path).unwrap_or_default().windows(bytes.len()).filter(|it| *it == bytes).count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_that_overwrites_a_file_logs_only_its_own_restrictions() {
    let office = office().await;
    office.create(&["common-files/e", "common-files/f"]).await;
    add_stranger(&office.node, 0).await;
    office.set(&office.bob.id, "deny", "common-files/d/a.txt").await;
    let logged = || occurrences(office.node.folder.path(), &id("denied", 0));
    let before = logged();
    assert_eq!(batch(&office, &[["d/a.txt", "d/b.txt"]]).await, 200);
    office.expect(&office.bob, "GET common-files/d/b.txt 404").await;
    assert_eq!(logged(), before);
    assert_eq!(batch(&office, &[["e", "f"]]).await, 200);
    assert!(logged() > before, "a replaced folder needs all restrictions");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_keeps_the_restrictions_of_entries_that_the_gateway_did_not_see() {
    let office = office().await;
    let paths = ["common-files/hr/a.txt", "common-files/hr/b.txt/pay.txt", "common-files/c.txt"];
    office.create(&paths).await;
    for denied in &paths[..2] {
        office.set(&office.bob.id, "deny", denied).await;
    }
    assert_eq!(batch(&office, &[["d", "hr"]]).await, 403);
    assert_eq!(batch(&office, &[["d", "old"], ["hr", "d"], ["c.txt", "d/b.txt"]]).await, 403);
    assert_eq!(batch(&office, &[["d", "old"], ["hr", "d"], ["d/a.txt", "c.txt"]]).await, 200);
    office.expect(&office.bob, "GET common-files/c.txt 404").await;
    office.node.stop().await;
}
