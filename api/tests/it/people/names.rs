//! Tests the rule for names and logins, and the names that the first format has stored.

use serde_json::json;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Command, CreateFolder, EntryPath, MoveEntry, OpenHidden, TreeCommand, command,
};
use skep_placement::ids::GroupId;

use crate::harness::{Node, PASSWORD};

const W: &str = "/dav/common-files";

async fn status(node: &Node, method: &str, name: &str) -> u16 {
    node.dav(method, &format!("{W}/{name}"), &[], "").await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_names_are_composed_and_counted_in_characters() {
    let node = Node::start().await;
    assert_eq!(status(&node, "MKCOL", "u%CC%88").await, 201);
    assert_eq!(status(&node, "PUT", "u%CC%88/e%CC%81").await, 201);
    assert_eq!(status(&node, "PUT", "%C3%BC/%C3%A9").await, 204);
    assert_eq!(status(&node, "PUT", "%C3%BC/e%CC%81").await, 204);
    assert_eq!(status(&node, "GET", "u%CC%88/e%CC%81").await, 200);
    for good in ["Acme%20Inc.", "Wait...", "a%20", "CON", "a%5Cb", &"%E5%90%8D".repeat(255)] {
        for (method, expected) in [("PUT", 201), ("GET", 200), ("DELETE", 204)] {
            assert_eq!(status(&node, method, good).await, expected, "{method} {good}");
        }
    }
    for bad in ["a%01b", "a%0A", &"%E5%90%8D".repeat(256)] {
        assert_eq!(status(&node, "PUT", bad).await, 400, "{bad}");
        assert_eq!(status(&node, "MKCOL", bad).await, 400, "{bad}");
    }
    node.stop().await;
}

/// Creates `old` with folders of these exact names, in the way in which a job does.
async fn store_verbatim(node: &Node, names: &[&str]) {
    let path = |base: u8, names: &[&str]| {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        Some(EntryPath::new(vec![base; 16].into(), names))
    };
    let folder = |id: u8, names: &[&str]| {
        let (entry, path) = (vec![id; 16].into(), path(90, names));
        What::CreateFolder(CreateFolder { entry, path, ..CreateFolder::default() })
    };
    let hidden = What::OpenHidden(OpenHidden { entry: vec![90; 16].into() });
    let mut steps = vec![hidden, folder(91, &["old"])];
    steps.extend(names.iter().zip(92..).map(|(name, id)| folder(id, &["old", name])));
    let (from, to) = (path(90, &["old"]), path(44, &["old"]));
    steps.push(What::MoveEntry(MoveEntry { from, to, ..MoveEntry::default() }));
    for step in steps {
        let what = Some(command::What::Tree(TreeCommand { what: Some(step) }));
        node.propose(GroupId(1), Command { what, ..Command::default() }).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_names_are_found_by_their_exact_bytes_first() {
    let node = Node::start().await;
    assert_eq!(status(&node, "PUT", "first").await, 201);
    store_verbatim(&node, &["\u{e9}", "e\u{301}", "Icon\r"]).await;
    let listed = node.dav("PROPFIND", &format!("{W}/old"), &[("depth", "1")], "").await.text();
    let all = json!({"NodePaths": ["common-files/old/*"]});
    node.call_as(&node.admin().await, "POST", "/a/meta/bulk/get", all).await;
    for name in ["%C3%A9", "e%CC%81", "Icon%0D"] {
        assert!(listed.contains(&format!("old/{name}/<")), "{name}: {listed}");
        assert_eq!(status(&node, "PUT", &format!("old/{name}/f")).await, 201, "{name}");
    }
    let to = [("destination", "/dav/common-files/new")];
    assert_eq!(node.dav("MOVE", &format!("{W}/old/e%CC%81"), &to, "").await.status, 201);
    assert_eq!(status(&node, "GET", "old/%C3%A9/f").await, 200);
    assert_eq!(status(&node, "DELETE", "old/Icon%0D").await, 204);
    let back = [("destination", "/dav/common-files/old/Icon%0D")];
    assert_eq!(node.dav("MOVE", &format!("{W}/recycle_bin/Icon%0D"), &back, "").await.status, 201);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_case_of_a_login_does_not_matter() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let made =
        node.call_as(&admin, "PUT", "/a/user/Ana.Silva", json!({"Password": PASSWORD})).await;
    assert_eq!(made["Login"], "ana.silva");
    let again = node.call_as(&admin, "PUT", "/a/user/ANA.silva", json!({})).await;
    assert_eq!(again["Uuid"], made["Uuid"]);
    let form = json!({"type": "credentials", "login": "Ana.silva", "password": PASSWORD});
    let signed_in =
        node.rest("none", "POST", "/a/frontend/session", &json!({"AuthInfo": form})).await;
    assert_eq!(signed_in.status, 200);
    assert_eq!(node.status_as(&admin, "PUT", "/a/user/ana%20", json!({})).await, 400);
    node.stop().await;
}
