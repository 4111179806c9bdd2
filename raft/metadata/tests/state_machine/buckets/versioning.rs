//! Compares a versioned bucket with a stack of versions for each key, and tests its guard.

#[path = "versioning/bucket.rs"]
mod bucket;
#[path = "versioning/suspension.rs"]
mod suspension;

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::test_runner::RngSeed;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    ContentQuery, CopyEntry, EntryKind, KeysQuery, ObjectVersion, RejectionCode, RemoveKey,
    SetTimes, answer, key_command, query,
};

use self::bucket::Bucket;
use super::collection::totals;
use super::group::{code, delete_of, path, rename_of};

const KEYS: [&str; 6] = ["a", "a-b", "a/", "a/b", "a/b/c", "a0"];

/// The ids and texts of each key, oldest first. A marker has no text.
#[derive(Default)]
struct Model(BTreeMap<&'static str, Vec<(u64, Option<String>)>>);

impl Model {
    /// Returns true if another live key makes one of this key's names both a file and a folder.
    fn is_blocked(&self, key: &str) -> bool {
        let live = self.0.iter().filter(|(_, all)| matches!(all.last(), Some((_, Some(_)))));
        let is_below = |key: &str, file: &str| key.starts_with(&format!("{file}/"));
        live.map(|(other, _)| other).any(|other| is_below(key, other) || is_below(other, key))
    }

    fn put(&mut self, bucket: &mut Bucket, key: &'static str) {
        let text = bucket.group.index.to_string();
        let written = bucket.put(key, &text);
        assert_eq!(written.is_err(), self.is_blocked(key), "{key}: {written:?}");
        self.0.entry(key).or_default().extend(written.map(|id| (id, Some(text))));
    }

    fn delete(&mut self, bucket: &mut Bucket, key: &'static str, from_top: usize) {
        let is_blocked = self.is_blocked(key);
        let all = self.0.entry(key).or_default();
        let Some(at) = all.len().checked_sub(from_top + 1) else { return };
        let deleted = bucket.remove(key, Some(all[at].0));
        if is_blocked && from_top == 0 && at > 0 && all[at - 1].1.is_some() {
            assert_eq!(code(deleted), RejectionCode::AlreadyExists, "{key}");
        } else {
            deleted.unwrap();
            assert_eq!(bucket.read(key, Some(all.remove(at).0)), None, "{key}");
        }
    }

    fn listing(&self, prefix: &str, delimiter: &str) -> Vec<(String, Option<ObjectVersion>)> {
        let mut rows = Vec::new();
        for (key, all) in self.0.iter().filter(|(key, _)| key.starts_with(prefix)) {
            let end = key[prefix.len()..].find(delimiter).filter(|_| !delimiter.is_empty());
            for (age, (id, text)) in all.iter().rev().enumerate() {
                let own = ObjectVersion {
                    id: *id,
                    is_marker: text.is_none(),
                    is_latest: age == 0,
                    is_null: false,
                };
                rows.push(match end {
                    Some(end) => (key[..=prefix.len() + end].to_owned(), None),
                    None => ((*key).to_owned(), Some(own)),
                });
            }
        }
        rows.dedup();
        rows
    }

    fn compare(&self, bucket: &Bucket, limit: u32) {
        bucket.group.check();
        for (key, all) in &self.0 {
            assert_eq!(bucket.read(key, None), all.last().and_then(|it| it.1.clone()), "{key}");
            for (id, text) in all {
                assert_eq!(bucket.read(key, Some(*id)), *text, "{key} {id}");
            }
        }
        for (prefix, delimiter) in [("", ""), ("", "/"), ("a/", "/"), ("a", "b")] {
            let listed = bucket.list(prefix, delimiter, limit);
            assert_eq!(listed, self.listing(prefix, delimiter), "{prefix} {delimiter}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 24,
        rng_seed: RngSeed::Fixed(5),
        failure_persistence: None,
        max_shrink_iters: 100,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_version_stays_until_it_is_deleted_by_its_id(
        steps in vec((0..10_u32, 0..KEYS.len()), 60),
    ) {
        let mut bucket = Bucket::new();
        let mut model = Model::default();
        for key in ["a/", "a/b", "a0"] {
            model.put(&mut bucket, key);
        }
        bucket.enable();
        for (number, (kind, key)) in steps.into_iter().enumerate() {
            let key = KEYS[key];
            match kind {
                0..=2 => model.put(&mut bucket, key),
                3..=5 => {
                    let marker = bucket.remove(key, None).unwrap();
                    model.0.entry(key).or_default().push((marker, None));
                }
                6 | 7 => model.delete(&mut bucket, key, 0),
                8 => model.delete(&mut bucket, key, 1),
                _ => bucket.forget_the_past(),
            }
            if number % 6 == 5 {
                model.compare(&bucket, kind % 4 + 1);
            }
        }
        for (key, all) in model.0 {
            for (id, _) in all {
                assert_eq!(code(bucket.remove_root()), RejectionCode::NotEmpty);
                bucket.remove(key, Some(id)).unwrap();
            }
        }
        bucket.remove_root().unwrap();
        bucket.forget_the_past();
        bucket.group.check();
        assert_eq!(totals(&bucket.group).inline_bytes, 0);
    }
}

#[test]
fn only_s3_changes_a_versioned_bucket() {
    let mut bucket = Bucket::new();
    bucket.enable();
    bucket.put("d/", "1").unwrap();
    bucket.put("d/f", "1").unwrap();
    let kind = EntryKind::Folder.into();
    let from_above = RemoveKey { delete: Some(delete_of("top/b/d")), kind, ..Default::default() };
    assert_eq!(
        code(bucket.change(key_command::What::Remove(from_above))),
        RejectionCode::Forbidden
    );
    // Not even the end of its workspace opens the folder.
    bucket.group.tree(What::ReleaseRoot(bucket.release())).unwrap();
    let group = &mut bucket.group;
    let seed = group.id();
    let copy = |from, to| {
        let seed = seed.clone();
        What::CopyEntry(CopyEntry { from: path(from), to: path(to), seed, ..Default::default() })
    };
    let moved = |from, to| What::MoveEntry(rename_of(from, to));
    group.tree(copy("top/b", "copy")).unwrap();
    group.put("copy/d/f", b"2").unwrap();
    group.put("top/beside", b"2").unwrap();
    assert_eq!(code(group.put("top/b/d/f", b"2")), RejectionCode::Forbidden);
    for what in [
        copy("top/beside", "top/b/new"),
        moved("top/beside", "top/b/new"),
        moved("top/b/d/f", "out"),
        moved("top/b", "out"),
        moved("top", "out"),
        What::DeleteEntry(delete_of("top/b/d/f")),
        What::DeleteEntry(delete_of("top")),
        What::SetTimes(SetTimes { path: path("top/b/d/f"), mtime: 5 }),
    ] {
        assert_eq!(code(group.tree(what.clone())), RejectionCode::Forbidden, "{what:?}");
    }
    group.check();
}

#[test]
fn a_deleted_version_is_hidden_at_every_instant_at_which_it_was_current() {
    let mut bucket = Bucket::new();
    bucket.enable();
    let first = bucket.put("d/f", "1").unwrap();
    let marker = bucket.remove("d/f", None).unwrap();
    let promoted_at = bucket.group.next_stamp();
    bucket.remove("d/f", Some(marker)).unwrap();
    let shows = |bucket: &Bucket, with_hidden| {
        [first, marker, promoted_at].map(|at| {
            let read =
                ContentQuery { path: path("top/b/d/f"), at, with_hidden, ..Default::default() };
            matches!(bucket.group.query(query::What::Content(read)), answer::What::Content(_))
        })
    };
    assert_eq!(shows(&bucket, false), [true, false, true]);
    let outdated =
        RemoveKey { seen_parent: Vec::new().into(), ..bucket.removal("d/f", Some(first)) };
    let refused = bucket.change(key_command::What::Remove(outdated));
    assert_eq!(code(refused), RejectionCode::PreconditionFailed);
    bucket.remove("d/f", Some(first)).unwrap();
    assert_eq!(shows(&bucket, false), [false; 3]);
    assert_eq!(shows(&bucket, true), [true, false, true]);
}

#[test]
fn a_page_reads_no_more_rows_among_more_versions() {
    let rows_read = |count: usize| {
        let mut bucket = Bucket::new();
        bucket.enable();
        let mut ids = Vec::new();
        for number in 0..count {
            ids.push(bucket.put("k", "x").unwrap());
            bucket.remove(&format!("gone/{number}"), None).unwrap();
        }
        let first = KeysQuery { limit: 5, ..KeysQuery::default() };
        let folded = KeysQuery { delimiter: "/".to_owned(), ..first.clone() };
        let odd = KeysQuery { after: "gone\0".to_owned(), ..first.clone() };
        let middle = KeysQuery { after: "k".to_owned(), after_id: ids[count / 2], ..first.clone() };
        [first, folded, odd, middle].map(|wanted| bucket.rows_read(wanted))
    };
    assert_eq!(rows_read(20), rows_read(100));
}
