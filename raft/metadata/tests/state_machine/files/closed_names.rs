//! Tests the rows by which the path of a deleted entry keeps its restrictions.

use skep_metadata::level::Level;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    ClosedName, Command, ForgetClosedNames, Restrictions, answer, new_content, query,
};

use super::group::{Group, entry_id, put_of};
use super::identity::{entries, play};

const RIGHTS_INDEX: u64 = 7;

/// Creates the file `/w/f`, and returns a command that names it as restricted.
fn with_restricted_file(group: &mut Group) -> Command {
    play(group, "mkdir /w", &Command::default());
    let content = new_content::From::Inlined(group.id());
    let put = put_of("/w/f", entry_id(1), group.id(), 16, content);
    group.tree(What::PutFile(put)).unwrap();
    let restrictions = Restrictions {
        entries: vec![entry_id(1)],
        leaving: vec![entry_id(1)],
        inherits: true,
        ..Restrictions::default()
    };
    Command { restrictions: Some(restrictions), rights_index: RIGHTS_INDEX, ..Command::default() }
}

fn closed_names(group: &Group) -> Vec<ClosedName> {
    let found = group.query(query::What::ClosedNames(ClosedName::default()));
    let answer::What::ClosedNames(page) = found else { panic!("{found:?}") };
    page.names
}

#[test]
fn a_deleted_entry_closes_its_path_for_good_and_a_renamed_one_does_not() {
    for (departure, inherits) in [("rm /w/f", true), ("destroy /w", true), ("mv /w /v", false)] {
        let mut group = Group::datasource_at(Level::FIVE);
        let base = with_restricted_file(&mut group);
        play(&mut group, departure, &base);
        group.clock += 400 * 86_400 * 1_000_000;
        if !entries(&group).contains_key("w") {
            play(&mut group, "mkdir /w", &base);
        }
        play(&mut group, "put /w/f", &base);
        let file = &entries(&group)["w/f"];
        assert_eq!(lineage::are_related(&file.entry, &entry_id(1)), inherits, "{departure}");
        group.check();
    }
}

#[test]
fn a_sweep_keeps_a_name_that_was_closed_after_its_finding() {
    let mut group = Group::datasource_at(Level::FIVE);
    let base = with_restricted_file(&mut group);
    play(&mut group, "rm /w/f", &base);
    for (as_of, left) in [(RIGHTS_INDEX - 1, 1), (RIGHTS_INDEX, 0)] {
        let names = closed_names(&group);
        group.tree(What::ForgetClosedNames(ForgetClosedNames { names, as_of })).unwrap();
        assert_eq!(closed_names(&group).len(), left, "as of {as_of}");
    }
    group.check();
}
