//! Tests that every tree command obeys its reach (the caller's rights on every entry).

use skep_metadata::state::rights::bits::{ADD, ALL, DOWNLOAD, READING};
use skep_metadata::state::rights::{Action, Identity};
use skep_metadata::wire::meta::v1::RejectionCode::{
    AlreadyExists, Forbidden, NotFound, ParentNotFound, RightsStale, VersionNotFound,
};
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{self as meta, Command, Reach, batch_step};

use super::group::{code, id, path, tree};
use super::rights_world::{
    BOB, CELL, LINK, OFFICE, World, destroying, moving, record_id, submit, who,
};

fn copying(from: &str, to: &str) -> What {
    What::CopyEntry(meta::CopyEntry {
        from: path(from),
        to: path(to),
        seed: id(9),
        ..Default::default()
    })
}

fn locking(at: &str) -> What {
    let (path, token, kind) = (path(at), id(9), meta::LockKind::Webdav.into());
    What::SetLock(meta::SetLock {
        path,
        token,
        kind,
        deep: true,
        lifetime_seconds: 600,
        ..Default::default()
    })
}

fn batch(steps: Vec<batch_step::What>) -> What {
    let steps = steps.into_iter().map(|what| meta::BatchStep { what: Some(what) }).collect();
    What::Batch(meta::TreeBatch { steps })
}

/// Returns one command of each kind that changes `w/hr/pay` or its folder.
fn changes(world: &mut World) -> Vec<What> {
    let (at, old) = ("w/hr/pay", world.stat(&Reach::default(), "w/hr/pay").unwrap().version);
    let guard = meta::HoldsStill { path: path(at), changeable: true, ..Default::default() };
    vec![
        What::PutFile(world.new_file(at)),
        What::PutFile(world.new_file("w/hr/new")),
        What::CreateFolder(meta::CreateFolder {
            path: path("w/hr/new"),
            entry: id(900),
            ..Default::default()
        }),
        moving(at, "w/out"),
        moving("w/a", at),
        moving("w/a", "w/hr/new"),
        copying("w/a", "w/hr/new"),
        destroying(at),
        locking(at),
        What::RemoveLock(meta::RemoveLock { path: path(at), anybodys: true, ..Default::default() }),
        What::RefreshLock(meta::RefreshLock { path: path(at), token: id(9), lifetime_seconds: 9 }),
        What::SetTimes(meta::SetTimes { path: path(at), mtime: 5 }),
        What::SetMeta(meta::SetMeta {
            path: path(at),
            namespace: "n".to_owned(),
            ..Default::default()
        }),
        What::DescribeVersion(meta::DescribeVersion {
            path: path(at),
            version: old.clone(),
            ..Default::default()
        }),
        What::DeleteVersion(meta::DeleteVersion { path: path(at), version: old.clone() }),
        What::UseVersion(meta::UseVersion {
            path: path(at),
            version: id(901),
            of_version: old,
            ..Default::default()
        }),
        batch(vec![batch_step::What::HoldsStill(guard)]),
        batch(["w/new", at].map(|at| batch_step::What::PutFile(world.new_file(at))).to_vec()),
    ]
}

#[test]
fn no_command_changes_a_read_only_folder() {
    let mut world = World::office();
    world.run(&Reach::default(), locking("w/hr/pay")).unwrap();
    world.grant(BOB, OFFICE, None, &[("w/hr", READING)]);
    let (bob, before) = (world.reach(BOB, OFFICE), world.stat(&Reach::default(), ""));
    for what in changes(&mut world).into_iter().chain([locking("w")]) {
        assert_eq!(code(world.run(&bob, what.clone())), Forbidden, "{what:?}");
    }
    assert_eq!(world.stat(&Reach::default(), ""), before);
}

