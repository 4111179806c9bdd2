//! Searches all answers for names that the caller may not see. Every such name contains "canary".

use serde_json::{Value, json};
use skep_placement::ids::GroupId;
use tempfile::TempDir;

use super::{Office, now, request};
use crate::people_fixtures::{Person, new_uuid, text_of};
use crate::search::{find, while_indexing};

/// Creates hidden objects next to those that Bob can see. Returns the slug of his cell and the slug
/// of another cell.
async fn plant(office: &Office) -> (String, String) {
    let Office { node, admin, ana, bob } = office;
    let editor = crate::harness::stand_in_editor::StandInEditor::start().await;
    node.call_as(admin, "PUT", "/a/skep/office", editor.settings()).await;
    office.create(&["personal-files/canary/shared/sub/a.txt"]).await;
    let cell = office.share(&["personal-files/canary/shared"], "rw").await;
    for folder in ["common-files/open", "personal-files/canary/shared"] {
        let [hidden, file, deleted] = ["canary", "canary/canary.txt", "canary/canary.old"]
            .map(|name| format!("{folder}/{name}"));
        office.create(&[&file, &deleted]).await;
        let id = office.id(&file).await;
        let bookmark = json!({"NodeUuid": id, "Namespace": "bookmark", "JsonValue": "true"});
        node.call_as(bob, "PUT", "/a/user-meta/update", json!({"MetaDatas": [bookmark]})).await;
        office.set(&bob.id, "deny", &hidden).await;
        office.expect(ana, &format!("DELETE {deleted} 204")).await;
    }
    let guest = node.external(ana, "canary-guest").await;
    let team = node.team(ana, "canary team", &[&guest]).await;
    let other =
        node.create_cell(&ana.token, "canary", &["common-files/open"], &[(&team, "r")]).await;
    node.create_link(&ana.token, "common-files/open/canary", &["Download"]).await;
    office.expect(ana, "LOCK common-files/open/canary/canary.txt 200").await;
    office.expect(ana, "LOCK personal-files/canary 200").await;
    (cell, other.slug)
}

/// A part of the list of requests.
#[derive(Clone, Copy)]
pub(super) enum Section {
    Entries,
    People,
}

/// Sends every request of the list about one entry, and returns each line with its answer.
pub(super) async fn probe(
    office: &Office,
    who: &Person,
    path: &str,
    id: &str,
) -> Vec<(&'static str, String)> {
    let (slug, below) = path.split_once('/').unwrap_or((path, ""));
    let feed =
        office.node.call_as(who, "GET", "/a/changes?workspace=common-files", Value::Null).await;
    let position =
        format!("{}.0.0", text_of(&feed["Position"]).split('.').next().expect("a generation"));
    let now = now();
    let values = [
        ("{path}", path),
        ("{id}", id),
        ("{slug}", slug),
        ("{below}", below),
        ("{now}", &now),
        ("{position}", &position),
    ];
    let mut answers = send_all(office, who, Section::Entries, &values).await;
    for (_, answer) in &mut answers {
        *answer = answer.replace(&now, "");
    }
    answers
}

/// Sends the requests of a section with these values, and returns each line with its answer.
pub(super) async fn send_all(
    office: &Office,
    who: &Person,
    section: Section,
    values: &[(&str, &str)],
) -> Vec<(&'static str, String)> {
    let (entries, people) = include_str!("canary.txt").split_once("# People").expect("two parts");
    let lines = match section {
        Section::Entries => entries.lines(),
        Section::People => people.lines(),
    };
    let mut answers = Vec::new();
    for line in lines.filter(|line| line.starts_with(char::is_uppercase)) {
        let filled =
            values.iter().fold(line.to_owned(), |line, (name, value)| line.replace(name, value));
        let mut words = filled.splitn(3, ' ');
        let mut word = || words.next().unwrap_or_default();
        let answer = office.node.send(request(&who.token, word(), word(), word())).await;
        assert!(
            !answer.status.is_server_error() && !answer.text().contains("no such call"),
            "{filled}: {}",
            answer.text()
        );
        // Two answers may differ only in the time, a sealed ticket and the request's id.
        let text = answer.text().replace(answer.header("x-request-id"), "");
        let timeless = text.split("\"Now\":").next().unwrap_or_default();
        let timeless = timeless.split("\"Ticket\":").next().unwrap_or_default();
        answers.push((line, format!("{} {timeless}", answer.status)));
    }
    answers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_answer_contains_a_hidden_name() {
    let office = Office::with(&[]).await;
    let Office { ana, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let (cell, _) = plant(&office).await;
    let mut leaks = Vec::new();
    for path in [
        "common-files",
        "common-files/recycle_bin",
        "common-files/open",
        &cell,
        &format!("{cell}/sub"),
    ] {
        let answers = probe(&office, bob, path, &office.id(path).await).await;
        leaks.extend(answers.into_iter().filter(|(_, answer)| answer.contains("canary")));
    }
    assert!(leaks.is_empty(), "{leaks:#?}");
    let own = probe(&office, ana, "common-files/open", &office.id("common-files/open").await).await;
    assert!(
        own.iter().filter(|(_, answer)| answer.contains("canary")).count() > 10,
        "the requests can find the names"
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hidden_entries_are_answered_exactly_like_missing_ones() {
    let office = Office::with(&[]).await;
    let Office { bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let (cell, other) = plant(&office).await;
    let mut differences = Vec::new();
    for path in [
        "common-files/open/canary",
        "common-files/open/canary/canary.txt",
        &format!("{cell}/canary"),
        &other,
    ] {
        let (id, no_id) = (office.id(path).await, new_uuid());
        let hidden = probe(&office, bob, path, &id).await;
        let missing = probe(&office, bob, &path.replace("canary", "zzzzzz"), &no_id).await;
        for ((line, hidden), (_, missing)) in hidden.into_iter().zip(missing) {
            let is_about_entry =
                ["{path}", "{id}", "{below}"].iter().any(|name| line.contains(name));
            if is_about_entry && hidden.replace("canary", "zzzzzz").replace(&id, &no_id) != missing
            {
                differences.push((line, hidden, missing));
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secrets_in_paths_do_not_reach_the_audit() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, bob, .. } = &office;
    let mut copy = request(&bob.token, "COPY", "/dav/common-files/a.txt", "");
    copy.headers_mut().insert("authorization", "Bearer wrong".parse().expect("a value"));
    copy.headers_mut()
        .insert("destination", "http://here/public/canary/dav/b".parse().expect("a value"));
    assert_eq!(node.send(copy).await.status, 401);
    let lines = format!("{:?}", node.audit(GroupId::SYSTEM).await);
    assert!(lines.contains("/public/*/dav/b") && !lines.contains("canary"), "{lines}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_finds_only_what_the_caller_may_see() {
    let (office, folder) = (Office::with(&[]).await, TempDir::new().expect("a folder"));
    let Office { node, ana, bob, .. } = &office;
    let (cell, _) = plant(&office).await;
    while_indexing(node, folder.path(), async {
        let query = json!({"Content": "first"});
        assert_eq!(find(node, &bob.token, query.clone()).await, [format!("{cell}/sub/a.txt")]);
        assert!(find(node, &ana.token, query).await.len() >= 3);
    })
    .await;
    office.node.stop().await;
}
