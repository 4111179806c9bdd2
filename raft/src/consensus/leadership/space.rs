//! Tracks whether the data folder's file system is nearly full, and decides which commands are
//! still allowed then. Free space is measured periodically, not for each proposal.
//!
//! For an account that has recently written more metadata than there is room left, the disk counts
//! as full already. One account thus takes about half of the room, and others can keep working.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use skep_metadata::wire::meta::v1::{
    Command, ContentCommand, CreateJob, IdentityCommand, JobCommand, PutUser, TreeCommand,
    WorkspaceCommand, batch_step, command, content_command, identity_command, job_command,
    tree_command, workspace_command,
};
use tokio::time::Instant;

use super::recent_writes::{LargeWrite, MetadataWriter, RecentWrites};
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
    /// wait for its account's earlier ones, which could otherwise pass the floor all at once.
    pub(crate) fn set_room_aside(&self, command: &Command) -> Option<LargeWrite> {
        let is_large = match &command.what {
            Some(command::What::Tree(TreeCommand { what: Some(what) })) => match what {
                tree_command::What::Batch(batch) => batch.steps.len() > limits::SMALL_BATCH_STEPS,
                _ => matches!(what, tree_command::What::CopyEntry(_)),
            },
            _ => false,
        };
        match MetadataWriter::of(command).filter(|_| is_large) {
            Some(writer) => self.recent_writes.begin_large(writer, self.room_bytes()),
            None => Some(LargeWrite::default()),
        }
    }

    /// Returns true if the current free space allows a command to be proposed.
    pub(crate) fn admits(&self, command: &Command) -> bool {
        let Some(writer) = MetadataWriter::of(command) else {
            return !self.is_low() || is_allowed_when_full(command);
        };
        let room = self.room_bytes().max(limits::RECENT_WRITES_BYTES_FREE);
        let allowed = if self.is_low() { 0 } else { room };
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
                    | content_command::What::DeletesDone(_)
                    | content_command::What::CountSilent(_)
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
    use tree_command::What;
    match what {
        What::DeleteEntry(_)
        | What::DeleteVersion(_)
        | What::RemoveLock(_)
        | What::ExpireLocks(_)
        | What::PruneVersions(_)
        | What::QueuePruning(_)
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
        What::DeleteWorkspace(_)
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
mod tests {
    use super::*;
    use skep_metadata::wire::meta::v1::{
        Actor, BatchStep, ChangeMembers, ContinueScan, DeleteEntry, DeleteNamespace, DeleteShare,
        DeletesDone, HoldsStill, JobRecord, NoteRefusal, PutFile, PutGrant, PutShare, PutToken,
        ReportDamage, ReportJob, SetPassword, TakeContentsApart, TreeBatch,
    };

    struct Fixed(u64, u64);

    impl FreeSpace for Fixed {
        fn free_and_total(&self) -> Option<(u64, u64)> {
            Some((self.0, self.1))
        }
    }

    fn command(what: command::What) -> Command {
        Command { what: Some(what), ..Command::default() }
    }

    fn tree(what: tree_command::What) -> Command {
        command(command::What::Tree(TreeCommand { what: Some(what) }))
    }

    fn content(what: content_command::What) -> Command {
        command(command::What::Content(ContentCommand { what: Some(what) }))
    }

    fn identity(what: identity_command::What) -> Command {
        command(command::What::Identity(IdentityCommand { what: Some(what) }))
    }

    fn workspace(what: workspace_command::What) -> Command {
        command(command::What::Workspace(WorkspaceCommand { what: Some(what) }))
    }

    fn job(what: job_command::What) -> Command {
        command(command::What::Job(JobCommand { what: Some(what) }))
    }

    fn create_job(name: &str) -> Command {
        let record = JobRecord { name: name.to_owned(), ..JobRecord::default() };
        job(job_command::What::Create(CreateJob { job: Some(record) }))
    }

    fn batch(steps: Vec<batch_step::What>) -> Command {
        let steps = steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect();
        tree(tree_command::What::Batch(TreeBatch { steps }))
    }

    /// Returns a deletion by a user of account 1.
    fn deletion_by(user: u8) -> Command {
        Command {
            account: vec![1; 16].into(),
            actor: Some(Actor { user: vec![user; 16].into(), ..Actor::default() }),
            ..tree(tree_command::What::DeleteEntry(DeleteEntry::default()))
        }
    }

    fn full() -> SpaceGauge {
        SpaceGauge::new(Arc::new(Fixed(49, 1000)), 5)
    }

    #[test]
    fn the_floor_follows_the_options() {
        let put = tree(tree_command::What::PutFile(PutFile::default()));
        assert!(full().is_low() && !full().admits(&put), "a file at 4.9 % free");
        let roomy = SpaceGauge::new(Arc::new(Fixed(50, 1000)), 5);
        assert!(!roomy.is_low() && roomy.admits(&put), "a file at 5 % free");
        let large = SpaceGauge::new(Arc::new(Fixed(8 << 30, 16 << 40)), 5);
        assert!(!large.is_low(), "8 GiB are enough on any disk");
    }

    #[test]
    fn deletes_repairs_and_sign_ins_are_allowed_below_the_floor() {
        let namespace = workspace_command::What::DeleteNamespace(DeleteNamespace::default());
        let allowed = [
            ("a deletion", tree(tree_command::What::DeleteEntry(DeleteEntry::default()))),
            (
                "a batch that only deletes",
                batch(vec![
                    batch_step::What::HoldsStill(HoldsStill::default()),
                    batch_step::What::DeleteEntry(DeleteEntry::default()),
                    batch_step::What::DeleteEntry(DeleteEntry::default()),
                ]),
            ),
            ("the job of a deletion", create_job("delete")),
            ("the progress of a job", job(job_command::What::Report(ReportJob::default()))),
            ("signing in", identity(identity_command::What::PutToken(PutToken::default()))),
            (
                "taking a grant away",
                identity(identity_command::What::PutGrant(PutGrant::default())),
            ),
            (
                "reporting damage",
                content(content_command::What::ReportDamage(ReportDamage::default())),
            ),
            (
                "taking contents apart",
                content(content_command::What::TakeContentsApart(TakeContentsApart::default())),
            ),
            (
                "the end of a deletion on devices",
                content(content_command::What::DeletesDone(DeletesDone::default())),
            ),
            (
                "queueing repairs",
                content(content_command::What::ContinueScan(ContinueScan::default())),
            ),
            (
                "deleting a namespace",
                command(command::What::Workspace(WorkspaceCommand { what: Some(namespace) })),
            ),
        ];
        for (name, command) in allowed {
            assert!(full().admits(&command), "{name} is refused");
        }
    }

    #[test]
    fn revocations_are_allowed_below_the_floor() {
        let user = PutUser { changed_at_was: 1, ..PutUser::default() };
        for revocation in [
            workspace(workspace_command::What::DeleteShare(DeleteShare::default())),
            workspace(workspace_command::What::ChangeMembers(ChangeMembers::default())),
            identity(identity_command::What::SetPassword(SetPassword::default())),
            identity(identity_command::What::PutUser(user)),
        ] {
            assert!(full().admits(&revocation), "{revocation:?}");
        }
    }

    #[test]
    fn an_account_that_has_written_more_than_is_left_can_only_delete() {
        let gauge = SpaceGauge::new(Arc::new(Fixed(1_050 << 20, 2_000 << 20)), 5);
        let admits = |account: u8, what| {
            gauge.admits(&Command { account: vec![account; 16].into(), ..tree(what) })
        };
        let put = || tree_command::What::PutFile(PutFile::default());
        gauge
            .recent_writes
            .add(MetadataWriter::of(&deletion_by(1)).expect("it has an account"), 951 << 20);
        assert!(!admits(1, put()) && admits(2, put()));
        assert!(admits(1, tree_command::What::DeleteEntry(DeleteEntry::default())));
        gauge.recent_writes.fade(Instant::now() + limits::RECENT_WRITES_FADE_INTERVAL);
        assert!(admits(1, put()));
    }

    #[test]
    fn one_accounts_deletions_cannot_use_up_the_reserve() {
        let gauge = SpaceGauge::new(Arc::new(Fixed(80 << 20, 2_000 << 20)), 5);
        let may_delete = |account: u8| {
            let delete = tree(tree_command::What::DeleteEntry(DeleteEntry::default()));
            gauge.admits(&Command { account: vec![account; 16].into(), ..delete })
        };
        assert!(may_delete(1));
        gauge
            .recent_writes
            .add(MetadataWriter::of(&deletion_by(1)).expect("it has an account"), 10 << 20);
        assert!(!may_delete(1) && may_delete(2));
    }

    #[test]
    fn external_users_cannot_use_up_their_owners_reserve() {
        let (gauge, external) = (full(), deletion_by(2));
        assert!((0..1_000_000).any(|_| !gauge.admits(&external)));
        assert!(!gauge.admits(&deletion_by(3)) && gauge.admits(&deletion_by(1)));
    }

    #[test]
    fn large_commands_run_side_by_side_only_if_all_of_them_fit() {
        let large = batch(vec![batch_step::What::PutFile(PutFile::default()); 100]);
        let of = |account: u8| Command { account: vec![account; 16].into(), ..large.clone() };
        for (free_mib, at_once) in [(200, 1), (1_100, 4)] {
            let gauge = SpaceGauge::new(Arc::new(Fixed(free_mib << 20, 2_000 << 20)), 5);
            let mut held: Vec<_> = (0..20).filter_map(|_| gauge.set_room_aside(&of(1))).collect();
            assert_eq!(held.len(), at_once);
            assert!(gauge.set_room_aside(&of(2)).is_some());
            assert!(gauge.set_room_aside(&deletion_by(1)).is_some());
            held.pop();
            assert!(gauge.set_room_aside(&of(1)).is_some());
        }
    }

    #[test]
    fn the_audit_lines_of_reads_and_refusals_leave_room_for_files() {
        let gauge = SpaceGauge::new(Arc::new(Fixed(1_050 << 20, 2_000 << 20)), 5);
        for is_bulk in [true, false] {
            let lines = NoteRefusal { is_bulk, ..NoteRefusal::default() };
            let lines = identity(identity_command::What::NoteRefusal(lines));
            assert!(gauge.admits(&lines));
            let writer = MetadataWriter::of(&lines).expect("they are counted");
            gauge.recent_writes.add(writer, 951 << 20);
            assert!(!gauge.admits(&lines));
        }
        assert!(gauge.admits(&tree(tree_command::What::PutFile(PutFile::default()))));
    }

    #[test]
    fn growth_is_rejected_below_the_floor() {
        let refused = [
            (
                "a batch that also writes",
                batch(vec![
                    batch_step::What::DeleteEntry(DeleteEntry::default()),
                    batch_step::What::PutFile(PutFile::default()),
                ]),
            ),
            ("another job", create_job("copy")),
            ("a user", identity(identity_command::What::PutUser(PutUser::default()))),
            ("a share", workspace(workspace_command::What::PutShare(PutShare::default()))),
            ("nothing", Command::default()),
        ];
        for (name, command) in refused {
            assert!(!full().admits(&command), "{name} is admitted");
        }
    }
}
