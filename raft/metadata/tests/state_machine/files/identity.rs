//! Tests saves, recycle bins and restores at level 2, where an entry keeps its id for life.

use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::prelude::*;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, Command, CopyEntry, CreateFolder, DeleteEntry, Done, EmptyBins, Entry, EntryPath,
    FlagBins, MoveEntry, Proposal, PruneHistory, PurgeDeleted, PurgeFiles, RejectionCode,
    RenewLineage, RestorePlan, RestoreQuery, Restrictions, ReturnEntry, Saver, TreeBatch,
    WalkQuery, answer, batch_step, content_command, new_content, outcome, query,
};

use super::group::{Group, code, path, put_of, tree};

const SECOND: u64 = 1_000_000;

/// Builds the command for a line such as `mv /a /b`.
pub(super) fn parse(group: &mut Group, line: &str) -> What {
    let words: Vec<&str> = line.split(' ').collect();
    let (from, to, id, other) =
        (path(words[1]), path(words[words.len() - 1]), group.id(), group.id());
    let (recycle_root, bin) = (path("/"), other.clone());
    match words[0] {
        "mkdir" => {
            What::CreateFolder(CreateFolder { path: from, entry: id, ..CreateFolder::default() })
        }
        "put" => {
            What::PutFile(put_of(words[1], id.clone(), other, 16, new_content::From::Inlined(id)))
        }
        "mv" => What::MoveEntry(MoveEntry {
            from,
            to,
            overwrite: true,
            recycle_root,
            bin,
            ..MoveEntry::default()
        }),
        "cp" => What::CopyEntry(CopyEntry {
            from,
            to,
            overwrite: true,
            seed: id,
            recycle_root,
            bin,
            ..CopyEntry::default()
        }),
        verb => What::DeleteEntry(DeleteEntry {
            path: from,
            permanently: verb == "destroy",
            recycle_root,
            bin,
            ..DeleteEntry::default()
        }),
    }
}

/// Applies a command at level 2 or above, with the other fields of `base`.
pub(super) fn apply(group: &mut Group, what: What, base: Command) -> Option<Done> {
    let level = base.level.max(Level::TWO.to_wire());
    let command = Some(Command { what: Some(tree(what)), level, ..base });
    match group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0).what {
        Some(outcome::What::Done(done)) => Some(done),
        _ => None,
    }
}

pub(super) fn play(group: &mut Group, script: &str, base: &Command) {
    for line in script.split(", ") {
        let what = parse(group, line);
        assert!(apply(group, what, base.clone()).is_some(), "{line}");
    }
}

fn saver(request_micros: u64) -> Command {
    Command {
        saver: Some(Saver { credential: vec![1].into(), request_micros, ..Saver::default() }),
        ..Command::default()
    }
}

pub(super) fn entries(group: &Group) -> BTreeMap<String, Entry> {
    let walk = WalkQuery { path: path("/"), limit: 1_000, ..WalkQuery::default() };
    let answer::What::Walk(page) = group.query(query::What::Walk(walk)) else { panic!("no root") };
    page.entries.into_iter().map(|it| (it.names.join("/"), it.entry.unwrap())).collect()
}

/// Returns the ids, contents and times below `/w`.
fn shape(group: &Group) -> Vec<(String, Bytes, Bytes, u64)> {
    let inside = entries(group).into_iter().filter(|(path, _)| path.starts_with('w'));
    inside.map(|(path, it)| (path, it.entry, it.blake3, it.mtime)).collect()
}

/// Plans a step of the restore of `/w`, as a gateway does.
fn plan(group: &mut Group, at: u64, limit: u32, began_at: u64) -> (RestorePlan, What) {
    let asked = RestoreQuery {
        path: path("/w"),
        at,
        limit,
        root: path("/"),
        began_at,
        may_split: Level::of(&*group.store.snapshot()).unwrap() >= Level::THREE,
        ..RestoreQuery::default()
    };
    let answer::What::Restore(plan) = group.query(query::What::Restore(asked)) else {
        panic!("no plan")
    };
    let planned_at = group.next_stamp() - 1;
    let steps = plan.steps.iter().cloned().map(|step| match step.back {
        Some(back) => {
            batch_step::What::ReturnEntry(ReturnEntry { version: group.id(), planned_at, ..back })
        }
        None => batch_step::What::DeleteEntry(DeleteEntry {
            path: Some(EntryPath::new(step.removed, Vec::new())),
            recycle_root: path("/"),
            bin: group.id(),
            stays_in_bin: true,
            ..DeleteEntry::default()
        }),
    });
    let steps = steps.map(|what| BatchStep { what: Some(what) }).collect();
    (plan, What::Batch(TreeBatch { steps }))
}

