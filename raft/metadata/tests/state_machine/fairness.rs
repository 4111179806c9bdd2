//! Tests that one account cannot use up what all accounts of a group share.

use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{
    Actor, Batch, BatchStep, CancelJob, ClaimJob, Command, CreateJob, DeleteToken, EndSessions,
    Idempotency, IdentityCommand, IssuedToken, JobCommand, JobRecord, JobState, LockKind,
    LocksQuery, MailRecord, OpenSession, OpenUpload, Proposal, PruneJobs, PutToken, QueueMails,
    RejectionCode, ReportJob, SetLock, SetMeta, SetPassword, SignInCommand, TokenKind, TokenRecord,
    TreeBatch, answer, batch_step, command, content_command, identity_command, job_command,
    new_content, outcome, query, sign_in_command, tree_command,
};

use super::group::{Group, content, delete_of, id, path, put_of, rename_of, tree};

const EVE: u64 = 1;
const BOB: u64 = 2;

/// Returns a proposal by one of the many users of an account. User 0 is its owner.
fn by(account: u64, user: u64, what: command::What) -> Proposal {
    let actor = Some(Actor { user: id(1_000 * user + account), ..Actor::default() });
    let command = Command { actor, account: id(account), what: Some(what), ..Command::default() };
    Proposal { command: Some(command), ..Proposal::default() }
}

/// Applies one entry, and returns the code of each rejection.
fn refusals(group: &mut Group, batch: Batch) -> Vec<RejectionCode> {
    let refusal = |what| match what {
        Some(outcome::What::Done(_)) => None,
        Some(outcome::What::Rejection(rejection)) => Some(rejection.code()),
        other => panic!("{other:?}"),
    };
    group.entry(batch).into_iter().filter_map(|outcome| refusal(outcome.what)).collect()
}

fn entry(proposals: impl IntoIterator<Item = Proposal>) -> Batch {
    Batch { proposals: proposals.into_iter().collect(), ..Batch::default() }
}

/// Returns a group, and a batch that makes a few hundred thousand reads in it.
fn expensive_batch() -> (Group, command::What) {
    let mut group = Group::datasource();
    group.mkdir("/d").unwrap();
    let note = |namespace: &str, bytes: usize| {
        let (namespace, json) = (namespace.to_owned(), "1".repeat(bytes));
        SetMeta { path: path("/d"), namespace, json, ..SetMeta::default() }
    };
    group.tree(tree_command::What::SetMeta(note("large", 64 << 10))).unwrap();
    let steps = vec![BatchStep { what: Some(batch_step::What::SetMeta(note("small", 1))) }; 500];
    (group, tree(tree_command::What::Batch(TreeBatch { steps })))
}

#[test]
fn repeated_batches_are_paced_only_while_others_wait() {
    let (mut group, batch) = expensive_batch();
    let repeat = |group: &mut Group, contended: bool| -> Vec<_> {
        let one = |user| Batch { contended, ..entry([by(EVE, user, batch.clone())]) };
        (0..10).flat_map(|user| refusals(group, one(user))).collect()
    };
    assert_eq!(repeat(&mut group, false), []);
    assert_eq!(repeat(&mut group, true).last(), Some(&RejectionCode::TooFrequent));
    assert_eq!(refusals(&mut group, entry([by(BOB, 0, batch.clone())])), []);
    group.clock += 10_000_000;
    assert_eq!(refusals(&mut group, entry([by(EVE, 0, batch)])), []);
}

#[test]
fn one_entry_cannot_hold_any_number_of_expensive_batches() {
    let (mut group, batch) = expensive_batch();
    let refused = refusals(&mut group, entry(vec![by(EVE, 0, batch); 30]));
    assert_eq!(refused.last(), Some(&RejectionCode::TooFrequent));
}

#[test]
fn an_account_that_has_had_its_share_of_an_entry_leaves_the_rest_to_others() {
    let (mut group, batch) = expensive_batch();
    let opened = group.propose(command::What::OpenSession(OpenSession { node: 1, boot: 1 }));
    let Some(outcome::What::SessionOpened(opened)) = opened.what else { panic!("no session") };
    let mut are_busy = |sent: &[(u64, u64)]| -> Vec<bool> {
        let proposals = sent.iter().map(|&(account, number)| Proposal {
            session: opened.session,
            number,
            ..by(account, 0, batch.clone())
        });
        let outcomes = group.entry(Batch { contended: true, ..entry(proposals) });
        outcomes.iter().map(|one| one.what == Some(outcome::What::Busy(true))).collect()
    };
    assert_eq!(are_busy(&[(EVE, 1), (EVE, 2), (BOB, 3)]), [false, true, false]);
    assert_eq!(are_busy(&[(EVE, 2), (EVE, 4)]), [true, false], "a late duplicate has no effect");
}

