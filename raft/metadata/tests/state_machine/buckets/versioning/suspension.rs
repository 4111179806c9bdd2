//! Tests that a suspended bucket replaces only the version `null`, and that no held version ends.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::test_runner::RngSeed;
use skep_metadata::level::Level;
use skep_metadata::state::object_id::NULL;
use skep_metadata::wire::meta::v1::set_root_rules::Part;
use skep_metadata::wire::meta::v1::{
    HoldChange, LegalHold, LockRule, ObjectQuery, RejectionCode, RemoveKey, SetHold, key_command,
};

use super::bucket::Bucket;
use super::{code, totals};

const KEYS: [&str; 4] = ["a/", "a/b", "a/c/d", "e"];

/// The public ids and the texts of each key, oldest first. A marker has no text.
#[derive(Default)]
struct Stacks {
    by_key: BTreeMap<&'static str, Vec<(u64, Option<String>)>>,
    is_suspended: bool,
}

impl Stacks {
    fn push(&mut self, key: &'static str, stored_id: u64, text: Option<String>) {
        let stack = self.by_key.entry(key).or_default();
        let id = if self.is_suspended { NULL } else { stored_id };
        stack.retain(|(other, _)| *other != id);
        stack.push((id, text));
    }

    fn put(&mut self, bucket: &mut Bucket, key: &'static str) {
        let text = bucket.group.index.to_string();
        let id = bucket.put(key, &text).unwrap();
        self.push(key, id, Some(text));
    }

    fn delete(&mut self, bucket: &mut Bucket, key: &'static str, from_top: usize) {
        let stack = self.by_key.entry(key).or_default();
        if let Some(at) = stack.len().checked_sub(from_top + 1) {
            bucket.remove(key, Some(stack.remove(at).0)).unwrap();
        }
    }

    fn compare(&self, bucket: &Bucket, limit: u32) {
        bucket.group.check();
        let mut expected = Vec::new();
        for (key, stack) in &self.by_key {
            assert_eq!(bucket.read(key, None), stack.last().and_then(|it| it.1.clone()), "{key}");
            for (id, text) in stack.iter().rev() {
                assert_eq!(bucket.read(key, Some(*id)), *text, "{key} {id}");
                expected.push(((*key).to_owned(), *id, text.is_none()));
            }
        }
        let listed = bucket.list("", "", limit).into_iter().map(|(key, version)| {
            let version = version.unwrap();
            (key, version.public_id(), version.is_marker)
        });
        assert_eq!(Vec::from_iter(listed), expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 24,
        rng_seed: RngSeed::Fixed(6),
        failure_persistence: None,
        max_shrink_iters: 100,
        ..ProptestConfig::default()
    })]

    #[test]
    fn only_the_former_null_is_replaced(steps in vec((0..12_u32, 0..KEYS.len()), 60)) {
        let mut bucket = Bucket::at(Level::FOUR);
        let mut stacks = Stacks::default();
        for key in ["a/", "a/b"] {
            stacks.put(&mut bucket, key);
        }
        bucket.enable();
        for (number, (kind, key)) in steps.into_iter().enumerate() {
            let key = KEYS[key];
            match kind {
                0..=3 => stacks.put(&mut bucket, key),
                4..=5 => stacks.push(key, bucket.remove(key, None).unwrap(), None),
                6..=7 => stacks.delete(&mut bucket, key, 0),
                8 => stacks.delete(&mut bucket, key, 1),
                9 => bucket.forget_the_past(),
                _ => {
                    stacks.is_suspended = !stacks.is_suspended;
                    let part = if stacks.is_suspended { Part::Suspended } else { Part::Versioned };
                    bucket.set_rule(part(true)).unwrap();
                }
            }
            if number % 4 == 3 {
                stacks.compare(&bucket, kind % 3 + 1);
            }
        }
        for (key, stack) in stacks.by_key {
            for (id, _) in stack {
                bucket.remove(key, Some(id)).unwrap();
            }
        }
        bucket.remove_root().unwrap();
        bucket.forget_the_past();
        bucket.group.check();
        assert_eq!(totals(&bucket.group).inline_bytes, 0);
    }
}

fn suspended() -> Bucket {
    let mut bucket = Bucket::at(Level::FOUR);
    bucket.enable();
    bucket.set_rule(Part::Suspended(true)).unwrap();
    bucket
}

#[test]
fn a_held_null_stays() {
    let mut bucket = suspended();
    bucket.put("e", "held").unwrap();
    assert!(bucket.set_rule(Part::Lock(LockRule::default())).is_err());
    bucket.enable();
    bucket.set_rule(Part::Lock(LockRule::default())).unwrap();
    let hold = SetHold {
        version: Some(ObjectQuery { path: bucket.path("e"), is_folder: false, id: Some(NULL) }),
        change: Some(HoldChange { retention: None, legal: LegalHold::On.into() }),
        ..SetHold::default()
    };
    bucket.change(key_command::What::SetHold(hold)).unwrap();
    assert!(bucket.set_rule(Part::Suspended(true)).is_err());
    bucket.put("e", "newer").unwrap();
    bucket.remove("e", None).unwrap();
    assert_eq!(code(bucket.remove("e", Some(NULL))), RejectionCode::Forbidden);
    assert_eq!(bucket.read("e", Some(NULL)).as_deref(), Some("held"));
    bucket.group.check();
}

#[test]
fn a_pinned_deletion_spares_a_later_null() {
    let mut bucket = suspended();
    bucket.put("e", "later").unwrap();
    let pinned = RemoveKey { is_exact_id: true, ..bucket.removal("e", Some(NULL)) };
    let refused = bucket.change(key_command::What::Remove(pinned));
    assert_eq!(code(refused), RejectionCode::VersionNotFound);
    assert_eq!(bucket.read("e", None).as_deref(), Some("later"));
}
