//! Tests that a file stays itself through every way in which programs save it, and only then.

use serde_json::{Value, json};

use super::Office;
use crate::people_fixtures::text_of;

/// The ways of saving `D/f.txt` after which it keeps everything.
pub(super) const SAVES: [&str; 8] = [
    "PUT D/f.txt new 204",
    "PUT D/tmp new 201\nMOVE D/tmp D/f.txt 204",
    "PUT D/tmp new 201\nCOPY D/tmp D/f.txt 204",
    "PUT D/%7EWRD1.tmp new 201\nMOVE D/f.txt D/%7EWRL2.tmp 201
     MOVE D/%7EWRD1.tmp D/f.txt 201\nDELETE D/%7EWRL2.tmp 204",
    "MOVE D/f.txt D/f.txt%7E 201\nPUT D/f.txt new 201\nDELETE D/f.txt%7E 204",
    "MOVE D/f.txt D/f.bak 201\nPUT D/f.txt 201\nDELETE D/f.bak 204\nPUT D/f.txt new 204",
    "MOVE D/f.txt D/f.bak 201\nDELETE D/f.bak 204\nPUT D/f.txt new 201",
    "PUT D/n new 201\nMOVE D/f.txt D/f.bak 201\nCOPY D/n D/f.txt 201\nDELETE D/f.bak 204",
];

impl Office {
    /// Creates a file in `common-files` with three versions and a note, and returns its id.
    pub(crate) async fn document(&self, path: &str) -> String {
        self.create(&[&format!("common-files/{path}")]).await;
        self.play(&self.ana, &format!("PUT ~/{path} second 204\nPUT ~/{path} third 204")).await;
        self.classify(path, "blue").await;
        self.id(&format!("common-files/{path}")).await
    }

    /// Returns a file's id and its number of versions, and tells whether it has that note.
    pub(crate) async fn identity(&self, path: &str) -> (String, usize, bool) {
        let path = format!("common-files/{path}");
        let body = json!({"NodePaths": [path], "Versions": true});
        let found = self.node.call_as(&self.ana, "POST", "/a/tree/stats", body).await;
        let body = json!({"NodePaths": [path], "AllMetaProviders": true});
        let noted = self.node.call_as(&self.ana, "POST", "/a/meta/bulk/get", body).await;
        (
            self.id(&path).await,
            found["Nodes"].as_array().map_or(0, Vec::len),
            noted.to_string().contains("blue"),
        )
    }

    pub(super) async fn link(&self, path: &str) -> String {
        let link = self
            .node
            .create_link(&self.ana.token, &format!("common-files/{path}"), &["Download"])
            .await;
        format!("/public/{}/download/", text_of(&link.card["LinkHash"]))
    }

    /// Returns what a link serves, or its status.
    pub(super) async fn served(&self, url: &str) -> String {
        let answer = self.node.visit("GET", url, &[], "").await;
        if answer.status == 200 { answer.text() } else { answer.status.as_str().to_owned() }
    }