#[test]
fn a_paused_account_gets_no_large_stored_result() {
    let (mut group, batch) = expensive_batch();
    let mut keyed = by(EVE, 0, batch.clone());
    let [key, request, step] = [1, 2, 3].map(|byte| vec![byte; 32].into());
    keyed.command.as_mut().unwrap().idempotency = Some(Idempotency { key, request, step });
    assert_eq!(refusals(&mut group, entry([keyed.clone()])), []);
    assert!(!refusals(&mut group, entry(vec![by(EVE, 0, batch); 30])).is_empty());
    assert_eq!(refusals(&mut group, entry([keyed.clone()])), [RejectionCode::TooFrequent]);
    group.clock += 60_000_000;
    let replay = group.batch(vec![keyed]).remove(0).what;
    assert!(matches!(replay, Some(outcome::What::Done(done)) if done.replayed));
}

#[test]
fn a_paused_account_commits_only_cheap_files() {
    let (mut group, batch) = expensive_batch();
    let deep = "/e".repeat(200);
    for depth in 1..=200 {
        group.mkdir(&deep[..2 * depth]).unwrap();
    }
    assert!(!refusals(&mut group, entry(vec![by(EVE, 0, batch); 30])).is_empty());
    let mut put = |account: u64, folder: &str| {
        let empty = new_content::From::Inlined(bytes::Bytes::new());
        let put = put_of(&format!("{folder}/file"), group.id(), group.id(), 0, empty);
        let put = by(account, 0, tree(tree_command::What::PutFile(put)));
        refusals(&mut group, Batch { contended: true, ..entry([put]) })
    };
    assert_eq!(put(EVE, "/d"), []);
    assert_eq!(put(EVE, &deep), [RejectionCode::TooFrequent]);
    assert_eq!(put(BOB, &deep), []);
    group.check();
}

#[test]
fn deleting_deep_locks_is_charged_even_if_it_is_rolled_back() {
    let mut group = Group::datasource();
    let deep = "/e".repeat(250);
    for depth in 1..=250 {
        group.mkdir(&deep[..2 * depth]).unwrap();
    }
    for number in 1..=600 {
        let set = SetLock {
            path: path(&format!("{deep}/{number}")),
            token: id(number),
            lifetime_seconds: 600,
            kind: LockKind::Webdav.into(),
            entry: group.id(),
            version: group.id(),
            ..SetLock::default()
        };
        let lock = by(EVE, 0, tree(tree_command::What::SetLock(set)));
        assert_eq!(refusals(&mut group, entry([lock])), []);
    }
    let rename = rename_of("/e", "/f");
    // The second step fails, so the locks stay.
    let steps = vec![BatchStep { what: Some(batch_step::What::MoveEntry(rename)) }; 2];
    let mut batch = by(EVE, 0, tree(tree_command::What::Batch(TreeBatch { steps })));
    batch.command.as_mut().unwrap().lock_tokens = (1..=600).map(id).collect();
    assert_eq!(refusals(&mut group, entry([batch.clone()])), [RejectionCode::NotFound]);
    assert_eq!(refusals(&mut group, entry([batch])), [RejectionCode::TooFrequent]);
}

#[test]
fn checking_the_same_locks_again_and_again_is_charged() {
    let mut group = Group::datasource();
    for folder in ["/d", "/d/e"] {
        group.mkdir(folder).unwrap();
    }
    for number in 1..=60 {
        let set = SetLock {
            path: path("/d"),
            token: id(number),
            lifetime_seconds: 600,
            kind: LockKind::Webdav.into(),
            shared: true,
            ..SetLock::default()
        };
        let lock = by(EVE, 0, tree(tree_command::What::SetLock(set)));
        assert_eq!(refusals(&mut group, entry([lock])), []);
    }
    let (namespace, json) = ("note".to_owned(), "1".to_owned());
    let note = SetMeta { path: path("/d/e"), namespace, json, ..SetMeta::default() };
    let steps = vec![BatchStep { what: Some(batch_step::What::SetMeta(note)) }; 10_000];
    let batch = by(EVE, 0, tree(tree_command::What::Batch(TreeBatch { steps })));
    assert_eq!(refusals(&mut group, entry([batch])), [RejectionCode::TooManyEntries]);
}

