//! Tests that no query reveals anything beyond its reach (the caller's rights on every entry).

use skep_metadata::state::rights::Action;
use skep_metadata::state::rights::bits::{ALL, READ, READING};
use skep_metadata::wire::meta::v1::answer::What as Found;
use skep_metadata::wire::meta::v1::query::What;
use skep_metadata::wire::meta::v1::{self as meta, Reach, RejectionCode, tree_command};

use super::group::{code, id, path};
use super::rights_world::{ANA, BOB, CELL, LINK, OFFICE, World, destroying, moving, who};

/// Returns one query of each kind that can look at an instant.
fn dated(place: &str, at: u64) -> Vec<What> {
    vec![
        What::Stat(meta::StatQuery { path: path(place), at, ..Default::default() }),
        What::List(meta::ListQuery { path: path(place), at, ..Default::default() }),
        What::Walk(meta::WalkQuery { path: path(place), at, ..Default::default() }),
        What::Content(meta::ContentQuery { path: path(place), at, ..Default::default() }),
        What::Diff(meta::DiffQuery { path: path(place), at, moves: true, ..Default::default() }),
    ]
}

fn all_kinds(place: &str, at: u64) -> Vec<What> {
    let undated = vec![
        What::Versions(meta::VersionsQuery { path: path(place), ..Default::default() }),
        What::Locks(meta::LocksQuery { path: path(place), below: true, members_only: false }),
        What::Changes(meta::ChangesQuery { within: path(place), ..Default::default() }),
        What::Meta(meta::MetaQuery {
            within: path(place),
            namespace: "tag".to_owned(),
            ..Default::default()
        }),
    ];
    [dated(place, 0), dated(place, at), undated].concat()
}

fn feed(world: &World, reach: &Reach, within: &str) -> Vec<String> {
    let query = meta::ChangesQuery { within: path(within), ..Default::default() };
    let Found::Changes(page) = world.ask(reach, What::Changes(query)) else { panic!("no feed") };
    page.changes
        .iter()
        .map(|one| format!("{}>{}", one.path_was.join("/"), one.path.join("/")))
        .collect()
}

#[test]
fn every_query_treats_a_hidden_path_like_a_missing_one() {
    let mut world = World::office();
    world.deny(BOB, "w/hr");
    let (bob, then) = (world.reach(BOB, OFFICE), world.tick());
    for below in ["", "/pay", "/none", "/pay/x"] {
        let [hidden, missing] =
            ["hr", "none"].map(|name| all_kinds(&format!("w/{name}{below}"), then));
        for (hidden, missing) in hidden.into_iter().zip(missing) {
            assert_eq!(world.ask(&bob, hidden), world.files.query(missing));
        }
    }
    let locate = |entry| world.ask(&bob, What::Locate(meta::LocateQuery { entry: id(entry) }));
    assert_eq!(locate(world.entry("w/hr/pay")), locate(999));
}

#[test]
fn no_answer_about_a_folder_names_anything_hidden_in_it() {
    let (mut world, at) = (World::office(), "w/canary/file");
    world.files.mkdir("w/canary").unwrap();
    world.deny(BOB, "w/canary");
    world.files.put("w/canary/canary-deleted", b"1").unwrap();
    let then = world.tick();
    world.files.put(at, b"2").unwrap();
    world.recycle(&Reach::default(), "w/canary/canary-deleted", "w").unwrap();
    world.files.tree(moving("w/a", "w/canary/canary-moved")).unwrap();
    let (namespace, json) = ("tag".to_owned(), "1".to_owned());
    let note =
        meta::SetMeta { path: path(at), namespace, json, searchable: true, ..Default::default() };
    world.files.tree(tree_command::What::SetMeta(note)).unwrap();
    let kind = meta::LockKind::Content.into();
    let lock = meta::SetLock {
        path: path(at),
        token: id(9),
        lifetime_seconds: 60,
        kind,
        ..Default::default()
    };
    world.run(&Reach::default(), tree_command::What::SetLock(lock)).unwrap();
    let leaks = |reach: &Reach| {
        let answers =
            all_kinds("w", then).into_iter().map(|what| format!("{:?}", world.ask(reach, what)));
        answers.filter(|answer| answer.contains("canary")).count()
    };
    assert_eq!((leaks(&world.reach(ANA, OFFICE)), leaks(&world.reach(BOB, OFFICE))), (8, 0));
}

#[test]
fn pages_and_totals_leave_out_what_is_denied_to_the_owner_of_a_link() {
    let mut world = World::office();
    world.share_from_office(LINK, "w", READING);
    assert_eq!(world.stat(&world.reach(LINK, LINK), "w").unwrap().size, 16);
    world.deny(ANA, "w/hr");
    let visitor = world.reach(LINK, LINK);
    for (after, skip, name, more) in
        [("", 1, "plans", true), ("a", 0, "plans", true), ("a", 1, "z", false)]
    {
        let (path, after) = (path("w"), after.to_owned());
        let list = meta::ListQuery {
            path,
            after,
            skip,
            limit: 1,
            count_total: true,
            ..Default::default()
        };
        let Found::List(page) = world.ask(&visitor, What::List(list)) else { panic!("no page") };
        assert_eq!((page.entries[0].name.as_str(), page.more, page.total), (name, more, 3));
        assert_eq!(page.folder.map(|folder| (folder.size, folder.sums)), Some((0, None)));
    }
    let walk =
        meta::WalkQuery { path: path("w"), after: vec!["hr".to_owned()], ..Default::default() };
    let Found::Walk(page) = world.ask(&visitor, What::Walk(walk)) else { panic!("no page") };
    assert_eq!(page.entries[0].names, ["plans"]);
}

