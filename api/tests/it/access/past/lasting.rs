//! Tests that a restriction lasts when its entry is replaced, recycled or viewed in the past.

use serde_json::{Value, json};

use crate::access::{Office, now};
use crate::people_fixtures::{Person, column, new_uuid, text_of};

impl Office {
    /// Denies Bob an action on the files whose property `key` matches a pattern.
    pub(crate) async fn rule(&self, action: &str, key: &str, pattern: &str) {
        self.rule_on("acl", action, matching(key, pattern)).await;
    }

    pub(crate) async fn rule_on(&self, resource: &str, action: &str, conditions: Value) {
        let group = json!({"Uuid": new_uuid(), "ResourceGroup": "acl", "Policies": [{
            "id": "rule", "effect": "deny", "subjects": ["user:bob"], "resources": [resource],
            "actions": [action], "conditions": conditions,
        }], "EvenOnFile": true});
        self.node.call_as(&self.admin, "PUT", "/a/policy", group).await;
    }

    pub(crate) async fn classify(&self, path: &str, class: &str) {
        let note =
            json!({"Metadatas": [{"Namespace": "class", "JsonMeta": json!(class).to_string()}]});
        self.node
            .call_as(&self.admin, "POST", &format!("/a/meta/set/common-files/{path}"), note)
            .await;
    }

    /// Like [`Self::expect`], with `~` for `common-files`.
    pub(crate) async fn play(&self, who: &Person, script: &str) {
        self.expect(who, &script.replace('~', "common-files")).await;
    }

    pub(crate) async fn destroy(&self, path: &str) {
        let body = json!({"Nodes": [{"Path": path}], "RemovePermanently": true});
        self.node.call_as(&self.ana, "POST", "/a/tree/delete", body).await;
    }

    /// Returns the ids of the versions that Bob sees, newest first.
    pub(crate) async fn versions(&self, path: &str) -> Vec<String> {
        let body = json!({"NodePaths": [path], "Versions": true});
        column(&self.node.call_as(&self.bob, "POST", "/a/tree/stats", body).await["Nodes"], "/Etag")
    }

    /// Shares a folder with a guest, who reads nothing else. Returns the guest and the cell's slug.
    async fn share_with_guest(&self, folder: &str) -> (Person, String) {
        let guest = self.node.external(&self.ana, "guest").await;
        let members = [(guest.id.as_str(), "r")];
        let cell = self.node.create_cell(&self.ana.token, "Guest", &[folder], &members).await;
        (guest, cell.slug)
    }

    async fn count_versions(&self, who: &Person, path: &str) -> usize {
        let body = json!({"NodePaths": [path], "Versions": true});
        column(&self.node.call_as(who, "POST", "/a/tree/stats", body).await["Nodes"], "/Etag").len()
    }
}

