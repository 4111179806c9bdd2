//! Shortcuts for frequent test steps: creating users, accessing files and proposing commands.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use serde_json::{Value, json};
use skep_api::service::jobs::worker::Worker;
use skep_metadata::wire::meta::v1::{
    Command, PutWorkspace, TreeCommand, WorkspaceCommand, WorkspaceRecord, WorkspaceRoot,
    WorkspaceScope, command, tree_command, workspace_command,
};
use skep_placement::ids::{EntryId, GroupId, NodeId};
use skep_raft::handle::Proposed;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::harness::{Node, PASSWORD, now_micros};

/// The datasource of `common-files`.
pub(crate) const COMMON: GroupId = GroupId(1);

/// A handle to a running job worker.
pub(crate) struct RunningWorker {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl RunningWorker {
    pub(crate) async fn stop(self) {
        self.stop.cancel();
        self.task.await.expect("the worker stops");
    }
}

impl Node {
    /// Returns a session token for a user, creating the user if necessary.
    pub(crate) async fn session_of(&self, login: &str) -> String {
        let admin = self.token().await;
        let made = self
            .rest(&admin, "PUT", &format!("/a/user/{login}"), &json!({"Password": PASSWORD}))
            .await;
        assert_eq!(made.status, 200, "{}", made.text());
        let session =
            json!({"AuthInfo": {"type": "credentials", "login": login, "password": PASSWORD}});
        let answer = self.rest("none", "POST", "/a/frontend/session", &session).await;
        answer.json()["JWT"].as_str().expect("a token").to_owned()
    }

    /// Starts a job worker.
    pub(crate) fn start_worker(&self) -> RunningWorker {
        let stop = CancellationToken::new();
        let task =
            tokio::spawn(Worker::new(self.app.service().clone(), NodeId(1)).run(stop.clone()));
        RunningWorker { stop, task }
    }

    /// Starts the timers that send mail and archive the audit log.
    pub(crate) fn start_errands(&self) -> RunningWorker {
        let stop = CancellationToken::new();
        let interval = Duration::from_millis(50);
        let errands = Box::pin(self.app.clone().run_errands(interval, stop.clone()));
        let mail = Box::pin(self.app.service().clone().deliver_mail(stop.clone()));
        let task = tokio::spawn(async move {
            tokio::join!(errands, mail);
        });
        RunningWorker { stop, task }
    }

    /// Starts the delivery of webhooks.
    pub(crate) fn start_webhooks(&self) -> RunningWorker {
        let stop = CancellationToken::new();
        let task = tokio::spawn(self.app.clone().run_webhooks(stop.clone()));
        RunningWorker { stop, task }
    }

    /// Writes a file.
    pub(crate) async fn write(&self, path: &str, text: &str) {
        let put = self.dav("PUT", &format!("/dav/{path}"), &[], text.to_owned()).await;
        assert!(put.status.is_success(), "{path}: {}", put.text());
    }

    pub(crate) async fn mkdir(&self, path: &str) {
        let made = self.dav("MKCOL", &format!("/dav/{path}"), &[], Body::empty()).await;
        assert_eq!(made.status, 201, "{path}: {}", made.text());
    }

    /// Returns the text of a file, or the status code if it cannot be read.
    pub(crate) async fn read(&self, path: &str) -> Result<String, u16> {
        let got = self.dav("GET", &format!("/dav/{path}"), &[], Body::empty()).await;
        if got.status == 200 { Ok(got.text()) } else { Err(got.status.as_u16()) }
    }

    /// Returns the REST node at `path`, as the owner of `token` sees it.
    pub(crate) async fn stat(&self, token: &str, path: &str) -> Value {
        let answer = self.rest(token, "GET", &format!("/a/tree/stat/{path}"), &Value::Null).await;
        assert_eq!(answer.status, 200, "{path}: {}", answer.text());
        answer.json()["Node"].clone()
    }

    /// Lists the names in a folder.
    pub(crate) async fn names(&self, token: &str, folder: &str) -> Vec<String> {
        let listed = self
            .rest(token, "POST", "/a/tree/stats", &json!({"NodePaths": [format!("{folder}/*")]}))
            .await;
        assert_eq!(listed.status, 200, "{folder}: {}", listed.text());
        let name = |node: &Value| {
            node["Path"]
                .as_str()
                .and_then(|path| path.rsplit('/').next())
                .expect("a path")
                .to_owned()
        };
        listed.json()["Nodes"].as_array().expect("nodes").iter().map(name).collect()
    }

    /// Creates a workspace rooted at the folder of `common-files` with the id `folder`, and grants
    /// the administrator access.
    pub(crate) async fn workspace_of(&self, slug: &str, folder: &str) {
        let entry: EntryId = folder.parse().expect("an id");
        let root = WorkspaceRoot {
            datasource: COMMON.0,
            entry: Bytes::copy_from_slice(&entry.0),
            ..WorkspaceRoot::default()
        };
        let workspace = WorkspaceRecord {
            id: Bytes::from_static(&[77; 16]),
            slug: slug.to_owned(),
            label: slug.to_owned(),
            scope: WorkspaceScope::Admin.into(),
            roots: vec![root],
            ..WorkspaceRecord::default()
        };
        let put = workspace_command::What::PutWorkspace(PutWorkspace {
            workspace: Some(workspace),
            may_overlap: true,
            ..PutWorkspace::default()
        });
        self.propose_command(
            GroupId::SYSTEM,
            command::What::Workspace(WorkspaceCommand { what: Some(put) }),
        )
        .await;
        let grant = json!({"Login": "admin", "Workspace": slug, "Permission": "rw"});
        let granted = self.rest(&self.token().await, "PUT", "/a/skep/grant", &grant).await;
        assert_eq!(granted.status, 200, "{}", granted.text());
    }

    /// Proposes a tree command directly, without a user.
    pub(crate) async fn propose_tree_command(&self, what: tree_command::What) -> Proposed {
        self.propose_command(COMMON, command::What::Tree(TreeCommand { what: Some(what) })).await
    }

    /// Proposes a command directly, without a user.
    pub(crate) async fn propose_command(&self, group: GroupId, what: command::What) -> Proposed {
        let command = Command { what: Some(what), ..Command::default() };
        self.metadata
            .propose(group, command, Instant::now() + Duration::from_secs(30))
            .await
            .expect("it is done")
    }
}

/// Returns the current instant in the format that clients use. All acknowledged changes are visible
/// at this instant, because stamps come from the same clock.
pub(crate) fn now() -> String {
    let micros = now_micros();
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

/// Returns the instant `seconds` from now.
pub(crate) fn now_plus(seconds: i64) -> String {
    (i64::try_from(now_micros() / 1_000_000).expect("it fits") + seconds).to_string()
}
