//! Tests the building blocks of a move between datasources. Applying the diff between two instants
//! updates a copy made at the first instant to the second. A source is removed only if it is
//! unchanged, and a linked copy can be withdrawn.

use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::prelude::*;
use skep_metadata::wire::meta::v1::{
    BatchStep, DeleteEntry, DiffPage, DiffQuery, EntryKind, EntryPath, HoldsStill, MoveEntry,
    OpenHidden, Precondition, RejectionCode, StatQuery, TreeBatch, answer, batch_step, query,
    tree_command,
};

use super::group::{Group, code, id, path};
use super::pair::{Pair, Tree};
use super::steps::{Place, step};

fn between(group: &Group, at: u64, until: u64) -> DiffPage {
    match group.query(query::What::Diff(DiffQuery {
        path: path("/"),
        at,
        until,
        ..DiffQuery::default()
    })) {
        answer::What::Diff(page) => page,
        other => panic!("{other:?}"),
    }
}

/// Reduces a tree to modification times and file sizes.
fn plain(tree: &Tree) -> BTreeMap<Place, (u64, Option<u64>)> {
    tree.iter()
        .map(|(at, one)| (at.clone(), (one.mtime, one.version.as_ref().map(|_| one.bytes))))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn the_differences_between_two_instants_lead_from_one_to_the_other(
        steps in proptest::collection::vec(step(), 1..40),
        picks in any::<(usize, usize)>(),
    ) {
        let mut pair = Pair::new();
        for step in &steps {
            pair.take(step)?;
        }
        let pick = |pick: usize| pair.past.get(pick % pair.past.len().max(1)).cloned();
        let (Some(one), Some(other)) = (pick(picks.0), pick(picks.1)) else { return Ok(()) };
        let ((at, first), (until, second)) =
            if one.0 <= other.0 { (one, other) } else { (other, one) };
        let (mut copy, wanted) = (plain(&first), plain(&second));
        for difference in between(&pair.group, at, until).differences {
            let names = difference.names;
            let is_folder = |record: &skep_metadata::wire::meta::v1::CurrentRecord| {
                record.kind == i32::from(EntryKind::Folder)
            };
            let stays = difference.was.as_ref().is_some_and(is_folder)
                && difference.is.as_ref().is_some_and(is_folder);
            if !stays {
                copy.retain(|at, _| !at.starts_with(&names));
            }
            let Some(is) = difference.is else { continue };
            copy.insert(names.clone(), (is.mtime, (!is_folder(&is)).then_some(is.size)));
            if !stays && is_folder(&is) {
                copy.extend(
                    wanted
                        .iter()
                        .filter(|(at, _)| at.starts_with(&names))
                        .map(|(at, one)| (at.clone(), *one)),
                );
            }
        }
        prop_assert_eq!(copy, wanted, "from {} to {}", at, until);
    }
}

fn by_id(entry: &Bytes, names: &[&str]) -> Option<EntryPath> {
    Some(EntryPath::new(entry.clone(), names.iter().map(|name| (*name).to_owned()).collect()))
}

fn etag(group: &Group, path: Option<EntryPath>) -> String {
    match group.query(query::What::Stat(StatQuery { path, ..StatQuery::default() })) {
        answer::What::Entry(entry) => entry.etag,
        other => panic!("{other:?}"),
    }
}

fn if_still(etag: &str) -> Option<Precondition> {
    Some(Precondition { etags_any: vec![etag.to_owned()], ..Precondition::default() })
}

#[test]
fn a_source_is_detached_only_if_unchanged_since_the_copy() {
    let mut group = Group::datasource();
    let source = group.mkdir("/source").unwrap().entry.unwrap().entry;
    group.put("/source/f", b"one").unwrap();
    let hidden = id(700);
    group.tree(tree_command::What::OpenHidden(OpenHidden { entry: hidden.clone() })).unwrap();
    let leave = |etag: &str| {
        let still = HoldsStill {
            path: path("/source"),
            condition: if_still(etag),
            removable: true,
            ..HoldsStill::default()
        };
        let leaves = MoveEntry {
            from: path("/source"),
            to: by_id(&hidden, &["left"]),
            expected: source.clone(),
            ..MoveEntry::default()
        };
        let steps = [batch_step::What::HoldsStill(still), batch_step::What::MoveEntry(leaves)];
        tree_command::What::Batch(TreeBatch {
            steps: steps.map(|what| BatchStep { what: Some(what) }).to_vec(),
        })
    };
    let copied = etag(&group, path("/source"));
    group.put("/source/f", b"two").unwrap();
    assert_eq!(code(group.tree(leave(&copied))), RejectionCode::PreconditionFailed);
    let now = etag(&group, path("/source"));
    group.tree(leave(&now)).unwrap();
    group.check();
    let delete = DeleteEntry {
        path: by_id(&hidden, &["left"]),
        permanently: true,
        ..DeleteEntry::default()
    };
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    group.check();
}

#[test]
fn a_copy_is_taken_back_and_linked_again_unless_somebody_changed_it() {
    let mut group = Group::datasource();
    let hidden = id(700);
    group.tree(tree_command::What::OpenHidden(OpenHidden { entry: hidden.clone() })).unwrap();
    let built = skep_metadata::wire::meta::v1::CreateFolder {
        path: by_id(&hidden, &["item"]),
        entry: id(701),
        ..Default::default()
    };
    group.tree(tree_command::What::CreateFolder(built)).unwrap();
    let linked_as = etag(&group, by_id(&hidden, &["item"]));
    let link = tree_command::What::MoveEntry(MoveEntry {
        from: by_id(&hidden, &["item"]),
        to: path("/copy"),
        ..MoveEntry::default()
    });
    let back = MoveEntry {
        from: by_id(&id(701), &[]),
        to: by_id(&hidden, &["item"]),
        condition: if_still(&linked_as),
        ..MoveEntry::default()
    };
    for _ in 0..2 {
        group.tree(link.clone()).unwrap();
        group.check();
        group.tree(tree_command::What::MoveEntry(back.clone())).unwrap();
        group.check();
    }
    group.tree(link).unwrap();
    group.put("/copy/new", b"somebody's").unwrap();
    assert_eq!(
        code(group.tree(tree_command::What::MoveEntry(back))),
        RejectionCode::PreconditionFailed
    );
}
