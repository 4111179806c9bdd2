//! Lines: one long-lived stream to each peer that multiplexes small appends, proposals and read id
//! calls. A separate RPC would cost several times as much as these payloads. Lookups for clients
//! have a second line, so that they do not delay heartbeats.
//!
//! This is the calling side; [`super::router`] serves incoming lines.
//!
//! Invariant: each call gets exactly one answer, unless its caller has given up. The answer is the
//! peer's reply, or an error if the line breaks. After such an error, the peer may still have
//! handled the call, unless the line was never established.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use skep_placement::ids::NodeId;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::call_counts::CallCounts;
use super::direct_line;
use super::latency::Latencies;
use super::progress::ProgressLedger;
use crate::consensus::limits;
use crate::options::Peers;
use crate::wire::raft::v1::raft_client::RaftClient;
use crate::wire::raft::v1::{
    AppendReply, AppendRequest, Call, CallReply, ClockReply, ClockRequest, Envelope, FitnessReport,
    FitnessRequest, GroupStatusReply, ProposeReply, ProposeRequest, QueryReply, ReadIdReply,
    ReadIdRequest, StandingsReply, StandingsRequest, call, call_reply,
};

/// The open lines to other nodes, and the queue of lines to open.
pub(crate) struct Lines {
    pub(crate) progress: ProgressLedger,
    pub(crate) latencies: Latencies,
    pub(crate) counts: CallCounts,
    peers: Arc<dyn Peers>,
    open: Mutex<BTreeMap<LineKey, Arc<Line>>>,
    opening: mpsc::Sender<PendingLine>,
    taken: Mutex<Option<mpsc::Receiver<PendingLine>>>,
}

/// The peer and the purpose of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct LineKey {
    node: NodeId,
    is_for_lookups: bool,
}

/// A request to open a line.
struct PendingLine {
    key: LineKey,
    line: Arc<Line>,
    calls: mpsc::Receiver<Call>,
}

/// The caller's end of a line.
struct Line {
    calls: mpsc::Sender<Call>,
    number: AtomicU64,
    /// The waiting callers by call number, or `None` once the line is closed.
    waiting: Mutex<Option<BTreeMap<u64, LineReplySender>>>,
}

type LineReplySender = oneshot::Sender<Result<call_reply::What, Status>>;

impl Lines {
    pub(crate) fn new(peers: Arc<dyn Peers>, progress: ProgressLedger) -> Self {
        let (opening, taken) = mpsc::channel(limits::LINES_OPENING_MAX);
        Self {
            progress,
            latencies: Latencies::default(),
            counts: CallCounts::register(),
            peers,
            open: Mutex::default(),
            opening,
            taken: Mutex::new(Some(taken)),
        }
    }

