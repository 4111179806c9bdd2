//! Tests that the audit log has the events of an item, and no others.

use serde_json::json;

use super::{Office, always, deny, when};
use crate::people_fixtures::column;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refusal_names_its_item_and_its_rule() {
    let office = Office::start().await;
    office.expect(&office.admin, &[("MKCOL ~/d", 201), ("PUT ~/d/a.pdf", 201)]).await;
    let folder = office.uuid("d").await;
    let file = office.uuid("d/a.pdf").await;
    let in_folder = format!("acl:{folder}");
    let is_pdf = when("NodeMetaExtension", "StringMatch", json!({"matches": "pdf"}));
    let cases = [
        (deny("user:bob", "acl", "download", always()), "GET ~/d/a.pdf", file.as_str()),
        (deny("user:bob", &in_folder, "download", always()), "GET ~/d/a.pdf", file.as_str()),
        (deny("user:bob", "acl", "download", is_pdf), "GET ~/d/a.pdf", file.as_str()),
        (deny("user:bob", "acl", "write", always()), "DELETE ~/d/a.pdf", file.as_str()),
        (deny("user:bob", "acl", "write", always()), "PUT ~/d/new", ""),
    ];
    for (count, (rule, request, item)) in (1..).zip(cases) {
        office.store(&rule).await;
        office.expect(&office.bob, &[(request, 403)]).await;
        let lines = office.logs(&format!("+Item:{folder} +UserName:bob")).await;
        assert_eq!(column(&lines, "/Rule"), vec!["test/rule"; count], "{rule}");
        assert_eq!(lines[0]["NodeUuid"].as_str().unwrap_or_default(), item, "{rule}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_download_that_a_rule_hides_or_thins_out_is_audited() {
    let office = Office::start().await;
    office.expect(&office.admin, &[("MKCOL ~/d", 201), ("PUT ~/d/a.pdf", 201)]).await;
    let is_pdf = when("NodeMetaExtension", "StringMatch", json!({"matches": "pdf"}));
    office.store(&deny("user:bob", "acl", "read", is_pdf.clone())).await;
    let rest = "GET /a/skep/files/common-files/d/a.pdf";
    let steps = [("GET ~/d/a.pdf", 404), ("GET ~/d/missing.pdf", 404), (rest, 404)];
    office.expect(&office.bob, &steps).await;
    let lines = office.logs("+UserName:bob -Outcome:done").await;
    assert_eq!(column(&lines, "/Rule"), ["test/rule"; 2]);
    assert_eq!(column(&lines, "/NodeUuid"), vec![office.uuid("d/a.pdf").await; 2]);
    office.store(&deny("user:bob", "acl", "download", is_pdf)).await;
    office.expect(&office.bob, &[("GET /a/skep/archive?path=common-files/d", 200)]).await;
    let lines = office.logs("+UserName:bob +Outcome:forbidden").await;
    assert_eq!(column(&lines, "/NodeUuid"), [office.uuid("d").await]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn questions_about_rights_heed_and_name_a_rule_on_files() {
    let office = Office::start().await;
    office.expect(&office.admin, &[("PUT ~/a.pdf", 201), ("PUT ~/a.txt", 201)]).await;
    let is_pdf = when("NodeMetaExtension", "StringMatch", json!({"matches": "pdf"}));
    let rule = deny("user:bob", "acl", "download", is_pdf);
    for draft in [Some(&rule), None] {
        for (name, is_allowed) in [("a.pdf", false), ("a.txt", true)] {
            let path = format!("common-files/{name}");
            let asked =
                json!({"Path": path, "Action": "download", "UserLogin": "bob", "Draft": draft});
            let answer = office.call("POST /a/skep/rights", &asked).await;
            assert_eq!(answer["Allowed"], is_allowed, "{answer}");
            assert_eq!(answer["Summary"].to_string().contains("test/rule"), !is_allowed);
            let people = office.call("POST /a/skep/rights/who", &asked).await["People"].take();
            assert_eq!(column(&people, "/Login").contains(&"bob".to_owned()), is_allowed);
        }
        if draft.is_some() {
            office.store(&rule).await;
        }
    }
    let own = json!({"Path": "common-files/a.pdf", "Action": "download"});
    let answer = office.node.call_as(&office.bob, "POST", "/a/skep/rights", own).await;
    assert!(answer["Allowed"] == false && !answer.to_string().contains("test/rule"), "{answer}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_item_shares_the_fate_of_the_folders_that_were_above_it() {
    let office = Office::start().await;
    let steps = [
        ("MKCOL ~/first", 201),
        ("MKCOL ~/first/in", 201),
        ("MOVE ~/first ~/d", 201),
        ("PUT ~/d/in/stays", 201),
        ("PUT ~/d/in/leaves", 201),
    ];
    office.expect(&office.admin, &steps).await;
    let items = [office.uuid("d/in/stays").await, office.uuid("d/in/leaves").await];
    let steps = [
        ("MOVE ~/d ~/e", 201),
        ("MOVE ~/e/in/leaves ~/leaves", 201),
        ("DELETE ~/e", 204),
        ("DELETE ~/recycle_bin/e", 204),
    ];
    office.expect(&office.bob, &steps).await;
    let expected: [&[&str]; 2] =
        [&["delete", "recycle", "move", "write-file"], &["move", "move", "write-file"]];
    for (item, actions) in items.iter().zip(expected) {
        assert_eq!(column(&office.logs(&format!("+Item:{item}")).await, "/Action"), actions);
    }
    let by_id = office.logs(&format!("+Action:recycle +Msg:{}", office.bob.id)).await;
    assert_eq!(column(&by_id, "/UserName"), ["bob"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_setting_of_a_link_has_a_detail() {
    let office = Office::start().await;
    office.expect(&office.admin, &[("PUT ~/a", 201)]).await;
    let token = &office.admin.token;
    let link = office.node.create_link(token, "common-files/a", &["Download"]).await;
    let mut card = link.card;
    for (field, value, detail) in [
        ("MaxDownloads", "3", "before: nothing; after: download limit of a = 3"),
        ("MaxDownloads", "5", "before: download limit of a = 3; after: download limit of a = 5"),
        ("AccessStart", "4000000000", "after: start of a = 2096-10-02T07:06:40Z"),
        ("Label", "Plans", "after: name of Plans = Plans"),
    ] {
        card[field] = json!(value);
        card = office.call("PUT /a/share/link", &json!({"ShareLink": card})).await;
        let details = column(&office.logs(&format!("+WsUuid:{}", link.uuid)).await, "/Detail");
        assert!(details[0].ends_with(detail), "{details:?}");
    }
    for field in ["CreatePassword", "UpdatePassword"] {
        let sent = json!({"ShareLink": card, "PasswordEnabled": true, field: field.repeat(2)});
        card = office.call("PUT /a/share/link", &sent).await;
    }
    let lines = office.logs(&format!("+WsUuid:{}", link.uuid)).await;
    assert_eq!(column(&lines[0]["Changes"], "/After"), ["replaced"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_that_exists_is_not_recorded_as_created() {
    let office = Office::start().await;
    // A missing parent makes the node forget that the home exists.
    let steps = [
        ("PUT /dav/personal-files/a", 201),
        ("MKCOL /dav/personal-files/no/folder", 409),
        ("MOVE /dav/personal-files/a /dav/personal-files/b", 201),
    ];
    office.expect(&office.bob, &steps).await;
    let create = json!({"Type": "CREATE_FOLDER", "Path": "common-files/d", "Recursive": true});
    office.call("POST /a/tree/batch", &json!({"Operations": [create, create]})).await;
    let lines = office.logs("+Action:create-folder +Outcome:done").await;
    assert_eq!(column(&lines, "/UserName"), ["admin", "bob"]);
    office.node.stop().await;
}
