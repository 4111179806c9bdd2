//! Tests the pages and limits of messages and inboxes, and their clean-up.

use skep_metadata::keys::{KeyKind, MessageKey, Room, StateKey};
use skep_metadata::wire::meta::v1::people_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, Command, DeleteMessage, Done, InboxQuery, MessagesQuery, PeopleAnswer, PeopleCommand,
    PeopleQuery, PostMessage, Proposal, PutActivities, PutWatch, Rejection, RejectionCode, RoomId,
    answer, command, outcome, people_query, query,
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

fn watch_root(group: &mut Group, user: u64) {
    run(group, user, What::PutWatch(PutWatch { entry: id(0), watched: true })).unwrap();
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
        let query = MessagesQuery { room: room.clone(), after, before };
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
    let forget = |user| What::ForgetParticipant(id(user));
    for step in [forget(1), What::DeleteRoom(ROOT.into()), forget(2)] {
        assert!(run(group, 9, step).unwrap().cursor.is_empty());
        group.check();
    }
    let kinds = KeyKind::Room.number()..=KeyKind::Participant.number();
    assert!(!group.rows().iter().any(|(_, key, _)| kinds.contains(&key[0])));
}
