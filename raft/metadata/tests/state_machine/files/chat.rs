//! Tests the pages and limits of messages and inboxes, and their clean-up.

use prost::Message;
use skep_metadata::keys::{KeyKind, MessageKey, ReadMarkKey, Room, StateKey};
use skep_metadata::wire::meta::v1::people_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, Command, DeleteMessage, Done, FileRead, FileReads, InboxQuery, MessagesQuery,
    PeopleAnswer, PeopleCommand, PeopleQuery, PostMessage, Proposal, PutActivities, PutWatch,
    ReadRoom, Rejection, RejectionCode, RoomId, WatchRecord, answer, command, outcome,
    people_query, query,
};
use skep_placement::ids::{EntryId, RecordId, Stamp};

use crate::group::{Group, code, id};

const CELL: Room = Room::Cell(RecordId([0; 16]));
const ROOT: Room = Room::Entry(EntryId::ROOT);

fn run(group: &mut Group, user: u64, what: What) -> Result<Done, Rejection> {
    let command = Some(Command {
        actor: Some(Actor { user: id(user), login: format!("user{user}") }),
        what: Some(command::What::People(PeopleCommand { what: Some(what) })),
        ..Command::default()
    });
    match group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0).what.unwrap() {
        outcome::What::Done(done) => Ok(done),
        outcome::What::Rejection(rejection) => Err(rejection),
        other => panic!("{other:?}"),
    }
}

fn ask(group: &Group, what: people_query::What) -> PeopleAnswer {
    match group.query(query::What::People(PeopleQuery { what: Some(what) })) {
        answer::What::People(answer) => answer,
        other => panic!("{other:?}"),
    }
}

fn post(room: Room, number: u64) -> What {
    let (room, text) = (Some(room.into()), number.to_string());
    What::PostMessage(PostMessage { room, id: id(number), text, ..PostMessage::default() })
}

fn read(room: Room, until: u64) -> What {
    What::ReadRoom(ReadRoom { room: Some(room.into()), until })
}

fn watch_root(group: &mut Group, user: u64) {
    run(group, user, What::PutWatch(PutWatch { entry: id(0), watched: true, reads: false }))
        .unwrap();
}

fn inbox(group: &Group, user: u64) -> PeopleAnswer {
    ask(group, people_query::What::Inbox(InboxQuery { user: id(user), ..InboxQuery::default() }))
}

#[test]
fn the_key_of_a_message_is_frozen() {
    let key = MessageKey { room: CELL, stamp: Stamp(7) };
    assert_eq!(key.to_bytes(), [[50, 1].as_slice(), &[0; 23], &[7]].concat());
    assert_eq!(MessageKey::from_bytes(&key.to_bytes()).unwrap(), key);
}

#[test]
fn pages_in_both_directions_hold_each_message_of_their_room_once() {
    let group = &mut Group::datasource();
    run(group, 1, post(ROOT, 999)).unwrap();
    for number in 1..=150 {
        run(group, number, post(CELL, number)).unwrap();
    }
    let room: Option<RoomId> = Some(CELL.into());
    let delete = DeleteMessage { room: room.clone(), id: id(1), anybodys: false };
    run(group, 1, What::DeleteMessage(delete)).unwrap();
    let page = |after, before| {
        let query =
            MessagesQuery { room: room.clone(), after, before, reader: id(1), periods: None };
        ask(group, people_query::What::Messages(query))
    };
    let ids = |first: PeopleAnswer, second: PeopleAnswer| {
        assert!(first.more && !second.more, "there are two pages");
        first.messages.into_iter().chain(second.messages).map(|message| message.id)
    };
    let (oldest, newest) = (page(Some(0), 0), page(None, u64::MAX));
    let later = page(Some(oldest.messages[99].stamp), 0);
    let earlier = page(None, newest.messages[99].stamp);
    assert!(ids(oldest, later).eq((2..=150).chain([1]).map(id)), "the tombstone comes last");
    assert!(ids(newest, earlier).eq((2..=150).rev().map(id)));
    group.check();
}

#[test]
fn a_user_posts_ten_messages_per_second() {
    let group = &mut Group::datasource();
    (1..=10).for_each(|number| drop(run(group, 1, post(CELL, number)).unwrap()));
    assert_eq!(code(run(group, 1, post(CELL, 11))), RejectionCode::TooFrequent);
    assert!(run(group, 1, post(CELL, 10)).unwrap().replayed);
    run(group, 2, post(CELL, 12)).unwrap();
    group.clock += 1_000_000;
    run(group, 1, post(CELL, 11)).unwrap();
}

