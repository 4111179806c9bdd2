//! Tests that the moves of old logs, which recorded no stays, give the past no new readers.

use bytes::Bytes;
use skep_metadata::level::Level;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, AdoptAttachments, Attachments, AttachmentsQuery, Command, ContentQuery, CreateFolder,
    EntryRights, Layer, MoveEntry, PastRoot, PastRoots, Query, Reach, VersionsQuery, answer, query,
};
use skep_placement::ids::{EntryId, RecordId};

use super::group::{Group, entry_id, id, path, rename_of};
use super::identity::{apply, entries, parse, play};

const ANA: u64 = 901;
const BOB: u64 = 902;
const ALL: [u64; 2] = [2, 1];
const CURRENT: [u64; 1] = [2];

fn by(user: u64) -> Command {
    Command { actor: Some(Actor { user: id(user), login: user.to_string() }), ..Command::default() }
}

fn home_of(user: u64) -> String {
    RecordId::try_from(&id(user)[..]).unwrap().to_string()
}

fn mkdir(group: &mut Group, at: &str, entry: Bytes) {
    let create = CreateFolder { path: path(at), entry, ..CreateFolder::default() };
    group.tree(What::CreateFolder(create)).unwrap();
}

/// Returns a group at level 4 with the folders `/hr`, `/a`, `/b` and the homes of Ana and Bob.
fn old_group() -> Group {
    let mut group = Group::datasource_at(Level::FOUR);
    for (number, name) in (1..).zip(["hr", "a", "b", &home_of(ANA), &home_of(BOB)]) {
        mkdir(&mut group, name, entry_id(number));
    }
    group
}

/// Returns the reach of a user who reads this whole datasource, except for some folders.
fn reader(user: u64, denied: &[u64]) -> Reach {
    let at = denied
        .iter()
        .map(|folder| EntryRights { entry: entry_id(*folder), ..EntryRights::default() });
    let layer = Layer { rights: bits::ALL, at: at.collect(), ..Layer::default() };
    let reach = Reach { layers: vec![layer], ..Reach::default() };
    let entry = EntryId::ROOT.0.to_vec().into();
    let root =
        PastRoot { datasources: vec![0], entry, home: String::new(), reach: Some(reach.clone()) };
    Reach { past: Some(Box::new(PastRoots { roots: vec![root], reader: id(user) })), ..reach }
}

/// Returns the reach of a user whose only root is their home in this datasource.
fn at_home(user: u64) -> Reach {
    let mut reach = reader(user, &[]);
    reach.past.as_mut().unwrap().roots[0].home = home_of(user);
    reach
}

fn ask(group: &Group, reach: Option<&Reach>, what: query::What) -> answer::What {
    let asked = Query { what: Some(what), reach: reach.cloned() };
    let found = skep_metadata::query::answer(&*group.store.snapshot(), group.kind, &asked);
    found.unwrap().what.unwrap()
}

/// Returns the numbers of the listed versions, and checks that exactly those can be read.
fn versions(group: &Group, reach: &Reach, file: &str) -> Vec<u64> {
    let [all, shown] = [None, Some(reach)].map(|reach| {
        let wanted = VersionsQuery { path: path(file), ..VersionsQuery::default() };
        let found = ask(group, reach, query::What::Versions(wanted));
        let answer::What::Versions(page) = found else { panic!("{found:?}") };
        page.versions
    });
    for one in &all {
        let version = one.version.clone();
        let wanted = ContentQuery { path: path(file), version, ..ContentQuery::default() };
        let found = ask(group, Some(reach), query::What::Content(wanted));
        assert_eq!(matches!(found, answer::What::Content(_)), shown.contains(one), "{found:?}");
    }
    shown.iter().map(|version| version.number).collect()
}

/// Returns true if a reader sees a comment that `author` wrote at a stamp.
fn shows_comment(group: &Group, reach: &Reach, file: &str, stamp: u64, author: u64) -> bool {
    let entry = entries(group)[file].entry.clone();
    let found = ask(group, Some(reach), query::What::Periods(entry));
    let answer::What::Periods(periods) = found else { panic!("{found:?}") };
    periods.shows_from(stamp, by(author).actor.as_ref())
}

