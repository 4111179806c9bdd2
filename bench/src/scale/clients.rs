//! The clients of a load, which send requests back to back through all nodes of a cluster.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;
use futures_util::stream::FuturesUnordered;
use rand::seq::SliceRandom;

use super::catalog::{RequestMix, ScaleLoad};
use super::people::{BenchUser, FILES};
use super::subject::ScaleSubject;
use crate::fault::Fault;
use crate::http_client::Connection;
use crate::protocol::Operation;

/// The pause of a client that a busy node has refused.
const REFUSED_PAUSE: Duration = Duration::from_millis(500);
/// The clients begin within this time, so that they do not move in step.
const RAMP: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct LoadClients<'a> {
    pub(super) subject: &'a ScaleSubject,
    load: ScaleLoad,
    pub(super) is_stopped: Cell<bool>,
    /// When each successful request began and ended.
    pub(super) served: RefCell<Vec<Range<Instant>>>,
    /// The requests that got 503.
    pub(super) refused: Cell<u64>,
}

impl<'a> LoadClients<'a> {
    pub(super) fn new(subject: &'a ScaleSubject, load: ScaleLoad) -> Self {
        let served = RefCell::default();
        Self { subject, load, is_stopped: Cell::new(false), served, refused: Cell::new(0) }
    }

    pub(super) fn count(&self) -> usize {
        self.load.connections * self.subject.side.pids.len()
    }

    /// Sends requests until `is_stopped` is set.
    pub(super) async fn run(&self) -> Result<(), Fault> {
        let clients: FuturesUnordered<_> =
            (0..self.count()).map(|client| self.run_one(client)).collect();
        clients.try_collect().await
    }

    /// Sends each request as a random user, as behind a load balancer. If a connection kept its
    /// user, those whose files are on their own node would send most of the requests.
    async fn run_one(&self, client: usize) -> Result<(), Fault> {
        let ScaleSubject { side, users, .. } = self.subject;
        let files = 0..self.subject.files_to_read(self.load.file_bytes);
        let mut connection = side.connection(client);
        let mut unread = Vec::new();
        let mut is_writing_turn: bool = rand::random();
        tokio::time::sleep(RAMP.mul_f64(rand::random())).await;
        while !self.is_stopped.get() {
            if self.load.mix == RequestMix::FirstGets && unread.is_empty() {
                connection = side.connection(client).with_source(unused_address());
                for user in users {
                    unread.extend(files.clone().map(|number| (user, number)));
                }
                unread.shuffle(&mut rand::rng());
            }
            let (user, number) = unread.pop().unwrap_or_else(|| {
                (&users[rand::random_range(0..users.len())], rand::random_range(files.clone()))
            });
            let operation = self.operation(user, number, is_writing_turn);
            if self.send(user, &mut connection, &operation).await? {
                is_writing_turn = !is_writing_turn;
            }
        }
        Ok(())
    }

    /// Sends one request at a time, through each node in turn, until `is_done` holds for the number
    /// of those that were served. Returns that number.
    pub(super) async fn run_singly(
        &self,
        connections: &mut [Connection],
        is_done: impl Fn(usize) -> bool,
    ) -> Result<usize, Fault> {
        let users = &self.subject.users;
        let files = 0..self.subject.files_to_read(self.load.file_bytes);
        let mut served = 0;
        while !is_done(served) {
            let user = &users[rand::random_range(0..users.len())];
            let operation = self.operation(user, rand::random_range(files.clone()), false);
            let node = served % connections.len();
            user.client.perform(&mut connections[node], &operation).await?;
            served += 1;
        }
        Ok(served)
    }

    fn operation(&self, user: &BenchUser, number: u64, is_writing_turn: bool) -> Operation {
        static NEXT_FILE: AtomicU64 = AtomicU64::new(FILES / 5);
        // The first of five numbers is that of a common file.
        let place = match self.load.mix {
            RequestMix::CommonPuts => 0,
            RequestMix::Puts => rand::random_range(0..5),
            RequestMix::Mixed | RequestMix::MixedIndexed if is_writing_turn => {
                rand::random_range(0..5)
            }
            _reads => {
                let (name, content) = user.sized_file(number, self.load.file_bytes);
                return Operation::Get(name, content, None);
            }
        };
        let number = 5 * NEXT_FILE.fetch_add(1, Ordering::Relaxed) + place;
        let (name, content) = user.sized_file(number, self.load.file_bytes);
        Operation::Put(name, content)
    }

    /// Returns whether the request was served.
    async fn send(
        &self,
        user: &BenchUser,
        connection: &mut Connection,
        operation: &Operation,
    ) -> Result<bool, Fault> {
        let begun = Instant::now();
        match user.client.perform(connection, operation).await {
            Ok(_bytes) => {
                self.served.borrow_mut().push(begun..Instant::now());
                Ok(true)
            }
            Err(fault) if fault.is_busy => {
                self.refused.set(self.refused.get() + 1);
                tokio::time::sleep(REFUSED_PAUSE).await;
                Ok(false)
            }
            Err(fault) => Err(fault),
        }
    }
}

/// Returns a new loopback address. A node audits a download again if it goes to another address.
fn unused_address() -> Ipv4Addr {
    static NEXT: AtomicU32 = AtomicU32::new(Ipv4Addr::new(127, 1, 0, 1).to_bits());
    Ipv4Addr::from_bits(NEXT.fetch_add(1, Ordering::Relaxed))
}
