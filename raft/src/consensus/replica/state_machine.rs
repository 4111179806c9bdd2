//! The openraft state machine. It applies entries in order, and commits each one atomically with
//! its log id and the membership.
//!
//! Store operations run on blocking threads, with several entries per task and one commit per
//! entry. Only small changes are applied without that hand-off; see `brief_apply.rs`. openraft uses
//! one worker per group, so changes to a state never overlap. Any failure halts the replica,
//! because the state on disk is then unknown.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::{FutureExt, Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use skep_metadata::level::EntryError;
use skep_metadata::state::GroupKind;
use tokio::time::Instant;

use super::apply::apply_entry;
use super::brief_apply::BriefApply;
use super::replica_state::ReplicaState;
use super::snapshot::{BuiltSnapshot, SnapshotFolder};
use crate::consensus::integrity::damage::{DamageAlarm, Severity};
use crate::consensus::leadership::recent_writes::RecentWrites;
use crate::consensus::limits;
use crate::log::GroupLog;
use crate::metrics as names;
use crate::options::OnFatal;
use crate::types::{Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};

/// The snapshot type that openraft passes around.
pub(crate) type Snapshot =
    openraft::type_config::alias::SnapshotOf<TypeConfig, Arc<SnapshotFolder>>;

/// The state machine of one replica. Clones share the same state.
#[derive(Clone)]
pub(crate) struct StateMachine {
    pub(crate) state: Arc<ReplicaState>,
    pub(crate) kind: GroupKind,
    pub(crate) log: GroupLog,
    pub(crate) label: Arc<str>,
    pub(crate) on_fatal: OnFatal,
    pub(crate) alarm: DamageAlarm,
    pub(crate) latest: Arc<LatestSnapshot>,
    pub(crate) writes: RecentWrites,
    pub(super) brief: BriefApply,
    /// The series is registered with the first entry.
    pub(super) applied_entries: Option<metrics::Counter>,
}

/// The most recent snapshot, cached so that several receivers and retries can share it.
#[derive(Default)]
pub(crate) struct LatestSnapshot {
    /// Set once the replica is running. Before that, openraft only checks whether a snapshot
    /// exists.
    running: AtomicBool,
    built: Mutex<Option<(BuiltSnapshot, Instant)>>,
    /// The time at which a snapshot was last built or installed. It outlasts the cached one.
    taken_at: Mutex<Option<Instant>>,
}

impl LatestSnapshot {
    /// Enables building snapshots on demand.
    pub(crate) fn run(&self) {
        self.running.store(true, Ordering::Release);
    }