/// Gives `to` the former places of a file in another datasource, as a job of level 4 did.
fn carry(source: &Group, from: &str, target: &mut Group, to: &str) {
    let entry = entries(source)[from].entry.clone();
    let wanted = AttachmentsQuery { entries: vec![entry], skip: 0, places_only: true };
    let found = source.query(query::What::Attachments(wanted));
    let answer::What::Attachments(mut page) = found else { panic!("{found:?}") };
    let entry = entries(target)[to].entry.clone();
    let carried = Attachments { entry, places: page.found.remove(0).places, ..Default::default() };
    let adopt = AdoptAttachments { entries: vec![carried], downloads: Vec::new() };
    target.tree(What::AdoptAttachments(adopt)).unwrap();
}

#[test]
fn a_draft_from_a_denied_folder_stays_closed_whatever_moves_follow() {
    // Each case has its steps at the levels 4, 5 and 6, and ends with the file at `/b/f`.
    for steps in [
        ["put /hr/f, put /hr/f, mv /hr/f /b/f", "", ""],
        ["put /hr/f, put /hr/f, mv /hr/f /a/f", "mv /a/f /b/f", ""],
        ["put /hr/f, put /hr/f, mv /hr/f /a/f", "", "mv /a/f /a/g, mv /a/g /b/f"],
        ["put /hr/f, put /hr/f, mv /hr/f /a/f, mv /a/f /hr/f, mv /hr/f /b/f", "", ""],
        ["put /hr/f, put /hr/f, mv /hr/f /a/f", "mv /a/f /hr/f, mv /hr/f /b/f", ""],
        ["put /hr/f, put /hr/f, rm /hr/f, mv /recycle_bin/f /b/f", "", ""],
        ["destroy /b, mkdir /hr/d, put /hr/d/f, put /hr/d/f, mv /hr/d /b", "", ""],
        ["destroy /b, mkdir /hr/d, put /hr/d/f, put /hr/d/f, mv /hr/d /d", "", "mv /d /b"],
        ["destroy /b, mkdir /a/d, mv /a/d /d, put /hr/f, put /hr/f, mv /hr/f /d/f", "", "mv /d /b"],
        ["put /hr/f, put /hr/f, mv /hr/f /b/f, destroy /hr", "", ""],
    ] {
        let mut group = old_group();
        let commented_at = group.next_stamp();
        for (script, level) in steps.into_iter().zip([Level::FOUR, Level::FIVE, Level::SIX]) {
            group.rise_to(level);
            if !script.is_empty() {
                play(&mut group, script, &by(ANA));
            }
        }
        for (denied, expected) in [(&[1][..], &CURRENT[..]), (&[][..], &ALL[..])] {
            let reach = reader(BOB, denied);
            assert_eq!(versions(&group, &reach, "/b/f"), expected, "{steps:?}");
            let is_shown = shows_comment(&group, &reach, "b/f", commented_at, ANA);
            assert_eq!(is_shown, denied.is_empty(), "{steps:?}");
        }
        assert_eq!(versions(&group, &reader(ANA, &[1]), "/b/f"), CURRENT, "{steps:?}");
        group.check();
    }
}

#[test]
fn what_ended_after_an_old_move_keeps_its_readers() {
    let mut group = old_group();
    let script = "put /hr/f, put /hr/f, mv /hr/f /a/f, put /a/f, mv /a/f /b/f, put /b/f";
    play(&mut group, script, &by(ANA));
    group.rise_to(Level::SIX);
    // These renames store the inferred stays, which later moves can then no longer narrow.
    for script in ["mkdir /c", "mv /b/f /b/g, mv /b/g /b/f", "mv /b/f /hr/f, mv /hr/f /b/f"] {
        play(&mut group, script, &by(ANA));
        assert_eq!(versions(&group, &reader(BOB, &[1]), "/b/f"), [4, 3, 2], "{script}");
    }
}

#[test]
fn merged_stays_keep_an_old_denial() {
    let mut group = old_group();
    play(&mut group, "put /hr/f, put /hr/f, mv /hr/f /b/f", &by(ANA));
    group.rise_to(Level::SIX);
    let long = "x".repeat(200);
    for _round in 0..20 {
        play(&mut group, &format!("mv /b/f /b/{long}, mv /b/{long} /b/f"), &by(ANA));
    }
    assert_eq!(versions(&group, &reader(BOB, &[1]), "/b/f"), CURRENT);
    assert_eq!(versions(&group, &reader(BOB, &[]), "/b/f"), ALL);
}