/// Restores `/w` in steps, and returns the number of skipped entries.
fn restore(group: &mut Group, at: u64, limit: u32, began_at: u64) -> u64 {
    for _ in 0..200 {
        let (plan, batch) = plan(group, at, limit, began_at);
        if plan.total == 0 {
            return plan.skipped;
        }
        group.tree(batch).unwrap();
    }
    panic!("the steps do not end");
}

#[test]
fn a_save_may_pause_for_fifteen_seconds_and_upload_for_longer() {
    for (pause, upload, versions) in [(14, 0, 2), (16, 0, 1), (600, 590, 2)] {
        let mut group = Group::datasource();
        play(&mut group, "put /f, mv /f /f~", &saver(0));
        group.clock += pause * SECOND;
        play(&mut group, "put /f", &saver(upload * SECOND));
        play(&mut group, "rm /f~", &saver(0));
        assert_eq!(entries(&group)["f"].version_number, versions, "{pause} s");
    }
}

#[test]
fn a_name_passes_on_restrictions_for_an_hour_from_level_3() {
    let cases =
        [(Level::TWO, 16, false), (Level::THREE, 3_500, true), (Level::THREE, 3_700, false)];
    for (level, pause, inherits) in cases {
        let mut group = Group::datasource();
        let mut base = Command { level: level.to_wire(), ..saver(0) };
        play(&mut group, "put /old, put /old", &base);
        let denied = super::group::entry_id(1);
        let put =
            put_of("/f", denied.clone(), group.id(), 16, new_content::From::Inlined(group.id()));
        apply(&mut group, What::PutFile(put), base.clone()).unwrap();
        base.restrictions.get_or_insert_default().entries.push(denied.clone());
        play(&mut group, "rm /f", &base);
        group.clock += pause * SECOND;
        let old = entries(&group)["old"].entry.clone();
        play(&mut group, "mv /old /f", &base);
        let file = entries(&group)["f"].clone();
        let lineage = if inherits { denied } else { old };
        assert!(skep_metadata::state::lineage::are_related(&file.entry, &lineage), "{pause} s");
        assert_eq!(file.version_number, 2);
        group.check();
    }
}

/// Creates the folder `/w/a`, and returns a saver's command that names it as restricted.
fn with_restricted_folder(group: &mut Group) -> Command {
    play(group, "mkdir /w", &Command::default());
    let entry = super::group::entry_id(1);
    let create = CreateFolder { path: path("/w/a"), entry: entry.clone(), ..Default::default() };
    group.tree(What::CreateFolder(create)).unwrap();
    let restrictions = Some(Restrictions { entries: vec![entry], ..Restrictions::default() });
    Command { restrictions, ..saver(0) }
}

fn is_heir(entry: &Entry) -> bool {
    skep_metadata::state::lineage::are_related(&entry.entry, &super::group::entry_id(1))
}

#[test]
fn a_missing_parent_inherits_for_an_hour_from_level_4() {
    let cases = [(Level::THREE, 0, false), (Level::FOUR, 3_500, true), (Level::FOUR, 3_700, false)];
    for (level, pause, inherits) in cases {
        let mut group = Group::datasource_at(level);
        let base = with_restricted_folder(&mut group);
        play(&mut group, "destroy /w", &base);
        group.clock += pause * SECOND;
        let create = CreateFolder {
            path: path("/w/a/b"),
            entry: group.id(),
            recursive: true,
            parents: vec![group.id(), group.id()],
            ..CreateFolder::default()
        };
        apply(&mut group, What::CreateFolder(create), base).unwrap();
        assert_eq!(is_heir(&entries(&group)["w/a"]), inherits, "{pause} s");
        group.check();
    }
}

