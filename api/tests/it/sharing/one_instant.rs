//! Tests that listings, archives and lists of cells are of one instant, and whole.

use std::io::{Cursor, read_to_string};
use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::{Body, to_bytes};
use bytes::Bytes;
use serde_json::{Value, json};
use zip::ZipArchive;

use super::{Office, PLAN, PLANS};
use crate::harness::By;
use crate::people_fixtures::Person;

impl Office {
    /// Creates numbered folders in [`PLANS`], and returns their paths.
    async fn fill(&self, count: usize) -> Vec<String> {
        let paths: Vec<_> = (0..count).map(|number| format!("{PLANS}/m{number:04}")).collect();
        for some in paths.chunks(500) {
            let nodes: Vec<_> =
                some.iter().map(|it| json!({"Path": it, "Type": "COLLECTION"})).collect();
            self.call("POST", "/a/tree/create", json!({"Nodes": nodes})).await;
        }
        paths
    }

    /// Starts a request. The server has read only its first page until the body is read.
    async fn begin(&self, who: Option<&Person>, method: &str, uri: &str) -> Body {
        let who = who.map_or(By::Stranger, |who| By::Token(&who.token));
        let response = who.request(method, uri).header("depth", "1").open(&self.node).await;
        assert!(response.status().is_success(), "{uri}: {}", response.status());
        response.into_body()
    }
}

async fn whole(body: Body) -> Bytes {
    to_bytes(body, 1 << 26).await.expect("the answer is complete")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_is_renamed_between_two_pages_is_listed_once() {
    let office = Office::open().await;
    office.fill(1_100).await;
    office.write(&format!("{PLANS}/z-mover/inner"), "text").await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.deny(&office.bob, &format!("{PLANS}/m1099")).await;
    let link = office.link(PLANS, json!({})).await;
    for (who, method, uri, sees_all) in [
        (Some(&office.ana), "PROPFIND", format!("/dav/{PLANS}"), true),
        (Some(&office.ana), "GET", format!("/a/skep/list/{PLANS}"), true),
        (Some(&office.bob), "PROPFIND", format!("/dav/{}", cell.slug), false),
        (None, "PROPFIND", format!("{}/dav/", link.url), true),
    ] {
        for (from, to) in [("z-mover", "a-mover"), ("a-mover", "z-mover")] {
            let body = office.begin(who, method, &uri).await;
            office.relocate(&format!("{PLANS}/{from}"), &format!("{PLANS}/{to}")).await;
            office.relocate(PLANS, "personal-files/renamed").await;
            let text = String::from_utf8(whole(body).await.to_vec()).unwrap();
            assert!(text.contains(from) && !text.contains(to), "{uri} after {from} became {to}");
            assert_eq!(text.contains("m1099"), sees_all, "{uri}");
            office.relocate("personal-files/renamed", PLANS).await;
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_archive_has_a_folder_that_keeps_being_renamed() {
    let office = Office::open().await;
    office.fill(1_100).await;
    let (first, last) = (format!("{PLANS}/a-mover"), format!("{PLANS}/z-mover"));
    office.write(&format!("{last}/inner"), "text").await;
    let is_done = AtomicBool::new(false);
    let rename = async {
        while !is_done.load(Ordering::Relaxed) {
            office.relocate(&last, &first).await;
            office.relocate(&first, &last).await;
        }
    };
    let download = async {
        for _ in 0..10 {
            let answer =
                office.send(&office.ana, "GET", &format!("/a/skep/archive?path={PLANS}")).await;
            let zip = ZipArchive::new(Cursor::new(answer.body)).expect("a zip archive");
            let names = zip.file_names().map(Result::unwrap);
            assert_eq!(names.filter(|name| name.ends_with("-mover/inner")).count(), 1);
        }
        is_done.store(true, Ordering::Relaxed);
    };
    tokio::join!(rename, download);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_has_the_versions_that_it_has_listed() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({})).await;
    let bodies = [
        office.begin(Some(&office.ana), "GET", &format!("/a/skep/archive?path={PLANS}")).await,
        office.begin(None, "GET", &format!("{}/download", link.url)).await,
    ];
    office.save(PLAN, "a later plan").await;
    office.relocate(PLAN, &format!("{PLANS}/later.txt")).await;
    for body in bodies {
        let mut zip = ZipArchive::new(Cursor::new(whole(body).await)).expect("a zip archive");
        assert_eq!(read_to_string(zip.by_name("plans/plan.txt").unwrap()).unwrap(), "the plan");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_sees_all_ten_cells_of_sixty_items() {
    let office = Office::open().await;
    let paths = office.fill(60).await;
    let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
    for _ in 0..10 {
        office.node.create_cell(&office.ana.token, "Many", &paths, &[(&office.bob.id, "r")]).await;
    }
    let state = office.node.call_as(&office.bob, "GET", "/a/graph/state/all", Value::Null).await;
    let listed = state["Workspaces"].as_array().unwrap();
    assert_eq!(listed.iter().filter(|workspace| workspace["Label"] == "Many").count(), 10);
    let server = crate::rest::socket::Server::start(&office.node).await;
    let mut socket = server.connect("/ws/event").await;
    crate::rest::socket::send(&mut socket, &json!({"@type": "subscribe", "jwt": office.bob.token}))
        .await;
    let said = crate::rest::socket::receive(&mut socket).await.expect("a message");
    assert_eq!(said["Unfollowed"].as_array().map(Vec::len), Some(8), "{said}");
    server.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_from_the_past_says_that_it_has_skipped_something() {
    let office = Office::open().await;
    let (_worker, cell) = (office.node.start_worker(), office.cell(&[]).await);
    office.write(&format!("{PLANS}/sub/gone"), "text").await;
    let past = format!("{}@{}/sub", cell.slug, crate::harness::shortcuts::now());
    office.relocate(&format!("{PLANS}/sub/gone"), "personal-files/gone").await;
    let onto = ("destination", "/dav/personal-files/copy");
    let copied = office.send_with("COPY", &format!("/dav/{past}"), onto, "").await;
    assert_eq!((copied.status.as_u16(), copied.header("x-skep-skipped")), (201, "true"));
    let parameters = json!({"nodes": [past], "target": "common-files/copy"});
    let task = crate::jobs::run(&office.node, &office.ana.token, "copy", &parameters).await;
    assert!(task["StatusMessage"].to_string().contains("skipped"), "{task}");
    office.close().await;
}