#[test]
fn only_its_author_sees_what_ended_in_an_unknown_datasource() {
    let personal = format!("{}/f", home_of(ANA));
    for from in [personal.as_str(), "f"] {
        let mut source = old_group();
        let mut target = Group::datasource_at(Level::FOUR);
        play(&mut source, &format!("put /{from}"), &by(ANA));
        source.clock += 1_000;
        source.mkdir("/later").unwrap();
        let written_at = target.next_stamp();
        play(&mut target, "put /f, put /f", &by(ANA));
        target.clock += 2_000;
        carry(&source, from, &mut target, "f");
        play(&mut target, "put /f", &by(ANA));
        target.rise_to(Level::SIX);
        for script in ["mkdir /d", "mv /f /d/f, mv /d/f /f"] {
            play(&mut target, script, &by(ANA));
            let [ana, bob] = [ANA, BOB].map(|user| reader(user, &[]));
            assert_eq!(versions(&target, &ana, "/f"), [3, 2, 1], "{from}");
            assert_eq!(versions(&target, &bob, "/f"), [3, 2], "{from}");
            let comments = [(&ana, ANA), (&ana, BOB), (&bob, ANA)]
                .map(|(reach, author)| shows_comment(&target, reach, "f", written_at, author));
            assert_eq!(comments, [true, false, false], "{from}");
        }
    }
}

#[test]
fn a_command_refuses_an_old_draft_only_from_level_6() {
    for (level, is_found) in [(Level::FIVE, true), (Level::SIX, false)] {
        let mut group = old_group();
        play(&mut group, "put /hr/f", &by(ANA));
        let version = entries(&group)["hr/f"].version.clone();
        play(&mut group, "put /hr/f, mv /hr/f /b/f", &by(ANA));
        group.rise_to(level);
        let wanted = skep_metadata::wire::meta::v1::DescribeVersion {
            path: path("/b/f"),
            version,
            ..Default::default()
        };
        let bob = Command { reach: Some(reader(BOB, &[1])), ..by(BOB) };
        assert_eq!(apply(&mut group, What::DescribeVersion(wanted), bob).is_some(), is_found);
    }
}

#[test]
fn the_past_in_a_home_stays_with_its_owner_and_goes_to_the_heir() {
    let [ana, bob] = [ANA, BOB].map(home_of);
    let script = format!("put /{ana}/f, put /{ana}/f, mkdir /{ana}/d, mv /{ana}/f /{ana}/d/f");
    for level in [Level::FOUR, Level::FIVE, Level::SIX] {
        let mut group = old_group();
        play(&mut group, &script, &by(0));
        group.rise_to(level);
        if level == Level::SIX {
            assert_eq!(versions(&group, &at_home(ANA), &format!("{ana}/d/f")), ALL);
            assert_eq!(versions(&group, &at_home(BOB), &format!("{ana}/d/f")), CURRENT);
        }
        let hand_over = MoveEntry { keeps_past: true, ..rename_of(&ana, &format!("{bob}/ana")) };
        group.tree(What::MoveEntry(hand_over)).unwrap();
        group.rise_to(Level::SIX);
        assert_eq!(versions(&group, &at_home(BOB), &format!("{bob}/ana/d/f")), ALL, "{level}");
    }
}

#[test]
fn a_home_keeps_its_past_in_another_part_but_a_namesake_gains_none() {
    let file = format!("{}/f", home_of(ANA));
    let mut source = old_group();
    source.clock += 1_000;
    play(&mut source, &format!("put /{file}"), &by(0));
    let mut target = Group::datasource_at(Level::FOUR);
    mkdir(&mut target, &home_of(ANA), lineage::successor(&entry_id(4), [7; 16]).to_vec().into());
    for _version in 0..2 {
        let put = parse(&mut target, &format!("put /{file}"));
        target.tree(put).unwrap();
    }
    target.clock += 2_000;
    carry(&source, &file, &mut target, &file);
    target.rise_to(Level::SIX);
    assert_eq!(versions(&target, &at_home(ANA), &file), ALL);
    assert_eq!(versions(&target, &at_home(BOB), &file), CURRENT);
    // Here the homes are in another datasource, and the folder is only named like one.
    let mut elsewhere = at_home(ANA);
    elsewhere.past.as_mut().unwrap().roots[0].datasources = vec![7];
    assert_eq!(versions(&target, &elsewhere, &file), CURRENT);
}
