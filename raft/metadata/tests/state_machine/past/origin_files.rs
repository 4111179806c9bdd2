//! Tests the rules on a recycled file whose content has become a version of another file.

use skep_metadata::level::Level;
use skep_metadata::state::policy;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    DeletedStrategy, EntryProperty, EntryRule, EntryTest, Layer, MoveEntry, PruneHistory, Query,
    Reach, ReapEntries, StatQuery, answer, query,
};

use super::group::{Group, delete_of, path};

/// Returns true if the recycled draft is visible under a rule that hides what matches a pattern.
fn shows_draft(group: &Group, property: EntryProperty, pattern: &str) -> bool {
    let test = EntryTest {
        property: property.into(),
        pattern: pattern.to_owned(),
        ..EntryTest::default()
    };
    let reach = Reach {
        layers: vec![Layer { rights: bits::ALL, ..Layer::default() }],
        entry_rules: vec![EntryRule {
            denied: bits::ALL,
            tests: vec![test],
            ..EntryRule::default()
        }],
        ..Reach::default()
    };
    let stat = StatQuery { path: path("/recycle_bin/draft"), ..StatQuery::default() };
    let question = Query { what: Some(query::What::Stat(stat)), reach: Some(reach) };
    let found = skep_metadata::query::answer(&*group.store.snapshot(), group.kind, &question);
    matches!(found.unwrap().what, Some(answer::What::Entry(_)))
}

#[test]
fn the_rules_on_an_overwritten_file_outlast_its_record() {
    let mut keep_none = policy::built_in().into_iter().next().unwrap();
    keep_none.set_node_deleted(DeletedStrategy::KeepNone);
    for (level, is_lifted) in [(Level::THREE, true), (Level::FOUR, false)] {
        let mut group = Group::datasource_at(level);
        group.mkdir("/hr").unwrap();
        for (file, text) in [("/hr/pay", "old"), ("/draft", "first"), ("/draft", "second")] {
            group.put(file, text.as_bytes()).unwrap();
        }
        let save = MoveEntry {
            from: path("/draft"),
            to: path("/hr/pay"),
            overwrite: true,
            recycle_root: path("/"),
            bin: group.id(),
            ..MoveEntry::default()
        };
        group.tree(What::MoveEntry(save)).unwrap();
        assert!(!shows_draft(&group, EntryProperty::Name, "^pay$"));

        let delete = delete_of("/hr");
        group.tree(What::DeleteEntry(delete)).unwrap();
        group.clock += 60_000_000;
        group.tree(What::PruneHistory(PruneHistory { retention_seconds: 1, limit: 100 })).unwrap();
        // The first step only queues the folder's members.
        for _ in 0..2 {
            group
                .tree(What::ReapEntries(ReapEntries {
                    policy: Some(keep_none.clone()),
                    limit: 100,
                }))
                .unwrap();
        }
        group.check();
        assert_eq!(shows_draft(&group, EntryProperty::Name, "^pay$"), is_lifted);
        assert!(is_lifted || !shows_draft(&group, EntryProperty::Path, "^/hr/pay$"));
        assert!(shows_draft(&group, EntryProperty::Name, "^other$"));
    }
}
