//! Tests searches of one group's audit log, and its retention.

use skep_metadata::wire::meta::v1::{
    AuditPage, AuditQuery, AuditRecord, AuditSearch, Command, IdentityCommand, NoteRefusal,
    Proposal, PruneMeta, answer, command, identity_command, query,
};

use crate::group::Group;

/// Applies one log entry whose commands write `lines` lines each.
fn write(group: &mut Group, commands: usize, lines: usize) {
    let refusals = vec![AuditRecord::default(); lines];
    let what = Some(identity_command::What::NoteRefusal(NoteRefusal { refusals, is_bulk: false }));
    let what = Some(command::What::Identity(IdentityCommand { what }));
    let command = Some(Command { what, ..Command::default() });
    group.batch(vec![Proposal { command, ..Proposal::default() }; commands]);
}

fn pages(group: &Group, search: AuditSearch) -> Vec<AuditPage> {
    let mut asked = AuditQuery { search: Some(search), limit: 3, ..AuditQuery::default() };
    let mut pages: Vec<AuditPage> = Vec::new();
    while pages.last().is_none_or(|page| page.more) {
        let answer::What::Audit(page) = group.query(query::What::Audit(asked.clone())) else {
            panic!("the answer is of another kind");
        };
        let progress = page.progress.as_ref().unwrap();
        (asked.after_index, asked.after_sub) = (progress.index, progress.sub);
        pages.push(page);
    }
    pages
}

fn stamps(group: &Group, search: AuditSearch) -> Vec<u64> {
    let lines = pages(group, search).into_iter().flat_map(|page| page.lines);
    lines.map(|line| line.record.unwrap().stamp).collect()
}

#[test]
fn every_period_gives_exactly_its_lines_in_both_directions() {
    let mut group = Group::datasource();
    for commands in [3, 0, 0, 1, 2, 0, 3, 0] {
        write(&mut group, commands, 2);
    }
    let first = group.clock;
    for since in first - 1..first + 11 {
        for until in since..first + 11 {
            let written = (first..first + 9).filter(|stamp| (since..until).contains(stamp));
            let mut expected: Vec<u64> = written.flat_map(|stamp| [stamp; 2]).collect();
            for oldest_first in [true, false] {
                let search = AuditSearch { since, until, oldest_first, ..AuditSearch::default() };
                assert_eq!(stamps(&group, search), expected, "{since}..{until}");
                expected.reverse();
            }
        }
    }
}

#[test]
fn one_query_reads_a_bounded_number_of_lines_and_skips_other_periods() {
    let mut group = Group::datasource();
    (0..41).for_each(|_| write(&mut group, 1, 250));
    let progress = |search| pages(&group, search).into_iter().map(|page| page.progress.unwrap());
    let search = AuditSearch { bucket_starts: vec![0, group.clock + 2], ..AuditSearch::default() };
    let counts: Vec<_> = progress(search.clone()).map(|progress| progress.counts).collect();
    assert_eq!(counts, [[250, 9_750], [250, 0]]);
    let short = AuditSearch { since: group.clock + 20, until: group.clock + 21, ..search };
    assert_eq!(progress(short).map(|progress| progress.lines_read).sum::<u64>(), 250);
}

#[test]
fn lines_are_kept_for_the_chosen_number_of_days() {
    let mut group = Group::system();
    write(&mut group, 1, 2);
    group.clock += 100 * 24 * 3_600 * 1_000_000;
    let unarchived = PruneMeta { limit: 10, audit_kept_from: Some(0), ..PruneMeta::default() };
    assert_eq!(group.run(command::What::PruneMeta(unarchived)).unwrap().count, 0);
    for (audit_days, dropped) in [(u32::MAX, 0), (101, 0), (99, 2)] {
        let prune = PruneMeta { limit: 10, audit_days, ..PruneMeta::default() };
        assert_eq!(group.run(command::What::PruneMeta(prune)).unwrap().count, dropped);
    }
}
