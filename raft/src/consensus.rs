//! Runs this node's Raft groups, and routes commands and queries to the right replica.
//!
//! - [`replica`]: one replica, with its state machine, store and snapshots.
//! - `transport`: the RPCs between replicas, and the checks on every caller.
//! - `requests`: exactly-once proposals and linearizable reads.
//! - `placement`: which nodes hold replicas of which groups.
//! - `parts`: adding the groups of spread datasources, and dividing their quotas.
//! - `leadership`: cluster time, and handing over when a leader's clock or disk is unfit.
//! - [`recovery`]: continuing a group from one replica after it has lost its quorum.
//! - `integrity`: finding and rebuilding damaged or diverged replicas.
//! - `housekeeping`: log compaction and the leader's periodic sweeps.
//!
//! All of them share one `Context`. The types that it holds never import it; only tasks do.
//!
//! A *placement* is the assignment of a group to a node under a Raft id. A group's *generation*
//! increases each time the group is recovered.
//!
//! Invariants:
//!
//! - A replica that has been created never restarts without its vote and its log.
//! - A Raft id is never reused for another placement.
//! - Every wait has a deadline.
//! - A command that may have been proposed is never reported as not applied.

pub(crate) mod context;
pub(crate) mod housekeeping;
pub(crate) mod integrity;
pub(crate) mod leadership;
pub mod limits;
pub(crate) mod parts;
pub(crate) mod placement;
pub mod recovery;
pub mod replica;
pub(crate) mod requests;
pub(crate) mod transport;

pub use context::Leadership;
pub(crate) use housekeeping::expiring::Expiring;
pub use placement::voter_count::{VoterTargets, voters_for_parity};
pub use requests::early_read::EarlyRead;
pub use requests::gateway_calls::MetadataService;
pub use transport::router::RaftService;

/// The failpoints in applying entries and in snapshots. A crash at any of them loses no
/// acknowledged write.
pub const FAILPOINTS: &[&str] = &[
    "apply-before-commit",
    "apply-after-commit",
    "snapshot-built",
    "install-received",
    "install-before-pointer",
    "install-after-pointer",
];

/// The failpoints in recovering from a lost quorum, and in adopting the result on other nodes.
/// Recovery may lose writes that only the lost majority had, but a crash here loses nothing more.
pub const RECOVERY_FAILPOINTS: &[&str] =
    &["recovery-copied", "recovery-before-vote", "recovery-before-start", "adoption-noted"];

/// The failpoints in rebuilding a damaged state and in abandoning a damaged log.
pub const REBUILD_FAILPOINTS: &[&str] =
    &["rebuild-copied", "rebuild-replaced", "rejoin-recorded", "rejoin-moved"];

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::recovery::seed;
    use super::{FAILPOINTS, REBUILD_FAILPOINTS, RECOVERY_FAILPOINTS};

    /// Concatenates all files at or below a path.
    fn read_sources(path: &Path) -> String {
        if path.is_file() {
            return fs::read_to_string(path).expect("source files are text");
        }
        let entries = fs::read_dir(path).expect("the source folder exists");
        entries.map(|entry| read_sources(&entry.expect("the folder is readable").path())).collect()
    }

    #[test]
    fn every_failpoint_is_listed_once() {
        let sources = read_sources(Path::new("src/consensus"));
        let listed = [FAILPOINTS, REBUILD_FAILPOINTS, RECOVERY_FAILPOINTS].concat();
        assert_eq!(sources.matches("fail_point!(").count(), listed.len(), "none is missing");
        for name in listed {
            assert_eq!(sources.matches(&format!("fail_point!(\"{name}\"")).count(), 1, "{name}");
        }
        assert!(
            RECOVERY_FAILPOINTS.starts_with(seed::FAILPOINTS),
            "the steps of a recovery come first"
        );
    }
}
