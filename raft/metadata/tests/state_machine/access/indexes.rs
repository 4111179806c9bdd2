//! Compares what the system group's indexes find with what a reading of all rows finds.

use std::collections::BTreeSet;

use skep_metadata::invariants::rights_violations;
use skep_metadata::level::Level;
use skep_metadata::state::lineage::are_related;
use skep_metadata::state::rights::{self, DENIALS, bits};
use skep_metadata::system_view::{JobFilter, SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{
    CancelJob, Command, CreateJob, EntryRights, JobCommand, JobRecord, JobState, Proposal,
    PruneJobs, WorkspaceScope, command, job_command,
};
use skep_placement::ids::{DatasourceId, EntryId};

use super::group::{Group, entry_id, id};
use super::rights_world::{ANA, BOB, CELL, OFFICE, World, grant_of, record_id};

/// Checks the lookups by entry and the list of shares.
pub(crate) fn check_lookups(view: &SystemView, entries: impl Iterator<Item = bytes::Bytes>) {
    let mut workspaces = view.workspaces().unwrap();
    let ids = view.workspace_ids().unwrap().into_iter().chain([DENIALS]);
    let grants: Vec<_> = ids.flat_map(|id| view.grants_on(id).unwrap()).collect();
    let rows = || grants.iter().flat_map(|grant| grant.at.iter().map(move |row| (grant, row)));
    let withheld = rows().filter(|(grant, row)| bits::may_withhold(grant, row, bits::ALL));
    let withheld: BTreeSet<_> = withheld.map(|(_, row)| row.entry.clone()).collect();
    assert!(rights::restrictions(view).unwrap().entries.iter().eq(&withheld));
    for entry in entries {
        let is_restricted = withheld.iter().any(|named| are_related(named, &entry));
        assert_eq!(rights::is_restricted(view, &entry).unwrap(), is_restricted);
        let is_named = rows().any(|(_, row)| are_related(&row.entry, &entry));
        assert_eq!(rights::is_named(view, &entry).unwrap(), is_named);
        let opening = rows().filter(|(_, row)| row.entry == entry && row.rights != 0);
        assert_eq!(rights::grants_opening(view, &entry).unwrap().len(), opening.count());
        let mut roots = workspaces.iter().flat_map(|workspace| &workspace.roots);
        let is_root = roots.any(|root| root.datasource == 1 && root.entry == entry);
        let entry = EntryId::try_from(entry.as_ref()).unwrap();
        assert_eq!(view.is_root(DatasourceId(1), entry).unwrap(), is_root);
    }
    workspaces.retain(|workspace| workspace.scope() != WorkspaceScope::Admin);
    assert_eq!(view.workspaces_in(WorkspaceClass::Shares).unwrap(), workspaces);
}

fn job(what: job_command::What) -> command::What {
    command::What::Job(JobCommand { what: Some(what) })
}

/// Creates jobs in one log entry. Every hundredth is Ana's.
fn add_jobs(group: &mut Group, numbers: std::ops::Range<u64>, name: &str, state: JobState) {
    let proposals = numbers.map(|number| {
        let record = JobRecord {
            id: id(number),
            name: name.to_owned(),
            user: id(if number % 100 == 0 { ANA } else { BOB }),
            state: state.into(),
            ..JobRecord::default()
        };
        let what = Some(job(job_command::What::Create(CreateJob { job: Some(record) })));
        Proposal { command: Some(Command { what, ..Command::default() }), ..Proposal::default() }
    });
    group.batch(proposals.collect());
}

#[test]
fn old_rows_are_indexed_in_steps_while_they_change() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", bits::ALL);
    world.deny(BOB, "w/hr");
    add_jobs(&mut world.system, 1..5_500, "copy", JobState::Queued);
    world.system.rise_to(Level::FOUR);
    for step in 0..8 {
        let view = world.system.view();
        assert_eq!(view.is_backfilling().unwrap(), step < 5);
        assert_eq!(rights_violations(&*world.system.store.snapshot()).unwrap(), [""; 0]);
        check_lookups(&view, (0..20).map(id));
        let mut all = view.jobs(&JobFilter::default()).unwrap();
        all.retain(|job| job.user == id(ANA));
        let own = JobFilter { user: Some(record_id(ANA)), ..JobFilter::default() };
        assert_eq!(view.jobs(&own).unwrap(), all);
        // These jobs lie behind the cursor, within its next step, and ahead of it.
        match [100, 2_500, 5_400].get(step) {
            Some(number) => {
                let cancel = job_command::What::Cancel(CancelJob { job: id(*number) });
                world.system.run(job(cancel)).unwrap();
            }
            None => world.deny(BOB, ["w/a", "w/z"][step % 2]),
        }
    }
}