    /// Sends a small append and waits for its reply.
    pub(crate) async fn append(
        &self,
        node: NodeId,
        request: AppendRequest,
    ) -> Result<AppendReply, Status> {
        match self.call(node, call::What::Append(request)).await? {
            call_reply::What::Append(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Sends commands to a leader and waits for their results.
    pub(crate) async fn propose(
        &self,
        node: NodeId,
        request: ProposeRequest,
    ) -> Result<ProposeReply, Status> {
        match self.call(node, call::What::Propose(request)).await? {
            call_reply::What::Propose(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Asks a leader for a read id.
    pub(crate) async fn read_id(
        &self,
        node: NodeId,
        request: ReadIdRequest,
    ) -> Result<ReadIdReply, Status> {
        match self.call(node, call::What::ReadId(request)).await? {
            call_reply::What::ReadId(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Asks a node how its replicas stand.
    pub(crate) async fn standings(
        &self,
        node: NodeId,
        request: StandingsRequest,
    ) -> Result<StandingsReply, Status> {
        match self.call(node, call::What::Standings(request)).await? {
            call_reply::What::Standings(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Reads a node's clock.
    pub(crate) async fn clock(
        &self,
        node: NodeId,
        request: ClockRequest,
    ) -> Result<ClockReply, Status> {
        match self.call(node, call::What::Clock(request)).await? {
            call_reply::What::Clock(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Exchanges reports with a node.
    pub(crate) async fn fitness(
        &self,
        node: NodeId,
        request: FitnessRequest,
    ) -> Result<FitnessReport, Status> {
        match self.call(node, call::What::Fitness(request)).await? {
            call_reply::What::Fitness(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Sends an encoded query for a few rows.
    pub(crate) async fn lookup(&self, node: NodeId, request: Bytes) -> Result<QueryReply, Status> {
        match self.call(node, call::What::Lookup(request)).await? {
            call_reply::What::Lookup(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Asks for the status of the groups that a node leads.
    pub(crate) async fn led_groups(
        &self,
        node: NodeId,
        envelope: Envelope,
    ) -> Result<GroupStatusReply, Status> {
        match self.call(node, call::What::LedGroups(envelope)).await? {
            call_reply::What::LedGroups(reply) => Ok(reply),
            _ => Err(unexpected_reply()),
        }
    }

    /// Sends a call and waits for its reply.
    ///
    /// # Cancel safety
    /// The call may still be handled after the future is dropped.
    async fn call(&self, node: NodeId, what: call::What) -> Result<call_reply::What, Status> {
        let key = LineKey { node, is_for_lookups: matches!(what, call::What::Lookup(_)) };
        let (line, number, reply) = self.register(key)?;
        let _registered = CallGuard { line: &line, number };
        self.counts.of(&what).increment(1);
        let is_answered_at_once = matches!(what, call::What::Standings(_) | call::What::Fitness(_));
        // The first call also waits for the handshake.
        let asked_at = (is_answered_at_once && number > 0).then(Instant::now);
        let call = Call { number, what: Some(what), progress: Some(self.progress.own()) };
        // Sending fails if the line closes, but closing also answers this call.
        let _ended = line.calls.send(call).await;
        let reply = reply.await.unwrap_or_else(|_dropped| {
            Err(Status::unavailable("the stream to the other node is closed"))
        })?;
        if let Some(asked_at) = asked_at {
            self.latencies.record(node, asked_at, Instant::now());
        }
        match reply {
            call_reply::What::Refused(refusal) => Err(Status::new(
                Code::from_i32(i32::try_from(refusal.code).unwrap_or_default()),
                refusal.message,
            )),
            what => Ok(what),
        }
    }

    /// Registers a call on the line to a node, and opens the line if necessary.
    #[expect(clippy::type_complexity, reason = "the only caller destructures the tuple")]
    fn register(
        &self,
        key: LineKey,
    ) -> Result<(Arc<Line>, u64, oneshot::Receiver<Result<call_reply::What, Status>>), Status> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(line) = open.get(&key)
            && let Some((number, reply)) = line.register()
        {
            return Ok((Arc::clone(line), number, reply));
        }
        let (sender, calls) = mpsc::channel(limits::LINE_CALLS_MAX);
        let line = Arc::new(Line {
            calls: sender,
            number: AtomicU64::new(0),
            waiting: Mutex::new(Some(BTreeMap::new())),
        });
        let (number, reply) = line.register().ok_or_else(unexpected_reply)?;
        let opening = PendingLine { key, line: Arc::clone(&line), calls };
        self.opening.try_send(opening).map_err(|_full_or_closed| {
            Status::unavailable("this node is shutting down or opening too many streams")
        })?;
        open.insert(key, Arc::clone(&line));
        Ok((line, number, reply))
    }

    fn take(&self) -> Option<mpsc::Receiver<PendingLine>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

impl Line {
    fn waiting(&self) -> MutexGuard<'_, Option<BTreeMap<u64, LineReplySender>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn register(&self) -> Option<(u64, oneshot::Receiver<Result<call_reply::What, Status>>)> {
        let number = self.number.fetch_add(1, Ordering::Relaxed);
        let (answer, reply) = oneshot::channel();
        self.waiting().as_mut()?.insert(number, answer);
        Some((number, reply))
    }

    fn answer(&self, reply: CallReply) {
        let caller = self.waiting().as_mut().and_then(|waiting| waiting.remove(&reply.number));
        if let (Some(caller), Some(what)) = (caller, reply.what) {
            // The caller may have stopped waiting.
            let _gone = caller.send(Ok(what));
        }
    }

    fn end(&self, why: &Status) {
        for (_number, caller) in self.waiting().take().into_iter().flatten() {
            let _gone = caller.send(Err(why.clone()));
        }
    }
}

/// A guard that unregisters a call when its caller stops waiting.
struct CallGuard<'a> {
    line: &'a Line,
    number: u64,
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        if let Some(waiting) = self.line.waiting().as_mut() {
            waiting.remove(&self.number);
        }
    }
}

/// A guard that closes a line and fails its pending calls when the line's task is dropped.
struct LineGuard(Arc<Line>);

impl Drop for LineGuard {
    fn drop(&mut self) {
        self.0.end(&Status::unavailable("this node is shutting down"));
    }
}

/// Opens and drives lines until the node shuts down.
pub(crate) async fn run(lines: Arc<Lines>, mut stop: watch::Receiver<bool>) {
    let Some(mut opening) = lines.take() else { return };
    let mut open = JoinSet::new();

    loop {
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return,
            Some(_ended) = open.join_next() => {}
            next = opening.recv() => match next {
                Some(next) => drop(open.spawn(drive(Arc::clone(&lines), next))),
                None => return,
            },
        }
    }
}

/// Drives one line until it breaks.
async fn drive(lines: Arc<Lines>, PendingLine { key, line, calls }: PendingLine) {
    let guard = LineGuard(line);
    let ended = tokio::select! {
        ended = listen(&lines, key, calls, &guard.0) => ended,
        () = lines.peers.address_changed(key.node) => {
            Status::unavailable("the other node has a new address")
        }
    };
    tracing::debug!(node = %key.node, %ended, "the stream to a node was closed");
    let mut open = lines.open.lock().unwrap_or_else(PoisonError::into_inner);
    if open.get(&key).is_some_and(|line| Arc::ptr_eq(line, &guard.0)) {
        open.remove(&key);
    }
    drop(open);
    guard.0.end(&ended);
}

async fn listen(lines: &Lines, key: LineKey, calls: mpsc::Receiver<Call>, line: &Line) -> Status {
    let accept = |reply: CallReply| {
        lines.progress.accept_reply(reply.replies_seen).map(|()| line.answer(reply))
    };
    let channel = match lines.peers.connect_line(key.node).await {
        Ok(Some(connection)) => {
            return direct_line::drive(connection, calls, &line.calls, accept).await;
        }
        Ok(None) if key.is_for_lookups => lines.peers.channel_for_clients(key.node),
        Ok(None) => lines.peers.channel(key.node),
        Err(error) => Err(error),
    };
    let channel = match channel {
        Ok(channel) => channel,
        // The type of this error tells the callers that nothing was sent.
        Err(error) => return Status::from_error(Box::new(tonic::ConnectError(Box::new(error)))),
    };
    let client = RaftClient::new(channel);
    let mut client = client
        .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
        .max_encoding_message_size(limits::MESSAGE_BYTES_MAX);
    let mut replies = match client.talk(ReceiverStream::new(calls)).await {
        Ok(response) => response.into_inner(),
        Err(status) => return status,
    };
    loop {
        match replies.message().await {
            Ok(Some(reply)) => {
                if let Err(status) = accept(reply) {
                    return status;
                }
            }
            Ok(None) => return Status::unavailable("the other node closed the stream"),
            Err(status) => return status,
        }
    }
}

fn unexpected_reply() -> Status {
    Status::internal("the other node sent a reply of the wrong type")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line() -> (Arc<Line>, mpsc::Receiver<Call>) {
        let (sender, calls) = mpsc::channel(8);
        (
            Arc::new(Line {
                calls: sender,
                number: AtomicU64::new(0),
                waiting: Mutex::new(Some(BTreeMap::new())),
            }),
            calls,
        )
    }

    #[tokio::test]
    async fn replies_reach_their_callers_in_any_order() {
        let (line, _calls) = line();
        let (first, first_reply) = line.register().expect("it is open");
        let (second, second_reply) = line.register().expect("it is open");
        let reply = |number, index| CallReply {
            number,
            replies_seen: 0,
            what: Some(call_reply::What::ReadId(ReadIdReply { index, ..ReadIdReply::default() })),
        };
        line.answer(reply(second, 2));
        line.answer(reply(7, 7));
        line.answer(reply(first, 1));
        let index = |what| match what {
            Ok(Ok(call_reply::What::ReadId(reply))) => reply.index,
            other => panic!("another answer: {other:?}"),
        };
        assert_eq!((index(first_reply.await), index(second_reply.await)), (1, 2));
    }

    #[tokio::test]
    async fn closing_a_line_fails_pending_calls_and_rejects_new_ones() {
        let (line, _calls) = line();
        let (_number, reply) = line.register().expect("it is open");
        let (given_up, _reply) = line.register().expect("it is open");
        drop(CallGuard { line: &line, number: given_up });
        assert_eq!(
            line.waiting().as_ref().map(BTreeMap::len),
            Some(1),
            "an abandoned call is unregistered"
        );
        drop(LineGuard(Arc::clone(&line)));
        assert_eq!(
            reply.await.expect("it is answered").map_err(|status| status.code()),
            Err(Code::Unavailable)
        );
        assert!(line.register().is_none(), "a closed line rejects calls");
    }
}
