//! Seeds a new single-member placement from one surviving replica, after a lost quorum.
//!
//! The survivor is never modified in place:
//!
//! 1. Its state is copied.
//! 2. Its **whole log** is applied to the copy, committed or not. An acknowledged entry may be
//!    committed without this replica knowing, and no leader is left to ask.
//! 3. The copy records the new placement as the only member, and moves the log index far beyond any
//!    lost entry (see [`skep_metadata::state::recovered`]).
//! 4. The copy is made durable.
//! 5. The new placement's first vote is written to the log.
//!
//! **The vote is the commit point.** Without it the placement does not exist: its folder is removed
//! at the next start and seeding starts over. With it the placement is complete and is never seeded
//! again. The old replica is kept, stopped, until the group has regrown.
//!
//! The placement gets a new Raft id because unreachable members of the old generation may still
//! count the old id towards a quorum. The new id is in none of their configurations, and their
//! calls carry a generation that is rejected.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use std::{fs, io};

use openraft::storage::RaftLogStorage;
use skep_metadata::state::GroupKind;
use skep_metadata::state::recovered::{self, LOST_ENTRIES_MAX, RecoveryPoint};
use skep_placement::ids::{Generation, GroupId, RaftId};

use crate::consensus::context::Context;
use crate::consensus::leadership::recent_writes::RecentWrites;
use crate::consensus::limits;
use crate::consensus::replica::apply::apply_entry;
use crate::consensus::replica::replica_state::ReplicaState;
use crate::log::{GroupKey, GroupLog};
use crate::store::StoreFactory;
use crate::types::{LeaderId, LogId, MemberNode, Membership, SnapshotMeta, StoredMembership, Vote};

/// The failpoints between the steps of seeding, for crash tests.
pub const FAILPOINTS: &[&str] =
    &["recovery-copied", "recovery-before-vote", "recovery-before-start"];

/// The replica to recover from, and the placement and generation to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecoverySeed {
    pub(crate) group: GroupId,
    pub(crate) from: RaftId,
    pub(crate) to: RaftId,
    pub(crate) generation: Generation,
}

/// The inputs of the blocking part of seeding.
struct SeedTask {
    seed: RecoverySeed,
    member: MemberNode,
    stores: Arc<dyn StoreFactory>,
    old: (PathBuf, GroupLog),
    new: PathBuf,
    clock: u64,
}

/// Creates the new placement, unless it already exists. The old replica must be stopped.
pub(crate) async fn create(context: &Context, seed: RecoverySeed) -> io::Result<()> {
    let exists = |raft| context.log.groups().contains(&GroupKey { group: seed.group, raft });
    if !exists(seed.to) {
        build_and_vote(context, seed).await?;
    }
    fail::fail_point!("recovery-before-start", |_| Err(io::Error::other(
        "simulated crash after the vote"
    )));
    Ok(())
}

/// Builds the new state and then writes its first vote.
async fn build_and_vote(context: &Context, seed: RecoverySeed) -> io::Result<()> {
    if !context.log.groups().contains(&GroupKey { group: seed.group, raft: seed.from }) {
        return Err(io::Error::other(format!(
            "this node has no replica {} of group {} to recover from",
            seed.from, seed.group
        )));
    }
    let work = SeedTask {
        seed,
        member: MemberNode::from(context.options.node),
        stores: Arc::clone(&context.options.stores),
        old: (
            context.replica_folder(seed.group, seed.from),
            context.log.group(seed.group, seed.from)?,
        ),
        new: context.replica_folder(seed.group, seed.to),
        clock: context.options.clock.now_micros(),
    };
    let vote =
        tokio::task::spawn_blocking(move || work.run()).await.map_err(io::Error::other)??;
    fail::fail_point!("recovery-before-vote", |_| Err(io::Error::other(
        "simulated crash before the vote"
    )));
    context.log.group(seed.group, seed.to)?.save_vote(&vote).await?;
    tracing::warn!(
        group = %seed.group, from = %seed.from, to = %seed.to,
        "recovered the group with the local replica as its only member"
    );
    Ok(())
}