#[test]
fn a_restore_undoes_the_new_ids_of_folders() {
    let mut group = Group::datasource_at(Level::FOUR);
    let base = with_restricted_folder(&mut group);
    play(&mut group, "mkdir /w/b, put /w/b/f", &base);
    let at = group.next_stamp() - 1;
    let then = shape(&group);
    play(&mut group, "rm /w/a, mv /w/b /w/a", &base);
    let before = entries(&group);
    assert!(is_heir(&before["w/a"]));
    let mut renew = RenewLineage { entry: before["w/a"].entry.clone(), ..Default::default() };
    for _plan_and_change in 0..2 {
        assert_eq!(entries(&group), before);
        renew.successor = group.tree(What::RenewLineage(renew.clone())).unwrap().chosen_entry;
    }
    let after = entries(&group);
    assert!(after.keys().eq(before.keys()) && !is_heir(&after["w/a"]));
    assert_eq!(after["w/a/f"].entry, before["w/a/f"].entry);
    group.check();
    assert_eq!(restore(&mut group, at, 1_000, 0), 0);
    assert_eq!(shape(&group), then);
    group.check();
}

#[test]
fn a_restore_in_steps_keeps_what_changes_after_it_began() {
    let (mut group, plain) = (Group::datasource(), &Command::default());
    play(&mut group, "mkdir /w, put /w/a, put /w/b, put /w/c", plain);
    let (at, then) = (group.next_stamp() - 1, shape(&group));
    play(&mut group, "put /w/a, put /w/b", plain);
    let began_at = group.next_stamp() - 1;
    play(&mut group, "put /w/b, rm /w/c, put /w/d", plain);
    let meanwhile = shape(&group);
    assert_eq!(restore(&mut group, at, 1, began_at), 3);
    assert_eq!(shape(&group), [&then[..2], &meanwhile[2..]].concat());
}

#[test]
fn nothing_is_undeleted_that_may_have_lost_rows_since_the_plan() {
    for is_purged in [true, false] {
        let mut group = Group::datasource();
        play(&mut group, "mkdir /w, put /w/a", &Command::default());
        let at = group.next_stamp() - 1;
        play(&mut group, "destroy /w", &Command::default());
        let (_, batch) = plan(&mut group, at, 10, 0);
        group.clock += 5 * SECOND;
        if is_purged {
            group.content(content_command::What::PurgeDeleted(PurgeDeleted::default())).unwrap();
        } else {
            group
                .tree(What::PruneHistory(PruneHistory { retention_seconds: 1, limit: 10 }))
                .unwrap();
        }
        assert_eq!(code(group.tree(batch)), RejectionCode::PreconditionFailed);
    }
}

#[test]
fn the_bins_of_level_1_are_flagged_and_everything_in_a_bin_expires_but_not_within_a_week() {
    let (mut group, plain) = (Group::datasource(), &Command::default());
    for line in [
        "mkdir /app",
        "mkdir /app/recycle_bin",
        "put /app/recycle_bin/icon",
        "put /letter",
        "rm /letter",
        "put /recycle_bin/old",
    ] {
        let what = parse(&mut group, line);
        group.tree(what).unwrap();
    }
    let after =
        apply(&mut group, What::FlagBins(FlagBins::default()), plain.clone()).unwrap().cursor;
    assert!(group.tree(What::FlagBins(FlagBins { after })).unwrap().cursor.is_empty());
    let found = entries(&group);
    assert!(found["recycle_bin"].is_bin() && !found["app/recycle_bin"].is_bin());
    play(&mut group, "put /recycle_bin/new, put /moved, mv /moved /recycle_bin/moved", plain);
    for (days, expired) in [(6, 0), (2, 4)] {
        group.clock += days * 86_400 * SECOND;
        let empty = EmptyBins { seconds: 60 * 86_400, bytes: 1, limit: 10, ..EmptyBins::default() };
        assert_eq!(group.tree(What::EmptyBins(empty)).unwrap().count, expired);
    }
    assert!(entries(&group).contains_key("app/recycle_bin/icon"));
    group.check();
}

