//! The clients of one run. They work on the same keys through all nodes, and record what they see.
//!
//! A client reads a key before it changes it, so that a new write does not hide a lost one.

mod files;
pub(super) mod import;
mod list;
mod s3;
mod site;
mod visit;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::history::{KeyAction, KeyOperation};
use super::testbed::Testbed;
use super::{eventually, require, text};
use crate::client::Client;
use crate::content::random_bytes;
use crate::wait::INTERVAL;
use import::Import;
use site::KeySite;
pub(super) use site::SiteOwner;
use visit::Visit;

/// The folder of all files that have shards.
pub(super) const ROOT: &str = "common-files/chaos";
/// A file that is written before the first run and never changed.
pub(super) const WITNESS: &str = "common-files/chaos/witness";
/// The file that a run's guest may read while the grant is in force.
const GUARDED: &str = "guarded/secret";
const CLIENTS_PER_NODE: usize = 4;
/// The mean time between two visits of all clients on small disks. Overwritten versions stay for
/// the whole run, so clients without a pace would fill the disks.
const VISIT_INTERVAL: Duration = Duration::from_millis(100);
/// The number of keys of each kind, and how often each of them is chosen.
const KEYS: [(KeyKind, usize, u32); 5] = [
    (KeyKind::Register, 8, 36),
    (KeyKind::File, 24, 2),
    (KeyKind::Set, 4, 16),
    (KeyKind::List, 1, 6),
    (KeyKind::Grant, 1, 20),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KeyKind {
    /// A small file that is changed by compare-and-set.
    Register,
    /// A file with shards, whose uploads are also interrupted and repeated.
    File,
    /// A folder whose members are created, renamed and deleted.
    Set,
    /// The comments on the run's folder.
    List,
    /// The right of the run's guest to read a workspace.
    Grant,
}

/// An object on which clients work.
#[derive(Debug)]
pub(super) struct WorkloadKey {
    pub(super) name: String,
    kind: KeyKind,
    weight: u32,
    /// The index of the site in which the key lies.
    site: usize,
    history: Mutex<Vec<KeyOperation>>,
}

/// The keys of a run, and everything that its clients share.
#[derive(Debug)]
pub(super) struct Workload {
    pub(super) keys: Vec<WorkloadKey>,
    pub(super) folder: String,
    /// The import, which runs only on a lived-in cluster.
    pub(super) import: Import,
    sites: Vec<KeySite>,
    guest: String,
    guest_token: String,
    began: Instant,
    next_number: AtomicU64,
    is_ending: AtomicBool,
    observed: Mutex<Observations>,
}

#[derive(Debug, Default)]
struct Observations {
    wrong_bytes: Option<String>,
    has_lacked_room: bool,
    unreachable_nodes: BTreeSet<usize>,
    /// The sites and addresses of resumable uploads that may still be open.
    open_uploads: BTreeSet<(usize, String)>,
}

/// Stores the files that all runs of a series share, and returns the administrator.
pub(super) async fn prepare_series(client: &Client) -> Result<SiteOwner, String> {
    for (path, length) in [(WITNESS, 300_000), (GUARDED, 10)] {
        eventually("a first file", async || {
            let request = client.request(Method::PUT, &format!("/a/skep/files/{path}"));
            let answer = request.body(random_bytes(0, length)).send().await;
            answer.and_then(reqwest::Response::error_for_status).map_err(text)
        })
        .await?;
    }
    SiteOwner::administrator(client).await
}

impl Workload {
    /// Creates the folders, the public link and the guest of a run.
    pub(super) async fn prepare(
        client: &Client,
        owners: &[SiteOwner],
        run: usize,
    ) -> Result<Self, String> {
        let (folder, guest) = (format!("{ROOT}/run-{run}"), format!("guest-{run}"));
        let mut keys = Vec::new();
        for (kind, count, weight) in KEYS {
            let names = (0..count).map(|number| format!("{kind:?}-{number}").to_lowercase());
            keys.extend(names.map(|name| WorkloadKey {
                name,
                kind,
                weight,
                site: 0,
                history: Mutex::default(),
            }));
        }
        // Only the administrator, who is the first owner, can change the grant.
        for (index, key) in keys.iter_mut().enumerate() {
            key.site = if key.kind == KeyKind::Grant { 0 } else { (index + run) % owners.len() };
        }
        let mut sites = Vec::new();
        for (site, owner) in owners.iter().enumerate() {
            let sets = keys.iter().filter(|key| key.kind == KeyKind::Set && key.site == site);
            let sets: Vec<&str> = sets.map(|key| key.name.as_str()).collect();
            sites.push(KeySite::prepare(client, owner, run, &sets).await?);
        }
        call(client, Method::PUT, &format!("/a/user/{guest}"), &json!({"GroupPath": "/"})).await?;
        Ok(Self {
            keys,
            folder,
            import: Import::default(),
            sites,
            guest_token: token_of(client, &guest).await?,
            guest,
            began: Instant::now(),
            next_number: AtomicU64::new((run as u64) * 1_000_000_000),
            is_ending: AtomicBool::new(false),
            observed: Mutex::default(),
        })
    }

    /// Starts the clients. Each stays with one node, so that a hung node does not stop them all.
    pub(super) fn start(self: &Arc<Self>, testbed: &Testbed, random: &mut StdRng) -> JoinSet<()> {
        let clients = testbed.clients();
        let count = u32::try_from(clients.len() * CLIENTS_PER_NODE).expect("there are few nodes");
        let pause = testbed.has_small_disks().then_some(VISIT_INTERVAL * count);
        let mut tasks = JoinSet::new();
        if testbed.is_lived_in() {
            tasks.spawn(import::run(Arc::clone(self), clients.clone()));
        }
        for (node, client) in clients.iter().enumerate() {
            for _ in 0..CLIENTS_PER_NODE {
                tasks.spawn(Arc::clone(self).work(node, client.clone(), random.random(), pause));
            }
        }
        tasks
    }

    /// Lets each client finish its request, since a cancelled one would be missing in the history.
    pub(super) async fn stop(&self, tasks: JoinSet<()>) {
        self.is_ending.store(true, Ordering::Relaxed);
        tasks.join_all().await;
    }

    async fn work(
        self: Arc<Self>,
        node: usize,
        client: Client,
        seed: u64,
        pause: Option<Duration>,
    ) {
        let mut random = StdRng::seed_from_u64(seed);
        while !self.is_ending.load(Ordering::Relaxed) {
            let key = self.keys.choose_weighted(&mut random, |key| key.weight);
            let key = key.expect("the weights are positive");
            let visit = Visit { workload: &self, key, node, client: &client };
            if visit.read_and_change(&mut random).await.is_err() {
                tokio::time::sleep(INTERVAL).await;
            }
            if let Some(pause) = pause {
                tokio::time::sleep(pause.mul_f64(random.random_range(0.5..1.5))).await;
            }
        }
    }

    /// Reads every key through each of the clients, and adds the results to the history.
    pub(super) async fn read_back(&self, clients: &[Client]) -> Result<(), String> {
        let reads = clients.iter().enumerate().map(|(node, client)| async move {
            for key in &self.keys {
                let visit = Visit { workload: self, key, node, client };
                let what = format!("{}/{} to be readable", self.folder, key.name);
                let protocol = [visit::Protocol::WebDav, visit::Protocol::S3][node % 2];
                eventually(&what, async || visit.read(protocol).await).await?;
            }
            Ok::<(), String>(())
        });
        try_join_all(reads).await?;
        self.observed().wrong_bytes.clone().map_or(Ok(()), Err)
    }

    /// Aborts the resumable uploads that faults have interrupted. Otherwise they would stay open
    /// for a day.
    pub(super) async fn abort_uploads(&self, client: &Client) -> Result<(), String> {
        let uploads = std::mem::take(&mut self.observed().open_uploads);
        for (site, upload) in uploads {
            let client = self.sites[site].owner.at(client);
            eventually("an upload to be aborted", async || {
                let answer = client.request(Method::DELETE, &upload).send().await;
                let status = answer.map_err(text)?.status();
                require(status.is_success() || status == StatusCode::NOT_FOUND, status)
            })
            .await?;
        }
        Ok(())
    }

    /// Succeeds once this many operations have been answered and every kind of key has been
    /// changed.
    pub(super) fn has_done(&self, operations: usize) -> Result<(), String> {
        let is_change = |operation: &KeyOperation| {
            operation.returned.is_some()
                && !matches!(operation.action, KeyAction::Read(_) | KeyAction::Lacks(_))
        };
        for (kind, ..) in KEYS {
            let mut keys = self.keys.iter().filter(|key| key.kind == kind);
            require(
                keys.any(|key| key.history().iter().any(is_change)),
                format!("no {kind:?} was changed"),
            )?;
        }
        require(self.answered() >= operations, format!("only {} operations", self.answered()))
    }

    pub(super) fn answered(&self) -> usize {
        let unknown = self.unknown();
        self.keys.iter().map(|key| key.history().len()).sum::<usize>() - unknown
    }

    pub(super) fn unknown(&self) -> usize {
        self.keys.iter().map(WorkloadKey::unknown).sum()
    }

    /// Returns true if a client has failed to connect to this node.
    pub(super) fn was_cut_off_from(&self, node: usize) -> bool {
        self.observed().unreachable_nodes.contains(&node)
    }

    /// Returns true if a client has got 507.
    pub(super) fn has_lacked_room(&self) -> bool {
        self.observed().has_lacked_room
    }

    fn observed(&self) -> MutexGuard<'_, Observations> {
        self.observed.lock().expect("no client panics")
    }

    /// Returns the nanoseconds since the run began.
    fn now(&self) -> i64 {
        i64::try_from(self.began.elapsed().as_nanos()).expect("a run is shorter than centuries")
    }

    /// Returns a number that no other write of the series uses.
    fn fresh_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }
}

impl WorkloadKey {
    pub(super) fn history(&self) -> MutexGuard<'_, Vec<KeyOperation>> {
        self.history.lock().expect("no client panics")
    }

    fn unknown(&self) -> usize {
        self.history().iter().filter(|operation| operation.returned.is_none()).count()
    }
}

/// Repeats a REST call until it succeeds.
pub(super) async fn call(
    client: &Client,
    method: Method,
    path: &str,
    body: &Value,
) -> Result<Value, String> {
    eventually(path, async || {
        let answer = client.request(method.clone(), path).json(body).send().await.map_err(text)?;
        let (status, answer) = (answer.status(), answer.json::<Value>().await.map_err(text)?);
        require(status.is_success(), &answer).map(|()| answer)
    })
    .await
}

async fn token_of(client: &Client, login: &str) -> Result<String, String> {
    let wanted = json!({"UserLogin": login, "Label": "chaos"});
    field(&call(client, Method::POST, "/a/auth/token/personal", &wanted).await?, "AccessToken")
}

fn field(answer: &Value, name: &str) -> Result<String, String> {
    answer[name].as_str().map(str::to_owned).ok_or_else(|| format!("no {name} in {answer}"))
}
