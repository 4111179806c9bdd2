//! Tests which commands a disk with little room admits.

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

impl SpaceGauge {
    fn admits_alone(&self, command: &Command) -> bool {
        self.admits(command, u64::MAX)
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
    assert!(full().is_low() && !full().admits_alone(&put), "a file at 4.9 % free");
    let roomy = SpaceGauge::new(Arc::new(Fixed(50, 1000)), 5);
    assert!(!roomy.is_low() && roomy.admits_alone(&put), "a file at 5 % free");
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
        ("taking a grant away", identity(identity_command::What::PutGrant(PutGrant::default()))),
        ("reporting damage", content(content_command::What::ReportDamage(ReportDamage::default()))),
        (
            "taking contents apart",
            content(content_command::What::TakeContentsApart(TakeContentsApart::default())),
        ),
        (
            "the end of a deletion on devices",
            content(content_command::What::DeletesDone(DeletesDone::default())),
        ),
        ("queueing repairs", content(content_command::What::ContinueScan(ContinueScan::default()))),
        (
            "deleting a namespace",
            command(command::What::Workspace(WorkspaceCommand { what: Some(namespace) })),
        ),
    ];
    for (name, command) in allowed {
        assert!(full().admits_alone(&command), "{name} is refused");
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
        assert!(full().admits_alone(&revocation), "{revocation:?}");
    }
}

#[test]
fn an_account_that_has_written_its_share_of_the_room_can_only_delete() {
    let gauge = SpaceGauge::new(Arc::new(Fixed(1_050 << 20, 2_000 << 20)), 5);
    let admits = |account: u8, what| {
        gauge.admits_alone(&Command { account: vec![account; 16].into(), ..tree(what) })
    };
    let put = || tree_command::What::PutFile(PutFile::default());
    gauge
        .recent_writes
        .add(MetadataWriter::of(&deletion_by(1)).expect("it has an account"), 476 << 20);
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
        gauge.admits_alone(&Command { account: vec![account; 16].into(), ..delete })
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
    assert!((0..1_000_000).any(|_| !gauge.admits_alone(&external)));
    assert!(!gauge.admits_alone(&deletion_by(3)) && gauge.admits_alone(&deletion_by(1)));
}

#[test]
fn large_commands_run_side_by_side_only_if_all_of_them_fit() {
    let large = batch(vec![batch_step::What::PutFile(PutFile::default()); 100]);
    let of = |account: u8| Command { account: vec![account; 16].into(), ..large.clone() };
    for (free_mib, at_once, of_others) in [(200, 1, 0), (1_900, 4, 3)] {
        let gauge = SpaceGauge::new(Arc::new(Fixed(free_mib << 20, 2_000 << 20)), 5);
        let mut held: Vec<_> =
            (0..20).filter_map(|_| gauge.set_room_aside(&of(1), u64::MAX)).collect();
        assert_eq!(held.len(), at_once);
        let others: Vec<_> =
            (2..50).filter_map(|account| gauge.set_room_aside(&of(account), u64::MAX)).collect();
        assert_eq!(others.len(), of_others, "further accounts share what is left");
        assert!(gauge.set_room_aside(&deletion_by(1), u64::MAX).is_some());
        held.pop();
        assert!(gauge.set_room_aside(&of(1), u64::MAX).is_some());
    }
}

#[test]
fn the_audit_lines_of_reads_and_refusals_leave_room_for_files() {
    let gauge = SpaceGauge::new(Arc::new(Fixed(1_050 << 20, 2_000 << 20)), 5);
    for is_bulk in [true, false] {
        let lines = NoteRefusal { is_bulk, ..NoteRefusal::default() };
        let lines = identity(identity_command::What::NoteRefusal(lines));
        assert!(gauge.admits_alone(&lines));
        let writer = MetadataWriter::of(&lines).expect("they are counted");
        gauge.recent_writes.add(writer, 476 << 20);
        assert!(!gauge.admits_alone(&lines));
    }
    assert!(gauge.admits_alone(&tree(tree_command::What::PutFile(PutFile::default()))));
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
        assert!(!full().admits_alone(&command), "{name} is admitted");
    }
}
