//! Public links as their owners and administrators manage them.

mod cookies;
mod countries;
mod folder_uploads;
mod mounted;
mod readers;
mod recipients;
mod visitors;

use serde_json::{Value, json};
use skep_placement::ids::GroupId;

use super::{Office, PLAN, PLANS, card_path, changed, in_days};
use crate::people_fixtures::text_of;
use crate::shares::link_request;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_request_of_the_cells_client_creates_a_link() {
    let office = Office::open().await;
    let link = json!({
        "Label": "plans",
        "RootNodes": [{"Uuid": office.uuid(PLANS).await}],
        "Permissions": ["Download", "Preview"],
        "Policies": null,
        "ViewTemplateName": "pydio_shared_folder",
        "PoliciesContextEditable": true,
    });
    let card = office
        .call("PUT", "/a/share/link", json!({"ShareLink": link, "PasswordEnabled": false}))
        .await;
    let hash = text_of(&card["LinkHash"]);
    assert_eq!((hash.len(), &card["UserUuid"]), (20, &card["Uuid"]));
    assert_eq!(card["LinkUrl"], format!("/public/{hash}"));
    let code = format!("/a/skep/share/link/{}/qr", text_of(&card["Uuid"]));
    assert!(office.send(&office.ana, "GET", &code).await.text().contains("<svg"));
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_custom_address_replaces_the_old_one_and_is_unique() {
    let office = Office::open().await;
    let (first, second) = (office.link(PLAN, json!({})).await, office.link(PLAN, json!({})).await);
    for (link, hash, status) in [
        (&first, "harbour-bridge", 200),
        (&second, "harbour-bridge", 409),
        (&second, "short", 400),
        (&second, "with/a/slash/inside", 400),
    ] {
        let request = json!({"ShareLink": link.card, "UpdateCustomHash": hash});
        assert_eq!(
            office.node.status_as(&office.ana, "PUT", "/a/share/link", request).await,
            status
        );
    }
    assert_eq!(office.node.visit("GET", "/public/harbour-bridge", &[], "").await.status, 200);
    assert_eq!(office.stranger("GET", &first, "").await.status, 404);
    assert_eq!(office.stranger("GET", &second, "").await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_links_are_refused_and_nothing_is_created() {
    let office = Office::open().await;
    let good = link_request(PLAN, &["Download"]);
    for fields in [
        json!({"Permissions": []}),
        json!({"Permissions": ["Delete"]}),
        json!({"Permissions": ["Upload"]}),
        json!({"RootNodes": [{"Path": PLAN}, {"Path": PLANS}]}),
        json!({"RestrictToTargetUsers": true}),
        json!({"TargetUsers": {" ": {}}}),
        json!({"TargetUsers": (0..21).map(|name| (name.to_string(), 0)).collect::<Value>()}),
        json!({"MaxDownloads": "-1"}),
        json!({"AccessStart": in_days(2), "AccessEnd": in_days(1)}),
        json!({"PasswordRequired": true}),
    ] {
        let request = json!({"ShareLink": changed(&good["ShareLink"], &fields)});
        let answer = office.node.rest(&office.ana.token, "PUT", "/a/share/link", &request).await;
        assert_eq!(answer.status, 400, "{fields}: {}", answer.text());
    }
    let weak = changed(&good, &json!({"PasswordEnabled": true, "CreatePassword": "short"}));
    assert_eq!(office.node.status_as(&office.ana, "PUT", "/a/share/link", weak).await, 400);
    assert_eq!(office.call("POST", "/a/share/resources", json!({})).await["Total"], 0);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_of_the_card_needs_the_file_and_never_gets_the_address() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({})).await;
    office.show(&link, &office.bob, &["READ"]).await;
    assert_eq!(office.send(&office.bob, "GET", &card_path(&link)).await.status, 404);
    office.cell(&[(&office.bob.id, "r")]).await;
    let card = office.send(&office.bob, "GET", &card_path(&link)).await;
    assert_eq!(card.json()["Label"], "plan.txt");
    assert!(!card.text().contains(&text_of(&link.card["LinkHash"])), "{}", card.text());
    let code = format!("/a/skep/share/link/{}/qr", link.uuid);
    assert_eq!(office.send(&office.bob, "GET", &code).await.status, 403);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sharing_rules_bind_new_links_and_mark_old_ones() {
    let office = Office::open().await;
    let old = office.link(PLAN, json!({})).await;
    let rules = json!({"ForcePassword": true, "LinkDaysMax": 30, "LinkDaysDefault": 7});
    assert_eq!(office.send(&office.ana, "PUT", "/a/skep/share/rules").await.status, 403);
    office.administer("PUT", "/a/skep/share/rules", rules).await;
    assert_eq!(office.call("GET", "/a/skep/share/rules", Value::Null).await["LinkDaysMax"], 30);
    let new = office.link(PLAN, json!({"PasswordRequired": true})).await;
    let end: u64 = text_of(&new.card["AccessEnd"]).parse().unwrap();
    assert!((in_days(6)..in_days(8)).contains(&end), "{end}");
    for fields in [json!({"AccessEnd": in_days(31)}), json!({"PasswordRequired": false})] {
        let request = json!({"ShareLink": changed(&new.card, &fields)});
        assert_eq!(office.node.status_as(&office.ana, "PUT", "/a/share/link", request).await, 403);
    }
    let card = office.call("GET", &card_path(&old), Value::Null).await;
    assert_eq!(card["BrokenRules"].as_array().unwrap().len(), 2);
    let all = office.administer("PUT", "/a/skep/share/rules", json!({"NoCells": true})).await;
    assert_eq!(all["ForcePassword"], true, "an absent field lifts no rule");
    assert_eq!(office.send(&office.ana, "PUT", "/a/share/cell").await.status, 403);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_links_label_follows_its_targets_name_until_the_label_is_edited() {
    let office = Office::open().await;
    let following = office.link(PLAN, json!({})).await;
    let edited = office.link(PLAN, json!({"Label": "For the council"})).await;
    let to = ("destination", "/dav/personal-files/final.txt");
    assert_eq!(office.send_with("MOVE", &format!("/dav/{PLAN}"), to, "").await.status, 201);
    for (link, label) in [(following, "final.txt"), (edited, "For the council")] {
        assert_eq!(office.call("GET", &card_path(&link), Value::Null).await["Label"], label);
        let page = office.stranger("GET", &link, "").await.text();
        assert!(page.contains(&format!("<title>{label}<")), "{page}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_audit_has_each_download_and_no_hash() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({})).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 200);
    assert_eq!(office.stranger("PUT", &link, "/dav/plan.txt").await.status, 403);
    office.call("DELETE", &card_path(&link), Value::Null).await;
    let mut lines = office.node.audit(GroupId::SYSTEM).await;
    lines.extend(office.node.audit(office.node.home_group(&office.ana.id)).await);
    for action in ["create-link", "link-download", "request", "delete-link"] {
        assert_eq!(lines.iter().filter(|line| line.action == action).count(), 1, "{action}");
    }
    assert!(!format!("{lines:?}").contains(&text_of(&link.card["LinkHash"])), "{lines:?}");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_address_of_a_deleted_link_is_reserved_for_its_owner() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({})).await;
    office.call("DELETE", &format!("/a/share/link/{}", link.uuid), json!(null)).await;
    office.node.mkdir("common-files/box").await;
    let mut request = link_request("common-files/box", &["Upload"]);
    request["UpdateCustomHash"] = link.card["LinkHash"].clone();
    for (who, status) in [(&office.bob, 409), (&office.ana, 200)] {
        assert_eq!(office.stranger("GET", &link, "").await.status, 404);
        let answer = office.node.status_as(who, "PUT", "/a/share/link", request.clone()).await;
        assert_eq!(answer, status);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_concurrent_changes_of_the_rules_none_is_lost() {
    let office = Office::open().await;
    let (admin, path) = (office.node.admin().await, "/a/skep/share/rules");
    let set = |name: &str| office.node.status_as(&admin, "PUT", path, json!({name: true}));
    for _ in 0..5 {
        office.administer("PUT", path, json!({"NoCells": false, "NoLinks": false})).await;
        let (cells, links) = tokio::join!(set("NoCells"), set("NoLinks"));
        let rules = office.administer("GET", path, Value::Null).await;
        assert_eq!(
            (rules["NoCells"] == true, rules["NoLinks"] == true),
            (cells == 200, links == 200)
        );
    }
    office.close().await;
}
