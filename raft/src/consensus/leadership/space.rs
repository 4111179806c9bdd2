//! Tracks whether the data folder's file system is nearly full, and decides which commands are
//! still allowed then. Free space is measured periodically, not for each proposal.
//!
//! For an account that has recently written more metadata than there is room left, the disk counts
//! as full already. One account thus takes at most half of the room, and others can keep working.
//! The room is the smaller of this node's and a quorum's, because the followers store the same.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use skep_metadata::wire::meta::v1::{
    Command, ContentCommand, CreateJob, IdentityCommand, JobCommand, PutUser, TreeCommand,
    WorkspaceCommand, batch_step, command, content_command, identity_command, job_command,
    tree_command, workspace_command,
};
use tokio::time::Instant;

use super::recent_writes::{LargeWrite, LargeWriteRoom, MetadataWriter, RecentWrites};
use crate::consensus::limits;
use crate::options::{FREE_SPACE_FLOOR_BYTES_MAX, FreeSpace};

/// The name of the job that is recorded with a deletion.
const DELETION_JOB: &str = "delete";

/// The result of the latest free-space measurement.
pub(crate) struct SpaceGauge {
    source: Arc<dyn FreeSpace>,
    floor_percent: u64,
    low: AtomicBool,
    /// The free space above the floor.
    room_bytes: AtomicU64,
    free_bytes: AtomicU64,
    pub(crate) recent_writes: RecentWrites,
}

impl SpaceGauge {
    pub(crate) fn new(source: Arc<dyn FreeSpace>, floor_percent: u64) -> Self {
        let (low, room_bytes, free_bytes, recent_writes) = Default::default();
        let gauge = Self { source, floor_percent, low, room_bytes, free_bytes, recent_writes };
        gauge.measure();
        gauge
    }

    /// Measures the free space. Blocks for one system call.
    pub(crate) fn measure(&self) {
        let (free, total) = self.source.free_and_total().unwrap_or((u64::MAX, 0));
        let room = free.checked_sub(floor_bytes(total, self.floor_percent));
        self.free_bytes.store(free, Ordering::Relaxed);
        self.low.store(room.is_none(), Ordering::Relaxed);
        self.room_bytes.store(room.unwrap_or(0), Ordering::Relaxed);
        self.recent_writes.fade(Instant::now());
    }

    /// Returns true if free space is below the floor.
    pub(crate) fn is_low(&self) -> bool {
        self.low.load(Ordering::Relaxed)
    }

    /// Returns the free space above the floor.
    pub(crate) fn room_bytes(&self) -> u64 {
        self.room_bytes.load(Ordering::Relaxed)
    }

    /// Sets room aside if a command can write far more than its size. Returns `None` if it must
    /// wait for earlier ones, which could otherwise pass the floor all at once.
    pub(crate) fn set_room_aside(
        &self,
        command: &Command,
        quorum_room_bytes: u64,
    ) -> Option<LargeWrite> {
        let is_large = match &command.what {
            Some(command::What::Tree(TreeCommand { what: Some(what) })) => match what {
                tree_command::What::Batch(batch) => batch.steps.len() > limits::SMALL_BATCH_STEPS,
                _ => matches!(what, tree_command::What::CopyEntry(_)),
            },
            _ => false,
        };
        match MetadataWriter::of(command).filter(|_| is_large) {
            Some(writer) => {
                let room = LargeWriteRoom {
                    account_bytes: self.allowed_bytes(writer, quorum_room_bytes),
                    node_bytes: self.room_bytes().min(quorum_room_bytes),
                };
                self.recent_writes.begin_large(writer, room)
            }
            None => Some(LargeWrite::default()),
        }
    }

    /// Returns true if the current free space allows a command to be proposed.
    pub(crate) fn admits(&self, command: &Command, quorum_room_bytes: u64) -> bool {
        let Some(writer) = MetadataWriter::of(command) else {
            return !self.is_low() || is_allowed_when_full(command);
        };
        let allowed = self.allowed_bytes(writer, quorum_room_bytes);
        let Some(used) = self.recent_writes.bytes_while_full(writer, allowed) else { return true };
        // Even a rejected deletion takes room, in the Raft log and in the audit log.
        let reserve = self.free_bytes.load(Ordering::Relaxed) / limits::RESERVE_SHARE_DIVISOR;
        let is_admitted =
            is_allowed_when_full(command) && used <= reserve.max(limits::RESERVE_SHARE_BYTES_MIN);
        if is_admitted {
            self.recent_writes.add(writer, prost::Message::encoded_len(command) as u64);
        }
        is_admitted
    }

    fn allowed_bytes(&self, writer: MetadataWriter, quorum_room_bytes: u64) -> u64 {
        let allowed = writer.allowed_bytes(self.room_bytes().min(quorum_room_bytes));
        if self.is_low() { 0 } else { allowed.max(limits::RECENT_WRITES_BYTES_FREE) }
    }
}

/// Returns the free-space floor for a file system of `total` bytes.
fn floor_bytes(total: u64, floor_percent: u64) -> u64 {
    (total.saturating_mul(floor_percent) / 100).min(FREE_SPACE_FLOOR_BYTES_MAX)
}

