//! One round: sorts its readers by group, makes the calls, and answers the readers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::FuturesUnordered;
use skep_metadata::wire::meta::v1::MemberRole;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::{Instant, sleep_until};

use super::avoided_nodes::AvoidedNodes;
use super::quorum::{Electorate, Tally, nodes_to_ask};
use super::{Rounds, holders};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::directory::{Directory, GroupEntry};
use crate::consensus::replica::{Replica, leader_of};
use crate::consensus::requests::read_id::{ReadId, WaitingReader};
use crate::consensus::requests::standing;
use crate::log::GroupKey;
use crate::wire::raft::v1::{AskedGroup, Standing, StandingsReply, StandingsRequest};

/// The rounds of one node. They share only what chooses the nodes to call.
pub(super) struct PeerRounds {
    context: Arc<Context>,
    avoided: Mutex<AvoidedNodes>,
    holder_turn: AtomicUsize,
}

impl Rounds for PeerRounds {
    fn run(&self, readers: &mut Vec<WaitingReader>) -> BoxFuture<'_, usize> {
        Box::pin(self.confirm(by_replica(&self.context, readers)))
    }

    fn delay(&self) -> Option<Duration> {
        self.context.lines.latencies.least_delay()
    }
}

impl PeerRounds {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, avoided: Mutex::default(), holder_turn: AtomicUsize::new(0) }
    }

    fn avoided(&self) -> MutexGuard<'_, AvoidedNodes> {
        self.avoided.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Answers or passes on all readers, and returns the number of calls that it took.
    async fn confirm(&self, groups: Vec<GroupReaders>) -> usize {
        let context = &*self.context;
        let directory = context.directory();
        let began = Instant::now();
        let mut reads: Vec<GroupRead<'_>> = Vec::new();
        for readers in groups {
            reads.extend(GroupRead::begin(context, &directory, readers, &self.avoided(), began));
        }
        let electorates: Vec<_> = reads.iter().map(|read| &read.electorate).collect();
        let mut silent = nodes_to_ask(context.options.node, &electorates);
        let mut calls = FuturesUnordered::new();
        for node in &silent {
            let groups = reads.iter().filter_map(|read| read.question_for(*node)).collect();
            calls.push(ask(context, *node, groups));
        }
        let call_count = calls.len();
        let usual = context.lines.latencies.usual(began);
        let due_at = began + (2 * usual).min(limits::READ_ID_ATTEMPT / 2);
        let mut deadline = std::pin::pin!(sleep_until(due_at + limits::ROUND_DEADLINE));
        let mut lookups_leave_at: Option<Instant> = None;
        loop {
            let next = tokio::select! {
                biased;
                next = calls.next() => next,
                () = &mut deadline => None,
                Some(()) = OptionFuture::from(lookups_leave_at.map(sleep_until)) => {
                    self.release_lookups(&mut reads);
                    lookups_leave_at = None;
                    continue;
                }
            };
            let Some((node, reply)) = next else { break };
            let Some(reply) = reply else { continue };
            let now = Instant::now();
            silent.retain(|other| *other != node);
            self.avoided().record_reply(node, due_at, now);
            for standing in reply.standings {
                if let Some(read) = reads.iter_mut().find(|it| it.readers.group.0 == standing.group)
                {
                    read.count(node, standing);
                }
            }
            // Lookups wait for those of the other groups, but not for a node that is late.
            if !reads.iter().any(GroupRead::delays_lookups) {
                self.release_lookups(&mut reads);
                lookups_leave_at = None;
            } else if reads.iter().any(|read| read.confirmed.is_some()) {
                lookups_leave_at
                    .get_or_insert_with(|| now + (now - began).min(limits::ROUND_PAUSE_MAX));
            }
        }
        self.release_lookups(&mut reads);
        for node in silent {
            self.avoided().record_failure(node, Instant::now());
        }
        call_count
    }

    /// Answers the confirmed readers that have no replica, and directs them to few nodes.
    fn release_lookups(&self, reads: &mut [GroupRead<'_>]) {
        let context = &self.context;
        let mut ready = Vec::new();
        let mut candidates = Vec::new();
        for read in reads {
            let Some(read_id) = read.confirmed.take() else { continue };
            let mut nodes: Vec<_> = read.tally.holders(read_id.index).collect();
            nodes.retain(|node| !context.remote_reads.is_slow(*node));
            holders::keep_nearest(&mut nodes, |node| context.lines.latencies.distance(node));
            candidates.push(nodes);
            ready.push((read, read_id));
        }
        if ready.is_empty() {
            return;
        }
        let chosen = holders::choose(&candidates, self.holder_turn.fetch_add(1, Ordering::Relaxed));
        for ((read, read_id), holder) in ready.into_iter().zip(chosen) {
            read.answer(ReadId { holder: holder.or(read_id.holder), ..read_id });
        }
    }
}

