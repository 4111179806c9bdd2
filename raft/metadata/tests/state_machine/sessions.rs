//! Tests exactly-once semantics: the rules of the `sessions` model, against the real code.

use super::group::{Group, delete_of, id, path, tree};
use proptest::collection::vec;
use proptest::prelude::{any, prop_assert_eq, proptest};
use skep_metadata::apply::{ApplyError, apply_batch};
use skep_metadata::keys::{AnswerKey, AnswerPageKey, StateKey};
use skep_metadata::level::Level;
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::store::{Changes, MemoryStore, StateStore};
use skep_metadata::wire::meta::v1::outcome::What;
use skep_metadata::wire::meta::v1::{
    Batch, BatchStep, CloseSessions, Command, CreateFolder, OpenSession, Outcome, Proposal,
    RejectionCode, TreeBatch, TreeCommand, batch_step, command, query, tree_command,
};
use skep_placement::ids::DatasourceId;

const WINDOW: u64 = 4_096;

fn open(group: &mut Group) -> u64 {
    match group.propose(command::What::OpenSession(OpenSession { node: 1, boot: 1 })).what {
        Some(What::SessionOpened(opened)) => opened.session,
        other => panic!("{other:?}"),
    }
}

/// Builds a command that can succeed only once.
fn make(session: u64, number: u64, lowest_unanswered: u64) -> Proposal {
    let folder = CreateFolder {
        path: path(&format!("/f{number}")),
        entry: id(10_000 + number),
        ..CreateFolder::default()
    };
    let command = Command {
        what: Some(tree(tree_command::What::CreateFolder(folder))),
        ..Command::default()
    };
    Proposal { session, number, lowest_unanswered, command: Some(command) }
}

fn send(group: &mut Group, session: u64, number: u64, lowest: u64) -> Outcome {
    group.batch(vec![make(session, number, lowest)]).remove(0)
}

fn is_done(outcome: &Outcome) -> bool {
    matches!(outcome.what, Some(What::Done(_)))
}

