//! Resolves the names of nodes in the background, and keeps the last answer for the whole process.
//!
//! A connection dials the last answer at once, and also a new one that arrives meanwhile. A stale
//! answer is harmless, because the certificate identifies the peer.
//!
//! Invariant: a name has at most one lookup under way, which outlives the caller that began it.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::timeout;

use super::diagnosis::Diagnosis;

/// The duration from which a lookup is reported as slow.
pub const SLOW_AFTER: Duration = Duration::from_secs(1);
/// The pause between two lookups of a name.
const LOOKUP_PAUSE: Duration = Duration::from_millis(500);
/// How long one address of a name is tried alone, and how long a refused connection waits for a
/// new answer.
const HEAD_START: Duration = Duration::from_millis(200);
/// How long a command waits. A silent name server costs 5 s for each search domain.
const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

static NAMES: Mutex<BTreeMap<String, watch::Sender<NameState>>> = Mutex::new(BTreeMap::new());

/// The lookups of one host:port.
#[derive(Clone, Default)]
struct NameState {
    /// The result of the last lookup that succeeded.
    answer: Vec<SocketAddr>,
    /// The error of the last lookup.
    failure: Option<String>,
    running_since: Option<Instant>,
    ended_at: Option<Instant>,
    warned_at: Option<Instant>,
}

impl NameState {
    /// Returns true if the caller must run a lookup now.
    fn claim(&mut self) -> bool {
        let is_due = self.running_since.is_none()
            && self.ended_at.is_none_or(|at| at.elapsed() >= LOOKUP_PAUSE);
        if is_due {
            self.running_since = Some(Instant::now());
        }
        is_due
    }

    /// Records the result of a lookup. Returns true if it deserves a warning.
    fn record(&mut self, result: io::Result<Vec<SocketAddr>>) -> bool {
        let was_slow = self.running_since.take().is_some_and(|at| at.elapsed() >= SLOW_AFTER);
        self.ended_at = Some(Instant::now());
        self.failure = result.as_ref().err().map(ToString::to_string);
        if let Ok(answer) = result {
            self.answer = answer;
        }
        let warns = (was_slow || self.failure.is_some())
            && self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
        if warns {
            self.warned_at = self.ended_at;
        }
        warns
    }

    /// Returns true if a caller with no address left should wait. A slow name server must not
    /// delay the news that a peer is down.
    fn is_worth_waiting(&self) -> bool {
        self.running_since.is_some_and(|at| self.answer.is_empty() || at.elapsed() < HEAD_START)
    }

    fn diagnosis(&self, address: &str) -> Diagnosis {
        let address = address.to_owned();
        match self.failure.clone() {
            Some(why) => Diagnosis::FailedLookup { address, why },
            None => Diagnosis::SlowLookup { address },
        }
    }
}

fn state_of(address: &str) -> watch::Sender<NameState> {
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    names.entry(address.to_owned()).or_default().clone()
}

/// Returns the last answer for a name. It is empty for a numeric address.
pub(super) fn last_answer(address: &str) -> Vec<SocketAddr> {
    state_of(address).borrow().answer.clone()
}

/// Uses an earlier process's answer until a lookup succeeds.
pub(super) fn assume(address: &str, answer: Vec<SocketAddr>) {
    state_of(address).send_modify(|state| {
        if state.answer.is_empty() {
            state.answer = answer;
        }
    });
}

/// Waits for the first lookup of an address, so that it does not use up the time of a call.
pub async fn first_answer(address: &str) -> io::Result<()> {
    let lookup = Lookup::begin(address);
    lookup.wait(FIRST_ANSWER_TIMEOUT, |it| it.ended_at.is_some() || !it.answer.is_empty()).await;
    if lookup.has_answer() { Ok(()) } else { Err(lookup.error()) }
}

/// Runs a lookup on a thread of its own, because a runtime would wait for it before it exits.
fn spawn(address: &str) {
    let name = address.to_owned();
    let thread = std::thread::Builder::new().name("name-lookup".to_owned());
    let spawned = thread.spawn(move || finish(&name, name.to_socket_addrs().map(Vec::from_iter)));
    if let Err(error) = spawned {
        finish(address, Err(error));
    }
}

fn finish(address: &str, result: io::Result<Vec<SocketAddr>>) {
    let mut problem = None;
    state_of(address).send_modify(|state| {
        problem = state.record(result).then(|| state.diagnosis(address));
    });
    if let Some(problem) = problem {
        let answer = last_answer(address);
        tracing::warn!(last_answer = ?answer, "{problem}");
    }
}