async fn ask(
    context: &Context,
    node: NodeId,
    groups: Vec<AskedGroup>,
) -> (NodeId, Option<StandingsReply>) {
    let envelope = Some(context.envelope(GroupId::SYSTEM, RaftId(0), RaftId(0)));
    let request = StandingsRequest { envelope, groups, seen: context.lines.progress.seen_of(node) };
    (node, context.lines.standings(node, request).await.ok())
}

/// The readers of one group. Those that are left when it is dropped go to their replica's fetcher.
/// Without a replica they fail, and send an ordinary query.
struct GroupReaders {
    group: GroupId,
    replica: Option<Arc<Replica>>,
    waiting: Vec<WaitingReader>,
}

impl Drop for GroupReaders {
    fn drop(&mut self) {
        if let Some(replica) = &self.replica {
            self.waiting.drain(..).for_each(|reader| replica.read_ids.fall_back(reader));
        }
    }
}

/// Takes and sorts the readers. Those of a replica that is not running fail.
fn by_replica(context: &Context, readers: &mut Vec<WaitingReader>) -> Vec<GroupReaders> {
    let mut sorted = BTreeMap::<(GroupId, Option<RaftId>), Vec<WaitingReader>>::new();
    for reader in readers.drain(..) {
        sorted.entry((reader.group, reader.replica)).or_default().push(reader);
    }
    let groups = sorted.into_iter().filter_map(|((group, raft), waiting)| {
        let replica = match raft {
            Some(raft) => Some(context.running(GroupKey { group, raft })?),
            None => None,
        };
        Some(GroupReaders { group, replica, waiting })
    });
    groups.collect()
}

/// The part of a round that concerns one group.
struct GroupRead<'a> {
    readers: GroupReaders,
    entry: &'a GroupEntry,
    electorate: Electorate,
    tally: Tally,
    /// The read id of readers without a replica, while they wait for a holder to be chosen.
    confirmed: Option<ReadId>,
}

impl<'a> GroupRead<'a> {
    /// Returns `None` if the round cannot confirm a read id of the group.
    fn begin(
        context: &Context,
        directory: &'a Directory,
        readers: GroupReaders,
        avoided: &AvoidedNodes,
        now: Instant,
    ) -> Option<Self> {
        let (group, own) = (readers.group, context.options.node);
        let entry = directory.groups.get(&group)?;
        if context.generation(group) != Some(entry.generation) {
            return None;
        }
        let leader = match &readers.replica {
            Some(replica) => entry.member(replica.id).and_then(|_| leader_of(&replica.raft))?.1,
            None => context.leader_hint(group)?,
        };
        let own_standing = readers.replica.as_deref().and_then(standing::of);
        let voters = entry.members.iter().filter(|member| member.role == MemberRole::Voter);
        let electorate = Electorate::new(leader, voters.map(|it| it.node).collect(), |node| {
            if node == own { own_standing.is_some() } else { !avoided.contains(node, now) }
        })?;
        let mut read =
            Self { readers, entry, electorate, tally: Tally::default(), confirmed: None };
        if let Some(standing) = own_standing {
            read.count(own, standing);
        }
        Some(read)
    }

    fn question_for(&self, node: NodeId) -> Option<AskedGroup> {
        let asked = AskedGroup { group: self.readers.group.0, generation: self.entry.generation.0 };
        self.electorate.includes(node).then_some(asked)
    }

    /// Counts the standing of a node's own replica. A quorum answers local readers at once.
    fn count(&mut self, node: NodeId, standing: Standing) {
        let member = self.entry.member(RaftId(standing.raft_id));
        if self.readers.waiting.is_empty() || member.is_none_or(|member| member.node != node) {
            return;
        }
        let Some(read_id) = self.tally.add(node, standing) else { return };
        if let Some(replica) = &self.readers.replica {
            replica.read_ids.obtained.increment(1);
            self.answer(read_id);
        } else {
            self.confirmed.get_or_insert(read_id);
        }
    }

    /// Returns true if the readers will send lookups, but have no read id yet.
    fn delays_lookups(&self) -> bool {
        self.readers.replica.is_none()
            && !self.readers.waiting.is_empty()
            && self.confirmed.is_none()
    }

    fn answer(&mut self, read_id: ReadId) {
        for reader in self.readers.waiting.drain(..) {
            // The reader may have stopped waiting.
            let _gone = reader.answer.send(Ok(read_id));
        }
    }
}