    pub(crate) async fn text(&self, path: &str) -> String {
        self.dav(&self.ana, "GET", &format!("common-files/{path}"), "").await.text()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_way_of_saving_keeps_the_id_versions_notes_link_and_denial() {
    let office = Office::with(&[]).await;
    let Office { ana, bob, .. } = &office;
    for (way, script) in SAVES.iter().enumerate() {
        for kind in ["plain", "shared", "denied"] {
            let file = format!("{kind}{way}/f.txt");
            let id = office.document(&file).await;
            let link = if kind == "plain" { None } else { Some(office.link(&file).await) };
            if kind == "denied" {
                office.set(&bob.id, "deny", &format!("common-files/{file}")).await;
            }
            for step in script.replace("D/", &format!("~/{kind}{way}/")).lines() {
                office.play(ana, step).await;
                if kind == "denied" {
                    office.play(bob, &format!("GET ~/{file} 404")).await;
                }
            }
            assert_eq!(office.identity(&file).await, (id, 4, true), "{file}");
            assert_eq!(office.text(&file).await, "new", "{file}");
            if let Some(link) = link {
                assert_eq!(office.served(&link).await, "new", "{file}");
            }
        }
    }
    assert!(office.names(ana, "common-files/recycle_bin").await.is_empty());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_saves_again_and_again_through_a_cell() {
    let office = Office::with(&["common-files/c"]).await;
    let cell = office.share(&["common-files/c"], "rw").await;
    let id = office.document("c/f.txt").await;
    for script in SAVES.iter().chain(&SAVES[3..7]) {
        office.play(&office.bob, &script.replace("D/", &format!("{cell}/"))).await;
    }
    assert_eq!(office.identity("c/f.txt").await, (id, 15, true));
    assert_eq!(office.versions(&format!("{cell}/f.txt")).await.len(), 15);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_program_that_keeps_its_backup_keeps_only_the_restrictions() {
    let office = Office::with(&[]).await;
    let (id, link) = (office.document("f.txt").await, office.link("f.txt").await);
    office.set(&office.bob.id, "deny", "common-files/f.txt").await;
    office.play(&office.ana, "MOVE ~/f.txt ~/old.txt 201\nPUT ~/f.txt other 201").await;
    assert_eq!(office.identity("old.txt").await, (id, 3, true));
    assert_eq!(office.served(&link).await, "third");
    office.play(&office.bob, "GET ~/f.txt 404").await;
    office.play(&office.ana, "MOVE ~/f.txt ~/old.txt 204\nPUT ~/f.txt again 201").await;
    office.play(&office.bob, "GET ~/f.txt 404\nGET ~/old.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_is_deleted_and_written_again_continues_without_its_shares() {
    let office = Office::with(&[]).await;
    let Office { ana, bob, .. } = &office;
    let scripts = [
        ("a.txt", "DELETE ~/a.txt 204\nPUT ~/a.txt 201\nPUT ~/a.txt new 204"),
        ("b.txt", "PUT ~/tmp new 201\nDELETE ~/b.txt 204\nMOVE ~/tmp ~/b.txt 201"),
    ];
    for (file, script) in scripts {
        let (id, link) = (office.document(file).await, office.link(file).await);
        let cell = office.share(&[&format!("common-files/{file}")], "r").await;
        office.play(bob, &format!("GET {cell}/{file} 200")).await;
        let agent = if file == "a.txt" { "WebDAVFS/3.0.0" } else { "rclone" };
        office.play_with(agent, "/dav", script).await;
        assert_eq!(office.identity(file).await, (id, 4, true), "{file}");
        assert_eq!(office.served(&link).await, "404", "{file}");
        office.play(bob, &format!("GET {cell}/{file} 404")).await;
        assert_eq!(office.served(&office.link(file).await).await, "new", "{file}");
    }
    office.play(ana, "DELETE ~/a.txt 204\nDELETE ~/recycle_bin/a.txt 204").await;
    office.play_with("WebDAVFS/3.0.0", "/dav", "PUT ~/a.txt x 201").await;
    assert_eq!(office.identity("a.txt").await.1, 1, "nothing continues a permanent deletion");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_a_swap_nor_a_rotation_mixes_histories() {
    let office = Office::with(&["common-files/log.1", "common-files/b.txt"]).await;
    let (a, ana) = (office.document("a.txt").await, &office.ana);
    office.play(ana, "MOVE ~/a.txt ~/t 201\nMOVE ~/b.txt ~/a.txt 201\nMOVE ~/t ~/b.txt 201").await;
    office.play(ana, "DELETE ~/a.txt 204\nPUT ~/log x 201").await;
    assert_eq!(office.identity("b.txt").await, (a, 3, true));
    for round in [
        "MOVE ~/log.1 ~/log.2 201\nMOVE ~/log ~/log.1 201\nPUT ~/log x 201\nDELETE ~/log.2 204",
        "MOVE ~/log.1 ~/log.2 201\nDELETE ~/log.2 204\nMOVE ~/log ~/log.1 201\nPUT ~/log x 201",
    ] {
        let id = office.id("common-files/log").await;
        office.play(ana, round).await;
        assert_eq!(office.identity("log.1").await, (id, 1, false));
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_one_credential_continues_a_file_and_only_through_webdav() {
    let office = Office::with(&[]).await;
    let (other, _) = office.with_token(&office.ana, json!({"AutoRefresh": 3_600})).await;
    for (file, who) in [("a.txt", Some(&office.bob)), ("b.txt", Some(&other)), ("c.txt", None)] {
        let id = office.document(file).await;
        office.play(&office.ana, &format!("DELETE ~/{file} 204")).await;
        match who {
            Some(who) => office.play(who, &format!("PUT ~/t new 201\nMOVE ~/t ~/{file} 201")).await,
            None => office.create(&["common-files/c.txt"]).await,
        }
        assert_eq!(office.identity(&format!("recycle_bin/{file}")).await, (id, 3, true));
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_and_an_etag_outlast_the_end_of_a_save() {
    let office = Office::with(&[]).await;
    let (id, Office { node, admin, bob, .. }) = (office.document("f.txt").await, &office);
    office.play(admin, "MOVE ~/f.txt ~/f.bak 201").await;
    let locked = office.dav(admin, "LOCK", "common-files/f.txt", "").await;
    let etag = text_of(&office.stat(admin, "common-files/f.txt").await["Etag"]);
    office.play(admin, "DELETE ~/f.bak 204").await;
    office.play(bob, "PUT ~/f.txt his 423").await;
    let held = format!("({} [\"{etag}\"])", locked.headers["lock-token"].to_str().unwrap());
    assert_eq!(
        node.dav("PUT", "/dav/common-files/f.txt", &[("if", &held)], "new").await.status,
        204
    );
    assert_eq!(office.identity("f.txt").await, (id, 4, true));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn placeholders_and_lock_files_leave_no_litter() {
    let office = Office::with(&[]).await;
    office.play(&office.ana, "PUT ~/f.docx 201\nPUT ~/f.docx text 204").await;
    assert_eq!(office.identity("f.docx").await.1, 1);
    for name in ["%7E$f.docx", ".%7Elock.f.docx%23", ".f.docx.swp"] {
        office.play(&office.ana, &format!("PUT ~/{name} ana 201\nDELETE ~/{name} 204")).await;
    }
    office.play(&office.ana, "MOVE ~/f.docx ~/%7E$real 201\nDELETE ~/%7E$real 204").await;
    assert_eq!(office.names(&office.ana, "common-files/recycle_bin").await, ["~$real"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_overwrite_recycles_a_source_with_a_past_and_what_the_policy_would_drop() {
    let office = Office::with(&["common-files/f.txt"]).await;
    let (id, Office { node, admin, ana, bob }) = (office.document("d/draft.txt").await, &office);
    office.play(ana, "MOVE ~/d/draft.txt ~/f.txt 204").await;
    office.take_out("common-files/recycle_bin/draft.txt").await;
    assert_eq!(office.identity("d/draft.txt").await, (id, 3, true));

    let url = "/a/config/datasource/pydiods1";
    let mut datasource = node.call_as(admin, "GET", url, Value::Null).await;
    datasource["VersioningPolicyName"] = json!("default-policy");
    node.call_as(admin, "POST", url, datasource).await;
    office.set(&bob.id, "deny", "common-files/f.txt").await;
    office.play(bob, "PUT ~/his new 201").await;
    office.play(ana, "MOVE ~/his ~/f.txt 204").await;
    assert_eq!(office.text("recycle_bin/f.txt").await, "third");
    office.play(bob, "GET ~/recycle_bin/f.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_survives_a_leftover_backup_and_a_save_that_is_taken_back() {
    let office = Office::with(&["common-files/f.txt.bak"]).await;
    let (id, ana) = (office.document("f.txt").await, &office.ana);
    office.play(ana, "PUT ~/reserved.tmp 201").await;
    for (backup, versions) in [("f.txt.bak", 4), ("reserved.tmp", 5)] {
        let save = format!("MOVE ~/f.txt ~/{backup} 204\nPUT ~/f.txt new 201");
        office.play(ana, &format!("{save}\nDELETE ~/{backup} 204")).await;
        assert_eq!(office.identity("f.txt").await, (id.clone(), versions, true), "{backup}");
    }
    office.play(ana, "MOVE ~/f.txt ~/b 201\nPUT ~/f.txt half 201\nMOVE ~/b ~/f.txt 204").await;
    assert_eq!(office.identity("f.txt").await, (id, 5, true));
    assert_eq!(office.text("recycle_bin/f.txt").await, "half");
    office.node.stop().await;
}
