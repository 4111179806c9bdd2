//! Creating, changing, listing and deleting cells.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, card_path, changed, in_days, without_revision};
use crate::people_fixtures::{column, new_uuid};
use crate::shares::{TestShare, cell_request, link_request};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_reads_the_files_but_does_not_learn_where_they_are() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    assert!(cell.slug.starts_with("plans-") && cell.slug.len() == 10, "{}", cell.slug);
    assert_eq!(cell.card["RootNodes"][0]["Path"], PLANS);
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    assert_eq!(office.on_plan(&office.bob, "PUT", &cell).await, 403);
    let card = office.send(&office.bob, "GET", &card_path(&cell)).await;
    assert_eq!(card.json()["ACLs"][&office.ana.id]["Label"], "Ana Keller");
    assert_eq!(card.json()["RootNodes"][0]["Path"], cell.slug);
    assert!(!card.text().contains("personal-files"), "{}", card.text());
    for (person, rights) in [(&office.bob, "read"), (&office.ana, "read,write")] {
        let state = office.send(person, "GET", "/a/graph/state/all").await.json();
        assert_eq!(state["WorkspacesAccesses"][&cell.uuid], rights, "{state}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn items_from_two_datasources_get_distinct_names() {
    let office = Office::open().await;
    office.write("common-files/plan.txt", "the other").await;
    let mut request = cell_request("", &[PLAN, ""], &[(&office.bob.id, "r")]);
    request["Room"]["RootNodes"][1] = json!({"Uuid": office.uuid("common-files/plan.txt").await});
    let cell =
        TestShare::of(&office.node.rest(&office.ana.token, "PUT", "/a/share/cell", &request).await);
    let second = format!("/dav/{}/plan%20(2).txt", cell.slug);
    assert_eq!(office.send(&office.bob, "GET", &second).await.text(), "the other");
    let fewer = changed(&cell.card, &json!({"RootNodes": [cell.card["RootNodes"][1]]}));
    office.call("PUT", "/a/share/cell", json!({"Room": fewer})).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    assert_eq!(office.send(&office.bob, "GET", &second).await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_cell_gets_a_new_folder_within_the_quota_of_its_owner() {
    let office = Office::open().await;
    office.write("personal-files/Cells/Ana Keller, bob/private.txt", "mine").await;
    office
        .administer("PUT", "/a/user/ana", json!({"Attributes": {"skep:quota_bytes": "100"}}))
        .await;
    let mut request = cell_request("", &[], &[(&office.bob.id, "rw")]);
    request["CreateEmptyRoot"] = true.into();
    let card = office.call("PUT", "/a/share/cell", request).await;
    assert_eq!(card["RootNodes"][0]["Path"], "personal-files/Cells/Ana Keller, bob (2)");
    assert_eq!(card["Chat"], true);
    let file = format!("/dav/{}/new", card["Slug"].as_str().unwrap());
    for (length, status) in [(10, 201), (95, 507)] {
        let body = json!("x".repeat(length));
        assert_eq!(office.node.status_as(&office.bob, "PUT", &file, body).await, status);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retried_creation_makes_one_cell() {
    let office = Office::open().await;
    let body = json!({"Room": {"Label": "Once"}, "CreateEmptyRoot": true}).to_string();
    let create = || office.send_with("PUT", "/a/share/cell", ("idempotency-key", "k"), &body);
    assert_eq!(TestShare::of(&create().await).uuid, TestShare::of(&create().await).uuid);
    assert_eq!(office.call("POST", "/a/share/resources", json!({})).await["Total"], 1);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hidden_cell_is_answered_like_a_missing_one() {
    let office = Office::open().await;
    let cell = office.cell(&[]).await;
    for (method, route) in [
        ("GET", "/a/share/cell/ID"),
        ("DELETE", "/a/share/cell/ID"),
        ("POST", "/a/skep/share/cell/ID/leave"),
        ("PATCH", "/a/skep/share/cell/ID/members"),
    ] {
        let hidden = office.send(&office.bob, method, &route.replace("ID", &cell.uuid)).await;
        let missing = office.send(&office.bob, method, &route.replace("ID", &new_uuid())).await;
        assert_eq!((hidden.status.as_u16(), hidden.text()), (404, missing.text()), "{route}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ended_cell_comes_back_with_a_later_date() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    for (end, status) in [(1_000, 404), (in_days(2), 200)] {
        let room = changed(&without_revision(&cell.card), &json!({"AccessEnd": end.to_string()}));
        office.call("PUT", "/a/share/cell", json!({"Room": room})).await;
        assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, status);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_owner_deletes_a_cell_and_its_files_stay() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "rw")]).await;
    assert_eq!(office.send(&office.bob, "DELETE", &card_path(&cell)).await.status, 403);
    office.call("DELETE", &card_path(&cell), Value::Null).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    assert_eq!(office.send(&office.ana, "GET", &format!("/dav/{PLAN}")).await.text(), "the plan");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_external_users_and_scoped_tokens_cannot_share() {
    let office = Office::open().await;
    let guest = office.node.external(&office.ana, "guest").await;
    let cell = office.cell(&[(&office.bob.id, "rw"), (&guest.id, "rw")]).await;
    let wanted = json!({"Label": "t", "Scopes": [format!("node:{}:rw", office.uuid(PLANS).await)]});
    let scoped = office.call("POST", "/a/auth/token/personal", wanted).await;
    let path = format!("{}/plan.txt", cell.slug);
    for token in [&office.bob.token, &guest.token, scoped["AccessToken"].as_str().unwrap()] {
        let (cell, link) = (cell_request("x", &[&path], &[]), link_request(&path, &["Preview"]));
        assert_eq!(office.node.rest(token, "PUT", "/a/share/cell", &cell).await.status, 403);
        assert_eq!(office.node.rest(token, "PUT", "/a/share/link", &link).await.status, 403);
    }
    let by_owner = office.link(&path, json!({})).await;
    assert_eq!(by_owner.card["RootNodes"][0]["Path"], PLAN);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_grants_more_than_they_have() {
    let office = Office::open().await;
    office.write("common-files/docs/a.txt", "a").await;
    let read_only = json!({"Attributes": r#"{"DEFAULT_RIGHTS":"r"}"#});
    office.administer("PUT", "/a/workspace/common-files", read_only).await;
    let cell = |rights| cell_request("Docs", &["common-files/docs"], &[(&office.bob.id, rights)]);
    let drop_box = link_request("common-files/docs", &["Upload"]);
    for (route, request) in [("/a/share/cell", cell("rw")), ("/a/share/link", drop_box)] {
        let refused = office.node.rest(&office.ana.token, "PUT", route, &request).await;
        assert!(refused.status == 403 && refused.text().contains("write"), "{}", refused.text());
    }
    office.call("PUT", "/a/share/cell", cell("r")).await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_cells_are_refused_and_nothing_is_created() {
    let office = Office::open().await;
    let good = cell_request("Plans", &[PLANS], &[]);
    for (fields, status) in [
        (json!({"RootNodes": null}), 400),
        (json!({"RootNodes": [{"Path": "personal-files/none"}]}), 404),
        (json!({"RootNodes": [{"Path": "personal-files"}]}), 403),
        (json!({"RootNodes": vec![json!({"Path": PLANS}); 65]}), 400),
        (json!({"AccessEnd": in_days(1) * 1_000}), 400),
        (json!({"AccessEnd": -1}), 400),
        (json!({"Label": "x".repeat(5_000)}), 400),
        (json!({"ACLs": {"bob": {}}}), 400),
        (json!({"ACLs": {&office.bob.id: {"Actions": [{"Name": "own"}]}}}), 400),
    ] {
        let request = json!({"Room": changed(&good["Room"], &fields)});
        let answer = office.node.rest(&office.ana.token, "PUT", "/a/share/cell", &request).await;
        assert_eq!(answer.status, status, "{fields}: {}", answer.text());
    }
    assert_eq!(office.call("POST", "/a/share/resources", json!({})).await["Total"], 0);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shares_are_listed_by_owner_member_kind_and_entry() {
    let office = Office::open().await;
    let (cell, link) =
        (office.cell(&[(&office.bob.id, "r")]).await, office.link(PLAN, json!({})).await);
    let (admin, plan) = (office.node.admin().await, office.uuid(PLAN).await);
    for (who, request, total) in [
        (&office.ana, json!({"OwnedBySubject": true}), 2),
        (&office.ana, json!({"NodeUuid": plan}), 1),
        (&office.bob, json!({}), 1),
        (&office.bob, json!({"OwnedBySubject": true}), 0),
        (&office.bob, json!({"NodeUuid": plan}), 0),
        (&admin, json!({"Subject": "user:bob"}), 1),
        (&admin, json!({"Subject": "*"}), 2),
    ] {
        let list = office.node.call_as(who, "POST", "/a/share/resources", request.clone()).await;
        assert_eq!(list["Total"], total, "{}: {request}", who.login);
    }
    let links = office.call("POST", "/a/share/resources", json!({"ShareType": "LINKS"})).await;
    assert_eq!(column(&links["Resources"], "/Link/Uuid"), [link.uuid]);
    let rest = office.call("POST", "/a/share/resources", json!({"Offset": 1})).await;
    assert_eq!(column(&rest["Resources"], "/Cells/0/Uuid"), [cell.uuid]);
    let prying = json!({"Subject": "user:ana"});
    assert_eq!(office.node.status_as(&office.bob, "POST", "/a/share/resources", prying).await, 403);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_share_icon_is_shown_only_to_readers_of_the_card() {
    let office = Office::open().await;
    office.write("common-files/a.txt", "a").await;
    let link = office.link("common-files/a.txt", json!({})).await;
    let sees_icon = async |who| {
        let request = json!({"NodePaths": ["common-files/*"], "AllMetaProviders": true});
        let listing = office.node.call_as(who, "POST", "/a/tree/stats", request).await;
        listing["Nodes"][0]["MetaStore"]["workspaces_shares"].to_string().contains(&link.uuid)
    };
    assert_eq!((sees_icon(&office.ana).await, sees_icon(&office.bob).await), (true, false));
    office.show(&link, &office.bob, &["READ"]).await;
    assert!(sees_icon(&office.bob).await);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_owner_is_told_of_shares_that_have_stopped_working() {
    let office = Office::open().await;
    for name in ["deleted", "denied", "fine"] {
        let path = format!("common-files/{name}");
        office.write(&path, "text").await;
        office.node.create_cell(&office.ana.token, name, &[&path], &[]).await;
    }
    office.send(&office.bob, "DELETE", "/dav/common-files/deleted").await;
    office.deny(&office.ana, "common-files/denied").await;
    let worker = office.node.start_worker();
    let is_told = async || {
        let inbox = office.call("POST", "/a/activity/stream", json!({"Context": "MYFEED"})).await;
        let mut names = column(&inbox["items"], "/object/name");
        names.sort();
        names == ["deleted", "denied"]
    };
    office.node.eventually("the notices", is_told).await;
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_sees_all_large_cells_of_one_owner() {
    let office = Office::open().await;
    let paths: Vec<String> = (0..64).map(|number| format!("{PLANS}/{number}")).collect();
    for path in &paths {
        office.write(path, "").await;
    }
    let (paths, bob) = (Vec::from_iter(paths.iter().map(String::as_str)), office.bob.id.as_str());
    let mut cells = Vec::new();
    for _ in 0..10 {
        cells.push(office.node.create_cell(&office.ana.token, "Many", &paths, &[(bob, "r")]).await);
    }
    for who in [&office.bob, &office.ana] {
        let listed = office.node.call_as(who, "POST", "/a/workspace", json!({})).await;
        assert_eq!(listed.to_string().matches(r#""Label":"Many""#).count(), 10);
    }
    for cell in cells {
        let path = format!("/dav/{}/0", cell.slug);
        assert_eq!(office.send(&office.bob, "GET", &path).await.status, 200);
    }
    let long = cell_request(&"x".repeat(256), &[PLANS], &[]);
    let refused = office.node.rest(&office.ana.token, "PUT", "/a/share/cell", &long).await;
    assert_eq!(refused.status, 400);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reopened_cell_does_not_show_the_time_in_which_it_had_ended() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    let end_at = async |end: String| {
        let room = changed(&without_revision(&cell.card), &json!({"AccessEnd": end}));
        office.call("PUT", "/a/share/cell", json!({"Room": room})).await
    };
    end_at(1_000.to_string()).await;
    let meanwhile = format!("/dav/{}@{}/plan.txt", cell.slug, crate::harness::shortcuts::now());
    assert_eq!(office.send(&office.ana, "PUT", &format!("/dav/{PLAN}")).await.status, 204);
    end_at(in_days(2).to_string()).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    assert!(office.send(&office.bob, "GET", &meanwhile).await.status.is_client_error());
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_hides_its_past_although_the_stamps_of_its_datasource_are_ahead() {
    let office = Office::open().await;
    office.node.date_ahead(office.node.home_group(&office.ana.id)).await;
    let overwrite = async || office.send(&office.ana, "PUT", &format!("/dav/{PLAN}")).await.status;
    assert_eq!(overwrite().await, 204);
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    let past = format!("/dav/{}@{}/plan.txt", cell.slug, crate::harness::shortcuts::now());
    let answer = office.send(&office.bob, "GET", &past).await;
    assert!(answer.status.is_client_error(), "{}", answer.text());
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outdated_card_does_not_change_who_sees_it() {
    let office = Office::open().await;
    let cell = office.cell(&[]).await;
    office.show(&cell, &office.bob, &["READ"]).await;
    let old = json!({"Uuid": cell.uuid, "Policies": [], "Revision": cell.card["Revision"]});
    assert_eq!(office.node.status_as(&office.ana, "PUT", "/a/share/policies", old).await, 412);
    office.close().await;
}
