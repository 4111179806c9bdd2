//! Tests for reading and writing contents, with fake devices and metadata groups.

mod collecting;
mod downloading;
mod full_clusters;
mod local_group;
mod losing;
mod moving;
mod owning;
mod reading;
mod recovering;
mod repairing;
mod rig;
mod scripted_groups;
mod slow_clients;
mod sweeping;
mod writing;

use super::FAILPOINTS;

#[test]
fn every_failpoint_is_listed_once() {
    let sources = [
        include_str!("write/chunk_store.rs"),
        include_str!("write/content_writer.rs"),
        include_str!("repair/repairer.rs"),
    ]
    .concat();
    assert_eq!(sources.matches("fail_point!(").count(), FAILPOINTS.len(), "none is missing");
    for name in FAILPOINTS {
        assert_eq!(sources.matches(&format!("fail_point!(\"{name}\")")).count(), 1, "{name}");
    }
}
