//! The limits of a share hold on every route, and only an explicit request lifts them.

use std::io::Cursor;

use image::{ImageFormat, RgbImage};
use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, card_path, changed, in_days};
use crate::people_fixtures::text_of;
use crate::shares::{TestShare, member};

impl Office {
    /// Sends some fields of a link as Ana, and returns the status.
    async fn change_link(&self, link: &TestShare, fields: Value) -> u16 {
        let fields = changed(&json!({"Uuid": link.uuid, "Permissions": ["Download"]}), &fields);
        self.node.status_as(&self.ana, "PUT", "/a/share/link", json!({"ShareLink": fields})).await
    }

    /// Sends some fields of a cell as Ana, and returns the status.
    async fn change_cell(&self, cell: &TestShare, fields: Value) -> u16 {
        let fields = changed(&json!({"Uuid": cell.uuid}), &fields);
        self.node.status_as(&self.ana, "PUT", "/a/share/cell", json!({"Room": fields})).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_shows_no_file_that_its_owner_may_not_download() {
    let office = Office::open().await;
    office.write(&format!("{PLANS}/a.pdf"), "banned").await;
    office.write(&format!("{PLANS}/secret/b.txt"), "banned").await;
    let mut png = Cursor::new(Vec::new());
    RgbImage::new(1, 1).write_to(&mut png, ImageFormat::Png).expect("it encodes");
    for name in ["c.png", "c.pdf", "secret/c.png"] {
        let request = http::Request::put(format!("/dav/{PLANS}/{name}"))
            .header("authorization", format!("Bearer {}", office.ana.token))
            .body(png.get_ref().clone().into());
        assert_eq!(office.node.send(request.expect("a request")).await.status, 201);
    }
    let link = office.link(PLANS, json!({"Permissions": ["Preview"]})).await;
    let rule = |id: &str, resource: String, conditions: Value| {
        json!({
            "id": id, "effect": "deny", "subjects": ["user:ana"], "actions": ["download"],
            "resources": [resource], "conditions": conditions,
        })
    };
    let is_pdf = json!({"type": "StringMatchCondition", "jsonOptions": r#"{"matches": "pdf"}"#});
    let secret = office.uuid(&format!("{PLANS}/secret")).await;
    let rules = [
        rule("type", "acl".to_owned(), json!({"NodeMetaExtension": is_pdf})),
        rule("folder", format!("acl:{secret}"), json!({})),
    ];
    let group = json!({"Uuid": "bans", "ResourceGroup": "acl", "Policies": rules});
    office.administer("PUT", "/a/policy", group).await;
    for (below, status) in [
        ("/view/plan.txt", 200),
        ("/download/plan.txt", 403),
        ("/view/a.pdf", 403),
        ("/view/secret/b.txt", 403),
    ] {
        assert_eq!(office.stranger("GET", &link, below).await.status, status, "{below}");
    }
    for (name, status) in [("c.png", 200), ("c.pdf", 403), ("secret/c.png", 403)] {
        let thumbnail = office.stranger("GET", &link, &format!("/thumbnail/{name}")).await;
        assert_eq!(thumbnail.status, status, "{name}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_absent_field_lifts_no_limit_of_a_share() {
    let office = Office::open().await;
    let limits = json!({
        "AccessStart": in_days(1).to_string(), "AccessEnd": in_days(2).to_string(),
        "MaxDownloads": "3", "PasswordRequired": true,
    });
    let none = json!({
        "AccessStart": "0", "AccessEnd": "0", "MaxDownloads": "0", "PasswordRequired": false,
    });
    let (link, cell) = (office.link(PLAN, limits.clone()).await, office.cell(&[]).await);
    for (sent, wanted) in [
        (limits.clone(), &limits),
        (json!({"Label": "Renamed"}), &limits),
        (json!({"AccessEnd": null, "PasswordRequired": null}), &limits),
        (none.clone(), &none),
    ] {
        assert_eq!(office.change_link(&link, sent.clone()).await, 200);
        let card = office.call("GET", &card_path(&link), Value::Null).await;
        assert_eq!(changed(&card, wanted), card, "{sent}");
        let mut of_cell = sent.as_object().expect("an object").clone();
        of_cell.retain(|name, _| name == "AccessEnd" || name == "Label");
        assert_eq!(office.change_cell(&cell, of_cell.into()).await, 200);
        let card = office.call("GET", &card_path(&cell), Value::Null).await;
        assert_eq!(card["AccessEnd"], wanted["AccessEnd"], "{sent}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_owner_who_has_become_external_can_only_narrow_a_share() {
    let mut office = Office::open().await;
    let limits = json!({"AccessEnd": in_days(2), "MaxDownloads": 3, "PasswordRequired": true});
    let link = office.link(PLANS, limits).await;
    let open = office.link(PLAN, json!({})).await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.administer("PUT", "/a/user/ana", json!({"Attributes": {"profile": "shared"}})).await;
    let wanted = json!({"UserLogin": "ana"});
    let token = office.administer("POST", "/a/auth/token/personal", wanted).await;
    office.ana.token = text_of(&token["AccessToken"]);
    for (link, fields, status) in [
        (&link, json!({"PasswordEnabled": true, "UpdatePassword": "known to others"}), 403),
        (&link, json!({"UpdateCustomHash": "known-to-others"}), 403),
        (&open, json!({"PasswordEnabled": true, "CreatePassword": "the first one"}), 200),
    ] {
        let card = json!({"ShareLink": {"Uuid": link.uuid, "Permissions": ["Download"]}});
        let request = changed(&card, &fields);
        let answer = office.node.status_as(&office.ana, "PUT", "/a/share/link", request).await;
        assert_eq!(answer, status, "{fields}");
    }
    for (fields, status) in [
        (json!({"AccessEnd": in_days(3)}), 403),
        (json!({"AccessEnd": 0}), 403),
        (json!({"MaxDownloads": 4}), 403),
        (json!({"PasswordRequired": false}), 403),
        (json!({"Permissions": ["Download", "Upload"]}), 403),
        (json!({"AccessEnd": in_days(1), "MaxDownloads": 1, "Permissions": ["Preview"]}), 200),
    ] {
        assert_eq!(office.change_link(&link, fields.clone()).await, status, "{fields}");
    }
    assert_eq!(office.change_cell(&cell, json!({"AccessEnd": in_days(1)})).await, 200);
    assert_eq!(office.change_cell(&cell, json!({"AccessEnd": 0})).await, 403);
    let (members, bob) = (format!("/a/skep/share/cell/{}/members", cell.uuid), &office.bob.id);
    for (change, status) in
        [(json!({"Remove": [bob]}), 200), (json!({"Add": [member(bob, "r")]}), 403)]
    {
        assert_eq!(office.node.status_as(&office.ana, "PATCH", &members, change).await, status);
    }
    office.call("DELETE", &card_path(&link), Value::Null).await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitors_token_writes_nothing_once_the_downloads_are_used_up() {
    let office = Office::open().await;
    let fields = json!({"Permissions": ["Download", "Upload"], "MaxDownloads": 1});
    let (node, link) = (&office.node, office.link(PLANS, fields).await);
    let hash = text_of(&link.card["LinkHash"]);
    let site = [("x-pydio-minisite", hash.as_str())];
    let token =
        text_of(&node.visit("POST", "/a/frontend/session", &site, "{}").await.json()["JWT"]);
    for (round, status) in [("before", 200), ("after", 404)] {
        for kind in ["COLLECTION", "LEAF"] {
            let path = format!("{}/{round}-{kind}", link.slug);
            let nodes = json!({"Nodes": [{"Path": path, "Type": kind}]});
            let answer = node.rest(&token, "POST", "/a/tree/create", &nodes).await;
            assert_eq!(answer.status, status, "{path}: {}", answer.text());
        }
        assert_eq!(office.stranger("POST", &link, "/download/plan.txt").await.status, status);
    }
    office.close().await;
}
