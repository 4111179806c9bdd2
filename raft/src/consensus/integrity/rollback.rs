//! Stops a node that was put back to a copy from when one of its replicas was the only voter.
//!
//! Such a replica elects itself, and commits a second history under its old Raft id. Nothing on its
//! own machine shows that, but the other members have applied a newer membership than it has.
//!
//! A membership can only be committed by a quorum of the previous one. **So no member can have
//! applied a membership that is newer than that of a sole voter, unless the voter has lost it.**
//! The node then refuses the call before Raft sees it, records the finding, and never starts again.
//!
//! A process whose memory was put back is found by `transport/progress.rs`, and ended from here.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use skep_placement::ids::RaftId;
use tonic::Status;

use crate::consensus::context::Context;
use crate::consensus::integrity::log_opening::unusable;
use crate::consensus::replica::Replica;
use crate::consensus::replica::snapshot::sync_parent;
use crate::errors::StartError;
use crate::options::{MetadataOptions, OnFatal};
use crate::types::StoredMembership;

const MARK_FILE: &str = "rolled-back";

/// Returns the file that marks a log as outdated. It is moved aside together with the log.
pub(crate) fn outdated_log_mark(options: &MetadataOptions) -> PathBuf {
    options.data_dir.join("log").join("OUTDATED")
}

/// Returns the function that ends a process which was put back to a live snapshot. Its log lacks
/// later votes, and may have new entries under old ids, so the next start must abandon it.
pub(crate) fn on_reverted(options: &MetadataOptions) -> OnFatal {
    let (mark, on_fatal) = (outdated_log_mark(options), options.on_fatal.clone());
    Arc::new(move |why| {
        if let Err(error) = write_mark(&mark) {
            tracing::error!(%error, "cannot record that the log is outdated");
        }
        on_fatal(why);
    })
}

/// Fails if an earlier process has found this folder to be an old copy.
pub(crate) fn check_start(options: &MetadataOptions) -> Result<(), StartError> {
    let mark = options.data_dir.join(MARK_FILE);
    let is_marked = mark.try_exists().map_err(|error| unusable(options, &error))?;
    if is_marked { Err(StartError::RolledBack { mark }) } else { Ok(()) }
}

/// Stops the node if `replica` has lost the membership that a calling member has applied, or if the
/// call is for a later replica. A replica is added to its group only after its node has started it.
pub(crate) async fn check_call(
    context: &Context,
    replica: &Replica,
    addressed: RaftId,
    membership_index: u64,
) -> Result<(), Status> {
    let id = replica.id.0;
    let is_outdated = move |own: &StoredMembership| {
        let is_older = own.log_id().is_some_and(|written| written.index < membership_index);
        (addressed.0 > id || (addressed.0 == id && is_older)) && own.voter_ids().eq([id])
    };
    if !is_outdated(&replica.raft.metrics().borrow_watched().membership_config) {
        return Ok(());
    }
    // The metrics can lag, so only the state of Raft itself is proof.
    let proven = replica
        .raft
        .with_raft_state(move |state| is_outdated(state.membership_state.effective()))
        .await;
    if !proven.unwrap_or(false) {
        return Ok(());
    }
    let mark = context.options.data_dir.join(MARK_FILE);
    let why = StartError::RolledBack { mark: mark.clone() }.to_string();
    if context.removal.set(why.clone()).is_ok() {
        // The caller may hang up, so the whole stop runs on another thread.
        let (on_fatal, why) = (context.options.on_fatal.clone(), why.clone());
        let stopping = tokio::task::spawn_blocking(move || {
            if let Err(error) = write_mark(&mark) {
                tracing::error!(%error, "cannot record that the data folder is an old copy");
            }
            on_fatal(&why);
        });
        stopping.await.map_err(|panicked| Status::internal(panicked.to_string()))?;
    }
    Err(Status::failed_precondition(why))
}

pub(crate) fn write_mark(mark: &Path) -> io::Result<()> {
    File::create(mark)?.sync_all()?;
    sync_parent(mark)
}
