//! Counts the rows that the most frequent commands read and write, so that none is added unnoticed.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Bound;
use std::sync::Mutex;

use bytes::Bytes;
use skep_metadata::apply::apply_batch;
use skep_metadata::keys::{AnswerPageKey, KeyKind, LineageKey, StateKey};
use skep_metadata::level::Level;
use skep_metadata::state::ApplyPosition;
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};
use skep_metadata::wire::meta::v1::{
    Actor, Batch, Command, ContentQuery, ListQuery, OpenSession, Origin, Proposal, Query, Saver,
    SetMeta, StatQuery, answer, command, new_content, outcome, query, tree_command,
};

use super::group::{Group, delete_of, entry_id, id, path, put_of, rename_of, tree};

const EXPECTED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/state_machine/row_counts.txt");

/// A state that notes the rows that are looked up, and the kind at which each scan starts.
struct WatchedState {
    state: Box<dyn ReadState>,
    looked_up: Mutex<BTreeSet<Vec<u8>>>,
    scans: Mutex<Vec<u8>>,
}

impl ReadState for WatchedState {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.looked_up.lock().unwrap().insert(key.to_vec());
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        let (Bound::Included(key) | Bound::Excluded(key)) = start else { panic!("a full scan") };
        self.scans.lock().unwrap().push(key[0]);
        self.state.scan(family, start, end, direction)
    }
}

/// Returns the number of rows, and their kinds.
fn listed(kinds: impl Iterator<Item = u8>) -> String {
    use KeyKind as K;
    let known = [
        [K::AppliedIndex, K::Stamp, K::Totals, K::Counter, K::RightsIndex, K::Session, K::Answer],
        [K::Format, K::HistoryHorizon, K::Limits, K::Audit, K::Current, K::History, K::Gone],
        [K::ById, K::Sums, K::EntryMeta, K::Change, K::Lock, K::LockBelow, K::Reap],
        [K::Version, K::VersionById, K::Content, K::Inline, K::Recycled, K::FolderName, K::Pin],
        [K::RootWithin, K::PruneDue, K::TimeGaps, K::Pause, K::AuditPause, K::Room, K::Signal],
    ];
    let name = |number: u8| {
        if number == AnswerPageKey::NUMBER {
            return "AnswerPage".to_owned();
        }
        if number == LineageKey::NUMBER {
            return "Lineage".to_owned();
        }
        let kind = known.as_flattened().iter().find(|kind| kind.number() == number);
        kind.map_or_else(|| number.to_string(), |kind| format!("{kind:?}"))
    };
    let names: Vec<String> = kinds.map(name).collect();
    format!("{} {}", names.len(), names.join(" ")).trim_end().to_owned()
}

/// Applies a user's command as an entry of its own, and describes what it has read and written.
fn counted(group: &mut Group, session: u64, number: u64, what: tree_command::What) -> String {
    let command = Command {
        actor: Some(Actor { user: id(900), login: "ana".to_owned() }),
        origin: Some(Origin::default()),
        saver: Some(Saver { credential: id(901), ..Saver::default() }),
        what: Some(tree(what)),
        ..Command::default()
    };
    let proposal = Proposal { session, number, lowest_unanswered: number, command: Some(command) };
    let batch = Batch { clock: group.clock, proposals: vec![proposal], ..Batch::default() };
    let state = group.store.snapshot();
    let state = WatchedState { state, looked_up: Mutex::default(), scans: Mutex::default() };
    group.index += 1;
    let position = ApplyPosition { index: group.index, term: 1 };
    let (changes, outcomes) = apply_batch(&state, group.kind, position, &batch).unwrap();
    assert!(matches!(outcomes.outcomes[0].what, Some(outcome::What::Done(_))), "{outcomes:?}");
    let looked_up = listed(state.looked_up.into_inner().unwrap().iter().map(|key| key[0]));
    let scans = listed(state.scans.into_inner().unwrap().into_iter());
    let written = listed(changes.iter().map(|(_, key, _)| key[0]));
    group.store.commit(changes).unwrap();
    format!("  looks up {looked_up}\n  scans {scans}\n  writes {written}\n")
}

#[test]
fn small_changes_touch_the_listed_rows() {
    let mut group = Group::datasource_at(Level::NEWEST);
    group.mkdir("/d").unwrap();
    let opened = group.propose(command::What::OpenSession(OpenSession { node: 1, boot: 1 }));
    let Some(outcome::What::SessionOpened(opened)) = opened.what else { panic!("{opened:?}") };
    let mut put = |at| {
        let bytes = new_content::From::Inlined(vec![1; 4_096].into());
        tree_command::What::PutFile(put_of(
            at,
            entry_id(group.id()[15].into()),
            group.id(),
            4_096,
            bytes,
        ))
    };
    let rename = rename_of("/d/b", "/d/c");
    let delete = delete_of("/d/c");
    let steps = [
        ("the first upload of a session", put("/d/a")),
        ("upload", put("/d/b")),
        ("overwrite", put("/d/a")),
        ("rename", tree_command::What::MoveEntry(rename)),
        ("permanent deletion", tree_command::What::DeleteEntry(delete)),
    ];
    let mut found = String::new();
    for (number, (title, what)) in (1..).zip(steps) {
        found += &format!("{title}\n{}", counted(&mut group, opened.session, number, what));
    }
    assert!(found == fs::read_to_string(EXPECTED).unwrap(), "row_counts.txt should be:\n{found}");
}

