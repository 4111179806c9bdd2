//! Tests that a move between datasources keeps versions, bookmarks, shares and restrictions.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS};
use crate::people_fixtures::{Person, column, text_of};

const MOVED: &str = "common-files/plans";
const MOVED_PLAN: &str = "common-files/plans/plan.txt";

impl Office {
    /// Writes a version as Ana.
    pub(super) async fn save(&self, path: &str, text: &str) {
        let saved = self
            .send_with(
                "PUT",
                &format!("/dav/{path}"),
                ("content-length", &text.len().to_string()),
                text,
            )
            .await;
        assert!(saved.status.is_success(), "{}", saved.text());
    }

    /// Moves an entry as Ana.
    pub(super) async fn relocate(&self, from: &str, to: &str) {
        let moved = self
            .send_with("MOVE", &format!("/dav/{from}"), ("destination", &format!("/dav/{to}")), "")
            .await;
        assert!(moved.status.is_success(), "{from}: {}", moved.text());
    }

    /// Returns the versions that a person sees of one of Ana's files.
    async fn versions(&self, who: &Person, path: &str) -> Value {
        let path = format!("/n/node/{}/versions", self.uuid(path).await);
        self.node.call_as(who, "POST", &path, json!({})).await["Versions"].take()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_keep_their_ids_authors_and_dates_there_and_back() {
    let office = Office::open().await;
    let (_worker, large) = (office.node.start_worker(), "large".repeat(30_000));
    for text in [large.as_str(), "last", ""] {
        office.save(PLAN, text).await;
    }
    let before = office.versions(&office.ana, PLAN).await;
    for (from, to, file) in
        [(PLANS, MOVED, MOVED_PLAN), (MOVED_PLAN, "personal-files/p", "personal-files/p")]
    {
        office.relocate(from, to).await;
        assert_eq!(office.versions(&office.ana, file).await, before);
        for (id, text) in column(&before, "/VersionId").iter().zip(["", "last", &large, "the plan"])
        {
            let read =
                office.send(&office.ana, "GET", &format!("/dav/{file}?versionId={id}")).await;
            assert!(read.text() == text, "{file} has lost the version {id}");
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shares_denials_and_counts_of_downloads_follow() {
    let office = Office::open().await;
    let (_worker, guest) =
        (office.node.start_worker(), office.node.external(&office.ana, "guest").await);
    office.save(PLAN, "shared").await;
    let cell = office.cell(&[(&guest.id, "rw"), (&office.bob.id, "r")]).await;
    office.save(PLAN, "newest").await;
    office.deny(&office.bob, PLAN).await;
    let link = office.link(PLAN, json!({"MaxDownloads": 9})).await;
    assert_eq!(office.stranger("POST", &link, "/download").await.status, 200);
    office.relocate(PLANS, MOVED).await;
    assert_eq!(office.downloads(&link).await, "1");
    assert_eq!(column(&office.versions(&guest, MOVED_PLAN).await, "/Number"), ["3", "2"]);
    assert_eq!(office.send(&office.bob, "GET", &format!("/dav/{MOVED_PLAN}")).await.status, 404);
    for (from, to) in [(MOVED, PLANS), (PLANS, MOVED)] {
        office.relocate(from, to).await;
        assert_eq!(office.stranger("POST", &link, "/download").await.text(), "newest", "in {to}");
        assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200, "in {to}");
        assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404, "in {to}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_share_of_the_target_hides_the_versions_from_before_the_arrival() {
    let office = Office::open().await;
    let (_worker, guest) =
        (office.node.start_worker(), office.node.external(&office.ana, "guest").await);
    office.node.mkdir("common-files/open").await;
    office
        .node
        .create_cell(&office.ana.token, "Open", &["common-files/open"], &[(&guest.id, "r")])
        .await;
    for text in ["a secret draft", "clean"] {
        office.save(PLAN, text).await;
    }
    office.relocate(PLANS, "common-files/open/plans").await;
    let file = "common-files/open/plans/plan.txt";
    office.save(file, "later").await;
    assert_eq!(column(&office.versions(&guest, file).await, "/Number"), ["4", "3"]);
    assert_eq!(column(&office.versions(&office.ana, file).await, "/Number").len(), 4);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_link_of_a_colleague_rests_while_its_file_is_in_personal_files() {
    let office = Office::open().await;
    let (_worker, file) = (office.node.start_worker(), "common-files/offer");
    office.write(file, "offer").await;
    let link = office.node.create_link(&office.bob.token, file, &["Download"]).await;
    let mark =
        json!({"NodeUuid": office.uuid(file).await, "Namespace": "bookmark", "JsonValue": "true"});
    office
        .node
        .call_as(
            &office.bob,
            "PUT",
            "/a/user-meta/update",
            json!({"Operation": "PUT", "MetaDatas": [mark]}),
        )
        .await;
    office.relocate(file, "personal-files/offer").await;
    assert_eq!(office.stranger("GET", &link, "/download").await.status, 404);
    office.relocate("personal-files/offer", file).await;
    assert_eq!(office.stranger("GET", &link, "/download").await.text(), "offer");
    let marked =
        office.node.call_as(&office.bob, "POST", "/a/user-meta/bookmarks", json!({})).await;
    assert_eq!(column(&marked["Nodes"], "/Path"), [file]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_is_moved_over_a_file_keeps_one_of_their_links() {
    let office = Office::open().await;
    let _worker = office.node.start_worker();
    for (name, shared) in [("one", "common-files"), ("two", "personal-files")] {
        let (from, to) = (format!("personal-files/{name}"), format!("common-files/{name}"));
        office.write(&from, "new").await;
        office.write(&to, "old").await;
        let link = office.link(&format!("{shared}/{name}"), json!({})).await;
        office.relocate(&from, &to).await;
        assert_eq!(office.stranger("GET", &link, "/download").await.text(), "new", "{shared}");
        assert_eq!(office.send(&office.ana, "GET", &format!("/dav/{from}")).await.status, 404);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_and_links_that_change_during_the_move_arrive_changed() {
    let office = Office::open().await;
    let (_worker, chunks) = (office.node.start_worker(), &office.node.chunks);
    office.save(PLAN, "second").await;
    chunks.held.send_replace(true);
    let interfere = async {
        office.node.eventually("a read", async || chunks.reads.load(Ordering::Relaxed) > 0).await;
        office.save(PLAN, "third").await;
        let link = office.link(PLAN, json!({})).await;
        chunks.held.send_replace(false);
        link
    };
    let ((), link) = tokio::join!(office.relocate(PLANS, MOVED), interfere);
    assert_eq!(column(&office.versions(&office.ana, MOVED_PLAN).await, "/Number"), ["3", "2", "1"]);
    assert_eq!(office.stranger("GET", &link, "/download").await.text(), "third");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_share_closes_if_its_owners_whole_folder_is_moved_away() {
    let office = Office::unspread().await;
    let link = office.link(PLAN, json!({})).await;
    let roots = json!({"RootNodes": {"all": {"Path": "personal/"}}, "AllowOverlap": true,
        "Attributes": "{\"DEFAULT_RIGHTS\":\"rw\"}"});
    let slug = text_of(&office.administer("PUT", "/a/workspace/homes", roots).await["Slug"]);
    let (home, away) = (format!("{slug}/{}", office.ana.id), format!("{slug}/archive"));
    for (from, to, status) in [(&home, &away, 404), (&away, &home, 200)] {
        office.relocate(from, to).await;
        assert_eq!(office.stranger("GET", &link, "/download").await.status, status);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_emptied_bin_stays_behind_but_a_folder_of_its_name_moves() {
    let office = Office::open().await;
    let (_worker, cell) = (office.node.start_worker(), office.cell(&[]).await);
    office.write(&format!("{PLANS}/web/recycle_bin/icon"), "icon").await;
    assert_eq!(office.on_plan(&office.ana, "DELETE", &cell).await, 204);
    let onto = ("destination", "/dav/common-files/plans");
    assert_eq!(office.send_with("MOVE", &format!("/dav/{PLANS}"), onto, "").await.status, 409);
    office.relocate(&format!("{PLANS}/recycle_bin/plan.txt"), PLAN).await;
    office.relocate(PLANS, MOVED).await;
    assert_eq!(office.node.names(&office.ana.token, MOVED).await, ["plan.txt", "web"]);
    assert_eq!(office.node.read(&format!("{MOVED}/web/recycle_bin/icon")).await.unwrap(), "icon");
    office.close().await;
}