fn lines() -> impl Strategy<Value = Vec<(String, u8)>> {
    let place = "/(w|w|w|w|w|x|recycle_bin)(/(a|a|b|b|recycle_bin)){0,2}";
    let line = format!("(mkdir|mkdir|put|put|mv|mv|mv|cp|rm|destroy) {place} {place}");
    proptest::collection::vec((proptest::string::string_regex(&line).unwrap(), 0..4_u8), 0..40)
}

/// Applies lines that may be refused, with and without saves in steps and copies for the bin.
fn try_all(group: &mut Group, lines: &[(String, u8)]) {
    for (line, mode) in lines {
        let restrictions =
            Some(Restrictions { keeps_overwritten: mode & 2 != 0, ..Restrictions::default() });
        let (what, base) =
            (parse(group, line), if mode & 1 == 0 { Command::default() } else { saver(0) });
        apply(group, what, Command { restrictions, ..base });
    }
    group.check();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_folder_at_a_restricted_path_is_an_heir(steps in lines()) {
        let mut group = Group::datasource_at(Level::FOUR);
        let base = with_restricted_folder(&mut group);
        for (line, _) in steps {
            let what = parse(&mut group, &line);
            apply(&mut group, what, base.clone());
            let folder = entries(&group).remove("w/a").filter(|it| it.version.is_empty());
            prop_assert!(folder.as_ref().is_none_or(is_heir), "{line}");
        }
        group.check();
    }

    #[test]
    fn current_records_keep_true_copies_after_an_upgrade(before in lines(), after in lines()) {
        let mut group = Group::datasource_at(Level::THREE);
        group.mkdir("w").unwrap();
        try_all(&mut group, &before);
        group.rise_to(Level::FOUR);
        try_all(&mut group, &after);
    }
}

proptest! {
    #[test]
    fn a_restore_brings_back_every_id_and_deletes_nothing(
        before in lines(),
        after in lines(),
        limit in prop_oneof![1..4_u32, Just(1_000)],
    ) {
        let mut group = Group::datasource();
        play(&mut group, "mkdir /w, mkdir /x, mkdir /w/a, put /w/a/b", &Command::default());
        let keeps_top = |(line, _): &(String, u8)| !line.split(' ').any(|word| word == "/w");
        try_all(&mut group, &before.into_iter().filter(keeps_top).collect::<Vec<_>>());
        let (at, then) = (group.next_stamp() - 1, shape(&group));
        try_all(&mut group, &after);
        let (began_at, existing) = (group.next_stamp() - 1, entries(&group));
        prop_assert_eq!(restore(&mut group, at, limit, began_at), 0);
        prop_assert_eq!(shape(&group), then);
        let left: Vec<Bytes> = entries(&group).into_values().map(|it| it.entry).collect();
        prop_assert!(existing.values().all(|it| left.contains(&it.entry)));
        group.check();
    }
}

#[test]
fn a_deleted_folder_returns_without_its_purged_files() {
    let whole = ["w", "w/d", "w/d/kept", "w/d/sub", "w/other"].as_slice();
    for (level, limit, left) in [
        (Level::THREE, 100, whole),
        (Level::THREE, 1, whole),
        (Level::TWO, 100, ["w", "w/other"].as_slice()),
    ] {
        let mut group = Group::datasource_at(level);
        for folder in ["w", "w/d", "w/d/sub", "w/all"] {
            group.mkdir(folder).unwrap();
        }
        for file in ["w/d/kept", "w/d/sub/purged", "w/all/purged", "w/purged", "w/other"] {
            group.put(file, b"text").unwrap();
        }
        let at = group.next_stamp() - 1;
        group.put("w/d/newer-purged", b"text").unwrap();
        let purged = entries(&group).into_iter().filter(|(path, _)| path.ends_with("purged"));
        let purge = PurgeFiles { files: purged.map(|(_, it)| it.entry).collect(), hidden_until: 0 };
        play(
            &mut group,
            "destroy w/d, destroy w/all, destroy w/purged, destroy w/other",
            &Command::default(),
        );
        group.content(content_command::What::PurgeFiles(purge)).unwrap();
        let began_at = group.next_stamp() - 1;
        assert_eq!(plan(&mut group, at, limit, 0).0.skipped, 3);
        assert_eq!(restore(&mut group, at, limit, began_at), 3);
        group.check();
        assert_eq!(Vec::from_iter(entries(&group).into_keys()), left);
    }
}
