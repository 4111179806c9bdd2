//! Tests that one person's program empties no workspace, nor deletes what it failed to send.

use axum::body::Body;
use futures_util::stream;
use http::Request;
use serde_json::json;

use super::{Client, TOP};
use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mirror_of_the_home_removes_nothing_from_other_workspaces() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let ana = node.person("ana").await;
    let desktop = Client::desktop(&node, &ana);
    desktop.expect(201, &["MKCOL common-files/d", "PUT common-files/d/f", "PUT mine"]).await;
    for agent in ["rclone/v1.60", "lftp/4.9.2"] {
        let mirror = Client { agent, ..desktop };
        let removals =
            ["DELETE common-files/d/f", "DELETE common-files/d/", "MOVE common-files/d b"];
        mirror.expect(403, &removals).await;
        mirror.expect(201, &["PUT a", "MOVE a common-files/a", "PUT a", "PUT b"]).await;
        mirror.expect(201, &["MOVE common-files/a common-files/b"]).await;
        mirror.expect(204, &["DELETE a", "DELETE personal-files/b"]).await;
        let plain = node.dav("DELETE", "/dav/common-files/b", &[("user-agent", agent)], "").await;
        assert_eq!(plain.status, 204);
    }

    let owncloud = Client { agent: "Mozilla/5.0 (Linux) mirall/2.11 (ownCloud)", ..desktop };
    let admin = node.admin().await;
    for path in ["a/f", "b/f"] {
        node.dav("PUT", &format!("/a/skep/files/personal-files/{path}"), &[], "x").await;
    }
    let roots = ["personal-files/a", "personal-files/b"];
    let cell = node.create_cell(&admin.token, "Two", &roots, &[(&ana.id, "rw")]).await.slug;
    for (folder, name) in [("", "common-files"), ("", cell.as_str()), (cell.as_str(), "a")] {
        assert!(owncloud.list(folder).await[name].letters.contains("DNV"), "{name}");
        assert!(!desktop.list(folder).await[name].letters.contains('D'), "{name}");
        let whole = [format!("DELETE {folder}/{name}"), format!("MOVE {folder}/{name} new")];
        owncloud.expect(403, &[&whole[0], &whole[1]]).await;
    }
    let command = Client { agent: "Mozilla/5.0 (Linux) mirall/2.11.0 (owncloudcmd)", ..desktop };
    assert!(command.list("").await["common-files"].letters.contains("DNV"));
    owncloud.expect(204, &["DELETE common-files/d/f"]).await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rclone_deletes_nothing_after_a_failed_upload_on_any_node() {
    let node = Node::start().await;
    let quota = json!({"Attributes": r#"{"QUOTA": "10000"}"#});
    node.call_as(&node.admin().await, "PUT", "/a/workspace/common-files", quota).await;
    let ana = node.person("ana").await;
    let bob = node.person("bob").await;
    let peer = node.peer();
    let request = |method: &str, token: &str, path: &str, body: Body| {
        let request = Request::builder().method(method).uri(path);
        let request = request.header("authorization", format!("Bearer {token}"));
        request.header("user-agent", "rclone/v1.73.0").body(body).expect("a request")
    };
    let here = async |method: &str, token: &str, path: &str, length: usize| {
        node.send(request(method, token, path, "x".repeat(length).into())).await.status.as_u16()
    };
    for path in ["/dav/common-files/f", "/dav/personal-files/f", &format!("{TOP}f")] {
        assert_eq!(here("PUT", &ana.token, path, 1).await, 201);
        let is_shared = path.contains("common");
        let token = if is_shared { ana.token.as_str() } else { "expired" };
        assert!(here("PUT", token, path, 20_000).await >= 400);
        if is_shared {
            assert_eq!(here("DELETE", &bob.token, path, 0).await, 204, "others may delete it");
            assert_eq!(here("PUT", &ana.token, path, 1).await, 201, "a success ends no failure");
        }
        assert_eq!(here("DELETE", &ana.token, path, 0).await, 403, "{path}");
        assert_eq!(here("DELETE", &ana.token, path, 0).await, 204, "{path}");
    }

    let is_refused = async |path: &str| here("DELETE", &ana.token, path, 0).await == 403;
    let failed = "/dav/common-files/g";
    assert_eq!(peer.send(request("PUT", &ana.token, failed, vec![0; 20_000].into())).await, 507);
    node.eventually("the report of a failure", async || is_refused(failed).await).await;

    // If the peer dies or hangs with these uploads, it has no chance to report their failure.
    let [hanging, running] = ["/dav/common-files/h", "/dav/common-files/i"];
    let upload = |path| {
        let silent = Body::from_stream(stream::pending::<std::io::Result<Vec<u8>>>());
        peer.send(request("PUT", &ana.token, path, silent))
    };
    let deletions = async {
        node.eventually("the report of an upload", async || is_refused(running).await).await;
        peer.fall_silent();
        node.skip_seconds(310).await;
        assert!(is_refused(hanging).await, "rclone waits for five minutes");
    };
    tokio::select! {
        biased;
        status = upload(hanging) => panic!("{status}"),
        status = upload(running) => panic!("{status}"),
        () = deletions => {}
    }
    peer.stop().await;
    node.stop().await;
}
