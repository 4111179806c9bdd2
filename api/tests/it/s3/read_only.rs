//! Tests that a versioned bucket does not claim to be writable outside S3.

use serde_json::Value;

use super::Office;
use crate::shares::link_request;

const PERMISSIONS: &str = "<propfind xmlns='DAV:'><prop>\
                           <permissions xmlns='http://owncloud.org/ns'/></prop></propfind>";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_versioned_bucket_offers_no_writing_locks_or_upload_links() {
    let office = Office::with_bucket().await;
    let Office { node, ana, bob, .. } = &office;
    office.expect_s3(ana, "PUT pics/d/a x 200").await;
    let cell = office.share(&["pics/d"], "rw").await;
    let shown = async |path: &str| -> Value {
        office.stat(bob, path).await["MetaStore"]["ws_permissions"].clone()
    };
    assert_eq!(shown("pics").await, "\"rw\"");
    office.enable_versioning().await;
    for path in ["pics", "pics/d/a", cell.as_str()] {
        assert_eq!(shown(path).await, "\"r\"", "{path}");
        office.expect(bob, &format!("LOCK {path} 403")).await;
    }
    let found = office.dav(ana, "PROPFIND", "pics/d/a", PERMISSIONS).await.text();
    assert!(found.contains("G</") && !found.contains("DNV"), "{found}");
    office.expect_s3(ana, "PUT pics/d/a y 200").await;
    for (permission, status) in [("Upload", 403), ("Download", 200)] {
        let link = link_request("pics/d", &[permission]);
        assert_eq!(node.rest(&ana.token, "PUT", "/a/share/link", &link).await.status, status);
    }
    office.node.stop().await;
}