#[test]
fn every_command_treats_a_hidden_folder_like_a_missing_one() {
    let mut world = World::office();
    world.deny(BOB, "w/hr");
    let (bob, mut all) = (world.reach(BOB, OFFICE), changes(&mut world));
    all.extend([copying("w/hr", "w/copy"), destroying("w/hr/pay/x"), destroying("w/hr/none")]);
    let hidden = Vec::from_iter(all.iter().map(|what| world.run(&bob, what.clone()).unwrap_err()));
    world.files.tree(destroying("w/hr")).unwrap();
    for (what, hidden) in all.into_iter().zip(hidden) {
        assert_eq!(world.run(&Reach::default(), what), Err(hidden));
    }
}

#[test]
fn the_name_of_a_hidden_folder_cannot_be_taken_over() {
    let mut world = World::office();
    world.deny(BOB, "w/hr");
    let below =
        meta::PutFile { recursive: true, parents: vec![id(900)], ..world.new_file("w/hr/x") };
    for what in [What::PutFile(below), What::PutFile(world.new_file("w/hr")), moving("w/a", "w/hr")]
    {
        assert_eq!(code(world.run(&world.reach(BOB, OFFICE), what)), AlreadyExists);
    }
    world.files.check();
}

#[test]
fn a_folder_with_a_hidden_part_is_copied_without_it_and_cannot_be_removed() {
    let mut world = World::office();
    world.deny(BOB, "w/plans/old");
    let bob = world.reach(BOB, OFFICE);
    for what in [destroying("w/plans"), moving("w/plans", "w/b"), moving("w/a", "w/plans")] {
        assert_eq!(world.run(&bob, what).unwrap_err().detail, "something in it may not be deleted");
    }
    assert_eq!(world.run(&bob, copying("w/plans", "w/copy")).unwrap().count, 2);
    assert_eq!(world.names(&Reach::default(), "w/copy", 0), ["plan"]);
}

#[test]
fn a_folder_with_a_visible_part_that_may_not_be_downloaded_is_not_copied() {
    let mut world = World::office();
    world.grant(BOB, OFFICE, None, &[("w/plans/old", ALL & !DOWNLOAD)]);
    let bob = world.reach(BOB, OFFICE);
    assert_eq!(code(world.run(&bob, copying("w/plans", "w/copy"))), Forbidden);
}

#[test]
fn a_file_that_may_not_be_downloaded_cannot_be_taken_elsewhere() {
    let mut world = World::office();
    world.grant(BOB, OFFICE, None, &[("w/hr", ALL & !DOWNLOAD)]);
    let bob = world.reach(BOB, OFFICE);
    let pay = world.stat(&bob, "w/hr/pay").unwrap();
    let reuse = What::UseVersion(meta::UseVersion {
        path: path("w/b"),
        entry: id(900),
        version: id(901),
        of_entry: pay.entry,
        of_version: pay.version,
        ..Default::default()
    });
    for what in [copying("w/hr/pay", "w/b"), moving("w/hr/pay", "w/b"), reuse.clone()] {
        assert_eq!(code(world.run(&bob, what)), Forbidden);
    }
    world.run(&bob, moving("w/hr/pay", "w/hr/renamed")).unwrap();
    world.deny(BOB, "w/hr");
    assert_eq!(code(world.run(&world.reach(BOB, OFFICE), reuse)), VersionNotFound);
}

#[test]
fn a_write_is_judged_by_where_the_shared_folder_is_at_the_commit() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    let bob = world.reach(BOB, CELL);
    world.files.tree(moving("w/plans", "w/renamed")).unwrap();
    world.put(&bob, "w/renamed/one").unwrap();
    world.recycle(&Reach::default(), "w/renamed", "w").unwrap();
    assert_eq!(code(world.put(&bob, "w/recycle_bin/renamed/two")), ParentNotFound);
    world.files.tree(moving("w/recycle_bin/renamed", "outside/plans")).unwrap();
    assert_eq!(code(world.put(&bob, "outside/plans/two")), ParentNotFound);
    world.files.tree(moving("outside/plans", "w/plans")).unwrap();
    world.put(&bob, "w/plans/two").unwrap();
}

