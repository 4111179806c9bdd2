//! Tests of work that is under way when rights change: uploads, downloads, feeds and jobs.

use futures_util::StreamExt;
use serde_json::{Value, json};

use super::{Office, request};
use crate::jobs::{begin, end_of, run};

/// Holds back the commit of Bob's upload until a new denial is in force and Ana has made a write
/// after it.
async fn overtaken_upload(office: &Office, denied: &str) -> u16 {
    let (held, body) = (&office.node.chunks.held_commits, "x".repeat(9_000));
    held.send_replace(true);
    let overtake = async {
        office.node.eventually("the commit", async || held.receiver_count() == 1).await;
        office.set(&office.bob.id, "deny", denied).await;
        office.create(&["common-files/later"]).await;
        held.send_replace(false);
    };
    let (answer, ()) =
        tokio::join!(office.dav(&office.bob, "PUT", "common-files/f/a.txt", &body), overtake);
    answer.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_upload_cannot_commit_after_a_write_that_saw_the_revocation() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { ana, .. } = &office;
    assert_eq!(overtaken_upload(&office, "common-files").await, 404);
    assert_eq!(office.dav(ana, "GET", "common-files/f/a.txt", "").await.text(), "first");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_survives_a_change_of_other_rights() {
    let office = Office::with(&["common-files/f/a.txt", "common-files/g"]).await;
    let Office { ana, .. } = &office;
    assert_eq!(overtaken_upload(&office, "common-files/g").await, 204);
    assert_eq!(office.dav(ana, "GET", "common-files/f/a.txt", "").await.body.len(), 9_000);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_download_ends_when_its_folder_is_denied() {
    let office = Office::with(&["common-files/f", "common-files/g"]).await;
    let Office { node, ana, bob, .. } = &office;
    office.dav(ana, "PUT", "common-files/f/a.txt", &"x".repeat(300_000)).await;
    let download = node.open(request(&bob.token, "GET", "/dav/common-files/f/a.txt", "")).await;
    let mut pieces = download.into_body().into_data_stream();
    for (denied, continues) in [("common-files/g", true), ("common-files/f", false)] {
        office.set(&bob.id, "deny", denied).await;
        // This read waits until the node has applied the denial.
        office.id(denied).await;
        assert_eq!(pieces.next().await.expect("more follows").is_ok(), continues, "{denied}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_feed_leaves_out_a_folder_that_is_denied_later() {
    let office = Office::with(&["common-files/f"]).await;
    let Office { node, bob, .. } = &office;
    let mut follow = request(&bob.token, "GET", "/a/changes?workspace=common-files", "");
    follow.headers_mut().insert("accept", "text/event-stream".parse().expect("a value"));
    let mut events = node.open(follow).await.into_body().into_data_stream();
    office.set(&bob.id, "deny", "common-files/f").await;
    office.create(&["common-files/f/secret.txt", "common-files/public.txt"]).await;
    let mut text = String::new();
    while !text.contains("public.txt") {
        text +=
            &String::from_utf8_lossy(&events.next().await.expect("an event").expect("no error"));
    }
    assert!(!text.contains("secret"), "{text}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_keeps_the_scopes_of_its_token() {
    let office = Office::with(&["common-files/f/a.txt", "common-files/b.txt"]).await;
    let Office { node, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let scope = format!("node:{}:rw", office.id("common-files/f").await);
    let (scoped, _) = office.with_token(bob, json!({"Scopes": [scope]})).await;
    for (from, to, status) in [
        ("b.txt", "f/b.txt", "Error"),
        ("f/a.txt", "a.txt", "Error"),
        ("f/a.txt", "f/c.txt", "Finished"),
    ] {
        let [from, to] = [from, to].map(|name| format!("common-files/{name}"));
        let wanted = json!({"nodes": [from], "target": to});
        let task = run(node, &scoped.token, "copy", &wanted).await;
        assert_eq!(task["Status"], status, "{from}: {task}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_password_stops_the_jobs_of_earlier_sessions() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let wanted = json!({"nodes": ["common-files/a.txt"], "target": "common-files/b.txt"});
    let job = begin(node, &bob.token, "copy", &wanted).await;
    node.call_as(admin, "PUT", "/a/user/bob", json!({"Password": "another password"})).await;
    let _jobs = node.start_worker();
    let task = end_of(node, &admin.token, &job).await;
    assert_eq!(task["Status"], "Error", "{task}");
    assert_eq!(node.read("common-files/b.txt").await, Err(404));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_keeps_the_facts_of_its_request() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let condition = json!({"type": "StringEqualCondition", "jsonOptions": r#"{"equals":"kiosk"}"#});
    let rule = json!({
        "id": "kiosk", "effect": "deny", "subjects": ["*"], "actions": ["download"],
        "resources": [format!("acl:{}", office.id("common-files/f").await)],
        "conditions": {"UserAgent": condition},
    });
    node.call_as(
        admin,
        "PUT",
        "/a/policy",
        json!({"Name": "Kiosk", "ResourceGroup": "acl", "Policies": [rule]}),
    )
    .await;
    office.expect(bob, "PROPFIND personal-files/ 207").await;
    for (agent, status) in [("kiosk", 403), ("laptop", 201)] {
        let mut copy =
            request(&bob.token, "COPY", "/dav/common-files/f/a.txt", "personal-files/a.txt");
        copy.headers_mut().insert("user-agent", agent.parse().expect("a value"));
        assert_eq!(node.send(copy).await.status, status, "{agent}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_job_stops_with_its_token_or_its_rights() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { node, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let wanted = json!({"nodes": ["common-files/f"], "target": "personal-files/f"});
    for revokes_token in [true, false] {
        let (script, token) = office.with_token(bob, json!({})).await;
        node.chunks.held.send_replace(true);
        let job = begin(node, &script.token, "copy", &wanted).await;
        node.eventually("the job's read", async || node.chunks.held.receiver_count() > 0).await;
        if revokes_token {
            node.call_as(bob, "DELETE", &format!("/a/auth/tokens/{token}"), Value::Null).await;
        } else {
            office.set(&bob.id, "deny", "common-files/f").await;
        }
        node.chunks.held.send_replace(false);
        assert_eq!(end_of(node, &bob.token, &job).await["Status"], "Error", "{revokes_token}");
        assert!(office.names(bob, "personal-files").await.is_empty());
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_download_ends_when_its_link_gets_a_new_password() {
    let office = Office::with(&[]).await;
    let Office { node, ana, .. } = &office;
    office.dav(ana, "PUT", "common-files/a.txt", &"x".repeat(300_000)).await;
    let link = node.create_link(&ana.token, "common-files/a.txt", &["Download"]).await;
    let download = node.open(request("", "GET", &format!("{}/download", link.url), "")).await;
    let mut pieces = download.into_body().into_data_stream();
    pieces.next().await.expect("a first piece").expect("the link is open");
    let card = node.call_as(ana, "GET", &format!("/a/share/link/{}", link.uuid), json!({})).await;
    let change =
        json!({"ShareLink": card, "PasswordEnabled": true, "CreatePassword": "open sesame"});
    node.call_as(ana, "PUT", "/a/share/link", change).await;
    // This read waits until the node has applied the change.
    office.id("common-files/a.txt").await;
    pieces.next().await.expect("more follows").expect_err("the session has ended");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revocation_succeeds_although_a_new_grant_follows_at_once() {
    let office = Office::with(&[]).await;
    let Office { node, admin, .. } = &office;
    let workspace = json!({"RootNodes": {"1": {"Path": "pydiods1/hr"}}, "AllowOverlap": true});
    node.call_as(admin, "PUT", "/a/workspace/hr", workspace).await;
    node.call_as(admin, "PUT", "/a/user/cy", json!({"Password": "a-long-password-1"})).await;
    let set = async |permission: &str| {
        let grant = json!({"Login": "cy", "Workspace": "hr", "Permission": permission});
        for _ in 0..100 {
            let answer = node.rest(&admin.token, "PUT", "/a/skep/grant", &grant).await;
            assert_eq!(answer.status, 200, "{}", answer.text());
        }
    };
    tokio::join!(set(""), set("r"), set(""), set("r"));
    office.node.stop().await;
}
