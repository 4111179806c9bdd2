//! The use cases, which do not depend on HTTP. Each takes an authorization proof, queries or
//! changes the metadata, and transfers contents through the node's ports.
//!
//! Invariant: a use case changes nothing without an [`Authorized`] proof taken by value, and every
//! command carries the system group's log index at which the proof was checked.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    Actor, Command, RejectionCode, TreeCommand, command, tree_command,
};
use skep_placement::ids::{EntryId, GroupId, RecordId, VersionId};
use skep_raft::errors::ProposeError;
use skep_raft::handle::{Metadata, Proposed};
use tokio::time::Instant;

use crate::auth::rights::{Action, Authorized, Subject};
use crate::budget::Budget;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::ports::{ChunkIo, Clock, NodePort, Random};
use crate::request_context::RequestContext;
use crate::service::collected_size::CollectedSize;

pub mod batch;
pub(crate) mod by_id;
pub(crate) mod collected_size;
pub mod content;
pub mod datasources;
pub mod feed;
mod home;
pub mod identity;
pub mod instant;
pub mod jobs;
pub mod listing;
pub mod locks;
pub(crate) mod lookup;
pub mod metadata;
pub(crate) mod name;
pub(crate) mod page_hints;
mod past_copy;
pub mod place;
pub mod policies;
pub mod properties;
pub(crate) mod quota;
pub mod recycle;
pub mod restore;
mod roots;
pub mod sessions;
pub mod transfer;
pub mod tree;
pub mod user_path;
pub mod versions;
pub mod workspaces;

/// The dependencies of the service.
#[derive(Clone)]
pub struct ServiceParts {
    /// The handle for all metadata access.
    pub metadata: Metadata,
    /// Reads and writes file contents.
    pub chunks: Arc<dyn ChunkIo>,
    /// Reports readiness, metrics and cluster status.
    pub node: Arc<dyn NodePort>,
    /// Wall-clock time.
    pub clock: Arc<dyn Clock>,
    /// A cryptographically secure random source.
    pub random: Arc<dyn Random>,
}

impl std::fmt::Debug for ServiceParts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Parts").finish_non_exhaustive()
    }
}

/// The entry point to all use cases. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Service {
    parts: Arc<ServiceParts>,
    /// The home folders that are known to exist, as (user, workspace) pairs.
    homes: Arc<Mutex<BTreeSet<(RecordId, RecordId)>>>,
    page_hints: Arc<page_hints::PageHints>,
    /// The memory for results that are not streamed, by user id.
    collected: Budget<Bytes>,
}

impl Service {
    pub(crate) fn from_parts(parts: ServiceParts) -> Self {
        Self {
            parts: Arc::new(parts),
            homes: Arc::default(),
            page_hints: Arc::default(),
            collected: Budget::new(limits::COLLECTED_BYTES_PER_NODE, 0),
        }
    }

    /// Starts counting the results of a request against its user's share of the node's memory.
    pub(crate) fn collected_size(&self, context: &RequestContext) -> CollectedSize {
        CollectedSize::new(self.collected.clone(), context.asker().unwrap_or_default().user)
    }

    pub(crate) fn metadata(&self) -> &Metadata {
        &self.parts.metadata
    }

    pub(crate) fn chunks(&self) -> &Arc<dyn ChunkIo> {
        &self.parts.chunks
    }

    pub(crate) fn node(&self) -> &Arc<dyn NodePort> {
        &self.parts.node
    }

    pub(crate) fn random(&self) -> &dyn Random {
        self.parts.random.as_ref()
    }

    pub(crate) fn now_micros(&self) -> u64 {
        self.parts.clock.now_micros()
    }

    pub(crate) fn draw_id(&self) -> [u8; 16] {
        let mut bytes = [0; 16];
        self.parts.random.fill(&mut bytes);
        uuid::Builder::from_random_bytes(bytes).into_uuid().into_bytes()
    }

    pub(crate) fn draw_entry(&self) -> EntryId {
        EntryId(self.draw_id())
    }

