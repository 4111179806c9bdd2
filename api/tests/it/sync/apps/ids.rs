//! Tests which file ids a program gets, and to which place they lead.

use serde_json::json;
use skep_api::app::AppOptions;
use skep_metadata::wire::meta::v1::{
    Command, CreateFolder, EntryPath, TreeCommand, command, tree_command,
};
use skep_placement::chunk::hash;
use skep_placement::ids::GroupId;
use uuid::Uuid;

use super::{Phone, search_for};
use crate::access::COMMON;
use crate::harness::Node;

const LIBRARY: &str = "python-httpx/0.28";
const APPS: [&str; 3] = [
    "Mozilla/5.0 (Linux) mirall/3.16.7 (Nextcloud)",
    "Mozilla/5.0 (Android) Nextcloud-android/3.33.0",
    "Mozilla/5.0 (iOS) Nextcloud-iOS/7.1.0",
];

pub(in crate::sync) async fn file_id(phone: &Phone<'_>, agent: &str, url: &str) -> String {
    let body = "<propfind xmlns='DAV:'><prop><fileid xmlns='http://owncloud.org/ns'/></prop>\
                </propfind>";
    let text = phone.send(&format!("PROPFIND {url}"), &[("user-agent", agent)], body).await.text();
    let document = roxmltree::Document::parse(&text).expect(&text);
    let found = document.descendants().find(|it| it.tag_name().name() == "fileid");
    found.and_then(|it| it.text()).expect(&text).to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_the_home_layout_only_apps_get_new_ids() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    ana.expect(201, "PUT ~/common-files/f", "x").await;
    let new = file_id(&ana, LIBRARY, "~/common-files/f").await;
    let entry = ana.uuid("common-files/f").await;
    let ids = [COMMON, entry.as_str()].map(|id| Uuid::parse_str(id).unwrap().into_bytes());
    let digits = Uuid::from_slice(&hash(&ids.concat())[..16]).unwrap().simple().to_string();
    let released = u64::from_str_radix(&digits[..13], 16).unwrap().to_string();
    assert_eq!(file_id(&ana, LIBRARY, "/dav/common-files/f").await, released);
    let versions = format!("PROPFIND $/versions/{released}");
    assert!(!ana.expect(404, &versions, "").await.text().contains("home layout"));

    let layout = json!({"Top": "workspaces"});
    node.call_as(&node.admin().await, "PUT", "/a/skep/user/ana/sync-layout", layout).await;
    let ana = Phone { node: &node, person: node.with_new_token(&ana.person).await };
    assert_eq!(file_id(&ana, LIBRARY, "~/common-files/f").await, released);
    for app in APPS {
        assert_eq!(file_id(&ana, app, "~/common-files/f").await, new, "{app}");
        assert_eq!(file_id(&ana, app, "/dav/common-files/f").await, released, "{app}");
    }
    for (status, line) in
        [(404, versions.as_str()), (403, "MKCOL ~/Camera"), (403, "PUT ~/Camera/a")]
    {
        assert!(ana.expect(status, line, "").await.text().contains("home layout"), "{line}");
    }
    let top = file_id(&ana, APPS[0], "~/").await;
    assert_ne!(top, "0");
    let opened = node.visit("GET", &format!("/index.php/f/{top}"), &[], "").await;
    assert_eq!(opened.header("location"), "/");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_call_takes_the_place_that_suits_it() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = Phone::of(&node, "ana").await;
    let workspace = json!({"RootNodes": {"1": {"Path": "pydiods1/team"}}, "AllowOverlap": true});
    node.call_as(&admin, "PUT", "/a/workspace/team", workspace).await;
    for (login, rights) in [("admin", "rw"), ("ana", "r")] {
        let grant = json!({"Login": login, "Workspace": "team", "Permission": rights});
        node.call_as(&admin, "PUT", "/a/skep/grant", grant).await;
    }
    for text in ["one", "two"] {
        node.dav("PUT", "/a/skep/files/team/d/f", &[], text).await;
    }
    let members = [(ana.person.id.as_str(), "rw")];
    let cell = node.create_cell(&admin.token, "Work", &["team/d"], &members).await.slug;
    ana.expect(204, &format!("PUT ~/{cell}/f"), "three").await;
    let id = ana.property("team/d/f", "oc:fileid").await;

    let listed = ana.listed(&format!("$/versions/{id}"), "href").await;
    let [_itself, unshared, shared] = &listed[..] else { panic!("{listed:?}") };
    assert_eq!(ana.expect(200, &format!("GET {unshared}"), "").await.text(), "one");
    let line = format!("POST /n/node/{}/versions", ana.uuid("team/d/f").await);
    assert_eq!(ana.expect(200, &line, "{}").await.json()["Versions"][2]["Number"], "1");
    ana.expect(404, &format!("DELETE {unshared}"), "").await;
    ana.expect(201, &format!("MOVE {shared} $/restore/target"), "").await;

    for (scope, finds) in [("team/d", true), (cell.as_str(), true), ("team/e", false)] {
        let search = search_for(&format!("ana/{scope}"), &id);
        let found = ana.expect(207, "SEARCH /remote.php/dav", &search).await.text();
        let part = if finds { format!("/ana/{scope}/f<") } else { "href".to_owned() };
        assert_eq!(found.contains(&part), finds, "{scope}: {found}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_id_of_two_readable_entries_leads_to_neither() {
    let node = Node::start_unspread(AppOptions::default()).await;
    let ana = Phone::of(&node, "ana").await;
    let bob = Phone::of(&node, "bob").await;
    ana.expect(201, "PUT ~/f", "x").await;
    let line = format!("GET /a/skep/path/{}", ana.property("f", "oc:fileid").await);
    let mut entry = Uuid::parse_str(&ana.uuid("personal-files/f").await).unwrap().into_bytes();
    entry[6] ^= 1;
    ana.expect(201, "MKCOL ~/common-files/d", "").await;
    let parent = Uuid::parse_str(&ana.uuid("common-files/d").await).unwrap();
    let path = EntryPath::new(parent.as_bytes().to_vec().into(), vec!["twin".into()]);
    let twin =
        CreateFolder { entry: entry.to_vec().into(), path: Some(path), ..CreateFolder::default() };
    let tree = TreeCommand { what: Some(tree_command::What::CreateFolder(twin)) };
    let what = Some(command::What::Tree(tree));
    node.propose(GroupId(1), Command { what, ..Command::default() }).await;

    ana.expect(404, &line, "").await;
    assert_eq!(bob.expect(200, &line, "").await.json()["Path"], "common-files/d/twin");
    bob.expect(204, "DELETE ~/common-files/d/twin", "").await;
    assert_eq!(ana.expect(200, &line, "").await.json()["Path"], "personal-files/f");
    node.stop().await;
}
