//! Tests that every former place of a recycled entry restricts it.

use skep_metadata::query;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    DeleteEntry, EntryRights, Layer, MoveEntry, Query, Reach, StatQuery, answer, tree_command,
};

use super::group::{Group, path};

#[test]
fn an_earlier_origin_does_not_lift_the_restriction_of_a_later_one() {
    let mut group = Group::datasource();
    let mut row = |folder: &str, rights| {
        let entry = group.mkdir(folder).unwrap().entry.unwrap().entry;
        EntryRights { entry, rights, ..EntryRights::default() }
    };
    let at = vec![row("/open", bits::ALL), row("/limited", bits::READ)];
    group.mkdir("/open/e").unwrap();
    group.mkdir("/recycle_bin (x)").unwrap();
    let moves =
        [("/open/e", "/recycle_bin (x)/e"), ("/recycle_bin (x)", "/limited/recycle_bin (x)")];
    for (from, to) in moves {
        let moved = MoveEntry { from: path(from), to: path(to), ..MoveEntry::default() };
        group.tree(tree_command::What::MoveEntry(moved)).unwrap();
    }
    group.put("/limited/recycle_bin (x)/e/plan", b"secret").unwrap();
    let delete = DeleteEntry {
        path: path("/limited/recycle_bin (x)/e"),
        recycle_root: path("/"),
        bin: group.id(),
        ..DeleteEntry::default()
    };
    group.tree(tree_command::What::DeleteEntry(delete)).unwrap();
    let layers = vec![Layer { rights: bits::ALL, at, ..Layer::default() }];
    let stat = StatQuery { path: path("/recycle_bin/e/plan"), ..StatQuery::default() };
    let question = Query {
        what: Some(skep_metadata::wire::meta::v1::query::What::Stat(stat)),
        reach: Some(Reach { layers, ..Reach::default() }),
    };
    let found = query::answer(&*group.store.snapshot(), group.kind, &question).unwrap().what;
    let Some(answer::What::Entry(entry)) = found else { panic!("{found:?}") };
    assert_eq!(entry.rights, Some(bits::READ));
}
