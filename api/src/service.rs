//! The use cases, which do not depend on HTTP. Each takes an authorization proof, queries or
//! changes the metadata, and transfers contents through the node's ports.
//!
//! Invariant: a use case changes nothing without an `Authorized` proof taken by value. Its commands
//! are sent through `proposal` and its queries through `queries`. Both attach the proof's *reach*:
//! the rights that the caller has in each folder.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use skep_admission::Limit;
use skep_admission::budget::Budget;
use skep_admission::rate::Rate;
use skep_metadata::wire::meta::v1::{Actor, Command, TreeCommand, command, tree_command};
use skep_placement::ids::{EntryId, RecordId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::scanning::RunningScans;
use skep_ports::{ChunkIo, Clock, Random};
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use self::content::arriving_bytes;
use self::files::batch_memory::BatchMemory;
use self::files::page_hints;
use crate::limits::{SIGN_INS, SIGN_INS_PERIOD, USER_CREATIONS, USER_CREATIONS_PERIOD};
use crate::node_port::NodePort;
use crate::request::context::RequestContext;
use crate::request::read_ids::RequestMetadata;
use crate::service::collected_size::CollectedSize;

pub(crate) mod access;
pub(crate) mod activity;
pub(crate) mod audit;
pub mod cluster;
mod cluster_reads;
pub(crate) mod collected_size;
pub mod content;
pub(crate) mod desktops;
pub mod files;
pub(crate) mod group_watch;
pub mod history;
pub mod jobs;
pub(crate) mod language;
pub(crate) mod lookup;
pub(crate) mod mail;
pub(crate) mod objects;
pub(crate) mod organisation;
pub mod paths;
pub mod people;
mod proposal;
mod queries;
mod receipt;
pub(crate) mod revision;
pub(crate) mod scan_turns;
pub(crate) mod sealing;
pub(crate) mod sharing;
pub mod sign_in;
pub(crate) mod sync_folder;
mod system_turns;
pub mod workspaces;

pub use self::access::file_rules::findings::file_rule_warnings;
pub use self::objects::findings::bucket_findings;
pub use self::sign_in::key_pairs::KeyPairOwner;
pub use self::sign_in::key_setup::{KeySetup, set_up_key};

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
pub struct Service(Arc<ServiceState>);

impl std::ops::Deref for Service {
    type Target = ServiceState;

    fn deref(&self) -> &ServiceState {
        &self.0
    }
}

impl std::fmt::Debug for ServiceState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServiceState").finish_non_exhaustive()
    }
}

/// The state that the clones of a [`Service`] share. Every download holds such a clone.
pub struct ServiceState {
    parts: Arc<ServiceParts>,
    metadata: RequestMetadata,
    /// The home folders that are known to exist, by user and workspace. Each is valid for one
    /// revision of its user, because a hand-over moves the folder away.
    homes: Arc<Mutex<BTreeMap<(RecordId, RecordId), u64>>>,
    page_hints: Arc<page_hints::PageHints>,
    directory: people::directory::DirectoryCache,
    shown_cells: sharing::shown_cells::ShownCellsCache,
    creations: Arc<Rate<RecordId>>,
    sign_ins: Arc<Rate<(RecordId, IpAddr)>>,
    scan_turns: Arc<scan_turns::ScanTurns>,
    group_watches: Arc<group_watch::GroupWatches>,
    waiting_reads: Arc<activity::reads::WaitingReads>,
    visitors: Arc<sharing::visitors::Visitors>,
    audit_queue: Arc<audit::queue::AuditQueue>,
    recent_reads: Arc<Mutex<audit::reads::RecentReads>>,
    arriving: arriving_bytes::ArrivingBytes,
    system_turns: Arc<system_turns::SystemTurns>,
    scans: RunningScans,
    /// The memory for results that are not streamed, by account.
    collected: Budget<RecordId>,
    pub(crate) batch_memory: BatchMemory,
}

impl Service {
    pub(crate) fn from_parts(
        parts: ServiceParts,
        collected: Budget<RecordId>,
        batches_bytes: usize,
    ) -> Self {
        Self(Arc::new(ServiceState {
            audit_queue: Arc::new(audit::queue::AuditQueue::new(parts.metadata.clone())),
            recent_reads: Arc::default(),
            metadata: RequestMetadata(parts.metadata.clone()),
            parts: Arc::new(parts),
            homes: Arc::default(),
            page_hints: Arc::default(),
            directory: people::directory::DirectoryCache::default(),
            shown_cells: sharing::shown_cells::ShownCellsCache::default(),
            creations: Arc::new(Rate::new(
                Limit::UserCreations,
                USER_CREATIONS.into(),
                USER_CREATIONS_PERIOD,
            )),
            sign_ins: Arc::new(Rate::new(Limit::SignIns, SIGN_INS.into(), SIGN_INS_PERIOD)),
            scan_turns: Arc::default(),
            group_watches: Arc::default(),
            waiting_reads: Arc::default(),
            visitors: Arc::default(),
            arriving: arriving_bytes::ArrivingBytes::default(),
            system_turns: Arc::default(),
            scans: RunningScans::default(),
            collected,
            batch_memory: BatchMemory::new(batches_bytes),
        }))
    }

    /// Starts counting the results of a request against its account's share of the node's memory.
    pub(crate) fn collected_size(&self) -> CollectedSize {
        CollectedSize::new(self.collected.clone(), crate::request::account::id())
    }

    pub(crate) fn scan_turns(&self) -> &scan_turns::ScanTurns {
        &self.scan_turns
    }

    pub(crate) fn scans(&self) -> &RunningScans {
        &self.scans
    }

    pub(crate) fn metadata(&self) -> &RequestMetadata {
        &self.0.metadata
    }

    pub(crate) fn audit_queue(&self) -> &audit::queue::AuditQueue {
        &self.audit_queue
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

    pub(crate) fn visitors(&self) -> &sharing::visitors::Visitors {
        &self.visitors
    }

    pub(crate) fn page_hints(&self) -> &page_hints::PageHints {
        &self.page_hints
    }
}

/// Counts an attempt, or refuses it with the given message.
fn count_attempt<K: Ord>(rate: &Rate<K>, holder: K, refusal: &'static str) -> Result<(), Failure> {
    rate.take(holder, 1, Instant::now())
        .map_err(|wait| Failure::new(ErrorCode::TooManyAttempts, refusal).retry_after(wait))
}

/// Returns true if a read-modify-write lost to a concurrent change and there is time to retry.
pub(crate) fn is_outdated<T>(done: &Result<T, Failure>, context: &RequestContext) -> bool {
    done.as_ref().is_err_and(|failure| failure.code == ErrorCode::Conflict)
        && Instant::now() < context.deadline()
}

/// Builds a command that does not carry the caller's rights (its reach). The cluster's internal
/// commands have no client address and no idempotency key.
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
        account: crate::request::account::bytes(),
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
