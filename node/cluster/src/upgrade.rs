//! Upgrades: reports, holds and raises the cluster's level. See `docs/design/levels.md`.
//!
//! Invariants:
//! - The level rises only after every member's data folder has durably risen to it, so an older
//!   release cannot start in a cluster that it does not understand.
//! - No folder rises above the cluster's level after a hold was acknowledged, until `finish`.
//! - Every step can be repeated, also by several nodes at once.

mod automatic;
mod callers;
pub mod old_peers;
mod status;

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::level::{HOLD, Level};
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{self as meta, Command, cluster_command};
use skep_placement::ids::{GroupId, NodeId};
use skep_ports::error_code::Failure;
use skep_raft::errors::QueryError;
use skep_raft::handle::Metadata;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::admin_wire::FolderLevelRequest;
use crate::admin_wire::admin_client::AdminClient;
use crate::cluster_actions::DEADLINE;
use crate::identity::{DataFolder, IdentityError};
use crate::join::client::root_cause;
use crate::peers::NodePeers;
pub use callers::LevelGuard;
pub use status::MemberLevels;
pub use status::UpgradeStatus;
pub(crate) use status::warning;

/// The lag up to which a voter counts towards a quorum when another node is about to stop.
pub(crate) const VOTER_LAG_MS_MAX: u64 = 2_000;
/// The time that a member has to report or raise the level of its folder.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(6);

/// Returns the version text of this node, which announces its highest level.
pub fn version() -> String {
    Level::NEWEST.announce(env!("CARGO_PKG_VERSION"))
}

/// A node's part in upgrades.
#[derive(Clone, Debug)]
pub struct Upgrade {
    metadata: Metadata,
    peers: NodePeers,
    /// The reference is weak, so that an open connection cannot keep a stopped node's folder
    /// locked.
    folder: Arc<Mutex<Weak<DataFolder>>>,
}

/// A failed step of an upgrade.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum UpgradeError {
    #[error("the upgrade cannot be finished yet, and nothing was changed:\n  {}", .0.join("\n  "))]
    NotReady(Vec<String>),
    #[error("node {node} was not prepared ({why}); run `skep upgrade finish` again once it works")]
    Member { node: NodeId, why: String },
    #[error(
        "it is too late to go back, because the older release already refuses a data folder; \
         run `skep upgrade finish`"
    )]
    TooLate,
    #[error("the level is held")]
    Held,
    #[error("its release does not support level {0}")]
    Unsupported(Level),
    #[error("the node is stopping")]
    Stopping,
    #[error("{}", .0.detail)]
    Proposal(Failure),
    #[error(transparent)]
    Folder(#[from] IdentityError),
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error(transparent)]
    State(#[from] StateError),
}

impl Upgrade {
    /// Creates the handle. It does not keep the data folder open.
    pub fn new(metadata: Metadata, peers: NodePeers, folder: &Arc<DataFolder>) -> Self {
        Self { metadata, peers, folder: Arc::new(Mutex::new(Arc::downgrade(folder))) }
    }

    /// Names the running nodes that are too old for this one. They may be why it lacks a quorum.
    pub async fn old_nodes(&self) -> Vec<String> {
        let old = old_peers::running(&self.metadata, &self.peers).await;
        old.into_iter().map(|warning| warning.text).collect()
    }

    /// Reads the cluster's level, and asks every member for that of its folder.
    pub async fn status(&self) -> Result<UpgradeStatus, UpgradeError> {
        let view = self.view().await?;
        let mut members = view.nodes()?;
        members.retain(|node| node.state() != meta::NodeState::Removed);
        let asked = members.into_iter().map(|node| async move {
            let folder = self.folder_level(NodeId(node.id), None).await.ok();
            MemberLevels::new(node, folder)
        });
        let members = join_all(asked).await;
        Ok(UpgradeStatus { held: is_held(&view)?, ..UpgradeStatus::new(view.level()?, members) })
    }

    /// Keeps the level from rising by itself. `author` is a command that names only the operator.
    pub async fn hold(&self, author: &Command) -> Result<UpgradeStatus, UpgradeError> {
        let hold = meta::PauseWorker { worker: HOLD.to_owned(), paused: true };
        self.propose(author, meta::operator_command::What::PauseWorker(hold).into()).await?;
        let status = self.status().await?;
        if status.finishing { Err(UpgradeError::TooLate) } else { Ok(status) }
    }

