//! Exchanges reports with every peer. Both the call and its reply carry one, so that nodes learn of
//! each other even if calls succeed in only one direction.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::{Instant, sleep_until, timeout};
use tonic::Status;

use crate::consensus::context::Context;
use crate::consensus::leadership::clock_monitor::others;
use crate::consensus::transport::admission::admit;
use crate::options::PeerIdentity;
use crate::wire::raft::v1::{FitnessReport, FitnessRequest};

/// The time between two calls to a peer.
pub(super) const INTERVAL: Duration = Duration::from_millis(500);
/// More than a jumbo frame. A path with a wrong MTU carries heartbeats, but neither this nor data.
static PADDING: [u8; 10_000] = [0; 10_000];
/// The time after which calls are padded again, until one is answered.
const PADDING_INTERVAL: Duration = Duration::from_secs(5);

/// Calls the peers indefinitely. A silent one delays no other.
pub(super) async fn run(context: &Context) {
    let mut calls = FuturesUnordered::new();
    let mut called = BTreeSet::new();
    let mut next = Instant::now();
    loop {
        tokio::select! {
            Some(node) = calls.next() => {
                called.remove(&node);
            }
            () = sleep_until(next) => {
                next = context.next_multiple_of(INTERVAL);
                let peers = others(context.options.node, &context.directory());
                context.fitness.peers().retain(|node, _| peers.contains(node));
                for node in peers {
                    if called.insert(node) {
                        calls.push(call(context, node));
                    }
                }
            }
        }
    }
}

async fn call(context: &Context, node: NodeId) -> NodeId {
    let fitness = &context.fitness;
    let took_padding_at = fitness.peers().get(&node).and_then(|contact| contact.took_padding_at);
    let is_padded = took_padding_at.is_none_or(|at| at.elapsed() >= PADDING_INTERVAL);
    let request = FitnessRequest {
        envelope: Some(context.envelope(GroupId::SYSTEM, RaftId(0), RaftId(0))),
        report: Some(fitness.view().own.clone()),
        padding: if is_padded { Bytes::from_static(&PADDING) } else { Bytes::new() },
    };
    let began = Instant::now();
    let reply = timeout(fitness.patience, context.lines.fitness(node, request)).await;
    let mut peers = fitness.peers();
    let contact = peers.entry(node).or_default();
    let Ok(Ok(report)) = reply else { return node };
    contact.report = Some(report);
    if is_padded {
        contact.took_padding_at = Some(Instant::now());
    }
    contact.round_trips.record(began.elapsed());
    contact.answers.extend(Instant::now(), fitness.patience);
    node
}

/// Answers a peer's call.
pub(crate) fn serve(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: FitnessRequest,
) -> Result<FitnessReport, Status> {
    let caller = admit(context, identity, request.envelope.as_ref())?;
    let own = context.fitness.view().own.clone();
    let mut peers = context.fitness.peers();
    let contact = peers.entry(caller.node).or_default();
    contact.calls.extend(Instant::now(), context.fitness.patience);
    contact.report = request.report;
    Ok(own)
}
