//! Tests the chat of cells and the comments on files.

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{PeopleQuery, Query, RoomId, answer, people_query, query};
use tokio::net::TcpStream;
use tokio::time::{Duration, Instant};
use tokio_tungstenite::WebSocketStream;

use crate::harness::Node;
use crate::harness::shortcuts::COMMON;
use crate::people_fixtures::{Person, column, new_uuid, text_of};
use crate::rest::socket::{Server, receive, send};

/// A client in one room.
struct Chatter {
    socket: WebSocketStream<TcpStream>,
    room: Value,
    /// The reply to JOIN.
    joined: Value,
}

impl Chatter {
    async fn say(&mut self, text: &str) {
        let room = &self.room["RoomTypeObject"];
        let message = json!({"RoomUuid": room, "Message": text, "Info": {"ClientId": text}});
        send(&mut self.socket, &json!({"@type": "POST", "Message": message})).await;
    }

    async fn next(&mut self) -> Value {
        receive(&mut self.socket).await.expect("the socket stays open")
    }

    /// Posts a message and waits for it to come back.
    async fn post(&mut self, text: &str) -> Value {
        self.say(text).await;
        let echo = self.next().await;
        assert_eq!(echo["Message"], text, "{echo}");
        echo
    }

    async fn delete(&mut self, message: &Value) -> Value {
        send(&mut self.socket, &json!({"@type": "DELETE_MSG", "Message": message})).await;
        self.next().await
    }

    async fn ask_who_is_online(&mut self) -> Value {
        send(&mut self.socket, &json!({"@type": "ONLINE", "Room": self.room})).await;
        self.next().await
    }

    async fn history(&mut self) -> Vec<String> {
        send(&mut self.socket, &json!({"@type": "HISTORY", "Room": self.room})).await;
        let mut texts = Vec::new();
        loop {
            let message = self.next().await;
            if message["@type"] == "HISTORY" {
                return texts;
            }
            texts.push(text_of(&message["Message"]));
        }
    }
}

/// A node with a cell that Ana shares with an external guest, who may only read.
struct ChatScene {
    node: Node,
    server: Server,
    ana: Person,
    guest: Person,
    cell: String,
}

impl ChatScene {
    async fn start() -> Self {
        let node = Node::start().await;
        let (server, ana) = (Server::start(&node).await, node.person("ana").await);
        let guest = node.external(&ana, "guest").await;
        let roots = ["common-files/plans", "common-files/photos"];
        for root in roots {
            node.mkdir(root).await;
        }
        let cell = node.create_cell(&ana.token, "Plans", &roots, &[(&guest.id, "r")]).await.uuid;
        Self { node, server, ana, guest, cell }
    }

    async fn enter(&self, who: &Person, kind: &str, uuid: &str, position: &Value) -> Chatter {
        let mut socket = self.server.connect("/ws/chat").await;
        let room = json!({"Type": kind, "RoomTypeObject": uuid});
        send(&mut socket, &json!({"@type": "subscribe", "jwt": who.token})).await;
        send(&mut socket, &json!({"@type": "JOIN", "Room": room, "Position": position})).await;
        let joined = receive(&mut socket).await.expect("a reply");
        Chatter { socket, room, joined }
    }

    async fn join(&self, who: &Person) -> Chatter {
        self.enter(who, "WORKSPACE", &self.cell, &Value::Null).await
    }