#[test]
fn a_share_ends_at_the_exact_stamp() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    world.share(CELL, |cell| cell.access_end = 100_000_000);
    let bob = world.reach(BOB, CELL);
    world.files.clock = 99_999_999;
    world.put(&bob, "w/plans/one").unwrap();
    assert_eq!(code(world.put(&bob, "w/plans/two")), ParentNotFound);
}

#[test]
fn nothing_is_deleted_permanently_through_a_share() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    let (bob, at) = (world.reach(BOB, CELL), "w/plans/plan");
    let version = world.stat(&bob, at).unwrap().version;
    world.put(&bob, at).unwrap();
    let old = What::DeleteVersion(meta::DeleteVersion { path: path(at), version });
    for what in [old, destroying(at), moving("w/plans/old", at)] {
        assert_eq!(code(world.run(&bob, what)), Forbidden);
    }
    let (source_reach, what) = (Some(bob.clone()), Some(tree(moving(at, "outside/mine"))));
    assert_eq!(
        code(submit(&mut world.files, Command { source_reach, what, ..Command::default() })),
        Forbidden
    );
    world.recycle(&bob, at, "w/plans").unwrap();
    for again in ["w/plans/recycle_bin/plan", "w/plans/recycle_bin"] {
        assert_eq!(code(world.recycle(&bob, again, "w/plans")), Forbidden);
    }
    world.run(&bob, moving("w/plans/recycle_bin/plan", at)).unwrap();
}

#[test]
fn a_shared_file_can_be_written_but_not_removed() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/a", ALL);
    let bob = world.reach(BOB, CELL);
    let itself = Some(meta::EntryPath::new(id(world.entry("w/a")), Vec::new()));
    let put = meta::PutFile { path: itself, ..world.new_file("") };
    assert_eq!(world.run(&bob, What::PutFile(put)).unwrap().entry.unwrap().version_number, 2);
    assert_eq!(code(world.recycle(&bob, "w/a", "w")), Forbidden);
    world.files.check();
}

#[test]
fn a_drop_box_accepts_only_new_names() {
    let mut world = World::office();
    world.share_from_office(LINK, "w/plans", ADD);
    let visitor = world.reach(LINK, LINK);
    world.put(&visitor, "w/plans/cv").unwrap();
    assert_eq!(code(world.put(&visitor, "w/plans/cv")), AlreadyExists);
    assert_eq!(code(world.run(&visitor, destroying("w/plans/cv"))), NotFound);
    assert_eq!(world.stat(&visitor, "w/plans/cv"), None);
}

#[test]
fn a_token_reaches_only_the_entries_that_it_names() {
    let mut world = World::office();
    let scope = |at, rights| format!("node:{}:{rights}", record_id(world.entry(at)));
    let token = Identity { scopes: vec![scope("w/hr", "r"), scope("w/a", "rw")], ..who(BOB) };
    let reach = world.reach_for(&token, OFFICE, Action::WriteContent);
    world.put(&reach, "w/a").unwrap();
    assert_eq!(code(world.put(&reach, "w/hr/pay")), Forbidden);
    assert_eq!(code(world.run(&reach, copying("w/hr/pay", "w/plans/pay"))), ParentNotFound);
    assert_eq!(world.stat(&reach, "w/z"), None);
}

#[test]
fn each_step_of_a_batch_has_the_rights_of_its_own_workspace() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    world.grant(BOB, OFFICE, None, &[("w/plans", READING)]);
    for (steps, refused) in [(vec![0], Some(2)), (vec![0, 1, 2], Some(3)), (vec![0, 1], None)] {
        let puts = ["w/plans/one", "w/plans/two", "w/three"]
            .map(|at| batch_step::What::PutFile(world.new_file(at)));
        let step_reaches = vec![meta::StepReach {
            steps,
            reach: Some(world.reach(BOB, CELL)),
            source_reach: None,
        }];
        let (reach, what) = (Some(world.reach(BOB, OFFICE)), Some(tree(batch(puts.to_vec()))));
        let result =
            submit(&mut world.files, Command { reach, step_reaches, what, ..Command::default() });
        assert_eq!(result.err().map(|rejection| rejection.value), refused);
    }
}