#[test]
fn reading_without_downloading_allows_only_previews() {
    let mut world = World::office();
    world.grant(BOB, OFFICE, None, &[("w/hr", READ)]);
    let [preview, download] = [Action::PreviewContent, Action::ReadContent]
        .map(|action| world.reach_for(&who(BOB), OFFICE, action));
    let content =
        || What::Content(meta::ContentQuery { path: path("w/hr/pay"), ..Default::default() });
    assert!(
        matches!(world.ask(&preview, content()), Found::Content(found) if found.inlined == "text")
    );
    assert!(
        matches!(world.ask(&download, content()), Found::Absence(absence) if absence.forbidden)
    );
    assert_eq!(world.names(&download, "w", 0), ["a", "plans", "z"]);
}

#[test]
fn the_past_needs_rights_both_where_an_entry_was_and_where_it_is() {
    let mut world = World::office();
    world.deny(BOB, "w/hr");
    let (bob, then) = (world.reach(BOB, OFFICE), world.tick());
    for what in [moving("w/a", "w/hr/a"), moving("w/hr/pay", "w/pay"), destroying("w/z")] {
        world.files.tree(what).unwrap();
    }
    assert_eq!(world.names(&bob, "w", then), ["plans", "z"]);
    assert!(matches!(world.ask(&bob, dated("w/hr/pay", then).remove(0)), Found::Absence(_)));
    assert!(feed(&world, &bob, "w").join(" ").ends_with(" a> >pay z>"));
}

#[test]
fn the_history_of_a_cell_begins_when_it_was_shared() {
    let (mut world, at) = (World::office(), "w/plans/plan");
    let version = world.stat(&Reach::default(), at).unwrap().version;
    world.files.put(at, b"2").unwrap();
    let before = world.tick();
    world.share_from_office(CELL, "w/plans", ALL);
    let (bob, after) = (world.reach(BOB, CELL), world.tick());
    world.put(&bob, at).unwrap();
    for what in dated("w/plans", before) {
        assert!(
            matches!(world.ask(&bob, what), Found::Absence(absence) if absence.horizon > before)
        );
    }
    assert_eq!(world.names(&bob, "w/plans", after), ["old", "plan"]);
    assert_eq!(feed(&world, &bob, "w/plans"), [">plan"]);
    let content = |version| {
        What::Content(meta::ContentQuery { path: path(at), version, ..Default::default() })
    };
    assert_eq!(world.ask(&bob, content(version.clone())), world.ask(&bob, content(id(999))));
    let revert = meta::UseVersion {
        path: path(at),
        version: id(900),
        of_version: version,
        ..Default::default()
    };
    assert_eq!(
        code(world.run(&bob, tree_command::What::UseVersion(revert))),
        RejectionCode::VersionNotFound
    );
}

#[test]
fn pruning_the_shared_version_does_not_reveal_an_older_one() {
    let (mut world, at) = (World::office(), "w/plans/plan");
    let version = world.files.put(at, b"2").unwrap().entry.unwrap().version;
    world.share_from_office(CELL, "w/plans", ALL);
    world.share_from_office(LINK, "w/plans", READING);
    world.files.put(at, b"3").unwrap();
    let numbers = |world: &World, user, share| {
        let query = What::Versions(meta::VersionsQuery { path: path(at), ..Default::default() });
        let Found::Versions(page) = world.ask(&world.reach(user, share), query) else {
            panic!("no page")
        };
        Vec::from_iter(page.versions.iter().map(|version| version.number))
    };
    assert_eq!((numbers(&world, BOB, CELL), numbers(&world, LINK, LINK)), (vec![3, 2], vec![3]));
    let delete = meta::DeleteVersion { path: path(at), version };
    world.files.tree(tree_command::What::DeleteVersion(delete)).unwrap();
    assert_eq!(numbers(&world, BOB, CELL), [3]);
}

#[test]
fn the_history_of_a_root_that_is_added_later_begins_when_it_is_added() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    let (between, root) = (world.tick(), world.shared_root("w/hr"));
    assert!(world.reach(BOB, CELL).since < between);
    world.share(CELL, |cell| cell.roots.insert(0, root));
    assert!(world.reach(BOB, CELL).since > between);
}

#[test]
fn a_deleted_file_keeps_the_protection_of_its_folder() {
    let mut world = World::office();
    world.deny(BOB, "w/hr");
    let bob = world.reach(BOB, OFFICE);
    world.recycle(&Reach::default(), "w/hr/pay", "w").unwrap();
    world.recycle(&bob, "w/a", "w").unwrap();
    assert_eq!(world.names(&bob, "w/recycle_bin", 0), ["a"]);
    for what in [moving("w/recycle_bin", "w/plain"), destroying("w/recycle_bin")] {
        assert_eq!(code(world.run(&bob, what)), RejectionCode::Forbidden);
    }
    world.files.tree(moving("w/recycle_bin/pay", "w/hr/pay")).unwrap();
    assert!(!feed(&world, &bob, "w").concat().contains("pay"));
}

#[test]
fn a_share_does_not_show_what_was_deleted_before() {
    let mut world = World::office();
    world.recycle(&Reach::default(), "w/a", "w").unwrap();
    world.share_from_office(CELL, "w", ALL);
    world.share_from_office(LINK, "w", READING);
    world.recycle(&Reach::default(), "w/z", "w").unwrap();
    assert_eq!(world.names(&world.reach(BOB, CELL), "w/recycle_bin", 0), ["z"]);
    assert_eq!(world.names(&world.reach(LINK, LINK), "w", 0), ["hr", "plans"]);
}