impl SeedTask {
    /// Builds the new folder and returns the new placement's first vote.
    fn run(self) -> io::Result<Vote> {
        let (old_folder, log) = &self.old;
        assert_ne!(*old_folder, self.new, "seeding must not overwrite the surviving replica");
        match fs::remove_dir_all(&self.new) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let old = self.open_old(old_folder)?;
        let new = old.copy_to(self.new.clone())?;
        assert_eq!(new.applied_position(), old.applied_position(), "the copy must be complete");
        drop(old);
        fail::fail_point!("recovery-copied", |_| Err(io::Error::other(
            "simulated crash after the copy"
        )));
        let last = self.apply_tail(log, &new)?;
        let term = log.vote()?.map_or(0, |vote| vote.term).max(last.leader_id.term) + 1;
        make_sole_member(self.seed, self.member, self.clock, &new, last, term)?;
        // Building a snapshot makes the state durable. Its files are not needed.
        let durable = new.build_snapshot()?.meta;
        assert!(
            durable.last_membership.membership().voter_ids().eq([self.seed.to.0]),
            "the new membership must be durable before the first vote"
        );
        Ok(Vote::new(term, self.seed.to.0))
    }

    /// Opens the old state, and retries while remaining readers keep it locked.
    fn open_old(&self, folder: &Path) -> io::Result<ReplicaState> {
        let limit = Instant::now() + limits::RELEASE_DEADLINE;
        loop {
            match ReplicaState::open(folder.to_owned(), Arc::clone(&self.stores)) {
                Err(error) if Instant::now() < limit => {
                    tracing::debug!(%error, "the replica to recover from is still in use");
                }
                opened => return opened,
            }
            std::thread::sleep(limits::RELEASE_PAUSE);
        }
    }

    /// Applies all remaining entries of the old log and returns the last log id.
    fn apply_tail(&self, log: &GroupLog, new: &ReplicaState) -> io::Result<LogId> {
        let kind = GroupKind::from(self.seed.group);
        loop {
            let position = new.applied_position();
            let next = position.last_log_id.map_or(0, |last| last.index + 1);
            let entries = log.read(next..u64::MAX, limits::APPLY_BYTES_MAX)?;
            if entries.is_empty() {
                let (_, end) = log.bounds()?;
                return match (position.last_log_id, end.map(LogId::from)) {
                    (None, _) => Err(io::Error::other(format!(
                        "replica {} of group {} is empty",
                        self.seed.from, self.seed.group
                    ))),
                    (Some(last), Some(end)) if end.index > last.index => {
                        Err(io::Error::other(format!("entries are missing from {next} on")))
                    }
                    (Some(last), _) => Ok(last),
                };
            }
            for (entry, expected) in entries.into_iter().zip(next..) {
                if entry.position.index != expected {
                    return Err(io::Error::other(format!("entry {expected} is missing")));
                }
                apply_entry(new, kind, crate::log::decode(entry)?, None, &RecentWrites::default())?;
            }
        }
    }
}

/// Rewrites the state so that the new placement is the group's only member.
pub(super) fn make_sole_member(
    seed: RecoverySeed,
    member: MemberNode,
    clock: u64,
    new: &ReplicaState,
    last: LogId,
    term: u64,
) -> io::Result<()> {
    let RecoverySeed { group, from, to, generation } = seed;
    let index = last.index + LOST_ENTRIES_MAX;
    let going = RecoveryPoint { from, to, node: member.node(), index, generation, clock };
    let changes = recovered::changes(new.snapshot().as_ref(), GroupKind::from(group), going)
        .map_err(io::Error::other)?;
    let log_id = LogId { leader_id: LeaderId { term, node_id: to.0 }, index };
    let nodes = BTreeMap::from([(to.0, member)]);
    let members = Membership::new(vec![BTreeSet::from([to.0])], nodes).map_err(io::Error::other)?;
    let position = SnapshotMeta {
        last_log_id: Some(log_id),
        last_membership: StoredMembership::new(Some(log_id), members),
    };
    new.commit(changes, position)
}