    async fn stop(self) {
        self.server.stop().await;
        self.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_room_does_not_name_members_who_are_hidden_from_the_viewer() {
    let scene = ChatScene::start().await;
    let rival = scene.node.external(&scene.ana, "rival").await;
    let add = json!({"Add": [crate::shares::member(&rival.id, "r")]});
    let members = format!("/a/skep/share/cell/{}/members", scene.cell);
    scene.node.call_as(&scene.ana, "PATCH", &members, add).await;
    for (who, is_named) in [(&scene.ana, true), (&scene.guest, false)] {
        assert_eq!(scene.join(who).await.joined.to_string().contains("rival"), is_named);
    }
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_who_are_kept_apart_read_each_other_by_name_only_in_a_cell() {
    let scene = ChatScene::start().await;
    let ChatScene { node, ana, cell, .. } = &scene;
    node.keep_apart("/north").await;
    let root = json!({"SeesEverybody": true});
    node.call_as(&node.admin().await, "PUT", "/a/role/ROOT_GROUP", root).await;
    let bob = node.person_with("bob", json!({"GroupPath": "/north"})).await;
    let cy = node.person("cy").await;
    let members = [&bob, &cy].map(|who| crate::shares::member(&who.id, "r"));
    let add = json!({"Add": members});
    node.call_as(ana, "PATCH", &format!("/a/skep/share/cell/{cell}/members"), add).await;
    node.mkdir("common-files/open").await;
    let folder = text_of(&node.stat(&ana.token, "common-files/open").await["Uuid"]);
    let share = node.call_as(ana, "GET", &format!("/a/share/cell/{cell}"), Value::Null).await;
    let shared = text_of(&share["RootNodes"][0]["Uuid"]);
    let mut reader = scene.enter(&bob, "NODE", &shared, &Value::Null).await;
    scene.enter(&cy, "NODE", &shared, &Value::Null).await.post("a comment").await;
    assert_eq!(reader.next().await["Author"], "Somebody");
    for (kind, id, name) in [("WORKSPACE", cell, "cy"), ("NODE", &folder, "Somebody")] {
        let mut reader = scene.enter(&bob, kind, id, &Value::Null).await;
        scene.enter(&cy, kind, id, &Value::Null).await.post("hello").await;
        let message = reader.next().await;
        assert_eq!([&message["Author"], &message["Info"]["AuthorName"]], [name, name]);
        reader.post("@cy @ana").await;
    }
    let mentions = async |who: &Person| {
        let inbox = node.call_as(who, "POST", "/a/activity/stream", json!({})).await;
        column(&inbox["items"], "/type").into_iter().filter(|kind| kind == "Mention").count()
    };
    assert_eq!((mentions(ana).await, mentions(&cy).await), (1, 0), "only the owner is reached");
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mention_is_marked_where_it_notifies() {
    let scene = ChatScene::start().await;
    let ChatScene { node, ana, cell, guest, .. } = &scene;
    let long = node.external(ana, "guest of honour").await;
    node.person("stranger").await;
    let add = json!({"Add": [crate::shares::member(&long.id, "r")]});
    node.call_as(ana, "PATCH", &format!("/a/skep/share/cell/{cell}/members"), add).await;
    let mentions = async |who: &Person| {
        let inbox = node.call_as(who, "POST", "/a/activity/stream", json!({})).await;
        column(&inbox["items"], "/type").into_iter().filter(|kind| kind == "Mention").count()
    };
    let mut chatter = scene.join(ana).await;
    let mut expected = [0, 0];
    for (pieces, notified) in [
        (vec!["(", "@guest", ")"], [1, 0]),
        (vec!["„", "@Guest", "“"], [1, 0]),
        (vec!["hi,", "@guest", "’s turn."], [1, 0]),
        (vec!["こんにちは", "@guest", "さん"], [1, 0]),
        (vec!["", "@guest of honour", ", ", "@guest", " of ours"], [1, 1]),
        (vec!["@stranger @nobody @guests @guest.b @ me@guest https://a.example/@guest @"], [0, 0]),
    ] {
        let message = chatter.post(&pieces.concat()).await;
        assert_eq!(message["Pieces"], json!((pieces.len() > 1).then_some(&pieces)));
        expected = [expected[0] + notified[0], expected[1] + notified[1]];
        assert_eq!([mentions(guest).await, mentions(&long).await], expected, "{pieces:?}");
    }
    let unseen = scene.join(&long).await.post("@guest").await;
    assert_eq!(unseen["Pieces"], Value::Null, "a mark would confirm a hidden member's login");
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broken_connection_neither_loses_nor_repeats_a_message() {
    let scene = ChatScene::start().await;
    let (mut ana, mut guest) = (scene.join(&scene.ana).await, scene.join(&scene.guest).await);
    assert_eq!(ana.joined["Room"]["Users"], json!(["ana", "guest"]), "{}", ana.joined);
    let first = guest.post("first").await;
    assert_eq!((&ana.next().await, &first["Author"]), (&first, &json!("guest")));
    drop(guest);
    let missed = ana.post("missed").await;
    let mut guest = scene.enter(&scene.guest, "WORKSPACE", &scene.cell, &first["Position"]).await;
    assert_eq!(guest.next().await, missed);
    guest.say("first").await;
    send(&mut guest.socket, &json!({"@type": "subscribe", "jwt": scene.guest.token})).await;
    assert_eq!(guest.post("last").await, ana.next().await);
    assert_eq!(ana.history().await, ["last", "missed", "first"]);
    let audit = format!("{:?}", scene.node.audit(COMMON).await);
    assert!(audit.matches("post-message").count() == 3 && !audit.contains("missed"), "{audit}");
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn authors_delete_their_messages_and_the_owner_any() {
    let scene = ChatScene::start().await;
    let of_ana = scene.join(&scene.ana).await.post("welcome").await;
    let mut guest = scene.join(&scene.guest).await;
    let (typo, rude) = (guest.post("typo").await, guest.post("rude").await);
    assert_eq!(guest.delete(&of_ana).await["code"], "forbidden");
    assert_eq!(guest.delete(&typo).await["Message"]["Uuid"], typo["Uuid"]);
    let deletion = scene.join(&scene.ana).await.delete(&rude).await;
    assert_eq!((&guest.next().await, &deletion["@type"]), (&deletion, &json!("DELETE_MSG")));
    guest.say("rude").await;
    assert_eq!(guest.history().await, ["welcome"], "a retry does not revive a message");
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_member_is_not_online_and_cannot_see_who_is() {
    let scene = ChatScene::start().await;
    let mut ana = scene.join(&scene.ana).await;
    assert_eq!(ana.ask_who_is_online().await["Names"], json!([]));
    let mut guest = scene.join(&scene.guest).await;
    assert_eq!(ana.ask_who_is_online().await["Names"], json!(["guest"]));
    let members = format!("/a/skep/share/cell/{}/members", scene.cell);
    scene.node.call_as(&scene.ana, "PATCH", &members, json!({"Remove": [scene.guest.id]})).await;
    assert_eq!(ana.ask_who_is_online().await["Names"], json!([]));
    assert_eq!(guest.ask_who_is_online().await["code"], "not-found");
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_current_members_receive_chat_messages() {
    let scene = ChatScene::start().await;
    let admin = scene.node.admin().await;
    let missing = scene.enter(&admin, "WORKSPACE", &new_uuid(), &Value::Null).await.joined;
    assert_eq!(missing["code"], "not-found");
    assert_eq!(scene.join(&admin).await.joined["error"], missing["error"]);
    let (mut listening, mut talking) =
        (scene.join(&scene.guest).await, scene.join(&scene.guest).await);
    let members = format!("/a/skep/share/cell/{}/members", scene.cell);
    scene.node.call_as(&scene.ana, "PATCH", &members, json!({"Remove": [scene.guest.id]})).await;
    talking.say("still here").await;
    assert_eq!(talking.next().await["error"], missing["error"]);
    let mut ana = scene.join(&scene.ana).await;
    ana.post("secret").await;
    assert_eq!(listening.next().await["error"], missing["error"]);
    assert_eq!(ana.history().await, ["secret"]);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn comments_from_before_a_file_was_shared_stay_hidden() {
    let scene = ChatScene::start().await;
    let (node, path) = (&scene.node, "common-files/offer.txt");
    node.write(path, "text").await;
    let file = text_of(&node.stat(&scene.ana.token, path).await["Uuid"]);
    let mut ana = scene.enter(&scene.ana, "NODE", &file, &Value::Null).await;
    ana.post("do not tell @guest").await;
    let refused = scene.enter(&scene.guest, "NODE", &file, &Value::Null).await;
    assert_eq!(refused.joined["code"], "not-found");
    node.create_cell(&scene.ana.token, "Offer", &[path], &[(&scene.guest.id, "r")]).await;
    let greeting = ana.post("hello @guest!").await;
    let mut guest = scene.enter(&scene.guest, "NODE", &file, &json!("0")).await;
    assert_eq!(guest.next().await, greeting);
    assert_eq!(guest.history().await, ["hello @guest!"]);
    assert_eq!(ana.history().await.len(), 2);
    let inbox = node.call_as(&scene.guest, "POST", "/a/activity/stream", json!({})).await;
    assert_eq!(column(&inbox["items"], "/type"), ["Mention", "Share", "Share"]);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scoped_token_cannot_chat() {
    let scene = ChatScene::start().await;
    let scopes = json!({"Scopes": [format!("node:{}:rw", scene.cell)]});
    let made = scene.node.call_as(&scene.ana, "POST", "/a/auth/token/personal", scopes).await;
    let mut socket = scene.server.connect("/ws/chat").await;
    send(&mut socket, &json!({"@type": "subscribe", "jwt": made["AccessToken"]})).await;
    assert_eq!(receive(&mut socket).await.expect("a reply")["@type"], "error");
    assert_eq!(receive(&mut socket).await, Err(1008));
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_chat_of_a_deleted_cell_is_removed() {
    let scene = ChatScene::start().await;
    let node = &scene.node;
    let other = node.create_cell(&scene.ana.token, "Other", &["common-files/plans"], &[]).await;
    let mut kept = scene.enter(&scene.ana, "WORKSPACE", &other.uuid, &Value::Null).await;
    kept.post("kept").await;
    scene.join(&scene.ana).await.post("gone").await;
    let rooms = async || {
        let what = Some(people_query::What::RoomsAfter(RoomId::default()));
        let asked = Query { what: Some(query::What::People(PeopleQuery { what })), reach: None };
        let deadline = Instant::now() + Duration::from_secs(30);
        match node.metadata.query(COMMON, asked, deadline).await.expect("an answer").what {
            Some(answer::What::People(answer)) => answer.rooms.len(),
            other => panic!("{other:?}"),
        }
    };
    node.call_as(&scene.ana, "DELETE", &format!("/a/share/cell/{}", scene.cell), Value::Null).await;
    assert_eq!(rooms().await, 2);
    let worker = node.start_worker();
    node.eventually("the sweep", async || rooms().await == 1).await;
    worker.stop().await;
    assert_eq!(kept.history().await, ["kept"]);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reading_reaches_the_other_sockets_of_the_same_user_that_ask_for_it() {
    let scene = ChatScene::start().await;
    let mut ana = scene.join(&scene.ana).await;
    let position = ana.post("first").await["Position"].clone();
    let (mut here, mut there) = (scene.join(&scene.guest).await, scene.join(&scene.guest).await);
    for chatter in [&mut there, &mut ana] {
        let join = json!({"@type": "JOIN", "Room": chatter.room, "WithReads": true});
        send(&mut chatter.socket, &join).await;
        assert_eq!(chatter.next().await["ReadUntil"], "0");
    }
    let read = json!({"@type": "READ", "Room": here.room, "Position": position});
    send(&mut here.socket, &read).await;
    let told = json!({"@type": "READ", "RoomUuid": scene.cell, "Position": position});
    assert_eq!(there.next().await, told);
    assert_eq!(ana.post("second").await, here.next().await, "nobody else is told");
    assert_eq!(scene.join(&scene.guest).await.joined["ReadUntil"], position);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_card_of_a_cell_says_when_each_member_got_access() {
    let scene = ChatScene::start().await;
    let (node, url) = (&scene.node, format!("/a/share/cell/{}", scene.cell));
    let card = async || node.call_as(&scene.guest, "GET", &url, Value::Null).await;
    let (before, bob) = (card().await, node.person("bob").await);
    let add = json!({"Add": [crate::shares::member(&bob.id, "r")]});
    let members = format!("/a/skep/share/cell/{}/members", scene.cell);
    node.call_as(&scene.ana, "PATCH", &members, add).await;
    let after = card().await;
    let since = |card: &Value, who: &Person| card["ACLs"][&who.id]["GrantedAt"].as_u64().unwrap();
    assert_eq!(since(&after, &scene.ana), 0);
    assert_eq!(since(&after, &scene.guest), since(&before, &scene.guest));
    assert!(since(&after, &bob) > since(&after, &scene.guest));
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_above_all_items_of_a_cell_closes_its_chat() {
    let scene = ChatScene::start().await;
    let (node, admin) = (&scene.node, scene.node.admin().await);
    let items = ["common-files/plans/2027", "common-files/photos/party"];
    for item in items {
        node.mkdir(item).await;
    }
    let cell = node.create_cell(&scene.ana.token, "Inner", &items, &[(&scene.guest.id, "r")]).await;
    let join = async |who| scene.enter(who, "WORKSPACE", &cell.uuid, &Value::Null).await;
    let deny = async |folder| {
        let id = node.stat(&admin.token, folder).await["Uuid"].clone();
        let action = json!({"Name": "deny", "Value": "1"});
        let row = json!({"RoleID": scene.guest.id, "NodeID": id, "Action": action});
        node.call_as(&admin, "PUT", "/a/acl", row).await;
    };
    deny("common-files/plans").await;
    let mut guest = join(&scene.guest).await;
    guest.post("one item is left").await;

    deny("common-files/photos").await;
    join(&scene.ana).await.post("secret").await;
    assert_eq!(guest.next().await["code"], "not-found");
    assert_eq!(join(&scene.guest).await.joined["code"], "not-found");
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn comments_follow_a_move_to_another_datasource() {
    let scene = ChatScene::start().await;
    let (_worker, node, token) = (scene.node.start_worker(), &scene.node, &scene.ana.token);
    node.write("common-files/plans/a", "text").await;
    let uuid = text_of(&node.stat(token, "common-files/plans/a").await["Uuid"]);
    let mut room = scene.enter(&scene.guest, "NODE", &uuid, &Value::Null).await;
    room.post("first").await;
    room.post("second").await;
    let before = room.history().await;
    let parameters = json!({"nodes": ["common-files/plans"], "target": "personal-files/plans"});
    assert_eq!(crate::jobs::run(node, token, "move", &parameters).await["Status"], "Finished");
    let uuid = text_of(&node.stat(token, "personal-files/plans/a").await["Uuid"]);
    for who in [&scene.ana, &scene.guest] {
        assert_eq!(scene.enter(who, "NODE", &uuid, &Value::Null).await.history().await, before);
    }
    scene.stop().await;
}
