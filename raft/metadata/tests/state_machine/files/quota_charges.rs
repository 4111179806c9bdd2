//! Tests that old versions cannot fill the disks through a folder with a quota.

use super::group::{Group, id, path, put_of, stored, tree};
use bytes::Bytes;
use skep_metadata::wire::meta::v1::set_allowance::Step;
use skep_metadata::wire::meta::v1::{
    Actor, Allowance, ChunkList, Command, DeleteVersion, Proposal, QuotaLimit, RejectionCode,
    SetAllowance, SetDatasourceQuota, TakeContentsApart, content_command, new_content, outcome,
    tree_command,
};

/// The size of each version and of the quota. Each version takes twice as much on the devices.
const SIZE: u32 = 10_000;
const OWNER: u64 = 1;
const MEMBER: u64 = 2;

/// Overwrites one file until that is refused, at most 20 times. Returns the new versions.
fn overwrite(group: &mut Group, user: u64, room: Option<u64>) -> Vec<Bytes> {
    let mut versions = Vec::new();
    while versions.len() < 20 {
        let (stamp, version) = (group.next_stamp(), group.id());
        let chunks = vec![stored(stamp, SIZE, stamp, stamp)];
        let from = new_content::From::Chunks(ChunkList { chunks });
        let put = put_of("/f", group.id(), version.clone(), SIZE.into(), from);
        let command = Some(Command {
            actor: Some(Actor { user: id(user), ..Actor::default() }),
            quotas: vec![QuotaLimit {
                root: path("/"),
                bytes_max: SIZE.into(),
                ..QuotaLimit::default()
            }],
            device_room_bytes: room,
            what: Some(tree(tree_command::What::PutFile(put))),
            ..Command::default()
        });
        let outcome = group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0);
        if let Some(outcome::What::Rejection(rejection)) = outcome.what {
            assert_eq!(rejection.code(), RejectionCode::QuotaExceeded, "{rejection:?}");
            break;
        }
        versions.push(version);
    }
    group.check();
    versions
}

#[test]
fn each_writer_keeps_two_quotas_and_half_of_the_room() {
    let mut group = Group::datasource();
    for writer in [MEMBER, OWNER] {
        assert_eq!(overwrite(&mut group, writer, Some(120_000)).len(), 2 + 3);
    }
    assert_eq!(overwrite(&mut group, OWNER, Some(1 << 30)).len(), 20, "the disks have grown");
}

#[test]
fn old_versions_leave_most_of_a_datasources_quota_to_others() {
    let mut group = Group::datasource();
    let quota = SetDatasourceQuota { stored_bytes_max: 400_000, entries_max: 0 };
    group.tree(tree_command::What::SetDatasourceQuota(quota)).unwrap();
    assert_eq!(overwrite(&mut group, MEMBER, None).len(), 2 + 6);
}

#[test]
fn the_room_of_other_parts_does_not_count_as_free() {
    let mut group = Group::datasource();
    let bytes = |stored_bytes| Allowance { round: 1, stored_bytes, entries: 0 };
    for step in [Step::Reset(bytes(4_000_000)), Step::Raise(bytes(400_000))] {
        group.tree(tree_command::What::SetAllowance(SetAllowance { step: Some(step) })).unwrap();
    }
    assert_eq!(overwrite(&mut group, MEMBER, None).len(), 2 + 6);
}

#[test]
fn a_deleted_version_is_charged_until_it_is_collected() {
    let mut group = Group::datasource();
    let version = overwrite(&mut group, OWNER, Some(0)).remove(0);
    let delete = DeleteVersion { path: path("/f"), version };
    group.tree(tree_command::What::DeleteVersion(delete)).unwrap();
    assert!(overwrite(&mut group, OWNER, Some(0)).is_empty());
    group.clock += 10_000_000;
    let collect = TakeContentsApart { grace_seconds: 2, limit: 10 };
    group.content(content_command::What::TakeContentsApart(collect)).unwrap();
    assert_eq!(overwrite(&mut group, OWNER, Some(0)).len(), 1);
}
