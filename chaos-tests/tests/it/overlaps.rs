//! The status warns of workspaces that contain each other now, wherever their roots were at first.

use reqwest::Method;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_root_that_has_left_a_workspace_overlaps_it_no_more() {
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    for (slug, folder) in [("outer", "common-files/a"), ("inner", "common-files/a/b")] {
        let create = ["workspace", "create", slug, "--folder", folder, "--allow-overlap"];
        cluster.skep(0, &create).into_stdout().unwrap();
    }
    let warns = || cluster.status(0).unwrap()["warnings"].to_string().contains("outer shows all");
    assert!(warns());
    let method = Method::from_bytes(b"MOVE").unwrap();
    let request = cluster.client(0).request(method, "/dav/common-files/a/b");
    let moved = request.header("destination", "/dav/common-files/b").send().await.unwrap();
    assert_eq!(moved.status().as_u16(), 201);
    assert!(!warns());
}
