//! Tests which verdicts of the virus scanner replace which, and that their index follows them.

use skep_metadata::level::Level;
use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_metadata::wire::meta::v1::{
    ChunkList, ContentQuery, DeleteEntry, DueScans, EntryPath, NewVerdict, OpenHidden, PutFile,
    PutVerdicts, ReapEntries, RejectionCode, ScanProgress, ScanTarget, ScannerSettings,
    TakeContentsApart, Verdict, VerdictKind, answer, cluster_command, new_content, query,
    tree_command,
};

use super::group::{Group, code, id, path, put_of, stored};
use super::system::{cluster, made};

fn verdict(kind: VerdictKind, round: u64) -> Verdict {
    Verdict { kind: kind.into(), reason: "reason".to_owned(), round, stamp: 1 }
}

fn infected(group: &Group) -> usize {
    group.check();
    match group.query(query::What::Infected(true)) {
        answer::What::Infected(page) => page.contents.len(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_late_or_repeated_scan_lifts_no_finding_and_takes_back_no_release() {
    use VerdictKind::{Clean, Infected, Released, Unscannable};
    let mut group = Group::datasource_at(Level::FOUR);
    let entry = group.put("a", b"text").unwrap().entry.unwrap().entry;
    let read = |group: &Group| {
        let asked = ContentQuery { path: path("a"), ..ContentQuery::default() };
        let answer::What::Content(found) = group.query(query::What::Content(asked)) else {
            panic!("the file is gone")
        };
        found
    };
    let content = read(&group).content;
    let scan = |group: &mut Group, kind, round| {
        let target =
            Some(ScanTarget { content, size: 4, entry: entry.clone(), author: id(7), rechecks: 0 });
        let verdicts = vec![NewVerdict { target, verdict: Some(verdict(kind, round)) }];
        let entry = entry.clone();
        let progress = Some(ScanProgress {
            feed_index: 1,
            feed_sub: 1,
            round,
            entry,
            number: 1,
            ..ScanProgress::default()
        });
        group.content(What::PutVerdicts(PutVerdicts { verdicts, progress })).unwrap();
        read(group).verdict.unwrap().kind()
    };
    assert_eq!(scan(&mut group, Clean, 1), Clean);
    assert_eq!(code(group.content(What::ReleaseContent(content))), RejectionCode::NotFound);
    assert_eq!(scan(&mut group, Unscannable, 2), Unscannable);
    assert_eq!(scan(&mut group, Clean, 1), Unscannable);
    assert_eq!(scan(&mut group, Infected, 1), Infected);
    assert_eq!((scan(&mut group, Clean, 3), infected(&group)), (Infected, 1));
    group.content(What::ReleaseContent(content)).unwrap();
    assert_eq!((scan(&mut group, Infected, 4), infected(&group)), (Released, 0));
}

#[test]
fn only_a_clean_recheck_of_the_same_finding_lifts_it() {
    use VerdictKind::{Clean, Infected, Unscannable, Withheld};
    let mut group = Group::datasource_at(Level::FIVE);
    for number in 0..70_u8 {
        group.put(&number.to_string(), &[number]).unwrap();
    }
    let due = |group: &Group, question| match group.query(question) {
        answer::What::DueScans(due) => due,
        other => panic!("{other:?}"),
    };
    // Gives all due contents this verdict, and returns their number.
    let scan = |group: &mut Group, question: query::What, kind, stamp_offset: u64| {
        let mut scanned = 0;
        while let DueScans { targets, progress: Some(progress), .. } = due(group, question.clone())
        {
            scanned += targets.len();
            let new = |mut target: ScanTarget| {
                target.rechecks += stamp_offset;
                NewVerdict { target: Some(target), verdict: Some(verdict(kind, 0)) }
            };
            let verdicts = targets.into_iter().map(new).collect();
            let put = PutVerdicts { verdicts, progress: Some(progress) };
            group.content(What::PutVerdicts(put)).unwrap();
        }
        (scanned, infected(group))
    };
    let recheck = query::What::DueRechecks;
    let new = query::What::DueScans(ScannerSettings::default());
    assert_eq!(scan(&mut group, new, Withheld, 0), (70, 0));
    assert_eq!(scan(&mut group, recheck(1), Infected, 0), (70, 70));
    assert_eq!(scan(&mut group, recheck(1), Clean, 0), (0, 70));
    assert_eq!(scan(&mut group, recheck(2), Unscannable, 0), (70, 70));
    assert_eq!(scan(&mut group, recheck(3), Withheld, 0), (70, 70));
    assert_eq!(scan(&mut group, recheck(4), Clean, 1), (70, 70));
    assert_eq!(scan(&mut group, recheck(5), Clean, 0), (70, 0));
}

#[test]
fn a_withheld_content_is_announced_once_from_level_6() {
    use VerdictKind::{Infected, Unscannable, Withheld};
    for (level, expected) in [(Level::FIVE, [0, 0, 0, 1]), (Level::SIX, [0, 1, 0, 1])] {
        let mut group = Group::datasource_at(level);
        group.put("a", b"text").unwrap();
        let question = query::What::DueScans(ScannerSettings::default());
        let answer::What::DueScans(due) = group.query(question) else { panic!("no targets") };
        let announced = [Unscannable, Withheld, Withheld, Infected].map(|kind| {
            let target = due.targets.first().cloned();
            let verdicts = vec![NewVerdict { target, verdict: Some(verdict(kind, 0)) }];
            let put = PutVerdicts { verdicts, progress: None };
            group.content(What::PutVerdicts(put)).unwrap().count
        });
        assert_eq!(announced, expected);
    }
}

#[test]
fn a_verdict_is_outdated_if_no_scan_gave_it_or_the_settings_refuse_it() {
    use VerdictKind::{Clean, PartlyRead, TooLarge, Unscannable, Withheld};
    let pass = ScannerSettings { bytes_max: 1, ..ScannerSettings::default() };
    let upgraded = ScannerSettings { refuses_unscannable: true, ..pass.clone() };
    let refuse = ScannerSettings { refuses_partly_read: true, ..upgraded.clone() };
    for (settings, expected) in [
        (pass, &[TooLarge][..]),
        (upgraded, &[TooLarge, Unscannable][..]),
        (refuse, &[TooLarge, Unscannable, PartlyRead][..]),
    ] {
        let mut kinds = vec![Clean, Withheld, TooLarge, Unscannable, PartlyRead];
        kinds.retain(|kind| settings.wants_scan(2, Some(&verdict(*kind, 0))));
        assert_eq!(kinds, expected);
    }
}

#[test]
fn a_freed_content_leaves_the_list_of_infected_ones() {
    let chunks = ChunkList { chunks: vec![stored(1, 10_000, 1, 1_000_000)] };
    for (size, from) in
        [(1, new_content::From::Inlined("x".into())), (10_000, new_content::From::Chunks(chunks))]
    {
        let mut group = Group::datasource_at(Level::FOUR);
        let hidden = Some(EntryPath::new(id(900), vec!["item".to_owned()]));
        group.tree(tree_command::What::OpenHidden(OpenHidden { entry: id(900) })).unwrap();
        let put = PutFile {
            path: hidden.clone(),
            verdict: Some(Box::new(verdict(VerdictKind::Infected, 0))),
            ..put_of("", id(901), id(902), size, from)
        };
        group.tree(tree_command::What::PutFile(put)).unwrap();
        assert_eq!(infected(&group), 1);
        let delete = DeleteEntry { path: hidden, permanently: true, ..DeleteEntry::default() };
        group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
        for _step in 0..3 {
            group.clock += 600_000_000;
            let reap = ReapEntries { policy: Some(policy::keep_until_deleted()), limit: 100 };
            group.tree(tree_command::What::ReapEntries(reap)).unwrap();
            let collect = TakeContentsApart { grace_seconds: 60, limit: 100 };
            group.content(What::TakeContentsApart(collect)).unwrap();
        }
        assert_eq!(infected(&group), 0, "{size} bytes");
    }
}

#[test]
fn saving_the_settings_keeps_their_round() {
    let mut group = made();
    group.rise_to(Level::FOUR);
    let again = || cluster_command::What::ScanAgain(true);
    assert!(cluster(&mut group, again()).is_err());
    let settings = ScannerSettings {
        enabled: true,
        address: "scanner:3310".to_owned(),
        exempt: vec!["buckets".to_owned()],
        bytes_max: 1,
        refuses_unscannable: true,
        round: 9,
        ..ScannerSettings::default()
    };
    let put = || cluster_command::What::PutScanner(settings.clone());
    for what in [put(), again(), put()] {
        cluster(&mut group, what).unwrap();
    }
    assert_eq!(group.view().scanner().unwrap(), Some(&ScannerSettings { round: 1, ..settings }));
}
