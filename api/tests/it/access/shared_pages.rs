//! Followers with equal rights share their queries, and others do not.

use std::time::Duration;

use axum::body::BodyDataStream;
use futures_util::StreamExt;
use futures_util::future::join_all;

use super::{Office, request};
use crate::people_fixtures::Person;
use crate::sharing::round_trips::recorder;

/// A follower that was not waiting yet reads for itself, so one attempt may prove nothing.
const ATTEMPTS: usize = 5;

async fn follow(office: &Office, person: &Person) -> BodyDataStream {
    let mut follow = request(&person.token, "GET", "/a/changes?workspace=common-files", "");
    follow.headers_mut().insert("accept", "text/event-stream".parse().expect("a value"));
    office.node.open(follow).await.into_body().into_data_stream()
}

/// Lets the followers reach the end of the feed.
async fn settle(streams: &mut [BodyDataStream]) {
    let all = join_all(streams.iter_mut().map(StreamExt::count));
    assert!(tokio::time::timeout(Duration::from_millis(300), all).await.is_err(), "the feeds wait");
}

async fn read_until(stream: &mut BodyDataStream, name: &str) -> String {
    let mut text = String::new();
    while !text.contains(name) {
        text +=
            &String::from_utf8_lossy(&stream.next().await.expect("an event").expect("no error"));
    }
    text
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_costs_no_read_for_each_follower() {
    recorder::install();
    let office = Office::with(&["common-files/f"]).await;
    let mut streams = Vec::new();
    for person in [&office.ana, &office.bob].repeat(8) {
        streams.push(follow(&office, person).await);
    }
    let mut reads = Vec::new();
    for attempt in 0..ATTEMPTS {
        settle(&mut streams).await;
        // The sign-in makes the writer's rights newer than those of the followers.
        office.node.token().await;
        let name = format!("common-files/{attempt}.txt");
        office.create(&[&name]).await;
        let reading = async {
            for stream in &mut streams {
                read_until(stream, &name).await;
            }
        };
        reads.push(recorder::record(reading).await.1);
    }
    assert!(reads.iter().any(|calls| (1..=3).contains(&calls.len())), "{reads:?}");
    drop(streams);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_is_not_passed_to_a_follower_with_other_rights() {
    let office = Office::with(&["common-files/f"]).await;
    let mut streams = [follow(&office, &office.ana).await, follow(&office, &office.bob).await];
    settle(&mut streams).await;
    office.set(&office.bob.id, "deny", "common-files/f").await;
    for attempt in 0..ATTEMPTS {
        let public = format!("common-files/public{attempt}.txt");
        office.create(&[&format!("common-files/f/secret{attempt}.txt"), &public]).await;
        assert!(read_until(&mut streams[0], &public).await.contains("secret"));
        assert!(!read_until(&mut streams[1], &public).await.contains("secret"));
        settle(&mut streams).await;
    }
    drop(streams);
    office.node.stop().await;
}
