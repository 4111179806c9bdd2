//! Tests frozen datasources, and a paused thumbnail worker.

use serde_json::json;
use skep_metadata::wire::meta::v1::operator_command::What;
use skep_metadata::wire::meta::v1::{ClusterCommand, Command, PauseWorker, SetFrozen, command};
use skep_placement::ids::GroupId;
use skep_raft::workers::{WorkerHandle, WorkerName};

use crate::harness::Node;

const FILE: &str = "/dav/common-files/a";

async fn operate(node: &Node, what: What) {
    let what = command::What::Cluster(ClusterCommand { what: Some(what.into()) });
    node.propose(GroupId::SYSTEM, Command { what: Some(what), ..Command::default() }).await;
}

impl Node {
    /// Pauses or resumes a worker, and waits until it knows that.
    pub(crate) async fn pause_worker(&self, name: WorkerName, paused: bool) -> WorkerHandle {
        operate(self, What::PauseWorker(PauseWorker { worker: name.to_string(), paused })).await;
        let worker = self.metadata.worker(name);
        self.eventually("the new setting", async || worker.is_paused() == paused).await;
        worker
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_datasource_can_be_read_but_not_changed() {
    let node = Node::start().await;
    let admin = node.token().await;
    assert_eq!(node.dav("PUT", FILE, &[], "old").await.status, 201);
    let datasource = node.metadata.system_stale().datasources().unwrap()[0].id;
    operate(&node, What::SetFrozen(SetFrozen { datasource, frozen: true })).await;

    let new = "/dav/common-files/b";
    let changes = ["PUT", "DELETE", "MOVE", "COPY"].map(|method| (method, FILE));
    for (method, path) in changes.into_iter().chain([("PUT", new), ("MKCOL", new)]) {
        let answer = node.dav(method, path, &[("destination", new)], "").await;
        assert_eq!(answer.status, 403, "{method} {path}");
        assert!(answer.text().contains("frozen"), "{method}: {}", answer.text());
    }
    let delete = json!({"Nodes": [{"Path": "common-files/a"}]});
    assert_eq!(node.rest(&admin, "POST", "/a/tree/delete", &delete).await.status, 403);
    assert_eq!(node.dav("GET", FILE, &[], "").await.text(), "old");
    let question = json!({"Path": "common-files/a", "Action": "change", "UserLogin": "admin"});
    let why = node.rest(&admin, "POST", "/a/skep/rights", &question).await.json();
    assert!(why["Summary"].to_string().contains("frozen"), "{why}");

    operate(&node, What::SetFrozen(SetFrozen { datasource, frozen: false })).await;
    node.eventually("a write", async || node.dav("PUT", FILE, &[], "new").await.status == 204)
        .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_of_frozen_files_changes_nothing() {
    let node = Node::start().await;
    let (admin, ana, _heir) =
        (node.admin().await, node.person("ana").await, node.person("eva").await);
    operate(&node, What::SetFrozen(SetFrozen { datasource: 2, frozen: true })).await;
    let heir = json!({"Heir": "eva"});
    assert_eq!(node.status_as(&admin, "POST", "/a/skep/user/ana/hand-over", heir).await, 403);
    node.call_as(&ana, "POST", "/a/tree/stats", json!({"NodePaths": ["personal-files/*"]})).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_paused_thumbnail_worker_keeps_nobody_waiting() {
    let node = Node::start().await;
    node.dav("PUT", FILE, &[], "not an image").await;
    for (paused, status) in [(true, 409), (false, 400)] {
        node.pause_worker(WorkerName::Thumbnails, paused).await;
        let answer = node.dav("GET", "/a/skep/thumbnail/common-files/a", &[], "").await;
        assert_eq!(answer.status, status);
    }
    node.stop().await;
}
