//! Tests who may undo whose changes, and what an undo reports.

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{PruneHistory, tree_command};

use crate::access::{Office, now};
use crate::harness::shortcuts::now_plus;
use crate::jobs::{end_of, run};
use crate::people_fixtures::{Person, column, new_uuid, text_of};

const UNDO: &str = "/a/skep/undo";

pub(crate) async fn undo(office: &Office, who: &Person, request: Value) -> Value {
    let id = text_of(&office.node.call_as(who, "POST", UNDO, request).await["Id"]);
    end_of(&office.node, &who.token, &id).await;
    office.node.call_as(who, "GET", &format!("{UNDO}/{id}"), Value::Null).await
}

async fn content(office: &Office, path: &str) -> String {
    office.dav(&office.ana, "GET", path, "").await.text()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_token_is_undone_up_to_its_preview_and_the_undo_in_turn() {
    let files = ["common-files/a.txt", "common-files/b.txt", "personal-files/c.txt"];
    let office = Office::with(&files).await;
    let Office { node, ana, bob, .. } = &office;
    let worker = node.start_worker();
    let (script, token) = office.with_token(ana, json!({})).await;
    let credential = format!("token:{token}");
    let since = now();
    office.expect(ana, "PUT common-files/a.txt good 204").await;
    let damage = "PUT common-files/a.txt bad 204
                  PUT common-files/b.txt bad 204
                  DELETE personal-files/c.txt 204";
    office.expect(&script, damage).await;
    let authors = format!("{UNDO}/authors?Since={since}&Path=common-files");
    let own = node.call_as(ana, "GET", &authors, Value::Null).await;
    assert_eq!(own["Authors"][0]["Credential"], credential, "{own}");
    let seen = node.call_as(bob, "GET", &authors, Value::Null).await;
    assert_eq!(column(&seen["Authors"], "/Kind"), ["Person"]);

    let preview = json!({"Since": since, "Credential": credential, "DryRun": true});
    let preview = undo(&office, ana, preview).await;
    assert_eq!([&preview["Reverted"], &preview["Undeleted"]], [2, 1], "{preview}");
    assert_eq!(content(&office, files[0]).await, "bad");
    office.expect(&script, "PUT common-files/b.txt later 204").await;
    let request = json!({"Since": since, "Until": preview["Until"], "Credential": credential});
    let done = undo(&office, ana, request).await;
    assert_eq!(column(&done["Conflicts"], "/Path"), [files[1]], "{done}");
    for (path, text) in files.into_iter().zip(["good", "later", "first"]) {
        assert_eq!(content(&office, path).await, text);
    }

    undo(&office, ana, json!({"Since": since, "Credential": done["UndoCredential"]})).await;
    assert_eq!(content(&office, files[0]).await, "bad");
    office.expect(ana, "GET personal-files/c.txt 404").await;
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_undo_gives_no_right_and_names_nothing_hidden() {
    let files = ["common-files/a.txt", "common-files/secret/b.txt", "personal-files/c.txt"];
    let office = Office::with(&files).await;
    let Office { node, admin, ana, bob } = &office;
    let worker = node.start_worker();
    office.set(&bob.id, "deny", "common-files/secret").await;
    let since = now();
    for path in files {
        office.expect(ana, &format!("PUT {path} bad 204")).await;
    }
    let done =
        undo(&office, bob, json!({"By": "ana", "Since": since, "Path": "common-files"})).await;
    assert_eq!([&done["Reverted"], &done["ConflictCount"]], [1, 0], "{done}");
    assert_eq!(content(&office, files[1]).await, "bad");

    node.create_link(&ana.token, files[2], &["Download"]).await;
    let refused = undo(&office, admin, json!({"By": "ana", "Since": since})).await;
    assert_eq!(refused["ErrorCode"], "into-shares", "{refused}");
    assert_eq!(content(&office, files[1]).await, "bad");
    let done = undo(&office, admin, json!({"By": "ana", "Since": since, "IntoShares": true})).await;
    assert_eq!(column(&done["Changes"], "/Path"), [files[1]], "{done}");
    for path in files {
        assert_eq!(content(&office, path).await, "first");
    }
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_passes_on_its_credential_and_a_move_between_workspaces_stays() {
    let office = Office::with(&["common-files/moved.txt", "common-files/copied.txt"]).await;
    let Office { node, ana, .. } = &office;
    let worker = node.start_worker();
    office.create(&["personal-files/d"]).await;
    let (script, token) = office.with_token(ana, json!({})).await;
    let since = now();
    for (job, path) in [("move", "common-files/moved.txt"), ("copy", "common-files/copied.txt")] {
        let parameters =
            json!({"nodes": [path], "target": "personal-files/d", "targetParent": true});
        assert_eq!(run(node, &script.token, job, &parameters).await["Status"], "Finished");
    }
    let request =
        json!({"Since": since, "Credential": format!("token:{token}"), "RecycleNew": true});
    let done = undo(&office, ana, request).await;
    assert_eq!(done["Conflicts"][0]["Reason"], "MovedBetweenWorkspaces", "{done}");
    assert_eq!(office.names(ana, "personal-files/d").await, ["moved.txt"]);
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_in_a_workspace_that_has_become_read_only_are_conflicts() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let worker = node.start_worker();
    let since = now();
    office.expect(ana, "PUT common-files/a.txt bad 204").await;
    office.set(&ana.id, "read", "common-files").await;
    office.expect(ana, "PUT common-files/a.txt worse 403").await;
    for is_preview in [true, false] {
        let done = undo(&office, ana, json!({"Since": since, "DryRun": is_preview})).await;
        assert_eq!(column(&done["Conflicts"], "/Reason"), ["Refused"], "{done}");
    }
    let of_bob = json!({"By": bob.login, "Since": since, "Path": "common-files"});
    assert_eq!(node.status_as(ana, "POST", UNDO, of_bob).await, 403);
    assert_eq!(content(&office, "common-files/a.txt").await, "bad");
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_requests_are_refused_with_the_reason() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let prune = PruneHistory { retention_seconds: 1, limit: 1_000 };
    node.propose_tree_command(tree_command::What::PruneHistory(prune)).await;
    for (who, request, status, reason) in [
        (admin, json!({"Since": now_plus(-600)}), 410, "history reaches back to"),
        (admin, json!({"Since": now_plus(600)}), 400, "future"),
        (admin, json!({"Since": "yesterday"}), 400, "RFC 3339"),
        (admin, json!({"Since": now(), "Until": "1"}), 400, "before Since"),
        (admin, json!({"Since": now(), "MendSince": "1"}), 400, "between Since and Until"),
        (admin, json!({"Since": now(), "MendSince": now_plus(600)}), 400, "MendSince"),
        (admin, json!({"Since": now(), "By": "nobody"}), 404, "no user named nobody"),
        (admin, json!({"Since": now(), "By": new_uuid()}), 404, "no user named"),
        (admin, json!({"Since": now(), "Credential": "laptop"}), 400, "token:ID"),
        (admin, json!({"Since": now(), "Dry": true}), 400, "Dry"),
        (bob, json!({"Since": now(), "By": "ana"}), 403, "only in a folder"),
    ] {
        let refused = node.rest(&who.token, "POST", UNDO, &request).await;
        assert_eq!(refused.status, status, "{request}: {}", refused.text());
        assert!(refused.text().contains(reason), "{request}: {}", refused.text());
    }
    office.node.stop().await;
}