    /// Ends a hold and raises the level, if every member is ready.
    pub async fn finish(&self, author: &Command) -> Result<UpgradeStatus, UpgradeError> {
        let status = self.status().await?;
        if !status.obstacles.is_empty() {
            return Err(UpgradeError::NotReady(status.obstacles));
        }
        if status.held {
            let end = meta::PauseWorker { worker: HOLD.to_owned(), paused: false };
            self.propose(author, meta::operator_command::What::PauseWorker(end).into()).await?;
        }
        if !status.finished {
            self.raise(author, &status).await?;
        }
        self.status().await
    }

    /// Raises all folders, and then the cluster. The system group rejects the second step if a
    /// node has joined since `status`.
    async fn raise(&self, author: &Command, status: &UpgradeStatus) -> Result<(), UpgradeError> {
        let level = Level(status.newest_level);
        let prepared_nodes: Vec<u64> = status.nodes.iter().map(|node| node.id).collect();
        let raising = prepared_nodes.iter().map(|id| self.folder_level(NodeId(*id), Some(level)));
        for raised in join_all(raising).await {
            raised?;
        }
        let raise = meta::RaiseLevel { level: level.0, prepared_nodes };
        self.propose(author, cluster_command::What::RaiseLevel(raise)).await?;
        tracing::info!(%level, "the upgrade is finished");
        Ok(())
    }

    /// Returns the level of this node's folder, after raising it if requested.
    ///
    /// # Cancel safety
    /// The folder may still rise, but not after a later call has reported its level.
    pub async fn own_folder_level(&self, raise_to: Option<Level>) -> Result<Level, UpgradeError> {
        // The lock covers both the check of the hold and the write. So either this call sees a new
        // hold, or the status that `hold` collects afterwards sees the raised folder.
        let locked = Arc::clone(&self.folder).lock_owned().await;
        if let Some(level) = raise_to {
            if level > Level::NEWEST {
                return Err(UpgradeError::Unsupported(level));
            }
            if level > self.metadata.level() && is_held(&self.view().await?)? {
                return Err(UpgradeError::Held);
            }
        }
        let work = move || -> Result<Level, UpgradeError> {
            let folder = locked.upgrade().ok_or(UpgradeError::Stopping)?;
            if let Some(level) = raise_to {
                folder.raise_level(level)?;
            }
            Ok(folder.level()?)
        };
        tokio::task::spawn_blocking(work).await.map_err(|_cancelled| UpgradeError::Stopping)?
    }

    async fn folder_level(
        &self,
        node: NodeId,
        raise_to: Option<Level>,
    ) -> Result<Level, UpgradeError> {
        let failed = |why: String| UpgradeError::Member { node, why };
        if node == self.metadata.node() {
            return self.own_folder_level(raise_to).await.map_err(|it| failed(it.to_string()));
        }
        let channel = self.peers.channel(node).map_err(|error| failed(error.to_string()))?;
        let request = FolderLevelRequest { raise_to: raise_to.map(|level| level.0) };
        match timeout(MEMBER_TIMEOUT, AdminClient::new(channel).folder_level(request)).await {
            Ok(Ok(reply)) => Ok(Level(reply.into_inner().level)),
            Ok(Err(status)) => Err(failed(root_cause(&status))),
            Err(_elapsed) => Err(failed("no answer in time".to_owned())),
        }
    }

    async fn view(&self) -> Result<SystemView, QueryError> {
        self.metadata.system(Instant::now() + DEADLINE).await
    }

    async fn propose(
        &self,
        author: &Command,
        what: cluster_command::What,
    ) -> Result<(), UpgradeError> {
        let what = meta::command::What::Cluster(meta::ClusterCommand { what: Some(what) });
        let command = Command { what: Some(what), ..author.clone() };
        let proposed = self.metadata.propose(GroupId::SYSTEM, command, Instant::now() + DEADLINE);
        proposed.await.map(drop).map_err(|error| UpgradeError::Proposal(error.into()))
    }
}

fn is_held(view: &SystemView) -> Result<bool, StateError> {
    let workers = view.cluster()?.unwrap_or_default().workers;
    Ok(workers.get(HOLD).is_some_and(|settings| settings.paused))
}
