//! Compares listings and deletions of S3 keys with a sorted set of strings.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::test_runner::RngSeed;
use skep_metadata::wire::meta::v1::{
    CreateFolder, EntryKind, KeyCommand, KeysQuery, PutFile, PutFolderKey, RemoveKey, answer,
    key_command, new_content, query, tree_command,
};

use super::group::{Group, delete_of, id, path, put_of};

/// Writes a key. Returns false if the tree cannot hold it beside the others.
fn put(group: &mut Group, key: &str) -> bool {
    let (entry, parents) = (group.id(), vec![group.id(), group.id(), group.id()]);
    if key.ends_with('/') {
        let create = CreateFolder {
            path: path(key),
            entry,
            parents,
            recursive: true,
            existing_ok: true,
            ..Default::default()
        };
        let put = PutFolderKey { create: Some(create), ..Default::default() };
        return change(group, key_command::What::PutFolder(put));
    }
    let file = put_of(key, entry, group.id(), 1, new_content::From::Inlined("x".into()));
    let file = PutFile { recursive: true, implicit_parents: true, parents, ..file };
    group.tree(tree_command::What::PutFile(file)).is_ok()
}

fn remove(group: &mut Group, key: &str) -> bool {
    let kind = if key.ends_with('/') { EntryKind::Folder } else { EntryKind::File };
    let delete = Some(delete_of(key));
    let remove = RemoveKey {
        delete,
        kind: kind.into(),
        removable: (1..200).map(id).collect(),
        ..Default::default()
    };
    change(group, key_command::What::Remove(remove))
}

fn change(group: &mut Group, what: key_command::What) -> bool {
    group.tree(tree_command::What::Key(KeyCommand { what: Some(what) })).is_ok()
}

/// Follows the pages of a query to the end.
fn listed(group: &Group, mut wanted: KeysQuery) -> Vec<String> {
    let mut all = Vec::new();
    loop {
        let answer::What::Keys(page) = group.query(query::What::Keys(wanted.clone())) else {
            panic!("the root is missing");
        };
        assert!(all.is_empty() || !page.keys.is_empty(), "a page has promised more in vain");
        all.extend(page.keys.into_iter().map(|listed| listed.key));
        if !page.more {
            return all;
        }
        wanted.after.clone_from(all.last().unwrap());
    }
}

fn expected(keys: &BTreeSet<String>, wanted: &KeysQuery) -> Vec<String> {
    let KeysQuery { prefix, delimiter, after, .. } = wanted;
    let shown = keys.iter().filter_map(|key| {
        let end = key.strip_prefix(prefix)?.find(delimiter).filter(|_| !delimiter.is_empty());
        Some(key[..end.map_or(key.len(), |end| prefix.len() + end + delimiter.len())].to_owned())
    });
    shown.filter(|key| key > after).collect::<BTreeSet<_>>().into_iter().collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(3),
        ..ProptestConfig::with_cases(48)
    })]
    #[test]
    fn exactly_the_written_keys_are_listed_in_byte_order(
        written in vec("([-a0]{1,2}/){0,2}[-a0é]{1,3}/?", 1..36),
        queries in vec(("[-a0/]{0,3}", "/|[-a/]{0,2}", "[-a0/]{0,5}", 1..4_u32), 30),
    ) {
        let (mut group, mut keys) = (Group::datasource(), BTreeSet::new());
        keys.extend(written.iter().filter(|key| put(&mut group, key)).cloned());
        for (prefix, delimiter, after, limit) in queries {
            let wanted =
                KeysQuery { root: path(""), prefix, delimiter, after, limit, ..Default::default() };
            assert_eq!(listed(&group, wanted.clone()), expected(&keys, &wanted), "{wanted:?}");
        }
        let whole = KeysQuery { root: path(""), limit: 5, ..Default::default() };
        for key in &written {
            assert!(remove(&mut group, key) >= keys.remove(key), "{key} was not deleted");
            assert_eq!(listed(&group, whole.clone()), expected(&keys, &whole), "without {key}");
        }
        group.check();
    }
}
