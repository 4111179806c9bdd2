//! Tests the list of buckets that the console shows.

use serde_json::{Value, json};

use super::key_setup::{set_up, start};
use super::request;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn buckets_are_listed_even_if_their_group_hangs() {
    let office = start().await;
    set_up(&office, "admin app password kept").await.unwrap();
    set_up(&office, "ana other password plain").await.unwrap();
    let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let mut enable = request(&office.admin.token, "PUT", "/kept?versioning", enabled);
    enable.headers_mut().insert("amz-sdk-invocation-id", "1".parse().unwrap());
    assert_eq!(office.node.send(enable).await.status, 200);

    let list = || office.node.call_as(&office.admin, "GET", "/a/skep/buckets", Value::Null);
    let expected = [("kept", true), ("plain", false)].map(|(name, is_versioned)| {
        let rules = json!({"IsVersioned": is_versioned, "IsExpiring": false, "IsLocked": false});
        json!({"Name": name, "IsPublic": false, "Rules": rules})
    });
    assert_eq!(list().await["Buckets"], json!(expected));

    let datasource = office.node.metadata.system_stale().datasource_by_name("buckets");
    let outage = office.node.stall(datasource.unwrap().unwrap().whole().into()).await;
    let expected = ["kept", "plain"].map(|name| json!({"Name": name, "IsPublic": false}));
    assert_eq!(list().await["Buckets"], json!(expected));
    drop(outage);
    office.node.stop().await;
}
