//! Tests that the saves of a restricted file make nothing cost more, by counting the rows read.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use skep_metadata::apply::apply_batch;
use skep_metadata::keys::{KeyKind, LimitsKey};
use skep_metadata::level::Level;
use skep_metadata::state::rights::bits;
use skep_metadata::state::{ApplyPosition, lineage, read};
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Batch, Command, DeletedStrategy, EntryRights, FlagBins, Layer, LeavingQuery, ListQuery,
    Proposal, PruneHistory, Reach, ReapEntries, Restrictions, Saver, VersioningPolicyRecord,
    answer, new_content, outcome, query,
};

use super::group::{Group, entry_id, path, put_of, tree};
use super::identity::{apply, entries, parse, play};
use super::listings::CountedState;

/// The ways in which programs save `/w/f`.
const SAVES: [&str; 5] = [
    "put /w/1.tmp, mv /w/f /w/2.tmp, mv /w/1.tmp /w/f, rm /w/2.tmp",
    "mv /w/f /w/f~, put /w/f, rm /w/f~",
    "rm /w/f, put /w/f",
    "destroy /w/f, put /w/f",
    "put /w/f, put /w/g, mv /w/g /w/f",
];

/// Creates the restricted file `/w/f`, and folders that have nothing to do with it.
fn office(level: Level) -> Group {
    let mut group = Group::datasource_at(level);
    play(&mut group, "mkdir /w, mkdir /a, put /a/x, mkdir /b, put /b/x", &Command::default());
    let content = new_content::From::Inlined(group.id());
    let put = put_of("/w/f", entry_id(1), group.id(), 16, content);
    group.tree(What::PutFile(put)).unwrap();
    group
}

/// Returns a command with the restrictions that a gateway sends.
fn editor(group: &Group) -> Command {
    let inside = entries(group).into_iter().filter(|(path, _)| path.starts_with("w/"));
    let restrictions = Restrictions {
        entries: vec![entry_id(1)],
        leaving: inside.map(|(_, it)| it.entry).filter(|it| is_restricted(it)).collect(),
        inherits: true,
        keeps_overwritten: true,
        ..Restrictions::default()
    };
    let saver = Saver { credential: vec![1].into(), ..Saver::default() };
    Command { restrictions: Some(restrictions), saver: Some(saver), ..Command::default() }
}

fn is_restricted(entry: &[u8]) -> bool {
    lineage::are_related(entry, &entry_id(1))
}

fn denial() -> Reach {
    let at = vec![EntryRights { entry: entry_id(1), ..EntryRights::default() }];
    Reach { layers: vec![Layer { rights: bits::ALL, at, ..Layer::default() }], ..Reach::default() }
}

/// Applies the lines of a script, and returns the number of rows that they have read.
fn reads_of(group: &mut Group, script: &str, base: &Command) -> usize {
    let mut reads = 0;
    for line in script.split(", ") {
        let command = Some(Command { what: Some(tree(parse(group, line))), ..base.clone() });
        let proposals = vec![Proposal { command, ..Proposal::default() }];
        let batch = Batch { clock: group.clock, proposals, ..Batch::default() };
        let state = CountedState::of(group);
        group.index += 1;
        let position = ApplyPosition { index: group.index, term: 1 };
        let (changes, outcomes) = apply_batch(&state, group.kind, position, &batch).unwrap();
        let is_done = matches!(outcomes.outcomes[0].what, Some(outcome::What::Done(_)));
        assert!(is_done, "{line}: {outcomes:?}");
        reads += state.rows.load(Ordering::Relaxed);
        drop(state);
        group.store.commit(changes).unwrap();
    }
    reads
}

fn save(group: &mut Group, script: &str, times: usize) {
    let base = editor(group);
    (0..times).for_each(|_| play(group, script, &base));
}

/// Counts the rows that the denied person's listings, and the query before a deletion, read.
fn query_reads(group: &Group) -> usize {
    let state = CountedState::of(group);
    for (folder, total) in [("/a", 1), ("/w", 0)] {
        let list = ListQuery { path: path(folder), count_total: true, ..ListQuery::default() };
        let found = state.ask(group, Some(denial()), query::What::List(list));
        let answer::What::List(page) = found else { panic!("{found:?}") };
        assert_eq!((page.total, page.entries.len() as u64), (total, total), "{folder}");
    }
    let all = entries(group);
    let folders = vec![all["a"].entry.clone(), all["w"].entry.clone()];
    let leaving = LeavingQuery { folders, restricted: vec![entry_id(1)] };
    let found = state.ask(group, None, query::What::Leaving(leaving));
    let answer::What::Leaving(below) = found else { panic!("{found:?}") };
    assert_eq!(below.leaving, [all["w/f"].entry.clone()]);
    state.rows.load(Ordering::Relaxed)
}