#[test]
fn each_change_notifies_once_and_an_inbox_keeps_the_newest() {
    let group = &mut Group::datasource();
    let is_due = |group: &Group| ask(group, people_query::What::ActivitiesDue(true)).more;
    group.mkdir("before").unwrap();
    assert!(!is_due(group), "there is no work while nobody watches");
    watch_root(group, 1);
    for number in 0..1_100 {
        if number == 1_090 {
            watch_root(group, 2);
        }
        group.mkdir(&format!("folder{number}")).unwrap();
    }
    for was_due in [true, true, false] {
        assert_eq!(is_due(group), was_due);
        run(group, 9, What::PutActivities(PutActivities {})).unwrap();
    }
    let notices = inbox(group, 1).notices;
    assert!(notices.iter().map(|notice| notice.number).eq((101..=1_100).rev()));
    assert_eq!(inbox(group, 2).notices.len(), 10);
    group.check();
}

#[test]
fn deleting_rooms_and_participants_leaves_no_rows() {
    let group = &mut Group::datasource();
    (1..=2).for_each(|user| watch_root(group, user));
    run(group, 2, post(ROOT, 1)).unwrap();
    assert_eq!((inbox(group, 1).notices.len(), inbox(group, 2).notices.len()), (1, 0));
    run(group, 2, read(ROOT, u64::MAX)).unwrap();
    let forget = |user| What::ForgetParticipant(id(user));
    for step in [forget(1), What::DeleteRoom(ROOT.into()), forget(2)] {
        assert!(run(group, 9, step).unwrap().cursor.is_empty());
        group.check();
    }
    let kinds = KeyKind::Room.number()..=KeyKind::Participant.number();
    assert!(!group.rows().iter().any(|(_, key, _)| kinds.contains(&key[0])));
}

#[test]
fn the_formats_of_read_marks_and_watches_are_frozen() {
    let key = ReadMarkKey { room: CELL, user: RecordId([7; 16]) };
    assert_eq!(key.to_bytes(), [[135, 1].as_slice(), &[0; 16], &[7; 16]].concat());
    let from_bare_stamp = WatchRecord::decode(7_u64.encode_to_vec().as_slice()).unwrap();
    assert_eq!(from_bare_stamp, WatchRecord { since: 7, ignores_changes: false, reads: false });
}

#[test]
fn a_read_mark_rests_on_a_message_and_only_moves_forward() {
    let group = &mut Group::datasource();
    run(group, 2, post(ROOT, 1)).unwrap();
    let [first, second] = [2, 3].map(|number| run(group, 2, post(CELL, number)).unwrap().number);
    for (until, mark) in [(first - 1, 0), (first, first), (u64::MAX, second), (first, second)] {
        run(group, 1, read(CELL, until)).unwrap();
        let marks = [1, 2].map(|user| {
            let (room, reader) = (Some(CELL.into()), id(user));
            let query = MessagesQuery { room, reader, ..MessagesQuery::default() };
            ask(group, people_query::What::Messages(query)).read_until
        });
        assert_eq!(marks, [mark, 0]);
    }
    group.check();
}

#[test]
fn reads_and_changes_notify_only_those_who_watch_for_them() {
    let group = &mut Group::datasource();
    watch_root(group, 1);
    run(group, 2, What::PutWatch(PutWatch { entry: id(0), watched: false, reads: true })).unwrap();
    let entry = group.mkdir("folder").unwrap().entry.unwrap().entry;
    run(group, 9, What::PutActivities(PutActivities {})).unwrap();
    run(group, 9, post(ROOT, 1)).unwrap();
    let by = |user| FileRead { entry: entry.clone(), reader: id(user) };
    let reads = FileReads { reads: vec![by(2), by(3)] };
    assert_eq!(ask(group, people_query::What::WatchedReads(reads.clone())).reads, [by(3)]);
    assert_eq!(run(group, 9, What::PutReads(reads)).unwrap().count, 2);
    assert_eq!((inbox(group, 1).notices.len(), inbox(group, 2).notices.len()), (2, 1));
    group.check();
}