#[test]
fn a_restriction_is_found_by_every_id_of_its_lineage() {
    let relative = |lineage, end| [&entry_id(lineage)[..10], &[end; 6]].concat().into();
    for level in [Level::THREE, Level::FOUR] {
        let mut world = World::office();
        world.system.rise_to(level);
        let mut grant = grant_of(BOB, OFFICE, None, &[]);
        for (lineage, rights) in [(2, 0), (3, bits::ALL), (4, bits::READ)] {
            grant.at.push(EntryRights {
                datasource: 1,
                entry: relative(lineage, 7),
                rights,
                restricts_since: 0,
            });
        }
        world.put_grant(grant).unwrap();
        let asked = (1..=5).flat_map(|lineage| [0, 7, 255].map(|end| relative(lineage, end)));
        check_lookups(&world.system.view(), asked);
        assert!(!rights::is_restricted(&world.system.view(), &[]).unwrap());
    }
}

#[test]
fn the_revision_of_workspaces_follows_a_new_cell_but_no_job() {
    let mut world = World::office();
    world.system.rise_to(Level::FOUR);
    let before = world.system.view().workspaces_revision().unwrap();
    add_jobs(&mut world.system, 1..2, "copy", JobState::Queued);
    assert_eq!(world.system.view().workspaces_revision().unwrap(), before);
    let root = world.shared_root("w/plans");
    world.share(CELL, |cell| (cell.owner, cell.roots) = (id(ANA), vec![root]));
    assert!(world.system.view().workspaces_revision().unwrap() > before);
}

#[test]
fn the_revision_of_holders_follows_a_new_name_but_no_job() {
    let mut world = World::office();
    world.system.rise_to(Level::FOUR);
    let before = world.system.view().holders_revision().unwrap();
    add_jobs(&mut world.system, 1..2, "copy", JobState::Queued);
    assert_eq!(world.system.view().holders_revision().unwrap(), before);
    world.user(ANA, |user| user.display_name = "Ana Müller".to_owned());
    assert!(world.system.view().holders_revision().unwrap() > before);
}

#[test]
fn the_jobs_of_deletions_go_first_at_the_cap() {
    let mut group = Group::system();
    group.rise_to(Level::FOUR);
    let prune = |group: &mut Group| {
        let prune = PruneJobs { retention_seconds: 3_600, limit: 100 };
        group.run(job(job_command::What::Prune(prune))).unwrap().count
    };
    let kept = |group: &Group| {
        [1, 2, 30_002, 30_003].map(|number| group.view().job(record_id(number)).unwrap().is_some())
    };
    add_jobs(&mut group, 1..19_999, "copy", JobState::Finished);
    add_jobs(&mut group, 30_000..30_005, "delete", JobState::Finished);
    assert_eq!(prune(&mut group), 0, "their clients may still be asking for them");
    group.clock += 120_000_000;
    assert_eq!(prune(&mut group), 3);
    assert_eq!(kept(&group), [true, true, false, true]);
    add_jobs(&mut group, 40_000..40_003, "copy", JobState::Finished);
    assert_eq!(prune(&mut group), 3);
    assert_eq!(kept(&group), [false, true, false, false]);
}

#[test]
fn the_stored_form_of_the_indexes_is_frozen() {
    let mut world = World::office();
    world.system.rise_to(Level::FOUR);
    world.share_from_office(CELL, "w/plans", bits::ALL);
    world.grant(BOB, OFFICE, None, &[("w/hr", bits::READ)]);
    world.user(ANA, |user| user.login = "zoë".to_owned());
    add_jobs(&mut world.system, 1..2, "copy", JobState::Queued);
    let hex = |bytes| format!("{:x}", bytes::Bytes::from(bytes));
    let rows = world.system.rows().into_iter().filter(|(_, key, _)| (160..=167).contains(&key[0]));
    let found: Vec<_> =
        rows.map(|(_, key, value)| format!("{}={}", hex(key), hex(value))).collect();
    let frozen = super::recorder::read("tests/state_machine/access/indexes.txt");
    assert!(frozen.lines().eq(&found), "the rows are:\n{}", found.join("\n"));
}