fn folders(group: &Group) -> u64 {
    match group.query(query::What::Totals(Default::default())) {
        skep_metadata::wire::meta::v1::answer::What::Totals(totals) => totals.entries,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_retry_gets_the_first_answer_and_has_no_effect() {
    let mut group = Group::datasource();
    let session = open(&mut group);
    let first = send(&mut group, session, 1, 1);
    assert!(is_done(&first), "{first:?}");
    assert_eq!(send(&mut group, session, 1, 1), first);
    // The same holds for duplicates within one log entry.
    let both = group.batch(vec![make(session, 2, 1), make(session, 2, 1)]);
    assert_eq!(both[0], both[1]);
    assert_eq!(folders(&group), 2);
}

#[test]
fn a_retry_of_a_rejected_command_gets_the_same_rejection() {
    let mut group = Group::datasource();
    let session = open(&mut group);
    group.mkdir("/f1").unwrap();
    let refused = send(&mut group, session, 1, 1);
    assert!(matches!(&refused.what, Some(What::Rejection(rejection))
            if rejection.code == i32::from(RejectionCode::AlreadyExists)));
    let delete = delete_of("/f1");
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    assert_eq!(
        send(&mut group, session, 1, 1),
        refused,
        "the retry is not carried out although it could be now"
    );
}

#[test]
fn an_unknown_session_is_expired_and_not_opened() {
    let mut group = Group::datasource();
    for _ in 0..2 {
        assert_eq!(send(&mut group, 77, 1, 1).what, Some(What::SessionExpired(true)));
    }
    assert_eq!(folders(&group), 0);
}

#[test]
fn numbers_beyond_the_window_are_busy_without_effect() {
    let mut group = Group::datasource();
    let session = open(&mut group);
    assert_eq!(send(&mut group, session, 1 + WINDOW, 1).what, Some(What::Busy(true)));
    assert_eq!(folders(&group), 0);
    assert!(
        is_done(&send(&mut group, session, WINDOW, 1)),
        "the last number in the window is accepted"
    );
    assert!(
        is_done(&send(&mut group, session, 1 + WINDOW, 2)),
        "the window moves with the lowest unanswered number"
    );
    assert_eq!(folders(&group), 2);
}

#[test]
fn a_late_copy_of_a_given_up_number_is_refused() {
    let mut group = Group::datasource();
    let session = open(&mut group);
    // The client abandoned number 1 before it arrived.
    assert!(is_done(&send(&mut group, session, 2, 2)));
    assert_eq!(send(&mut group, session, 1, 1).what, Some(What::GivenUp(true)));
    assert_eq!(folders(&group), 1);
    // A command is not applied again after its outcome has been discarded.
    assert!(is_done(&send(&mut group, session, 3, 3)));
    assert_eq!(send(&mut group, session, 2, 1).what, Some(What::GivenUp(true)));
    assert_eq!(folders(&group), 2);
}

#[test]
fn the_highest_numbers_are_answered_like_others() {
    let mut group = Group::datasource();
    let session = open(&mut group);
    for lowest in [u64::MAX - 1, u64::MAX] {
        let past = send(&mut group, session, 1, lowest);
        assert_eq!(past.what, Some(What::GivenUp(true)), "from {lowest} on");
    }
    assert_eq!(folders(&group), 0);
}

#[test]
fn acknowledged_outcomes_are_discarded() {
    let rows = |lowest: fn(u64) -> u64| {
        let mut group = Group::datasource();
        let session = open(&mut group);
        (1..10).for_each(|number| {
            assert!(is_done(&send(&mut group, session, number, lowest(number))));
        });
        group.rows().len()
    };
    assert_eq!(
        rows(|_all_needed| 1) - rows(|number| number),
        8,
        "of nine answers the last one is kept"
    );
}

#[test]
fn answers_are_part_of_a_snapshot() {
    let mut group = Group::datasource();
    let session = open(&mut group);
    let first = send(&mut group, session, 1, 1);
    let restored = MemoryStore::new();
    let mut changes = Changes::new();
    group
        .rows()
        .into_iter()
        .for_each(|(family, key, value)| changes.put(family, key.into(), value.into()));
    restored.commit(changes).unwrap();
    let mut restored = Group::on(Box::new(restored), GroupKind::Datasource(DatasourceId(1)));
    restored.index = group.index;
    assert_eq!(send(&mut restored, session, 1, 1), first);
    assert_eq!(folders(&restored), 1);
}

#[test]
fn unused_sessions_are_closed_with_their_answers() {
    let mut group = Group::datasource();
    let (idle, busy) = (open(&mut group), open(&mut group));
    send(&mut group, idle, 1, 1);
    let hour = 3_600;
    group.clock += hour * 1_000_000;
    send(&mut group, busy, 2, 1);
    let close = |group: &mut Group| {
        group
            .run(command::What::CloseSessions(CloseSessions { unused_seconds: hour }))
            .unwrap()
            .count
    };
    group.clock += 1_000_000;
    assert_eq!(close(&mut group), 1);
    assert_eq!(close(&mut group), 0);
    assert_eq!(
        send(&mut group, idle, 1, 1).what,
        Some(What::SessionExpired(true)),
        "the command was applied, but its outcome was discarded with the session"
    );
    assert!(is_done(&send(&mut group, busy, 2, 1)));
    let kept = group.rows().into_iter().filter(|(_, key, _)| key[0] == 9).count();
    assert_eq!(kept, 1, "the answers of the closed session are gone");
}

#[test]
fn stamps_grow_whatever_the_clock_does() {
    let mut group = Group::datasource();
    let stamps: Vec<u64> = [5_000_000, 4_000_000, 0, u64::MAX, 7]
        .into_iter()
        .map(|clock| {
            group.clock = clock;
            group.propose(command::What::OpenSession(OpenSession { node: 1, boot: 1 })).stamp
        })
        .collect();
    assert_eq!(stamps[..3], [5_000_000, 5_000_001, 5_000_002]);
    assert!(stamps.is_sorted_by(|a, b| a < b), "{stamps:?}");
}

#[test]
fn an_entry_is_applied_once() {
    let mut group = Group::datasource();
    open(&mut group);
    let snapshot = group.store.snapshot();
    let again =
        apply_batch(&*snapshot, group.kind, ApplyPosition { index: 1, term: 1 }, &Batch::default());
    assert_eq!(again.unwrap_err(), ApplyError::AlreadyApplied { index: 1, applied: 1 });
}

#[test]
fn an_empty_proposal_is_invalid() {
    let mut group = Group::datasource();
    let outcome = group.batch(vec![Proposal::default()]).remove(0);
    assert!(matches!(outcome.what, Some(What::Rejection(rejection))
            if rejection.code == i32::from(RejectionCode::Invalid)));
}

/// Counts the rows that hold outcomes: those of single ones, and the pages.
fn answer_rows(group: &Group) -> [usize; 2] {
    let rows = group.rows();
    [AnswerKey::NUMBER, AnswerPageKey::NUMBER]
        .map(|kind| rows.iter().filter(|(_, key, _)| key[0] == kind).count())
}

#[test]
fn the_commands_of_an_entry_share_pages_until_their_outcomes_are_acknowledged() {
    let mut group = Group::datasource_at(Level::FOUR);
    let session = open(&mut group);
    let entry = || (1..=40).map(|number| make(session, number, 1)).collect::<Vec<_>>();
    let first = group.batch(entry());
    assert_eq!(answer_rows(&group), [0, 3]);
    assert_eq!(group.batch(entry()), first);
    send(&mut group, session, 41, 41);
    assert_eq!((answer_rows(&group), folders(&group)), ([0, 1], 41));
}

#[test]
fn outcomes_from_before_the_rise_are_kept_and_later_discarded() {
    let mut group = Group::datasource_at(Level::THREE);
    let session = open(&mut group);
    let first = send(&mut group, session, 20, 1);
    group.rise_to(Level::FOUR);
    assert_eq!(send(&mut group, session, 20, 1), first);
    assert_eq!(answer_rows(&group), [1, 1]);
    send(&mut group, session, 40, 21);
    assert_eq!(answer_rows(&group), [0, 1]);
}

#[test]
fn a_long_outcome_gets_a_row_of_its_own() {
    let mut group = Group::datasource_at(Level::FOUR);
    let session = open(&mut group);
    let step = |number| match make(0, number, 0).command.unwrap().what {
        Some(command::What::Tree(TreeCommand {
            what: Some(tree_command::What::CreateFolder(folder)),
        })) => BatchStep { what: Some(batch_step::What::CreateFolder(folder)) },
        other => panic!("{other:?}"),
    };
    let steps = TreeBatch { steps: (100..130).map(step).collect() };
    let what = Some(tree(tree_command::What::Batch(steps)));
    let long =
        Proposal { command: Some(Command { what, ..Command::default() }), ..make(session, 1, 1) };
    let first = group.batch(vec![long.clone()]);
    assert!(is_done(&first[0]), "{first:?}");
    assert_eq!(answer_rows(&group), [1, 1]);
    assert_eq!(group.batch(vec![long]), first);
    send(&mut group, session, 2, 2);
    assert_eq!(answer_rows(&group), [0, 1]);
}

#[test]
fn a_closed_session_leaves_no_page() {
    let mut group = Group::datasource_at(Level::FOUR);
    let session = open(&mut group);
    send(&mut group, session, 1, 1);
    group.clock += 2_000_000;
    group.run(command::What::CloseSessions(CloseSessions { unused_seconds: 1 })).unwrap();
    assert_eq!(answer_rows(&group), [0, 0]);
}

proptest! {
    /// Numbers come twice, late and out of order, and the level rises in between.
    #[test]
    fn pages_answer_like_single_rows(
        entries in vec(vec((0..40_u64, any::<bool>()), 1..6), 1..20),
        rise in 0..20_usize,
    ) {
        let [single, paged] = [Level::THREE, Level::FOUR].map(|level| {
            let mut group = Group::datasource_at(Level::THREE);
            let session = open(&mut group);
            let mut lowest = 5;
            let mut seen = Vec::new();
            for (index, entry) in entries.iter().enumerate() {
                if index == rise {
                    group.rise_to(level);
                }
                let proposals = entry.iter().map(|(offset, acknowledges)| {
                    lowest += u64::from(*acknowledges) * (offset % 7);
                    make(session, lowest + offset - 4, lowest)
                });
                let outcomes = group.batch(proposals.collect());
                seen.extend(outcomes.iter().map(|it| (it.stamp, it.index, is_done(it))));
            }
            (seen, folders(&group))
        });
        prop_assert_eq!(single, paged);
    }
}