    /// Returns the age of the last snapshot, or `None` if there was none since the start.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.taken_at.lock().unwrap_or_else(PoisonError::into_inner).map(|at| at.elapsed())
    }

    fn mark_taken(&self) {
        *self.taken_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    fn set(&self, built: BuiltSnapshot) {
        self.mark_taken();
        *self.lock() = Some((built, Instant::now()));
    }

    fn get(&self) -> Option<BuiltSnapshot> {
        self.lock().as_ref().map(|(built, _)| built.clone())
    }

    /// Drops the snapshot once it is old and unused, so that it does not pin old files on disk.
    pub(crate) fn expire(&self) {
        let mut latest = self.lock();
        let unused = latest.as_ref().is_some_and(|(built, since)| {
            since.elapsed() >= limits::SNAPSHOT_KEPT && Arc::strong_count(&built.folder) == 1
        });
        if unused {
            let expired = latest.take();
            drop(latest);
            drop(expired);
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Option<(BuiltSnapshot, Instant)>> {
        self.built.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateMachine {
    /// Reports a fatal error, which stops the process, and returns the error.
    fn fatal(&self, action: &str, error: io::Error) -> io::Error {
        (self.on_fatal)(&format!("cannot {action} of group {}: {error}", self.label));
        error
    }

    async fn blocking<T: Send + 'static>(
        &self,
        action: &str,
        work: impl FnOnce(&ReplicaState) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let state = Arc::clone(&self.state);
        let done = tokio::task::spawn_blocking(move || work(&state)).await;
        let done = done.map_err(|panicked| self.fatal(action, io::Error::other(panicked)))?;
        done.map_err(|error| self.halt(action, error))
    }

    fn halt(&self, action: &str, error: io::Error) -> io::Error {
        // An entry of a newer release is not damage, and a rebuild would not help.
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<EntryError>());
        if matches!(cause, Some(EntryError::Newer(_))) {
            return self.fatal(action, error);
        }
        self.alarm.raise(Severity::Halted, format!("cannot {action}: {error}"));
        error
    }

    /// Applies entries whose payloads have `bytes` in all.
    async fn apply_all(
        &mut self,
        mut entries: Vec<EntryResponder<TypeConfig>>,
        bytes: usize,
    ) -> io::Result<()> {
        let (action, kind) = ("apply an entry to the state", self.kind);
        if bytes <= limits::BRIEF_APPLY_BYTES_MAX {
            let brief = || self.brief.apply(&self.state, kind, &mut entries, &self.writes);
            catch_unwind(AssertUnwindSafe(brief))
                .map_err(|_panic| self.fatal(action, io::Error::other("the task panicked")))?
                .map_err(|error| self.halt(action, error))?;
        }
        if entries.is_empty() {
            return Ok(());
        }
        let writes = self.writes.clone();
        self.blocking(action, move |state| {
            entries.into_iter().try_for_each(|(entry, responder)| {
                apply_entry(state, kind, entry, responder, &writes)
            })
        })
        .await
    }

    async fn build(&self) -> io::Result<BuiltSnapshot> {
        let (commands, bytes) =
            (self.state.commands.load(Ordering::Relaxed), self.state.bytes.load(Ordering::Relaxed));
        let built =
            self.blocking("build a snapshot of the state", ReplicaState::build_snapshot).await?;
        subtract(&self.state.commands, commands);
        subtract(&self.state.bytes, bytes);
        metrics::counter!(names::SNAPSHOTS_BUILT_TOTAL, "group" => self.label.to_string())
            .increment(1);
        self.latest.set(built.clone());
        Ok(built)
    }

    /// Returns true if the log still has every entry that follows this snapshot.
    fn is_fresh(&self, built: &BuiltSnapshot) -> io::Result<bool> {
        let (purged, _) = self.log.bounds()?;
        Ok(purged.map(LogId::from) <= built.meta.last_log_id)
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Arc<SnapshotFolder>;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let position = self.state.applied_position();
        Ok((position.last_log_id, position.last_membership))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut entries = entries.fuse();
        while let Some(first) = entries.next().await {
            let mut taken = vec![first?];
            let mut bytes = taken.first().map_or(0, |(entry, _)| payload_bytes(entry));
            while taken.len() < limits::APPLY_ENTRIES_MAX && bytes < limits::APPLY_BYTES_MAX {
                let Some(Some(next)) = entries.next().now_or_never() else { break };
                let next = next?;
                bytes += payload_bytes(&next.0);
                taken.push(next);
            }
            let count = u64::try_from(taken.len()).expect("the count fits in u64");
            self.apply_all(taken, bytes).await?;
            let label = &self.label;
            let register =
                || metrics::counter!(names::APPLIED_ENTRIES_TOTAL, "group" => label.to_string());
            self.applied_entries.get_or_insert_with(register).increment(count);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Arc<SnapshotFolder>,
    ) -> Result<(), io::Error> {
        let meta = meta.clone();
        self.blocking("install a snapshot as the state", move |state| {
            state.install(&meta, &snapshot)?;
            // Check the new state in the background. The transfer only verified that the files
            // match the sender's, and those may themselves be damaged.
            state.begin_check()
        })
        .await?;
        self.latest.mark_taken();
        self.state.commands.store(0, Ordering::Relaxed);
        self.state.bytes.store(0, Ordering::Relaxed);
        metrics::counter!(names::SNAPSHOTS_INSTALLED_TOTAL, "group" => self.label.to_string())
            .increment(1);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        if !self.latest.running.load(Ordering::Acquire) {
            return Ok(None);
        }
        let built = match self.latest.get() {
            Some(built) if self.is_fresh(&built)? => built,
            _ => self.build().await?,
        };
        Ok(Some(Snapshot { meta: built.meta, snapshot: built.folder }))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachine {
    type SnapshotData = Arc<SnapshotFolder>;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let built = self.build().await?;
        Ok(Snapshot { meta: built.meta, snapshot: built.folder })
    }
}

/// Subtracts from a counter, saturating because installing a snapshot may have reset it.
fn subtract(count: &AtomicU64, by: u64) {
    let _previous = count
        .try_update(Ordering::Relaxed, Ordering::Relaxed, |count| Some(count.saturating_sub(by)));
}

fn payload_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.payload.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}