/// Returns true for the commands that may use the reserve below the floor: those that free space,
/// revoke rights or repair the cluster, and those that users need to sign in first.
fn is_allowed_when_full(command: &Command) -> bool {
    match &command.what {
        Some(
            command::What::OpenSession(_)
            | command::What::CloseSessions(_)
            | command::What::PruneMeta(_)
            | command::What::Cluster(_),
        ) => true,
        Some(command::What::Tree(TreeCommand { what })) => {
            what.as_ref().is_some_and(is_allowed_tree_command)
        }
        Some(command::What::Content(ContentCommand { what })) => matches!(
            what,
            Some(
                content_command::What::AbortUpload(_)
                    | content_command::What::AbortMultipart(_)
                    | content_command::What::ExpireUploads(_)
                    | content_command::What::AdvanceHorizon(_)
                    | content_command::What::ShardRepaired(_)
                    | content_command::What::Reencoded(_)
                    | content_command::What::ReportDamage(_)
                    | content_command::What::BeginScan(_)
                    | content_command::What::CloseDevices(_)
                    | content_command::What::ContinueScan(_)
                    | content_command::What::ReleaseCopy(_)
                    | content_command::What::SurplusDeleted(_)
                    | content_command::What::TakeContentsApart(_)
                    | content_command::What::PurgeDeleted(_)
                    | content_command::What::PurgeFiles(_)
                    | content_command::What::DeletesDone(_)
                    | content_command::What::CountSilent(_)
                    | content_command::What::PutVerdicts(_)
                    | content_command::What::ReleaseContent(_)
            )
        ),
        Some(command::What::Identity(IdentityCommand { what })) => {
            what.as_ref().is_some_and(is_allowed_identity_command)
        }
        Some(command::What::Workspace(WorkspaceCommand { what })) => {
            what.as_ref().is_some_and(is_allowed_workspace_command)
        }
        Some(command::What::Job(JobCommand { what })) => match what {
            // The reply to a deletion contains a job that describes the deletion. Rejecting the job
            // would make a completed deletion look as if it had failed.
            Some(job_command::What::Create(CreateJob { job })) => {
                job.as_ref().is_some_and(|job| job.name == DELETION_JOB)
            }
            Some(_) => true,
            None => false,
        },
        Some(command::What::People(_) | command::What::Scrub(_)) | None => false,
    }
}

fn is_allowed_tree_command(what: &tree_command::What) -> bool {
    use batch_step::What as Step;
    use skep_metadata::wire::meta::v1::key_command::What as Key;
    use tree_command::What;
    match what {
        What::Key(key) => {
            matches!(key.what, Some(Key::Remove(_) | Key::Expire(_) | Key::RemoveRoot(_)))
        }
        What::DeleteEntry(_)
        | What::DeleteVersion(_)
        | What::RemoveLock(_)
        | What::ExpireLocks(_)
        | What::PruneVersions(_)
        | What::QueuePruning(_)
        | What::CopyFreeze(_)
        | What::SetAllowance(_)
        | What::PruneHistory(_)
        | What::ReapEntries(_)
        | What::EmptyBins(_) => true,
        What::Batch(batch) => batch
            .steps
            .iter()
            .all(|step| matches!(step.what, Some(Step::DeleteEntry(_) | Step::HoldsStill(_)))),
        _grows => false,
    }
}

/// Any change of an existing workspace or share may be a revocation.
fn is_allowed_workspace_command(what: &workspace_command::What) -> bool {
    use workspace_command::What;
    match what {
        What::PutWorkspace(put) => put.changed_at_was != 0,
        What::PutShare(put) => put.changed_at_was != 0,
        What::PutNamespace(put) => put.changed_at_was != 0 && !put.add_tags,
        What::ChangeNamespaces(change) => change.put.iter().all(|put| put.changed_at_was != 0),
        What::DeleteWorkspace(_)
        | What::FollowMove(_)
        | What::DeleteNamespace(_)
        | What::ChangeMembers(_)
        | What::DeleteShare(_)
        | What::HandOver(_)
        | What::MarkShare(_) => true,
    }
}

fn is_allowed_identity_command(what: &identity_command::What) -> bool {
    use identity_command::What;
    use skep_metadata::wire::meta::v1::sign_in_command::What as SignIn;
    let exists = |put: &PutUser| put.changed_at_was != 0;
    match what {
        // Users must sign in before they can delete. Tokens expire and are swept.
        What::PutToken(_)
        | What::ExtendToken(_)
        | What::DeleteUser(_)
        | What::DeleteToken(_)
        | What::ExpireTokens(_) => true,
        // Sync clients can neither list nor delete until their folders have names.
        What::PutSyncLayout(_) => true,
        What::SignIn(command) => !matches!(command.what, Some(SignIn::QueueMails(_))),
        // Administrators must be able to take rights away. That can mean adding a denial, so these
        // commands are allowed although they may grow the state.
        What::PutGrant(_)
        | What::PutGrants(_)
        | What::SetPassword(_)
        | What::PutPolicyGroup(_)
        | What::DeletePolicyGroup(_)
        | What::DeleteUserGroup(_)
        | What::SetRoles(_)
        | What::DeleteRole(_) => true,
        What::SetMembers(change) => change.add.is_empty(),
        What::PutRole(put) => put.changed_at_was != 0,
        What::PutUserGroup(put) => put.changed_at_was != 0,
        What::PutUser(put) => exists(put),
        What::SaveUser(save) => save.user.as_ref().is_some_and(exists),
        _grows => false,
    }
}

#[cfg(test)]
mod tests;
