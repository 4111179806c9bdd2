//! The readers of a link's page get no more than the link allows.

use std::io::Cursor;

use image::{ImageFormat, RgbImage};
use serde_json::{Value, json};

use super::visitors::cookie;
use crate::harness::By;
use crate::shares::TestShare;
use crate::sharing::{Office, PLANS};

/// A request of each form, for kinds that browsers cannot show.
const READS: [&str; 3] =
    ["/view/a.docx?as=bytes", "/view/NOTES?as=text", "/view/scan.tiff?as=picture"];

impl Office {
    async fn with_documents(self) -> Self {
        for name in ["a.docx", "NOTES", "b.zip"] {
            self.write(&format!("{PLANS}/{name}"), "words").await;
        }
        let mut scan = Cursor::new(Vec::new());
        RgbImage::new(1, 1).write_to(&mut scan, ImageFormat::Tiff).expect("it encodes");
        let request = By::Token(&self.ana.token).request("PUT", &format!("/dav/{PLANS}/scan.tiff"));
        assert_eq!(
            request.body(scan.into_inner()).send(&self.node).await.status,
            201,
            "the upload"
        );
        self
    }

    async fn expect_reads(&self, link: &TestShare, status: u16) {
        for below in READS.into_iter().chain(["/thumbnail/scan.tiff"]) {
            let answer = self.stranger("GET", link, below).await;
            assert_eq!(answer.status, status, "{below}: {}", answer.text());
        }
    }
}

fn view_only(link: &TestShare, shows: Option<bool>) -> Value {
    json!({"ShareLink": {"Uuid": link.uuid, "Permissions": ["Preview"], "ShowsDocuments": shows}})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_view_link_shows_documents_as_its_owner_chooses() {
    let office = Office::open().await.with_documents().await;
    let link = office.link(PLANS, json!({"Permissions": ["Preview"]})).await;
    office.expect_reads(&link, 403).await;
    office.call("PUT", "/a/share/link", view_only(&link, Some(true))).await;
    office.expect_reads(&link, 200).await;
    let first = office.stranger("GET", &link, "/view/scan.tiff?as=picture&page=1").await;
    assert_eq!(first.header("x-page-count"), "1");
    let second = office.stranger("GET", &link, "/view/scan.tiff?as=picture&page=2").await;
    assert_eq!(second.status, 400, "{}", second.text());
    for below in ["/view/b.zip?as=bytes", "/view/a.docx", "/download/a.docx"] {
        assert_eq!(office.stranger("GET", &link, below).await.status, 403, "{below}");
    }
    for shows in [Some(false), None] {
        office.call("PUT", "/a/share/link", view_only(&link, shows)).await;
        office.expect_reads(&link, 403).await;
    }
    office.cell(&[(&office.bob.id, "rw")]).await;
    office.show(&link, &office.bob, &["READ", "WRITE"]).await;
    let wider = view_only(&link, Some(true));
    assert_eq!(
        office.node.status_as(&office.bob, "PUT", "/a/share/link", wider.clone()).await,
        403
    );
    assert_eq!(office.call("PUT", "/a/share/link", wider).await["ShowsDocuments"], true);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_file_that_is_read_takes_one_download() {
    let office = Office::open().await.with_documents().await;
    let link = office.link(PLANS, json!({"MaxDownloads": 3})).await;
    office.expect_reads(&link, 403).await;
    let first = office.stranger("GET", &link, "").await;
    let second = office.stranger("GET", &link, "").await;
    for (visitor, status) in [(&first, 200), (&first, 200), (&second, 404)] {
        for below in READS {
            let path = format!("{}{below}", link.url);
            let answer = office.node.visit("GET", &path, &[cookie(visitor)], "").await;
            assert_eq!(answer.status, status, "{below}");
        }
        assert_eq!(office.downloads(&link).await, "3");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passwords_and_policies_bind_the_readers() {
    let office = Office::open().await.with_documents().await;
    office.expect_reads(&office.link(PLANS, json!({"PasswordRequired": true})).await, 401).await;
    let drop_box = office.link(PLANS, json!({"Permissions": ["Upload"]})).await;
    office.expect_reads(&drop_box, 404).await;
    let link = office.link(PLANS, json!({})).await;
    let of_link = format!("link:{}", link.uuid);
    for (kind, subject, resource, action) in [
        ("rest", "profile:anon", "public:/*/download<.*>", "GET"),
        ("rest", of_link.as_str(), "public:/*/download<.*>", "GET"),
        ("acl", "user:ana", "acl", "download"),
    ] {
        let rule = json!({
            "id": "ban", "effect": "deny", "subjects": [subject], "actions": [action],
            "resources": [resource],
        });
        let group = json!({"Uuid": "bans", "ResourceGroup": kind, "Policies": [rule]});
        office.administer("PUT", "/a/policy", group).await;
        office.expect_reads(&link, 403).await;
        office.administer("DELETE", "/a/policy/bans", Value::Null).await;
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_download_leaves_only_its_own_page_to_its_own_visitor() {
    let office = Office::open().await.with_documents().await;
    let link = office.link(PLANS, json!({"MaxDownloads": 1})).await;
    let first = office.stranger("GET", &link, "").await;
    let second = office.stranger("GET", &link, "").await;
    for (visitor, below, status) in [
        (&first, READS[0], 200),
        (&first, "/browse/a.docx", 200),
        (&second, "/browse/a.docx", 404),
        (&first, "", 404),
        (&first, "/browse/NOTES", 404),
        (&first, "/browse/missing", 404),
        (&first, "/thumbnail/scan.tiff", 404),
    ] {
        let path = format!("{}{below}", link.url);
        let answer = office.node.visit("GET", &path, &[cookie(visitor)], "").await;
        assert_eq!(answer.status, status, "{below}");
        assert_eq!(answer.text().contains("has ended"), status == 404, "{below}");
        assert!(!answer.text().contains("b.zip"), "{below}");
    }
    assert_eq!(office.downloads(&link).await, "1");
    office.close().await;
}