/// Counts the rows that the denied person's work in other folders reads, an hour after the last.
fn command_reads(group: &mut Group) -> usize {
    group.clock += 4_000_000_000;
    let denied = Command { reach: Some(denial()), ..editor(group) };
    for line in ["mv /w /v", "rm /w", "mv /a /w"] {
        let what = parse(group, line);
        assert!(apply(group, what, denied.clone()).is_none(), "{line}");
    }
    reads_of(group, "mv /a /c, mv /b /a, mv /c /b, mkdir /d, put /d/x, destroy /d", &denied)
}

/// Runs the scan that the leader of a datasource runs once.
pub(super) fn index_all(group: &mut Group) {
    let mut after = Bytes::new();
    loop {
        after = group.tree(What::FlagBins(FlagBins { after })).unwrap().cursor;
        if after.is_empty() {
            return;
        }
    }
}

#[test]
fn further_saves_cost_the_denied_person_and_the_editor_nothing() {
    for script in SAVES {
        let [few, many] = [40, 160].map(|times| {
            let mut group = office(Level::NEWEST);
            save(&mut group, script, times);
            let base = editor(&group);
            let saving = reads_of(&mut group, script, &base);
            group.check();
            (saving, query_reads(&group), command_reads(&mut group))
        });
        assert_eq!((many.1, many.2), (few.1, few.2), "{script}");
        // The search for a free name in the bin takes two more reads for twice as many files.
        assert!(many.0 <= few.0 + 4, "{script}: {few:?} and {many:?}");
    }
}

#[test]
fn the_lineages_of_level_5_are_indexed_by_the_scan_or_by_further_saves() {
    for script in [SAVES[0], SAVES[2]] {
        let mut fresh = office(Level::NEWEST);
        save(&mut fresh, script, 2);
        for is_scanned in [true, false] {
            let mut group = office(Level::FIVE);
            save(&mut group, script, 140);
            index_all(&mut group);
            group.rise_to(Level::SIX);
            assert!(query_reads(&group) > 3 * 140, "{script}");
            if is_scanned {
                index_all(&mut group);
            } else {
                save(&mut group, script, 1);
                group.check();
                assert!(query_reads(&group) > 3 * 140, "one step leaves the index incomplete");
                save(&mut group, script, 1);
            }
            group.check();
            assert_eq!(query_reads(&group), query_reads(&fresh), "{script}");
            let limits = read::get(&*group.store.snapshot(), &LimitsKey {}).unwrap().unwrap();
            assert_eq!(limits.are_lineages_indexed, is_scanned);
        }
    }
}

#[test]
fn a_long_lineage_still_keeps_an_open_file_from_its_former_path() {
    let mut group = office(Level::NEWEST);
    save(&mut group, SAVES[0], 20);
    let base = editor(&group);
    play(&mut group, "put /a/f, mv /w /v", &base);
    let what = parse(&mut group, "mv /a /w");
    assert!(apply(&mut group, what, base.clone()).is_none());
    play(&mut group, "mv /b /w", &base);
}

#[test]
fn the_index_ends_with_the_last_relative() {
    let mut group = office(Level::NEWEST);
    save(&mut group, SAVES[3], 3);
    let kinds = [KeyKind::Lineage, KeyKind::Relative].map(KeyKind::number);
    let rows = |group: &Group| {
        let rows = group.rows().into_iter();
        rows.filter(|(family, key, _)| family.name() == "tree" && kinds.contains(&key[0])).count()
    };
    assert_eq!(rows(&group), 2);
    play(&mut group, "destroy /w", &Command::default());
    group.clock += 10_000_000;
    group.tree(What::PruneHistory(PruneHistory { retention_seconds: 1, limit: 100 })).unwrap();
    let node_deleted = DeletedStrategy::KeepNone.into();
    let policy = Some(VersioningPolicyRecord { node_deleted, ..VersioningPolicyRecord::default() });
    let reap = What::ReapEntries(ReapEntries { policy, limit: 100 });
    while !group.tree(reap.clone()).unwrap().cursor.is_empty() {
        group.check();
    }
    assert_eq!(rows(&group), 0);
    group.check();
}
