//! Zip archives, for users and for visitors.

mod programs;

use std::io::{Cursor, read_to_string};

use axum::body::{Body, to_bytes};
use http::Request;
use serde_json::json;
use zip::ZipArchive;

use super::{Office, PLAN, PLANS};
use crate::harness::TestResponse;
use crate::people_fixtures::text_of;

/// Asserts that an archive has exactly these entries. Reading them verifies their checksums.
fn assert_entries(answer: &TestResponse, expected: &[(&str, &str)]) {
    assert_eq!(answer.status, 200, "{}", answer.text());
    let mut archive = ZipArchive::new(Cursor::new(&answer.body)).expect("a zip archive");
    assert_eq!(archive.len(), expected.len(), "{}", answer.text());
    for (name, text) in expected {
        let found = read_to_string(archive.by_name(name).expect(name)).expect("an intact entry");
        assert!(found == *text, "{name} differs");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_has_the_selection_under_safe_names() {
    let office = Office::open().await;
    let large = "0123456789x".repeat(20_000);
    office.write("personal-files/plans/Brücke/large", &large).await;
    office.write("personal-files/plans/..\\up", "").await;
    office.write("common-files/note", "note").await;
    let path = format!("/a/skep/archive?path={PLANS}&path=common-files/note");
    let expected = [
        ("plans/", ""),
        ("plans/Brücke/", ""),
        ("plans/Brücke/large", &large),
        ("plans/..\u{ff3c}up", ""),
        ("plans/plan.txt", "the plan"),
        ("note", "note"),
    ];
    assert_entries(&office.send(&office.ana, "GET", &path).await, &expected);
    assert_eq!(office.send(&office.bob, "GET", &path).await.status, 404);
    assert_eq!(office.send(&office.ana, "GET", "/a/skep/archive").await.status, 400);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_form_selects_more_names_than_fit_into_an_address() {
    let office = Office::open().await;
    let names: Vec<String> = (0..60).map(|n| format!("{n} +&=%ü{}", "x".repeat(200))).collect();
    let file = |name| json!({"Path": format!("{PLANS}/{name}"), "Type": "LEAF"});
    let files: Vec<_> = names.iter().map(file).collect();
    office.call("POST", "/a/tree/create", json!({"Nodes": files})).await;
    office.write("personal-files/plans/old/a:b", "below").await;
    let signed = office.call("POST", "/a/skep/content", json!({"Path": PLANS, "Selection": true}));
    let ticket = text_of(&signed.await["Ticket"]);
    let post = async |ticket: &str, names: &str| {
        let names: String = form_urlencoded::byte_serialize(names.as_bytes()).collect();
        let form = format!("ticket={ticket}&names={names}");
        office.node.visit("POST", "/a/skep/content/selection", &[], &form).await
    };
    let mut expected: Vec<_> = names.iter().map(|name| (name.as_str(), "")).collect();
    expected.extend([("old/", ""), ("old/a\u{ff1a}b", "below")]);
    assert_entries(&post(&ticket, &format!("old/{}/old", names.join("/"))).await, &expected);
    let too_many = "a/".repeat(100_001);
    for (names, status) in [("", 400), ("old/..", 400), ("old/gone", 404), (&too_many, 413)] {
        assert_eq!(post(&ticket, names).await.status, status, "{names:.20}");
    }
    let one = json!({"Path": PLANS, "Archive": ["old"]});
    let address = text_of(&office.call("POST", "/a/skep/content", one).await["Url"]);
    assert_eq!(post(address.split_once('=').unwrap().1, "plan.txt").await.status, 401);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_with_equal_names_is_refused_before_it_begins() {
    let office = Office::open().await;
    office.write("personal-files/plans/a:b", "one").await;
    office.write("personal-files/plans/a\u{ff1a}b", "two").await;
    let answer = office.send(&office.ana, "GET", &format!("/a/skep/archive?path={PLANS}")).await;
    assert!(answer.status == 400 && answer.text().contains("rename one"), "{}", answer.text());
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_an_archive_nor_a_copy_gives_the_present_for_the_past() {
    let office = Office::open().await;
    let archive = format!("/a/skep/archive?path={PLANS}&at=1");
    assert_eq!(office.send(&office.ana, "GET", &archive).await.status, 400);
    let mut copy = json!({"nodes": [PLAN], "target": "personal-files/copy", "at": "1"});
    for status in [400, 200] {
        let job = json!({"JsonParameters": copy.to_string()});
        let answer = office.node.rest(&office.ana.token, "PUT", "/a/jobs/user/copy", &job).await;
        assert_eq!(answer.status, status, "{}", answer.text());
        copy.as_object_mut().expect("an object").remove("at");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_top_level_of_a_cell_stands_for_all_its_items() {
    let office = Office::open().await;
    office.write("common-files/docs/a", "a").await;
    let (paths, members) = ([PLAN, "common-files/docs"], [(office.bob.id.as_str(), "r")]);
    let cell = office.node.create_cell(&office.ana.token, "Both", &paths, &members).await;
    let answer =
        office.send(&office.bob, "GET", &format!("/a/skep/archive?path={}", cell.slug)).await;
    assert_entries(&answer, &[("plan.txt", "the plan"), ("docs/", ""), ("docs/a", "a")]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitors_get_neither_denied_folders_nor_the_recycle_bin() {
    let office = Office::open().await;
    office.write("personal-files/plans/salaries/list", &"x".repeat(5_000)).await;
    office.write("personal-files/plans/draft", "draft").await;
    let (cell, link) = (office.cell(&[]).await, office.link(PLANS, json!({})).await);
    let draft = format!("/dav/{}/draft", cell.slug);
    assert_eq!(office.send(&office.ana, "DELETE", &draft).await.status, 204);
    office.deny(&office.ana, "personal-files/plans/salaries").await;
    let archive = office.stranger("GET", &link, "/download").await;
    assert_entries(&archive, &[("plans/", ""), ("plans/plan.txt", "the plan")]);
    let page = office.stranger("GET", &link, "").await.text();
    assert!(["salaries", "recycle", " KB"].iter().all(|hidden| !page.contains(hidden)), "{page}");
    assert_eq!(office.stranger("GET", &link, "/download/recycle_bin/draft").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_that_cannot_be_finished_is_aborted() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({})).await;
    let request = Request::get(format!("{}/download", link.url)).body(Body::empty()).unwrap();
    let started = office.node.open(request).await;
    assert_eq!(started.status(), 200);
    office.send(&office.ana, "DELETE", &format!("/dav/{PLAN}")).await;
    assert!(to_bytes(started.into_body(), 1 << 20).await.is_err());
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_is_aborted_if_another_file_takes_a_listed_name() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({})).await;
    let request = Request::get(format!("{}/download", link.url)).body(Body::empty()).unwrap();
    let started = office.node.open(request).await;
    office.send(&office.ana, "DELETE", &format!("/dav/{PLAN}")).await;
    office.write(PLAN, "another file").await;
    assert!(to_bytes(started.into_body(), 1 << 20).await.is_err());
    office.close().await;
}
