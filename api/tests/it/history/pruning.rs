//! Tests what a preview says about the versions that stay, and pausing a datasource's pruning.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::people_fixtures::text_of;

fn keeping(versions: u32, keep_all_seconds: u32) -> Value {
    let periods = json!([{"IntervalStart": "0", "MaxNumber": versions}]);
    json!({"KeepPeriods": periods, "KeepAllSeconds": keep_all_seconds})
}

/// Writes three versions of one, two and three bytes, 100 seconds apart.
async fn write_versions(node: &Node) {
    for text in ["1", "22", "333"] {
        node.write("common-files/a", text).await;
        node.skip_seconds(100).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_preview_names_the_oldest_remaining_version() {
    let node = Node::start().await;
    write_versions(&node).await;
    let admin = node.admin().await;
    let preview = async |policy: Value| {
        let body = json!({"Datasource": "pydiods1", "Policy": policy});
        node.call_as(&admin, "POST", "/a/config/versioning/new/preview", body).await
    };
    let oldest = |said: &Value| text_of(&said["OldestKept"]).parse::<u64>().unwrap();
    let (both, recent) = (preview(keeping(2, 1)).await, preview(keeping(0, 190)).await);
    assert!(oldest(&recent) >= oldest(&both) + 100, "{both} {recent}");
    assert_eq!([&both["FilesProtected"], &recent["FilesProtected"]], ["0", "1"]);
    assert_eq!(preview(keeping(0, 1)).await["OldestKept"], Value::Null);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_paused_datasource_keeps_its_versions_until_it_is_resumed() {
    let node = Node::start().await;
    write_versions(&node).await;
    let admin = node.admin().await;
    node.call_as(&admin, "POST", "/a/config/versioning/none", keeping(0, 1)).await;
    let change = async |body: Value| {
        node.call_as(&admin, "POST", "/a/config/datasource/pydiods1", body).await
    };
    let settings = json!({"skep:pruning_paused": "1"});
    let paused = json!({"VersioningPolicyName": "none", "StorageConfiguration": settings});
    assert_eq!(change(paused).await["StorageConfiguration"]["skep:pruning_paused"], "1");
    // Wait until a whole sweep has run. Each sweep removes expired locks before it prunes versions,
    // so once two locks have been removed one after the other, the first of those sweeps has
    // finished.
    for name in ["b", "c"] {
        let lock = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                    <locktype><write/></locktype></lockinfo>";
        let path = format!("/dav/common-files/{name}");
        assert_eq!(node.dav("LOCK", &path, &[("timeout", "Second-60")], lock).await.status, 201);
        node.skip_seconds(100).await;
        node.until(|totals| totals.locks == 0).await;
    }
    assert_eq!(node.totals().await.version_bytes, 6);
    change(json!({"StorageConfiguration": {"skep:pruning_paused": "0"}})).await;
    node.until(|totals| totals.version_bytes == 3).await;
    node.stop().await;
}
