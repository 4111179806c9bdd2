//! Three nodes are backed up under load and deleted, and four new ones take their place.

use std::fs;

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT, contents};
use crate::resumable::accepted;

const USERS: [&str; 3] = ["ana", "ben", "cem"];
/// The lengths of a file's versions: inline, copied, erasure-coded, and of two chunks.
const VERSIONS: [usize; 4] = [900, 20_000, 300_000, 4_500_000];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_under_load_are_restored_onto_four() {
    if is_short_run("three_nodes_under_load_are_restored_onto_four") {
        return;
    }
    let mut site = BackupSite::start().await;
    site.add_nodes(2).await;
    site.run("datasource spread personal --yes");
    site.await_status("parts", |it| it["groups"][9].is_object() && it["settled"] == true).await;
    let link = populate(&site).await;
    site.put("/common-files/busy", 8_000).await;
    let before = observe(&site, 0).await;
    let (mut run, mut length) =
        (site.command("backup run to --limit 3MiB").spawn().unwrap(), 9_000);
    while run.try_wait().unwrap().is_none() {
        site.put("/common-files/busy", length).await;
        length += 1_001;
    }
    assert!(run.wait().unwrap().success());

    site.lose_everything();
    site.run("backup extract to personal-files --to homes --sheet sheet");
    for (number, login) in USERS.iter().enumerate() {
        site.assert_extracted(&format!("homes/{login}/plan"), VERSIONS[3] + number);
    }
    site.run("restore-cluster --from to --sheet sheet --yes");
    site.cluster.start(3).await;
    site.add_nodes(3).await;
    site.run("backup fill to");
    site.await_status("full redundancy", |status| status["settled"] == true).await;
    assert_eq!(observe(&site, 6).await, before);
    let busy = site.cluster.client(4).get("/common-files/busy").await.unwrap().unwrap();
    assert!(busy.len() >= 8_000 && busy == contents(busy.len()), "the busy file is whole");
    let url = format!("/public/{}/download/plan", link["LinkHash"].as_str().unwrap());
    let visit = site.cluster.client(5).anonymous(Method::POST, &url).send().await.unwrap();
    assert!(visit.bytes().await.unwrap() == contents(VERSIONS[3]), "the link serves its file");
    site.run("debug check");
    site.resume();
    assert_eq!(site.json("backup run to")["copied_chunks"], 0);
}

fn user(site: &BackupSite, node: usize, login: &str) -> Client {
    let password = fs::read_to_string(site.path("password")).unwrap();
    site.cluster.client(node).signed_in_as(login, &password)
}

/// Creates users with versions and rights, and returns a link.
async fn populate(site: &BackupSite) -> Value {
    for (number, login) in USERS.iter().enumerate() {
        site.run(&format!("user create {login} --password-file password"));
        for length in VERSIONS {
            let bytes = contents(length + number).into();
            user(site, number, login).put("/personal-files/plan", bytes).await;
        }
    }
    site.run("workspace create plans");
    site.run("workspace grant plans --user admin --permission rw");
    site.run("workspace grant plans --user ana --permission rw");
    site.put("/plans/secret", 50_000).await;
    let link = json!({"RootNodes": [{"Path": "personal-files/plan"}], "Permissions": ["Download"]});
    let request = user(site, 0, "ana").request(Method::PUT, "/a/share/link");
    accepted(request.json(&json!({"ShareLink": link}))).await
}

/// Checks the bytes of all versions, and returns what a node says of versions, rights and links.
async fn observe(site: &BackupSite, node: usize) -> Vec<Value> {
    let post = |client: &Client, path: &str| client.request(Method::POST, path).json(&json!({}));
    let mut seen = vec![accepted(post(&site.cluster.client(node), "/a/acl")).await];
    seen.push(site.json("link list"));
    for (number, login) in USERS.iter().enumerate() {
        let client = user(site, node, login);
        let stat = accepted(client.request(Method::GET, "/a/tree/stat/personal-files/plan")).await;
        let path = format!("/n/node/{}/versions", stat["Node"]["Uuid"].as_str().unwrap());
        let versions = accepted(post(&client, &path)).await;
        for (place, length) in VERSIONS.iter().rev().enumerate() {
            let id = versions["Versions"][place]["VersionId"].as_str().unwrap();
            let path = format!("/personal-files/plan?versionId={id}");
            let bytes = wait_for(&path, LIMIT, async || client.get(&path).await).await;
            assert!(bytes.unwrap() == contents(length + number), "{login}: {path}");
        }
        assert_eq!(matches!(client.get("/plans/secret").await, Ok(Some(_))), *login == "ana");
        seen.extend([stat, versions]);
    }
    seen
}