fn matching(key: &str, pattern: &str) -> Value {
    let options = json!({"matches": pattern}).to_string();
    json!({key: {"type": "StringMatchCondition", "jsonOptions": options}})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_a_note_survives_restores_copies_and_saving_by_rename() {
    let office = Office::with(&["common-files/p/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.classify("p/pay.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    let then = now();
    office.play(ana, &format!("DELETE ~/p 204\nCOPY ~@{then}/p ~/copy 201")).await;
    office.restore("common-files/p", &then, "Finished").await;
    office.play(bob, "GET ~/p/pay.txt 404\nGET ~/copy/pay.txt 404").await;
    office.play(ana, "PUT ~/p/part new 201\nMOVE ~/p/part ~/p/pay.txt 204").await;
    office.play(bob, "GET ~/p/pay.txt 404\nGET ~/recycle_bin/part 404").await;
    office.play(ana, "DELETE ~/p/pay.txt 204\nPUT ~/p/pay.txt unrelated 201").await;
    office.restore("common-files/p", &then, "Finished").await;
    office.play(bob, "GET ~/p/pay.txt 404").await;
    office.play(ana, "PUT ~/draft.txt text 201").await;
    office.classify("draft.txt", "draft").await;
    office.play(ana, "MOVE ~/draft.txt ~/p/pay.txt 403\nCOPY ~/p/pay.txt ~/draft.txt 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_replaces_a_denied_file_becomes_its_next_version() {
    let office = Office::with(&["common-files/pay.txt", "common-files/other.txt"]).await;
    let Office { ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/pay.txt").await;
    let id = office.id("common-files/pay.txt").await;
    office.play(ana, "COPY ~/other.txt ~/pay.txt 204\nPUT ~/part saved 201").await;
    let then = now();
    office.play(ana, "MOVE ~/part ~/pay.txt 204\nGET ~/part 404").await;
    assert_eq!(office.dav(ana, "GET", "common-files/pay.txt", "").await.text(), "saved");
    assert_eq!(office.id("common-files/pay.txt").await, id);
    let script = format!("GET ~/pay.txt 404\nGET ~/recycle_bin/part 404\nGET ~@{then}/part 404");
    office.play(bob, &script).await;
    office.set(&bob.id, "read", "common-files/other.txt").await;
    office.play(ana, "MOVE ~/other.txt ~/pay.txt 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_with_a_denial_is_replaced_only_by_its_own_past() {
    let office = Office::with(&["common-files/p/hr/a.txt", "common-files/q/hr/a.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/p/hr").await;
    let then = now();
    let refused = format!(
        "MOVE ~/q ~/p 403
        COPY ~/q/hr ~/p/hr 403
        COPY ~@{then}/q ~/p 403"
    );
    office.play(ana, &refused).await;
    for script in ["COPY ~@T/p ~/p 204", "DELETE ~/p 204\nCOPY ~@T/p ~/p 201"] {
        office.play(ana, &script.replace("@T", &format!("@{then}"))).await;
        office.play(bob, "GET ~/p/hr/a.txt 404\nGET ~/q/hr/a.txt 200").await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_number_that_a_bin_adds_lifts_no_rule_on_names() {
    let office = Office::with(&["common-files/a/.env", "common-files/b/.env"]).await;
    office.rule("read", "NodeMetaExtension", "^env$").await;
    let script = "DELETE ~/a/.env 204\nDELETE ~/b/.env 204\nGET ~/recycle_bin/.env%20(2) 200";
    office.play(&office.ana, script).await;
    office.play(&office.bob, "GET ~/recycle_bin/.env%20(2) 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_permanently_lifts_no_rule_on_the_last_path() {
    let office = Office::with(&["common-files/d/p.txt", "common-files/hr"]).await;
    office.create(&["common-files/q.txt", "common-files/open.txt"]).await;
    office.rule("read", "NodeMetaPath", "/hr/").await;
    let then = now();
    let script = "MOVE ~/d ~/hr/d 201
        MOVE ~/q.txt ~/hr/q.txt 201
        DELETE ~/hr/q.txt 204
        DELETE ~/recycle_bin/q.txt 204";
    office.play(&office.ana, script).await;
    office.destroy("common-files/hr/d").await;
    office.destroy("common-files/open.txt").await;
    for (name, status) in [("d/p.txt", 404), ("q.txt", 404), ("open.txt", 200)] {
        office.play(&office.ana, &format!("GET ~@{then}/{name} 200")).await;
        office.play(&office.bob, &format!("GET ~@{then}/{name} {status}")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renaming_a_folder_lifts_no_rule_on_the_paths_of_its_former_files() {
    let office = Office::with(&["common-files/pay/jan.txt", "common-files/pay/feb.txt"]).await;
    office.rule("read", "NodeMetaPath", "/pay/").await;
    let then = now();
    office.play(&office.ana, "DELETE ~/pay/jan.txt 204").await;
    office.destroy("common-files/pay/feb.txt").await;
    let script = format!(
        "MOVE ~/pay ~/x 201
        GET ~/recycle_bin/jan.txt 404
        GET ~@{then}/pay/feb.txt 404
        PUT ~/x/new.txt text 201"
    );
    office.play(&office.bob, &script).await;
    office.play(&office.bob, &format!("GET ~@{}/x/new.txt 200", now())).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_of_a_workspace_keeps_the_rules_of_the_place_that_its_root_has_left() {
    let names = ["pay.txt", "list.csv", "plan.odt"];
    let paths = names.map(|name| format!("common-files/hr/f/{name}"));
    let office = Office::with(&paths.each_ref().map(String::as_str)).await;
    let Office { ana, bob, .. } = &office;
    assert_eq!(office.show_folder("inner", "common-files/hr/f").await, 200);
    let hr = format!("acl:{}", office.id("common-files/hr").await);
    office.rule("read", "NodeMetaPath", "/hr/.*txt").await;
    office.rule_on(&hr, "read", matching("NodeMetaExtension", "csv")).await;
    office.rule_on(&hr, "download", matching("NodeMetaExtension", "odt")).await;
    let then = now();
    for path in &paths {
        office.destroy(path).await;
    }
    office.play(ana, "MOVE ~/hr/f ~/f 201\nPUT ~/f/new.txt text 201").await;
    for name in names {
        office.play(ana, &format!("GET inner@{then}/{name} 200")).await;
        office.play(bob, &format!("GET inner@{then}/{name} 404")).await;
    }
    office.play(bob, &format!("PROPFIND inner@{then} 207")).await;
    office.rule_on(&hr, "download", json!({})).await;
    office.play(bob, &format!("PROPFIND inner@{then} 404")).await;
    office.play(bob, &format!("GET inner@{}/new.txt 200", now())).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_hides_the_versions_from_a_place_with_stricter_rules() {
    for (action, key) in [("read", "Path"), ("read", "Extension"), ("download", "")] {
        let office = Office::with(&["common-files/f/pay.txt", "common-files/hr"]).await;
        let cell = office.share(&["common-files/f"], "rw").await;
        let hr = format!("acl:{}", office.id("common-files/hr").await);
        match key {
            "Path" => office.rule(action, "NodeMetaPath", "/hr/").await,
            "Extension" => office.rule_on(&hr, action, matching("NodeMetaExtension", "txt")).await,
            _ => office.rule_on(&hr, action, json!({})).await,
        }
        let script = "MOVE ~/f ~/hr/f 201
            PUT ~/hr/f/pay.txt secret 204
            PUT ~/hr/f/pay.txt clean 204
            MOVE ~/hr/f ~/f 201";
        office.play(&office.ana, script).await;
        assert_eq!(office.versions(&format!("{cell}/pay.txt")).await.len(), 1, "{action} {key}");
        office.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_stay_in_the_bin_does_not_uncover_the_first() {
    let office = Office::with(&["common-files/hr/f/pay.txt"]).await;
    let (cell, Office { ana, bob, .. }) =
        (office.share(&["common-files/hr/f"], "r").await, &office);
    office.set(&bob.id, "deny", "common-files/hr").await;
    office.play(ana, "DELETE ~/hr/f 204").await;
    let then = now();
    let script = "DELETE ~/recycle_bin/f/pay.txt 204
        MOVE ~/recycle_bin/f ~/f 201
        DELETE ~/f 204
        MOVE ~/recycle_bin/f ~/f 201";
    office.play(ana, script).await;
    office.play(bob, &format!("PROPFIND {cell} 207\nGET {cell}@{then}/pay.txt 410")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_administrator_sees_the_past_of_what_has_left_a_workspace() {
    let office = Office::with(&["common-files/pay.txt", "common-files/open.txt"]).await;
    let (_jobs, then) = (office.node.start_worker(), now());
    office.play(&office.ana, "MOVE ~/pay.txt personal-files/pay.txt 201").await;
    office.play(&office.bob, &format!("GET ~@{then}/pay.txt 404\nGET ~@{then}/open.txt 200")).await;
    office.restore("common-files", &then, "Finished").await;
    office.play(&office.admin, &format!("GET ~/pay.txt 404\nGET ~@{then}/pay.txt 200")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_into_an_older_cell_uncovers_nothing() {
    let paths = ["common-files/p/in/x.txt", "common-files/p/offer.txt", "common-files/p/sub/a.txt"];
    let office = Office::with(&paths).await;
    let old = office.share(&["common-files/p/in"], "rw").await;
    let (guest, of_guest) = office.share_with_guest("common-files/p/in").await;
    let sub = office.share(&["common-files/p/sub"], "r").await;
    office.play(&office.ana, &format!("PUT ~/p/offer.txt clean 204\nDELETE {sub}/a.txt 204")).await;
    let new = office.share(&["common-files/p"], "rw").await;
    let script = format!(
        "MOVE {new}/offer.txt {new}/in/offer.txt 201
        PUT {old}/offer.txt third 204
        MOVE {new}/sub {new}/in/sub 201
        GET {old}/sub/recycle_bin/a.txt 404"
    );
    office.play(&office.bob, &script).await;
    assert_eq!(office.count_versions(&guest, &format!("{of_guest}/offer.txt")).await, 2);
    assert_eq!(office.versions(&format!("{old}/offer.txt")).await.len(), 3, "Bob reads `p`");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recreated_bin_shows_nothing_that_was_deleted_before_the_sharing() {
    let office = Office::with(&["common-files/p/sub/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let sub = office.share(&["common-files/p/sub"], "r").await;
    office.play(ana, &format!("DELETE {sub}/pay.txt 204")).await;
    let (cell, then) = (office.share(&["common-files/p"], "r").await, now());
    let script =
        format!("COPY ~/p/sub ~/p/a 201\nCOPY ~@{then}/p/sub ~/p/b 201\nDELETE ~/p/sub 204");
    office.play(ana, &script).await;
    office.restore("common-files/p/sub", &then, "Finished").await;
    office.play(ana, "GET ~/p/sub/recycle_bin/pay.txt 200").await;
    for folder in ["a", "b", "sub"] {
        office.play(bob, &format!("GET {cell}/{folder}/recycle_bin/pay.txt 404")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ban_on_downloads_is_not_exchanged_for_a_conditional_one() {
    let office = Office::with(&["common-files/f/a.txt", "common-files/g"]).await;
    for (folder, conditions) in [("f", json!({})), ("g", matching("RequestMethod", "MOVE"))] {
        let folder = format!("acl:{}", office.id(&format!("common-files/{folder}")).await);
        office.rule_on(&folder, "download", conditions).await;
    }
    office.play(&office.bob, "MOVE ~/f/a.txt ~/g/a.txt 403\nMOVE ~/f/a.txt ~/f/b.txt 201").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_of_a_bin_remembers_where_an_entry_came_from() {
    let office = Office::with(&["common-files/hr/p/pay.txt"]).await;
    office.set(&office.bob.id, "deny", "common-files/hr").await;
    office.play(&office.ana, "DELETE ~/hr/p 204").await;
    let past = format!("GET ~@{}/recycle_bin/p/pay.txt", now());
    office.play(&office.ana, "MOVE ~/recycle_bin/p ~/hr/p 201").await;
    office.destroy("common-files/hr/p/pay.txt").await;
    office.play(&office.ana, &format!("MOVE ~/hr/p ~/p 201\n{past} 200")).await;
    office.play(&office.bob, &format!("{past} 404")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_a_batch_takes_out_of_a_bin_forgets_its_old_path() {
    let office = Office::with(&["common-files/private/a.txt"]).await;
    office.play(&office.ana, "DELETE ~/private/a.txt 204").await;
    let (from, to) = ("common-files/recycle_bin/a.txt", "common-files/a.txt");
    let batch = json!({"Operations": [{"Type": "MOVE", "Path": from, "Target": to}]});
    office.node.call_as(&office.ana, "POST", "/a/tree/batch", batch).await;
    assert!(!office.stat(&office.bob, to).await.to_string().contains("private"));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_version_that_a_rule_hides_is_neither_listed_nor_deleted() {
    let path = "common-files/a.txt";
    let office = Office::with(&[path]).await;
    office.play(&office.ana, "PUT ~/a.txt secret 204\nPUT ~/a.txt x 204").await;
    let mut versions = office.versions(path).await;
    let hidden = versions.remove(1);
    office.rule("read", "NodeMetaSize", "^6$").await;
    assert_eq!(office.versions(path).await, versions);
    let url = format!("/n/node/{}/versions/{hidden}", office.id(path).await);
    for (who, status) in [(&office.bob, 404), (&office.ana, 200)] {
        assert_eq!(office.node.status_as(who, "DELETE", &url, Value::Null).await, status);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_sizes_holds_for_old_versions() {
    let office = Office::with(&["common-files/a.txt"]).await;
    office.play(&office.ana, "PUT ~/a.txt x 204").await;
    office.rule("download", "NodeMetaSize", "^5$").await;
    let mut served = Vec::new();
    for version in office.versions("common-files/a.txt").await {
        let wanted = json!({"Path": "common-files/a.txt", "VersionId": version});
        let signed = office.node.rest(&office.bob.token, "POST", "/a/skep/content", &wanted).await;
        let url = signed.json()["Url"].as_str().map(str::to_owned);
        served.push(match url {
            Some(url) => office.node.visit("GET", &url, &[], "").await.status,
            None => signed.status,
        });
    }
    assert_eq!(served, [200, 403]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_deletes_nothing_whose_past_is_hidden() {
    let office = Office::with(&["common-files/d/f.txt", "common-files/g.txt"]).await;
    let (_jobs, ana, then) = (office.node.start_worker(), &office.ana, now());
    let script = "MOVE ~/d personal-files/d 201
        MOVE personal-files/d ~/d 201
        PUT ~/g.txt oops 204
        MKCOL ~/new 201";
    office.play(ana, script).await;
    office.restore("common-files", &then, "Finished").await;
    assert_eq!(office.dav(ana, "GET", "common-files/g.txt", "").await.text(), "first");
    office.play(ana, "GET ~/d/f.txt 200\nMKCOL ~/new 201\nMOVE ~/d ~/new/e 201").await;
    office.restore("common-files", &then, "Finished").await;
    office.play(ana, "MOVE ~/new/e ~/d 201\nMOVE ~/d/f.txt ~/f.txt 201").await;
    office.restore("common-files", &then, "Finished").await;
    office.play(ana, "GET ~/f.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_does_not_displace_an_entry_that_was_restricted_later() {
    let office = Office::with(&["common-files/p/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let then = now();
    office.destroy("common-files/p/pay.txt").await;
    office.play(ana, "PUT ~/p/pay.txt new 201").await;
    office.set(&bob.id, "deny", "common-files/p/pay.txt").await;
    office.needs_consent("common-files", &then).await;
    office.play(ana, &format!("COPY ~@{then}/p ~/p 409")).await;

    office.play(bob, "GET ~/p/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_is_not_copied_into_a_namesake_of_its_denied_folder() {
    let office = Office::with(&["common-files/hr/pay.txt"]).await;
    office.set(&office.bob.id, "deny", "common-files/hr").await;
    let copy = format!("COPY ~@{}/hr/pay.txt ~/hr/pay.txt 409", now());
    office.play(&office.ana, "DELETE ~/hr 204").await;
    office.play(&office.bob, "MKCOL ~/hr 201").await;
    office.play(&office.ana, &copy).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_save_into_a_denied_file_leaves_a_copy_only_for_older_versions() {
    let office = Office::with(&["common-files/p/pay.txt", "common-files/p/old.txt"]).await;
    office.set(&office.bob.id, "deny", "common-files/p/pay.txt").await;
    let cell = office.share(&["common-files/p"], "r").await;
    let script = format!(
        "PUT {cell}/part new 201
        MOVE {cell}/part {cell}/pay.txt 204
        GET {cell}/recycle_bin/part 404
        PUT ~/p/old.txt second 204
        MOVE ~/p/old.txt ~/p/pay.txt 204
        MOVE ~/recycle_bin/old.txt ~/p/pay.txt 204
        GET ~/recycle_bin/old.txt 200"
    );
    office.play(&office.ana, &script).await;
    office.play(&office.bob, "GET ~/recycle_bin/old.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_restore_removes_from_a_cell_can_be_restored_from_its_bin() {
    let office = Office::with(&["common-files/p/a.txt"]).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    let (cell, then) = (office.share(&["common-files/p"], "rw").await, now());
    office.play(ana, "PUT ~/p/new.txt text 201").await;
    office.restore(&cell, &then, "Finished").await;
    let nodes = json!({"Nodes": [{"Path": format!("{cell}/recycle_bin/new.txt")}]});
    office.node.call_as(ana, "POST", "/a/tree/restore", nodes).await;
    office.play(ana, "GET ~/p/new.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_out_of_a_denied_folder_asks_and_uncovers_no_newer_file() {
    let office = Office::with(&["common-files/d/g.txt", "common-files/d/same.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let (same, then) = (office.id("common-files/d/same.txt").await, now());
    office.play(ana, "MKCOL ~/hr 201").await;
    office.set(&bob.id, "deny", "common-files/hr").await;
    office
        .play(ana, "MOVE ~/d ~/hr/d 201\nPUT ~/hr/d/g.txt pay 204\nPUT ~/hr/d/n.txt pay 201")
        .await;
    office.restore_with_consent("common-files", &then).await;
    assert_eq!(office.count_versions(ana, "common-files/d/g.txt").await, 3);
    assert_eq!(office.count_versions(bob, "common-files/d/g.txt").await, 1);
    assert_eq!(office.id("common-files/d/same.txt").await, same);
    assert!(office.names(bob, "common-files/recycle_bin").await.is_empty());
    office.play(ana, "GET ~/recycle_bin/n.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_copy_that_a_save_leaves_in_the_bin_is_tested_as_the_saved_file() {
    let office = Office::with(&["common-files/pay.txt", "common-files/a.tmp"]).await;
    let Office { ana, bob, .. } = &office;
    office.classify("pay.txt", "open").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    office.play(ana, "PUT ~/a.tmp second 204\nMOVE ~/a.tmp ~/pay.txt 204").await;
    office.play(bob, "GET ~/recycle_bin/a.tmp 200").await;
    office.classify("pay.txt", "secret").await;
    office.play(bob, "GET ~/recycle_bin/a.tmp 404").await;
    office.classify("pay.txt", "open").await;
    office.rule("read", "NodeMetaExtension", "^txt$").await;
    office.play(bob, "GET ~/recycle_bin/a.tmp 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denied_file_replaces_one_that_is_denied_to_the_same_people() {
    let paths = ["common-files/a.txt", "common-files/b.txt", "common-files/c.txt"];
    let office = Office::with(&paths).await;
    let Office { admin, ana, bob, .. } = &office;
    for path in paths {
        office.set(&bob.id, "deny", path).await;
    }
    office.set(&admin.id, "deny", "common-files/c.txt").await;
    office.play(ana, "MOVE ~/a.txt ~/b.txt 204\nMOVE ~/c.txt ~/b.txt 403").await;
    office.play(bob, "GET ~/b.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_is_not_replaced_while_a_policy_tests_a_note_in_it() {
    let office = Office::with(&["common-files/p/in/pay.txt", "common-files/q/in/pay.txt"]).await;
    office.classify("p/in/pay.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    let script = format!(
        "MOVE ~/q ~/p 403
        COPY ~/q ~/p 403
        COPY ~@{}/p ~/p 204
        COPY ~/p ~/q 204",
        now()
    );
    office.play(&office.ana, &script).await;
    office.play(&office.bob, "GET ~/p/in/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn saving_by_rename_keeps_the_links_and_cells_of_a_file() {
    let office = Office::with(&["common-files/f.txt", "common-files/pay.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let link = node.create_link(&ana.token, "common-files/f.txt", &["Download"]).await;
    let url = format!("/public/{}/download/", text_of(&link.card["LinkHash"]));
    let download = async || node.visit("GET", &url, &[], "").await;
    office.play(ana, "PUT ~/part moved 201\nMOVE ~/part ~/f.txt 204\nGET ~/part 404").await;
    assert_eq!(download().await.text(), "moved");
    office.play(ana, "PUT ~/part copied 201\nCOPY ~/part ~/f.txt 204\nPUT ~/part batch 204").await;
    assert_eq!(download().await.text(), "copied");
    let (from, to) = ("common-files/part", "common-files/f.txt");
    let step = json!({"Type": "MOVE", "Path": from, "Target": to, "Overwrite": true});
    node.call_as(ana, "POST", "/a/tree/batch", json!({"Operations": [step]})).await;
    assert_eq!(download().await.text(), "batch");
    // A restricted file neither takes over the link nor ends it.
    office.set(&bob.id, "deny", "common-files/pay.txt").await;
    office.play(ana, "MOVE ~/pay.txt ~/f.txt 403").await;

    assert_eq!(download().await.text(), "batch");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_puts_no_other_file_behind_a_link() {
    let office = Office::with(&["common-files/w/clean.txt"]).await;
    let (_jobs, report) = (office.node.start_worker(), office.document("w/report.txt").await);
    let (link, then) = (office.link("w/clean.txt").await, now());
    let script = "MOVE ~/w/clean.txt ~/w/report.txt 204\nPUT ~/w/report.txt clean 204";
    office.play(&office.ana, script).await;
    assert_eq!(office.served(&link).await, "clean");
    office.restore("common-files/w", &then, "Finished").await;
    assert_eq!(office.served(&link).await, "first");
    assert_eq!(office.identity("w/report.txt").await, (report, 3, true));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_fills_no_namesake_that_has_readers_of_its_own() {
    let office = Office::with(&["common-files/w/a/pay.txt", "common-files/v/a/pay.txt"]).await;
    let (_jobs, ana, then) = (office.node.start_worker(), &office.ana, now());
    office.play(ana, "DELETE ~/w/a 204\nMKCOL ~/w/a 201\nDELETE ~/v/a 204\nMKCOL ~/v/a 201").await;
    office.share(&["common-files/w/a"], "r").await;
    let guest = office.node.external(ana, "guest").await;
    office.set(&guest.id, "read", "common-files/v/a").await;
    for path in ["w/a/pay.txt", "v/a/pay.txt"] {
        office.restore(&format!("common-files/{path}"), &then, "Error").await;
    }
    office.play(ana, "GET ~/w/a/pay.txt 404\nGET ~/v/a/pay.txt 404").await;
    office.restore_with_consent("common-files", &then).await;
    office.play(ana, "GET ~/v/a/pay.txt 200").await;
    office.play(&guest, "GET ~/v/a/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_asks_before_it_takes_later_versions_into_a_granted_folder() {
    let office = Office::with(&["common-files/open/d/g.txt", "common-files/open/e/g.txt"]).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    let guest = office.node.external(ana, "guest").await;
    office.set(&guest.id, "read", "common-files/open").await;
    let (kept, then) = (office.id("common-files/open/e").await, now());
    let script = "MOVE ~/open/d ~/d 201
        PUT ~/d/g.txt pay 204
        PUT ~/open/e/g.txt second 204
        DELETE ~/open/e 204";
    office.play(ana, script).await;
    office.restore_with_consent("common-files", &then).await;
    assert_eq!(office.count_versions(ana, "common-files/open/d/g.txt").await, 3);
    assert_eq!(office.count_versions(&guest, "common-files/open/d/g.txt").await, 1);

    assert_eq!(office.id("common-files/open/e").await, kept);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_hides_the_versions_that_a_restored_file_got_elsewhere() {
    let office = Office::with(&["common-files/open/d/a", "common-files/open/d/g.txt"]).await;
    let (_jobs, Office { ana, .. }) = (office.node.start_worker(), &office);

    let (guest, cell) = office.share_with_guest("common-files/open").await;
    let then = now();
    office.play(ana, "MOVE ~/open/d ~/d 201\nPUT ~/d/g.txt pay 204").await;
    office.destroy("common-files/d/a").await;
    office.restore_with_consent("common-files", &then).await;
    assert_eq!(office.count_versions(&guest, &format!("{cell}/d/g.txt")).await, 1);

    office.node.stop().await;
}