/// One caller's view of an address and its answers.
pub(super) struct Lookup<'a> {
    address: &'a str,
    state: watch::Sender<NameState>,
}

impl<'a> Lookup<'a> {
    /// Starts a lookup, unless the address is numeric, or one is running or has just ended.
    pub(super) fn begin(address: &'a str) -> Self {
        if let Ok(socket) = address.parse() {
            let fixed = NameState { answer: vec![socket], ..NameState::default() };
            return Self { address, state: watch::Sender::new(fixed) };
        }
        let state = state_of(address);
        if state.send_if_modified(NameState::claim) {
            spawn(address);
        }
        Self { address, state }
    }

    pub(super) fn has_answer(&self) -> bool {
        !self.state.borrow().answer.is_empty()
    }

    /// Returns the reason why there is no answer.
    pub(super) fn error(&self) -> io::Error {
        io::Error::other(self.state.borrow().diagnosis(self.address))
    }

    async fn wait(&self, limit: Duration, is_done: impl Fn(&NameState) -> bool) {
        let mut changes = self.state.subscribe();
        drop(timeout(limit, changes.wait_for(is_done)).await);
    }

    /// Tries each address once, and returns the first connection. An attempt begins when the one
    /// before has failed or has had its head start, or when the answer changes.
    pub(super) async fn dial<T, Attempt>(
        &self,
        connect: impl Fn(SocketAddr) -> Attempt,
    ) -> io::Result<T>
    where
        Attempt: Future<Output = io::Result<T>>,
    {
        let mut tried = Vec::new();
        let mut attempts = FuturesUnordered::new();
        let mut failure = None;
        loop {
            let seen = self.state.borrow().clone();
            if let Some(socket) = seen.answer.iter().copied().find(|it| !tried.contains(it)) {
                tried.push(socket);
                attempts.push(connect(socket));
            }
            let is_idle = attempts.is_empty();
            if is_idle && !seen.is_worth_waiting() {
                return Err(failure.unwrap_or_else(|| self.error()));
            }
            let has_news = |now: &NameState| {
                now.answer.iter().any(|it| !seen.answer.contains(it))
                    || (is_idle && now.running_since.is_none())
            };
            tokio::select! {
                Some(ended) = attempts.next() => match ended {
                    Ok(connection) => return Ok(connection),
                    Err(error) => failure = Some(error),
                },
                () = self.wait(HEAD_START, has_news) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const SILENT: u16 = 1;
    const REFUSING: u16 = 2;
    const WORKING: u16 = 3;

    fn answer(ports: &[u16]) -> Vec<SocketAddr> {
        ports.iter().map(|port| SocketAddr::from(([127, 0, 0, 1], *port))).collect()
    }

    /// Returns a lookup that runs until the test finishes it.
    fn hanging(address: &'static str, last: &[u16]) -> Lookup<'static> {
        assume(address, answer(last));
        assert!(state_of(address).send_if_modified(NameState::claim));
        Lookup::begin(address)
    }

    async fn connect(socket: SocketAddr) -> io::Result<()> {
        match socket.port() {
            SILENT => std::future::pending().await,
            REFUSING => Err(io::ErrorKind::ConnectionRefused.into()),
            _ => Ok(()),
        }
    }

    #[tokio::test]
    async fn the_last_answer_serves_during_a_lookup_and_after_its_failure() {
        let lookup = hanging("kept", &[SILENT, REFUSING, WORKING]);
        lookup.dial(connect).await.unwrap();
        finish("kept", Err(io::Error::other("no server")));
        lookup.dial(connect).await.unwrap();
    }

    #[tokio::test]
    async fn a_new_answer_reaches_a_connection_under_way() {
        let lookup = hanging("moved", &[SILENT]);
        let mut dialling = Box::pin(lookup.dial(connect));
        assert!((&mut dialling).now_or_never().is_none());
        finish("moved", Ok(answer(&[WORKING])));
        dialling.await.unwrap();
    }

    #[tokio::test]
    async fn the_error_names_the_lookup_only_if_there_is_no_answer() {
        let refusal = hanging("down", &[REFUSING]).dial(connect).await.unwrap_err();
        assert_eq!(refusal.kind(), io::ErrorKind::ConnectionRefused);
        let lookup = hanging("unknown", &[]);
        finish("unknown", Err(io::Error::other("no such name")));
        assert!(Diagnosis::is_cause_of(&lookup.dial(connect).await.unwrap_err()));
    }
}
