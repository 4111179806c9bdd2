//! Tests the check of the versions that a recovery took from an uncommitted log tail.

use std::ops::Range;

use bytes::Bytes;
use skep_metadata::level::Level;
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{self as meta, tree_command::What};

use super::local_group::{LocalGroup, path, put, tree};
use super::rig::{DATASOURCE, DeviceFault, Rig, Settings, instance_of, large};
use crate::chunk_io::{TailCheck, TailReport};
use crate::chunk_rpc::ShardTransport;

/// Writes one version of the file `f` for each element of `deleted_shards`, from log index 1 on.
/// The element says how many of that version's three shards are then deleted.
async fn versions(deleted_shards: &[u8]) -> (Rig, LocalGroup) {
    let (rig, group) = (Rig::new(&Settings::default()), LocalGroup::default());
    for count in deleted_shards {
        let chunks = rig.store(&large()).await;
        group.apply(put("f", &chunks)).unwrap();
        for (device, key) in rig.devices.stored() {
            if key.instance == instance_of(&chunks[0]) && key.shard < *count {
                rig.devices.delete(device, key).await.unwrap();
            }
        }
    }
    (rig, group)
}

async fn check(rig: &Rig, group: &LocalGroup, tail: Range<u64>) -> TailReport {
    TailCheck::new(DATASOURCE.into(), group, &rig.maps, rig.devices.as_ref()).run(tail).await
}

fn assert_unresolved(report: &TailReport, why: &str) {
    assert!(report.reverted.is_empty(), "{report:?}");
    assert!(matches!(&report.unresolved[..], [line] if line.contains(why)), "{report:?}");
}

#[tokio::test]
async fn a_file_is_reverted_past_every_version_that_is_gone() {
    let (rig, group) = versions(&[0, 3, 2]).await;
    rig.devices.set(rig.set[2], DeviceFault::Down);
    let shards = rig.devices.stored();
    let reverted = vec!["\"/f\" to version 1".to_owned()];
    assert_eq!(check(&rig, &group, 2..4).await, TailReport { reverted, unresolved: Vec::new() });
    let current = group.file("f").version.unwrap();
    assert_eq!((current.number, current.content), (4, 1), "a new version has the first content");
    assert_eq!(rig.devices.stored(), shards, "nothing is deleted");
}

#[tokio::test]
async fn readable_superseded_committed_and_later_versions_are_left_alone() {
    for (deleted, tail) in [([0, 1], 1..3), ([3, 0], 1..3), ([0, 3], 3..9), ([0, 3], 1..2)] {
        let (rig, group) = versions(&deleted).await;
        assert_eq!(check(&rig, &group, tail).await, TailReport::default(), "{deleted:?}");
    }
}

#[tokio::test]
async fn unreachable_devices_never_cause_a_revert() {
    let (rig, group) = versions(&[0, 3]).await;
    rig.devices.set(rig.set[0], DeviceFault::Down);
    rig.devices.set(rig.set[1], DeviceFault::Down);
    assert_unresolved(&check(&rig, &group, 2..3).await, "too few of its devices answer");
}

#[tokio::test]
async fn a_file_without_an_earlier_version_is_reported_and_kept() {
    let (rig, group) = versions(&[3]).await;
    assert_unresolved(&check(&rig, &group, 1..2).await, "no earlier version");
    assert_eq!(group.file("f").version.unwrap().number, 1);
}

#[tokio::test]
async fn a_lost_version_of_a_bucket_gets_the_command_that_deletes_it() {
    let (rig, group) = versions(&[]).await;
    let apply =
        |what| group.apply(meta::Command { level: Level::THREE.to_wire(), ..tree(what) }).unwrap();
    let root = Bytes::from_static(&[7; 16]);
    apply(What::CreateFolder(meta::CreateFolder {
        path: Some(path("my.vault.1")),
        entry: root.clone(),
        root_of: Some(meta::RootOf { workspace: root.clone(), slug: "my.vault".to_owned() }),
        ..Default::default()
    }));
    let part = Some(meta::set_root_rules::Part::Versioned(true));
    let rules = meta::key_command::What::SetRules(meta::SetRootRules { root: root.clone(), part });
    apply(What::Key(meta::KeyCommand { what: Some(rules) }));
    let Some(meta::command::What::Tree(meta::TreeCommand { what: Some(What::PutFile(file)) })) =
        put("", &rig.store(&large()).await).what
    else {
        panic!("the command stores no file")
    };
    let path = Some(meta::EntryPath::new(root, vec!["it's".to_owned()]));
    let file = meta::PutFile { path, recursive: true, implicit_parents: true, ..file };
    let id = object_id::text(apply(What::PutFile(file)).done.entry.unwrap().object_id.unwrap());
    for (device, key) in rig.devices.stored() {
        rig.devices.delete(device, key).await.unwrap();
    }
    let command = format!(r"delete-object --bucket 'my.vault' --key='it'\''s' --version-id {id}");
    assert_unresolved(&check(&rig, &group, 3..4).await, &command);
}

#[tokio::test]
async fn a_revert_never_hides_a_concurrent_write() {
    let (rig, group) = versions(&[0, 3]).await;
    group.race(put("f", &[]));
    assert_unresolved(&check(&rig, &group, 2..3).await, "the revert failed");
    assert_eq!(group.file("f").version.unwrap().size, 0);
}