#[test]
fn a_lock_above_a_share_is_not_named() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans/old", ALL);
    world.run(&Reach::default(), locking("w/plans")).unwrap();
    let rejection = world.put(&world.reach(BOB, CELL), "w/plans/old/x").unwrap_err();
    assert!(rejection.detail.starts_with("a lock prevents this until"), "{rejection:?}");
}

#[test]
fn a_write_authorized_before_a_revocation_cannot_follow_one_authorized_after_it() {
    let mut world = World::office();
    let before = world.system.view().rights_revision().unwrap();
    world.grant(BOB, OFFICE, Some(0), &[]);
    let after = world.system.view().rights_revision().unwrap();
    let mut write = |rights_revision| {
        let what = Some(tree(What::PutFile(world.new_file("w/contract"))));
        submit(&mut world.files, Command { rights_revision, what, ..Command::default() })
    };
    write(before).unwrap();
    write(after).unwrap();
    assert_eq!(code(write(before)), RightsStale);
    write(0).unwrap();
}

#[test]
fn a_share_does_not_follow_its_root_into_a_hidden_folder() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    let (bob, root) = (world.reach(BOB, CELL), id(world.entry("w/plans")));
    let below = |base, name: &str| Some(meta::EntryPath::new(base, vec![name.to_owned()]));
    world.files.tree(What::OpenHidden(meta::OpenHidden { entry: id(900) })).unwrap();
    let (from, to) = (path("w/plans"), below(id(900), "left"));
    world.files.tree(What::MoveEntry(meta::MoveEntry { from, to, ..Default::default() })).unwrap();
    for reach in [bob, Reach::default()] {
        let put = meta::PutFile { path: below(root.clone(), "new"), ..world.new_file("") };
        assert_eq!(code(world.run(&reach, What::PutFile(put))), ParentNotFound);
        let stat = meta::StatQuery { path: below(root.clone(), "plan"), ..Default::default() };
        let found = world.ask(&reach, meta::query::What::Stat(stat));
        assert!(matches!(found, meta::answer::What::Absence(_)), "{found:?}");
    }
}

#[test]
fn a_rename_that_has_to_check_a_huge_lineage_is_cut_short() {
    let mut world = World::office();
    let mut deep = "w".to_owned();
    for _ in 0..500 {
        deep.push_str("/d");
        world.files.mkdir(&deep).unwrap();
    }
    let relative = |number: u32| [7; 12].into_iter().chain(number.to_be_bytes());
    let folders = (0..7_000).map(|number| {
        let (path, entry) = (path(&format!("{deep}/{number}")), relative(number).collect());
        batch_step::What::CreateFolder(meta::CreateFolder { path, entry, ..Default::default() })
    });
    world.files.tree(batch(folders.collect())).unwrap();
    let denial = meta::EntryRights { entry: relative(0).collect(), ..Default::default() };
    let layer = meta::Layer { rights: ALL, at: vec![denial], ..Default::default() };
    let rename = Command {
        what: Some(tree(moving("w/plans", "w/renamed"))),
        reach: Some(Reach { layers: vec![layer], ..Default::default() }),
        account: id(BOB),
        ..Default::default()
    };
    let rejection = submit(&mut world.files, rename).unwrap_err();
    assert!(rejection.detail.contains("reads too much"), "{rejection:?}");
}

#[test]
fn a_walk_says_if_it_leaves_out_what_the_caller_could_see_at_its_instant() {
    let mut world = World::office();
    world.deny(BOB, "w/hr");
    let (bob, at) = (world.reach(BOB, OFFICE), world.files.next_stamp() - 1);
    let is_incomplete = |world: &World| {
        let walk = meta::WalkQuery { path: path("w"), at, ..Default::default() };
        let found = world.ask(&bob, meta::query::What::Walk(walk));
        let meta::answer::What::Walk(page) = found else { panic!("{found:?}") };
        page.is_incomplete
    };
    assert!(!is_incomplete(&world));
    world.files.tree(moving("w/a", "w/hr/a")).unwrap();
    assert!(is_incomplete(&world));
}