#[test]
fn the_stat_of_a_plain_file_scans_nothing() {
    let mut group = Group::datasource_at(Level::NEWEST);
    group.put("/a", b"1").unwrap();
    let state = group.store.snapshot();
    let state = WatchedState { state, looked_up: Mutex::default(), scans: Mutex::default() };
    let stat = StatQuery { path: path("/a"), with_meta: true, ..StatQuery::default() };
    let asked = Query { what: Some(query::What::Stat(stat)), reach: None };
    let found = skep_metadata::query::answer(&state, group.kind, &asked).unwrap().what;
    assert!(matches!(found, Some(answer::What::Entry(_))), "{found:?}");
    assert_eq!(listed(state.scans.into_inner().unwrap().into_iter()), "0");
}

/// Answers a query, and counts the by-id rows that it has looked up.
fn by_id_reads(group: &Group, what: query::What) -> (answer::What, usize) {
    let state = group.store.snapshot();
    let state = WatchedState { state, looked_up: Mutex::default(), scans: Mutex::default() };
    let asked = Query { what: Some(what), reach: None };
    let found = skep_metadata::query::answer(&state, group.kind, &asked).unwrap().what.unwrap();
    let keys = state.looked_up.into_inner().unwrap();
    (found, keys.iter().filter(|key| key[0] == KeyKind::ById.number()).count())
}

#[test]
fn listings_and_stats_read_by_id_only_for_rows_of_older_levels() {
    let [old, new] = [Level::THREE, Level::FOUR].map(|level| {
        let mut group = Group::datasource_at(Level::THREE);
        group.mkdir("/d").unwrap();
        group.put("/d/old", b"1").unwrap();
        group.rise_to(level);
        for at in ["/d/plain", "/d/noted", "/d/saved"] {
            group.put(at, b"1").unwrap();
        }
        for at in ["/d/noted", "/d/saved"] {
            let note = SetMeta {
                path: path(at),
                namespace: "n".into(),
                json: "1".into(),
                ..SetMeta::default()
            };
            let done = group.tree(tree_command::What::SetMeta(note)).unwrap();
            assert_eq!(done.entry.unwrap().meta.len(), 1);
        }
        group.put("/d/saved", b"2").unwrap();
        group.check();
        let list = ListQuery { path: path("/d"), with_meta: true, ..ListQuery::default() };
        let stat = StatQuery { path: path("/d/noted"), with_meta: true, ..StatQuery::default() };
        [query::What::List(list), query::What::Stat(stat)].map(|what| by_id_reads(&group, what))
    });
    assert_eq!([&old[0].0, &old[1].0], [&new[0].0, &new[1].0]);
    assert_eq!([old[0].1, old[1].1], [5, 1]);
    assert_eq!([new[0].1, new[1].1], [2, 0]);
}

#[test]
fn a_first_version_is_found_without_a_row_by_id() {
    let mut group = Group::datasource_at(Level::NEWEST);
    let entry = group.id();
    let first = group.id();
    let put = |version: &Bytes| {
        let bytes = new_content::From::Inlined(Bytes::from_static(b"1"));
        tree_command::What::PutFile(put_of("/f", entry.clone(), version.clone(), 1, bytes))
    };
    group.tree(put(&first)).unwrap();
    assert!(group.rows().iter().all(|(_, key, _)| key[0] != KeyKind::VersionById.number()));
    group.put("/f", b"22").unwrap();
    assert!(group.tree(put(&first)).unwrap_err().detail.contains("already in use"));
    let asked = ContentQuery { path: path("/f"), version: first, ..ContentQuery::default() };
    let answer::What::Content(found) = group.query(query::What::Content(asked)) else { panic!() };
    assert_eq!(found.inlined, b"1"[..]);
    group.check();
}

#[test]
fn a_version_is_described_without_reading_its_content() {
    let mut group = Group::datasource_at(Level::NEWEST);
    group.put("/f", b"1").unwrap();
    let content_reads = |offset| {
        let state = group.store.snapshot();
        let state = WatchedState { state, looked_up: Mutex::default(), scans: Mutex::default() };
        let asked = ContentQuery { path: path("/f"), offset, ..ContentQuery::default() };
        let asked = Query { what: Some(query::What::Content(asked)), reach: None };
        let found = skep_metadata::query::answer(&state, group.kind, &asked).unwrap().what;
        let Some(answer::What::Content(found)) = found else { panic!("{found:?}") };
        assert_eq!(found.version.unwrap().size, 1);
        let kinds = [KeyKind::Content, KeyKind::Inline].map(KeyKind::number);
        state.looked_up.into_inner().unwrap().iter().filter(|key| kinds.contains(&key[0])).count()
    };
    assert_eq!([0, u64::MAX].map(content_reads), [2, 0]);
}
