//! Tests the comments and activities of a file that has moved.

use serde_json::{Value, json};

use super::{CLOSED, OPEN, redacted_in};
use crate::people_fixtures::{Person, column, text_of};
use crate::rest::socket::{Server, receive, send};
use crate::sharing::{Office, PLANS};

/// Joins the room of a file, posts the comment if there is one, and returns the room's history.
pub(super) async fn comments(
    office: &Office,
    who: &Person,
    path: &str,
    new: Option<&str>,
) -> Vec<String> {
    let uuid = office.uuid(path).await;
    let server = Server::start(&office.node).await;
    let mut socket = server.connect("/ws/chat").await;
    let room = json!({"Type": "NODE", "RoomTypeObject": uuid});
    send(&mut socket, &json!({"@type": "subscribe", "jwt": who.token})).await;
    send(&mut socket, &json!({"@type": "JOIN", "Room": room})).await;
    receive(&mut socket).await.expect("the room is joined");
    if let Some(text) = new {
        let message = json!({"RoomUuid": uuid, "Message": text});
        send(&mut socket, &json!({"@type": "POST", "Message": message})).await;
        assert_eq!(receive(&mut socket).await.expect("an echo")["Message"], text, "the echo");
    }
    send(&mut socket, &json!({"@type": "HISTORY", "Room": room})).await;
    let mut texts = Vec::new();
    while let Ok(message) = receive(&mut socket).await
        && message["@type"] != "HISTORY"
    {
        texts.push(text_of(&message["Message"]));
    }
    drop(socket);
    server.close_listener();
    texts.sort();
    texts
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn comments_stay_with_the_readers_of_the_place_in_which_they_were_written() {
    for folder in [PLANS, CLOSED] {
        let (office, file) = redacted_in(folder).await;
        let worker = office.node.start_worker();
        let Office { ana, bob, .. } = &office;
        comments(&office, ana, &file, Some("1 private")).await;
        office.relocate(&file, OPEN).await;
        assert_eq!(comments(&office, bob, OPEN, Some("2 common")).await, ["2 common"]);
        office.relocate(OPEN, &file).await;
        comments(&office, ana, &file, Some("3 private")).await;
        office.relocate(&file, OPEN).await;
        assert_eq!(comments(&office, bob, OPEN, None).await, ["2 common"], "{folder}");
        assert_eq!(comments(&office, ana, OPEN, None).await.len(), 3, "{folder}");
        worker.stop().await;
        office.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn activities_from_a_closed_place_stay_hidden() {
    let office = Office::open().await;
    let worker = office.node.start_worker();
    let file = format!("{CLOSED}/plan.txt");
    office.write(&file, "the plan").await;
    office.deny(&office.bob, CLOSED).await;
    office.relocate(&file, OPEN).await;
    office.save(OPEN, "public").await;
    let wanted = json!({"Context": "NODE_ID", "ContextData": office.uuid(OPEN).await});
    let kinds = async |who: &Person| {
        let found: Value =
            office.node.call_as(who, "POST", "/a/activity/stream", wanted.clone()).await;
        column(&found["items"], "/type")
    };
    let is_complete = async || kinds(&office.ana).await == ["Update", "Move", "Create"];
    office.node.eventually("all activities", is_complete).await;
    assert_eq!(kinds(&office.bob).await, ["Update", "Move"]);
    worker.stop().await;
    office.close().await;
}