#[test]
fn an_account_leaves_locks_for_others_and_a_cut_list_says_so() {
    let mut group = Group::datasource();
    let lock = |group: &mut Group, account: u64, number: u64| {
        let set = SetLock {
            path: path(&format!("/{number}")),
            token: id(number),
            lifetime_seconds: 60,
            kind: LockKind::Webdav.into(),
            owner_xml: "x".repeat(1_200),
            entry: group.id(),
            version: group.id(),
            ..SetLock::default()
        };
        by(account, number, tree(tree_command::What::SetLock(set)))
    };
    let flood = entry((1..=7_501).map(|number| lock(&mut group, EVE, number)));
    assert_eq!(refusals(&mut group, flood), [RejectionCode::LimitReached]);
    let other = entry([lock(&mut group, BOB, 9_000)]);
    assert_eq!(refusals(&mut group, other), []);
    let all = group.query(query::What::Locks(LocksQuery {
        path: path("/"),
        below: true,
        members_only: false,
    }));
    assert!(matches!(all, answer::What::Locks(page) if page.truncated));
    group.check();
}

#[test]
fn an_account_leaves_resumable_uploads_for_others() {
    let mut group = Group::datasource();
    let open = |account: u64, user: u64, progress: &'static str| {
        let progress = progress.into();
        let open = OpenUpload { begun: 1, lease_seconds: 60, progress, ..OpenUpload::default() };
        by(account, user, content(content_command::What::OpenUpload(open)))
    };
    let resumable = entry((0..=128).map(|user| open(EVE, user, "p")));
    assert_eq!(refusals(&mut group, resumable), [RejectionCode::LimitReached]);
    assert_eq!(refusals(&mut group, entry(vec![open(EVE, 0, ""); 4_096])), []);
    assert_eq!(refusals(&mut group, entry([open(BOB, 500, "p")])), []);
}

#[test]
fn the_oldest_of_too_many_ended_jobs_are_deleted_early() {
    let mut group = Group::system();
    let command = |what| command::What::Job(JobCommand { what: Some(what) });
    let ended = (1..=20_005).flat_map(|number| {
        let job = JobRecord { id: id(number), name: "copy".to_owned(), ..JobRecord::default() };
        let create = job_command::What::Create(CreateJob { job: Some(job) });
        [create, job_command::What::Cancel(CancelJob { job: id(number) })]
    });
    assert_eq!(refusals(&mut group, entry(ended.map(|what| by(EVE, 0, command(what))))), []);
    let prune = PruneJobs { retention_seconds: 3_600, limit: 100 };
    assert_eq!(group.run(command(job_command::What::Prune(prune))).unwrap().count, 5);
    assert_eq!(group.view().oldest_jobs(&JobFilter::default()).unwrap()[0].id, id(6));
}

#[test]
fn an_ended_job_keeps_only_small_parameters_and_is_repeated_once() {
    let mut group = Group::system();
    let mut run = |what| group.run(command::What::Job(JobCommand { what: Some(what) })).ok();
    let create = |number, bytes, repeats| {
        let (name, parameters_json) = ("copy".to_owned(), "x".repeat(bytes));
        let job =
            JobRecord { id: id(number), name, parameters_json, repeats, ..JobRecord::default() };
        job_command::What::Create(CreateJob { job: Some(job) })
    };
    for (number, bytes) in [(1, 8 << 10), (2, (8 << 10) + 1)] {
        run(create(number, bytes, bytes::Bytes::new())).unwrap();
        run(job_command::What::Cancel(CancelJob { job: id(number) })).unwrap();
    }
    assert!(run(create(3, 1, id(2))).is_none(), "its parameters are gone");
    assert!(run(create(4, 1, id(1))).is_some());
    assert!(run(create(5, 1, id(1))).is_none(), "it was repeated already");
}

#[test]
fn a_long_log_of_a_job_keeps_its_ends() {
    let mut group = Group::system();
    let mut run = |what| group.run(command::What::Job(JobCommand { what: Some(what) })).unwrap();
    let job = JobRecord { id: id(1), name: "copy".to_owned(), ..JobRecord::default() };
    run(job_command::What::Create(CreateJob { job: Some(job) }));
    for node in 1..=20 {
        run(job_command::What::Claim(ClaimJob { job: id(1), node, lease_seconds: 30 }));
        let (job, state) = (id(1), JobState::Queued.into());
        let release = ReportJob { job, node, lease_number: node, state, ..ReportJob::default() };
        run(job_command::What::Report(release));
    }
    let log = run(job_command::What::Cancel(CancelJob { job: id(1) })).job.unwrap().log;
    let nodes: Vec<u64> = log.iter().map(|event| event.node).collect();
    assert_eq!(nodes, [0, 1, 1, 2, 2, 3, 3, 4, 17, 18, 18, 19, 19, 20, 20, 0]);
}

fn batch_of(steps: impl Iterator<Item = batch_step::What>) -> Batch {
    let steps = steps.map(|what| BatchStep { what: Some(what) }).collect();
    entry([by(EVE, 0, tree(tree_command::What::Batch(TreeBatch { steps })))])
}

fn move_step(from: &str, to: &str) -> batch_step::What {
    batch_step::What::MoveEntry(rename_of(from, to))
}

