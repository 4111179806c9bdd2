//! The shares of an owner who is disabled or deleted.

mod fates;
mod locks;
mod restrictions;

use serde_json::{Value, json};

use super::{Office, PLAN, card_path};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_heir_gets_the_files_and_the_shares_keep_working() {
    let office = Office::open().await;
    let (admin, eva) = (office.node.admin().await, office.node.person("eva").await);
    let team = office.node.team(&office.ana, "Site", &[&eva]).await;
    let cell = office.cell(&[(&team, "r"), (&office.bob.id, "r")]).await;
    let link = office.link(PLAN, json!({})).await;
    let refused = office.send(&admin, "DELETE", "/a/user/ana").await;
    assert!(refused.status == 409 && refused.text().contains("2 shares"), "{}", refused.text());
    let choice = json!({"Heir": "bob", "KeepLinks": true});
    office.administer("POST", "/a/skep/user/ana/hand-over", choice).await;
    assert_eq!(office.on_plan(&office.ana, "GET", &cell).await, 401);
    office.administer("DELETE", "/a/user/ana?heir=bob", Value::Null).await;
    assert_eq!(office.send(&admin, "GET", "/a/user/ana").await.status, 404);
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 200);
    assert_eq!(office.stranger("GET", &link, "/download").await.text(), "the plan");
    let card = office.send(&office.bob, "GET", &card_path(&cell)).await.json();
    assert_eq!(card["RootNodes"][0]["Path"], "personal-files/Files of ana/plans");
    assert_eq!(office.send(&office.bob, "DELETE", &format!("/a/role/{team}")).await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_shares_can_end_with_their_owner() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.link(PLAN, json!({})).await;
    office.administer("DELETE", "/a/user/ana?shares=end", Value::Null).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    let all = office.administer("POST", "/a/share/resources", json!({"Subject": "*"})).await;
    assert_eq!(all["Total"], 0);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bad_hand_over_changes_nothing() {
    let office = Office::open().await;
    let (admin, cell) = (office.node.admin().await, office.cell(&[]).await);
    office.node.external(&office.ana, "guest").await;
    for (who, request, status) in [
        (&office.bob, json!({"Heir": "bob"}), 403),
        (&admin, json!({}), 400),
        (&admin, json!({"Heir": "ana"}), 400),
        (&admin, json!({"Heir": "guest"}), 400),
        (&admin, json!({"Heir": "nobody"}), 404),
    ] {
        let path = "/a/skep/user/ana/hand-over";
        assert_eq!(office.node.status_as(who, "POST", path, request).await, status);
    }
    assert_eq!(office.on_plan(&office.ana, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disabled_owner_closes_links_but_not_cells() {
    let office = Office::open().await;
    let (cell, link) =
        (office.cell(&[(&office.bob.id, "r")]).await, office.link(PLAN, json!({})).await);
    office
        .administer("PUT", "/a/user/ana", json!({"Attributes": {"locks": r#"["logout"]"#}}))
        .await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    assert_eq!(office.stranger("GET", &link, "").await.status, 404);
    let members = format!("/a/skep/share/cell/{}/members", cell.uuid);
    let add = json!({"Add": [crate::shares::member(&office.bob.id, "rw")]});
    office.administer("PATCH", &members, add).await;
    assert_eq!(office.on_plan(&office.bob, "PUT", &cell).await, 204);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn links_end_at_a_hand_over_until_the_heir_opens_them() {
    let office = Office::unspread().await;
    let (link, cell) = (office.link(PLAN, json!({})).await, office.cell(&[]).await);
    let past = format!("/a/tree/stat/{}?at={}", cell.slug, crate::harness::shortcuts::now());
    office.administer("DELETE", "/a/user/ana?heir=bob", Value::Null).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    assert_eq!(office.send(&office.bob, "GET", &past).await.status, 200, "a cell keeps its past");
    let mut card =
        office.send(&office.bob, "GET", &format!("/a/share/link/{}", link.uuid)).await.json();
    card["AccessEnd"] = json!("0");
    office.node.call_as(&office.bob, "PUT", "/a/share/link", json!({"ShareLink": card})).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.text(), "the plan");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_that_would_show_more_ends_until_the_heir_opens_it() {
    let office = Office::open().await;
    let guest = office.node.external(&office.bob, "guest").await;
    let rule = json!({"Subject": "user:ana", "Action": "READ", "Effect": "allow"});
    office.node.call_as(&office.bob, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
    let cell = office.cell(&[(&guest.id, "r")]).await;
    office.deny(&office.ana, PLAN).await;
    office.administer("DELETE", "/a/user/ana?heir=bob", Value::Null).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 404);
    let mut card = office.send(&office.bob, "GET", &card_path(&cell)).await.json();
    card["AccessEnd"] = json!("0");
    office.node.call_as(&office.bob, "PUT", "/a/share/cell", json!({"Room": card})).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_does_not_reopen_what_was_given_to_the_heir() {
    let office = Office::open().await;
    let (eva, bob) = (office.node.person("eva").await, &office.bob);
    let (cell, link) = (office.cell(&[(&eva.id, "r")]).await, office.link(PLAN, json!({})).await);
    assert_eq!(office.send(bob, "MKCOL", "/dav/personal-files/in").await.status, 201);
    let members = [(office.ana.id.as_str(), "rw")];
    let inbox = office.node.create_cell(&bob.token, "In", &["personal-files/in"], &members).await;
    let (from, to) = (format!("/dav/{}", super::PLANS), format!("/dav/{}/plans", inbox.slug));
    assert_eq!(office.send_with("MOVE", &from, ("destination", &to), "").await.status, 201);
    let choice = json!({"Heir": "bob", "KeepLinks": true});
    office.administer("POST", "/a/skep/user/ana/hand-over", choice).await;
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 404);
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_does_not_reopen_what_the_heir_gave_away() {
    let office = Office::open().await;
    let (eva, bob) = (office.node.person("eva").await, &office.bob);
    let (cell, link) = (office.cell(&[(&eva.id, "r")]).await, office.link(PLAN, json!({})).await);
    office.write("personal-files/kept.txt", "kept").await;
    let kept = office.link("personal-files/kept.txt", json!({})).await;
    assert_eq!(office.send(bob, "MKCOL", "/dav/personal-files/in").await.status, 201);
    let members = [(office.ana.id.as_str(), "rw")];
    let inbox = office.node.create_cell(&bob.token, "In", &["personal-files/in"], &members).await;
    let (from, to) = (format!("/dav/{}", super::PLANS), format!("/dav/{}/plans", inbox.slug));
    assert_eq!(office.send_with("MOVE", &from, ("destination", &to), "").await.status, 201);
    office.administer("POST", "/a/skep/user/bob/hand-over", json!({"Heir": "ana"})).await;
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 404);
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    assert_eq!(office.stranger("GET", &kept, "/download").await.text(), "kept");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_its_heir_reopens_keeps_its_start() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({"AccessStart": super::in_days(1).to_string()})).await;
    office.administer("POST", "/a/skep/user/ana/hand-over", json!({"Heir": "bob"})).await;
    let card = office.send(&office.bob, "GET", &card_path(&link)).await.json();
    let renamed = json!({"ShareLink": super::changed(&card, &json!({"Label": "Mine"}))});
    let card = office.node.call_as(&office.bob, "PUT", "/a/share/link", renamed).await;
    let card = super::changed(&card, &json!({"AccessEnd": super::in_days(2).to_string()}));
    office.node.call_as(&office.bob, "PUT", "/a/share/link", json!({"ShareLink": card})).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn links_end_before_the_files_move() {
    let office = Office::open().await;
    let (admin, link) = (office.node.admin().await, office.link(PLAN, json!({})).await);
    let cell = office.cell(&[(&admin.id, "rw")]).await;
    locks::lock(&office, &admin, &format!("{}/plan.txt", cell.slug)).await;
    let path = "/a/skep/user/ana/hand-over";
    assert_eq!(office.node.status_as(&admin, "POST", path, json!({"Heir": "bob"})).await, 423);
    office.administer("PUT", "/a/user/ana", json!({"Attributes": {"locks": "[]"}})).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_reach_a_remaining_heir_if_the_first_one_leaves_at_the_same_time() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let delete = async |login: &str, heir: &str| {
        office.send(&admin, "DELETE", &format!("/a/user/{login}?heir={heir}")).await.status
    };
    for round in 0..6 {
        let (first, second) = (format!("first{round}"), format!("second{round}"));
        for login in [&first, &second] {
            let leaver = office.node.person(login).await;
            assert_eq!(office.send(&leaver, "PUT", "/dav/personal-files/kept").await.status, 201);
        }
        let late = async {
            tokio::time::sleep(std::time::Duration::from_millis(4 * round)).await;
            delete(&first, &second).await
        };
        let (of_first, of_second) = tokio::join!(late, delete(&second, "bob"));
        assert_eq!(of_second, 200);
        if of_first != 200 {
            let enable = json!({"Attributes": {"locks": "[]"}});
            office.administer("PUT", &format!("/a/user/{first}"), enable).await;
            assert_eq!(delete(&first, "bob").await, 200);
        }
        let mut found = 0;
        for above in [String::new(), format!("Files%20of%20{second}/")] {
            let path = format!("/dav/personal-files/{above}Files%20of%20{first}/kept");
            found += usize::from(office.send(&office.bob, "GET", &path).await.status == 200);
        }
        assert_eq!(found, 1, "round {round}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_heir_is_refused_once_the_files_have_moved() {
    let office = Office::open().await;
    let (admin, _eva) = (office.node.admin().await, office.node.person("eva").await);
    office.administer("POST", "/a/skep/user/ana/hand-over", json!({"Heir": "bob"})).await;
    let refused = office.send(&admin, "DELETE", "/a/user/ana?heir=eva").await;
    assert!(refused.status == 409 && refused.text().contains("to bob"), "{}", refused.text());
    office.administer("PUT", "/a/user/ana", json!({"Attributes": {"locks": "[]"}})).await;
    office.administer("DELETE", "/a/user/ana?heir=eva", Value::Null).await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_simultaneous_hand_overs_only_the_one_that_moves_the_files_succeeds() {
    let office = Office::open().await;
    let (admin, eva) = (office.node.admin().await, office.node.person("eva").await);
    let hand_over = async |heir: &str| {
        let path = "/a/skep/user/ana/hand-over";
        office.node.status_as(&admin, "POST", path, json!({"Heir": heir})).await
    };
    let (to_bob, to_eva) = tokio::join!(hand_over("bob"), hand_over("eva"));
    assert!(matches!((to_bob, to_eva), (200, 409) | (409, 200)), "{to_bob} {to_eva}");
    let heir = if to_bob == 200 { &office.bob } else { &eva };
    let plan = "/dav/personal-files/Files%20of%20ana/plans/plan.txt";
    assert_eq!(office.send(heir, "GET", plan).await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_who_is_enabled_again_has_a_new_home_and_no_heir() {
    let office = Office::open().await;
    let eva = office.node.person("eva").await;
    office.administer("POST", "/a/skep/user/ana/hand-over", json!({"Heir": "bob"})).await;
    office.administer("PUT", "/a/user/ana", json!({"Attributes": {"locks": "[]"}})).await;
    assert_eq!(office.send(&office.ana, "PUT", "/dav/personal-files/new").await.status, 201);
    let disable = json!({"Attributes": {"locks": r#"["logout"]"#}});
    office.administer("PUT", "/a/user/ana", disable).await;
    office.administer("DELETE", "/a/user/ana?heir=eva", Value::Null).await;
    let inherited = "/dav/personal-files/Files%20of%20ana/new";
    assert_eq!(office.send(&eva, "GET", inherited).await.status, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keeping_links_does_not_reopen_one_that_a_denial_has_closed() {
    let office = Office::open().await;
    let link = office.link(PLAN, json!({})).await;
    office.deny(&office.ana, PLAN).await;
    office.administer("DELETE", "/a/user/ana?heir=bob&keep_links=true", Value::Null).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_heir_who_could_not_open_the_files_is_refused() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let all = office.administer("POST", "/a/workspace", json!({})).await;
    let mut all = all["Workspaces"].as_array().unwrap().iter();
    let personal = all.find(|it| it["Slug"] == "personal-files").unwrap();
    for right in ["read", "write"] {
        let row = json!({"RoleID": office.bob.id, "WorkspaceID": personal["UUID"],
            "Action": {"Name": right, "Value": "0"}});
        office.administer("PUT", "/a/acl", row).await;
    }
    let refused = office.send(&admin, "DELETE", "/a/user/ana?heir=bob").await;
    assert!(refused.text().contains("could not open"), "{}", refused.text());
    assert_eq!(office.send(&office.ana, "GET", &format!("/dav/{PLAN}")).await.status, 200);
    office.close().await;
}
