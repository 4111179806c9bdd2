//! The conditions that notice a rename between a gateway's check and its command.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, CreateFolder, HoldsStill, ParentsPin, PathPin, Precondition, RejectionCode,
    TreeBatch, batch_step,
};

use super::group::{Group, path};

fn refusal(group: &mut Group, condition: Precondition) -> Option<RejectionCode> {
    let still = HoldsStill { path: path("a/f"), condition: Some(condition), ..Default::default() };
    let steps = vec![BatchStep { what: Some(batch_step::What::HoldsStill(still)) }];
    group.tree(What::Batch(TreeBatch { steps })).err().map(|rejection| rejection.code())
}

fn create(group: &mut Group, at: &str, id: [u8; 16]) -> Bytes {
    let entry = Bytes::copy_from_slice(&id);
    let folder = CreateFolder { path: path(at), entry: entry.clone(), ..CreateFolder::default() };
    group.tree(What::CreateFolder(folder)).unwrap();
    entry
}

#[test]
fn only_a_successor_may_take_the_name_of_a_checked_parent() {
    let mut group = Group::datasource();
    let checked = create(&mut group, "a", [7; 16]);
    let pin = ParentsPin { path: path("a/f"), folders: vec![checked.clone()] };
    let condition = Precondition { parents_pin: Some(Box::new(pin)), ..Precondition::default() };
    assert_eq!(refusal(&mut group, condition.clone()), None);
    group.rename("a", "old").unwrap();
    assert_eq!(refusal(&mut group, condition.clone()), None);
    create(&mut group, "a", [8; 16]);
    assert_eq!(refusal(&mut group, condition.clone()), Some(RejectionCode::PreconditionFailed));
    group.rename("a", "other").unwrap();
    create(&mut group, "a", lineage::successor(&checked, [9; 16]));
    assert_eq!(refusal(&mut group, condition), None);
}

#[test]
fn a_rename_after_a_review_needs_another_review() {
    let mut group = Group::datasource();
    let first = create(&mut group, "first", [7; 16]);
    let second = create(&mut group, "second", [8; 16]);
    let mut pin = PathPin { path: path("a/f"), since: group.next_stamp(), ..PathPin::default() };
    let with = |pin: &PathPin| Precondition {
        path_pin: Some(Box::new(pin.clone())),
        ..Precondition::default()
    };
    assert_eq!(refusal(&mut group, with(&pin)), None);
    group.mkdir("unrelated").unwrap();
    group.rename("first", "a").unwrap();
    assert_eq!(refusal(&mut group, with(&pin)), Some(RejectionCode::RightsStale));
    pin.reviewed_at = group.next_stamp();
    pin.accepted.push(first);
    assert_eq!(refusal(&mut group, with(&pin)), None);
    group.put("a/f", b"younger than the review").unwrap();
    assert_eq!(refusal(&mut group, with(&pin)), None);
    group.rename("a", "first").unwrap();
    group.rename("second", "a").unwrap();
    assert_eq!(refusal(&mut group, with(&pin)), Some(RejectionCode::RightsStale));
    pin.refused.push(second);
    assert_eq!(refusal(&mut group, with(&pin)), Some(RejectionCode::ParentNotFound));
}