#[test]
fn reading_scattered_rows_costs_more_than_reading_the_same_ones() {
    let (mut group, chain) = (Group::datasource(), "/a".repeat(20));
    for top in 0..200 {
        for depth in 0..=20 {
            group.mkdir(&format!("/{top}{}", &chain[..2 * depth])).unwrap();
        }
    }
    for (tops, refused) in [(1, vec![]), (200, vec![RejectionCode::TooManyEntries])] {
        let paths = (0..8_000).map(|step| format!("/{}{chain}", step % tops));
        assert_eq!(refusals(&mut group, batch_of(paths.map(|at| move_step(&at, &at)))), refused);
        group.clock += 60_000_000;
    }
}

#[test]
fn full_batches_of_ordinary_changes_stay_within_the_limits() {
    let mut group = Group::datasource();
    for folder in ["/d", "/e"] {
        group.mkdir(folder).unwrap();
    }
    for kind in ["create", "overwrite", "move", "delete"] {
        let batch = batch_of((0..10_000).map(|number| {
            let (first, second) = (format!("/d/{number}"), format!("/e/{number}"));
            let bytes = new_content::From::Inlined(kind[..1].into());
            match kind {
                "move" => move_step(&first, &second),
                "delete" => batch_step::What::DeleteEntry(delete_of(&second)),
                _ => batch_step::What::PutFile(put_of(&first, group.id(), group.id(), 1, bytes)),
            }
        }));
        assert_eq!(refusals(&mut group, batch), [], "{kind}");
        group.clock += 60_000_000;
    }
}

#[test]
fn a_paused_account_can_still_sign_in_and_replace_its_credentials() {
    use identity_command::What;
    let (mut group, user) = (super::system::made(), bytes::Bytes::from(vec![1; 16]));
    let admin = group.view().user(user.as_ref().try_into().unwrap()).unwrap().unwrap();
    let mut send = |what| {
        let what = command::What::Identity(IdentityCommand { what: Some(what) });
        refusals(&mut group, Batch { contended: true, ..entry([by(EVE, 0, what)]) })
    };
    for number in 0..100 {
        let token = Some(TokenRecord {
            id: id(number.into()),
            user: user.clone(),
            user_revision: admin.revision,
            hash: vec![number; 32].into(),
            kind: TokenKind::Personal.into(),
            label: "x".repeat(4_000),
            ..TokenRecord::default()
        });
        assert_eq!(send(What::PutToken(PutToken { token, lifetime_seconds: 0 })), []);
    }
    let end = EndSessions { user: user.clone(), ..EndSessions::default() };
    let costly =
        What::SignIn(SignInCommand { what: Some(sign_in_command::What::EndSessions(end)) });
    assert!((0..10_000).any(|_| send(costly.clone()) == [RejectionCode::TooFrequent]));
    let token = Some(TokenRecord {
        id: id(200),
        user: user.clone(),
        user_revision: admin.revision,
        hash: vec![200; 32].into(),
        kind: TokenKind::Session.into(),
        ..TokenRecord::default()
    });
    assert_eq!(send(What::PutToken(PutToken { token, lifetime_seconds: 60 })), []);
    let password =
        SetPassword { user: user.clone(), password_phc: "new".to_owned(), ..Default::default() };
    assert_eq!(send(What::SetPassword(password)), []);
    assert_eq!(send(What::DeleteToken(DeleteToken { user, ..DeleteToken::default() })), []);
}

#[test]
fn mails_that_keep_failing_do_not_block_a_password_reset() {
    let (mut group, user) = (super::system::made(), bytes::Bytes::from(vec![1; 16]));
    let admin = group.view().user(user.as_ref().try_into().unwrap()).unwrap().unwrap();
    let mut queue = |numbers: std::ops::Range<u64>, attempts: u32| {
        let token = Some(TokenRecord {
            id: id(numbers.start),
            user: user.clone(),
            user_revision: admin.revision,
            hash: id(numbers.start).repeat(2).into(),
            kind: TokenKind::Reset.into(),
            ..TokenRecord::default()
        });
        let mail = |number| MailRecord { id: id(number), attempts, ..MailRecord::default() };
        let what = Some(sign_in_command::What::QueueMails(QueueMails {
            mails: numbers.map(mail).collect(),
            ticket: Some(IssuedToken { token, lifetime_seconds: 600 }),
            ..QueueMails::default()
        }));
        let what = Some(identity_command::What::SignIn(SignInCommand { what }));
        group.run(command::What::Identity(IdentityCommand { what })).is_ok()
    };
    assert!(queue(1..4_001, 9));
    assert!(queue(5_000..5_001, 0));
    assert!(!queue(6_000..6_001, 0), "a mail that has not failed yet keeps its place");
}
