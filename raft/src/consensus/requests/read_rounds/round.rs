//! One round: sorts its readers by group, makes the calls, and answers the readers.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_metadata::wire::meta::v1::MemberRole;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::{Instant, timeout_at};

use super::avoided_nodes::AvoidedNodes;
use super::quorum::{Electorate, Tally, nodes_to_ask};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::directory::{Directory, GroupEntry};
use crate::consensus::replica::{Replica, leader_of};
use crate::consensus::requests::read_id::WaitingReader;
use crate::consensus::requests::standing;
use crate::log::GroupKey;
use crate::wire::raft::v1::{AskedGroup, Standing, StandingsReply, StandingsRequest};

/// Answers or passes on all `readers`, and returns the number of calls that it took.
pub(super) async fn run(
    context: &Context,
    readers: &mut Vec<WaitingReader>,
    avoided: &mut AvoidedNodes,
) -> usize {
    let (directory, began) = (context.directory(), Instant::now());
    let mut reads: Vec<GroupRead<'_>> = Vec::new();
    for readers in by_replica(context, readers) {
        reads.extend(GroupRead::begin(context, &directory, readers, avoided, began));
    }
    let electorates: Vec<_> = reads.iter().map(|read| &read.electorate).collect();
    let mut silent = nodes_to_ask(context.options.node, &electorates);
    let mut calls = FuturesUnordered::new();
    for node in &silent {
        let groups = reads.iter().filter_map(|read| read.question_for(*node)).collect();
        calls.push(ask(context, *node, groups));
    }
    let call_count = calls.len();
    let collect = async {
        while let Some((node, reply)) = calls.next().await {
            let Some(reply) = reply else { continue };
            silent.retain(|other| *other != node);
            avoided.record_reply(node, began, Instant::now());
            for standing in reply.standings {
                if let Some(read) = reads.iter_mut().find(|it| it.readers.group.0 == standing.group)
                {
                    read.count(node, standing);
                }
            }
        }
    };
    let _late = timeout_at(began + limits::ROUND_DEADLINE, collect).await;
    for node in silent {
        avoided.record_failure(node, Instant::now());
    }
    call_count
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
        let mut read = Self { readers, entry, electorate, tally: Tally::default() };
        if let Some(standing) = own_standing {
            read.count(own, standing);
        }
        Some(read)
    }

    fn question_for(&self, node: NodeId) -> Option<AskedGroup> {
        let asked = AskedGroup { group: self.readers.group.0, generation: self.entry.generation.0 };
        self.electorate.includes(node).then_some(asked)
    }

    /// Counts the standing of a node's own replica, and answers the readers if there is a quorum.
    fn count(&mut self, node: NodeId, standing: Standing) {
        let member = self.entry.member(RaftId(standing.raft_id));
        if self.readers.waiting.is_empty() || member.is_none_or(|member| member.node != node) {
            return;
        }
        let Some(read_id) = self.tally.add(node, standing) else { return };
        if let Some(replica) = &self.readers.replica {
            replica.read_ids.obtained.increment(1);
        }
        for reader in self.readers.waiting.drain(..) {
            // The reader may have stopped waiting.
            let _gone = reader.answer.send(Ok(read_id));
        }
    }
}