    pub(crate) fn draw_version(&self) -> VersionId {
        VersionId(self.draw_id())
    }

    /// Proposes a command under a proof, after rechecking the proof against the current rights.
    pub(crate) async fn propose<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        what: command::What,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        if group == GroupId::SYSTEM {
            return self.propose_to_system(proof, what, context).await;
        }
        let index = proof
            .index_for_proposal(self.metadata(), self.now_micros(), context.deadline())
            .await?;
        let again = may_remove_folder(&what).then(|| what.clone());
        let command = |what| Command {
            quotas: proof.quotas(),
            ..command_of(proof.actor(), index, what, context)
        };
        let proposed = self.metadata().propose(group, command(what), context.deadline()).await;
        match (proposed, again) {
            (Err(error), Some(what))
                if self.release_orphaned_root(group, &error, context).await =>
            {
                self.metadata()
                    .propose(group, command(what), context.deadline())
                    .await
                    .map_err(Failure::from)
            }
            (proposed, _) => proposed.map_err(Failure::from),
        }
    }

    /// Proposes a command to the system group. The group rejects it if rights have changed since
    /// the decision, in which case it is reauthorized and retried.
    async fn propose_to_system<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        what: command::What,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        loop {
            let index = proof
                .index_for_proposal(self.metadata(), self.now_micros(), context.deadline())
                .await?;
            let command = Command {
                quotas: proof.quotas(),
                ..command_of(proof.actor(), index, what.clone(), context)
            };
            match self.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await {
                Err(ProposeError::Rejected(rejection))
                    if rejection.code() == RejectionCode::RightsStale
                        && Instant::now() < context.deadline() => {}
                proposed => return proposed.map_err(Failure::from),
            }
        }
    }

    pub(crate) fn page_hints(&self) -> &page_hints::PageHints {
        &self.page_hints
    }
}

/// Returns true if the command may remove a folder, which could contain a workspace root.
fn may_remove_folder(what: &command::What) -> bool {
    use tree_command::What;
    let command::What::Tree(TreeCommand { what: Some(what) }) = what else { return false };
    matches!(what, What::DeleteEntry(_) | What::MoveEntry(_) | What::CopyEntry(_))
}

/// Returns true if a read-modify-write lost to a concurrent change and there is time to retry.
pub(crate) fn is_outdated<T>(done: &Result<T, Failure>, context: &RequestContext) -> bool {
    done.as_ref().is_err_and(|failure| failure.code == ErrorCode::Conflict)
        && Instant::now() < context.deadline()
}

/// Builds the command for a request. The cluster's internal commands have no client address and no
/// idempotency key.
pub(crate) fn command_of(
    actor: Actor,
    rights_index: u64,
    what: command::What,
    context: &RequestContext,
) -> Command {
    let content = match &what {
        command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) }) => {
            put.blake3.clone()
        }
        _ => Bytes::new(),
    };
    let from = if actor.login.is_empty() { String::new() } else { context.remote.to_string() };
    let user = RecordId::try_from(actor.user.as_ref()).unwrap_or_default();
    let request_id = context.request_id.to_string();
    let mut command = Command {
        actor: Some(actor),
        rights_index,
        request_id,
        from,
        what: Some(what),
        ..Command::default()
    };
    context.conditions.put_into(&mut command);
    command.idempotency = context
        .repeatable
        .as_ref()
        .and_then(|repeatable| repeatable.of_command(user, &command, &content));
    command
}

/// Unwraps a field that the metadata must include in an outcome or answer.
///
/// # Errors
/// [`ErrorCode::Internal`] if the field is missing.
pub(crate) fn required<T>(field: Option<T>, name: &str) -> Result<T, Failure> {
    field.ok_or_else(|| {
        let why = format!("the metadata completed the operation but returned no {name}");
        Failure::new(ErrorCode::Internal, why)
    })
}

pub(crate) fn id_bytes(id: [u8; 16]) -> Bytes {
    Bytes::copy_from_slice(&id)
}
