//! A client that keeps the Raft log of a lived-in cluster growing, with batches of small files.
//!
//! Its rate is fixed, so that a fast and a slow machine test the same ratio of writes to limits.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::Method;
use serde_json::{Value, json};

use super::Workload;
use super::visit::REQUEST_LIMIT;
use crate::client::{Client, Outcome, outcome};
use crate::content::random_bytes;

pub(crate) const BATCH_ROUTE: &str = "/a/tree/batch";
const FILE_BYTES: usize = 4_096;
/// The part of a file that does not compress. A large state grows far more slowly than its log.
const NOISE_BYTES: usize = 512;
const STEADY_FILE_INTERVAL: Duration = Duration::from_millis(16);
const SURGE_FILE_INTERVAL: Duration = Duration::from_millis(4);
const BATCH_INTERVAL: Duration = Duration::from_millis(250);
const BATCH_FILES_MAX: u128 = 200;

/// The pace and the progress of a run's import.
#[derive(Debug, Default)]
pub(crate) struct Import {
    is_surging: AtomicBool,
    progress: Mutex<ImportProgress>,
}

#[derive(Debug, Default)]
struct ImportProgress {
    written_bytes: u64,
    /// The first failure since the last surge began.
    failure: Option<Outcome>,
}

impl Import {
    pub(crate) fn begin_surge(&self) {
        self.progress().failure = None;
        self.is_surging.store(true, Ordering::Relaxed);
    }

    /// Returns to the steady rate. Returns the first failure of the surge.
    pub(crate) fn end_surge(&self) -> Option<Outcome> {
        self.is_surging.store(false, Ordering::Relaxed);
        self.progress().failure.take()
    }

    pub(crate) fn written_bytes(&self) -> u64 {
        self.progress().written_bytes
    }

    fn files_due_after(&self, time: Duration) -> usize {
        let is_surging = self.is_surging.load(Ordering::Relaxed);
        let interval = if is_surging { SURGE_FILE_INTERVAL } else { STEADY_FILE_INTERVAL };
        let files = (time.as_micros() / interval.as_micros()).clamp(1, BATCH_FILES_MAX);
        usize::try_from(files).expect("a batch is small")
    }

    fn progress(&self) -> MutexGuard<'_, ImportProgress> {
        self.progress.lock().expect("no client panics")
    }
}

/// Writes until the workload ends, and turns to the next node after a failure.
///
/// It signs in as the run's guest, because each account may write only so much metadata.
pub(super) async fn run(workload: Arc<Workload>, clients: Vec<Client>) {
    let import = &workload.import;
    let padding = " ".repeat(FILE_BYTES - NOISE_BYTES);
    let mut node = 0;
    let mut first = 0;
    let mut sent_at = Instant::now();
    while !workload.is_ending.load(Ordering::Relaxed) {
        tokio::time::sleep_until((sent_at + BATCH_INTERVAL).into()).await;
        let count = import.files_due_after(sent_at.elapsed());
        sent_at = Instant::now();
        let batch = batch_of((first..first + count).map(|number| {
            let path = format!("{}-import/{number}", workload.folder);
            (path, [noise(number, NOISE_BYTES), padding.as_str()].concat())
        }));
        first += count;
        let client = clients[node].signed_in_as(&workload.guest, &workload.guest_token);
        let request = client.request(Method::POST, BATCH_ROUTE).json(&batch);
        match outcome(request.timeout(REQUEST_LIMIT).send().await).await {
            Outcome::Acknowledged => import.progress().written_bytes += (count * FILE_BYTES) as u64,
            failure => {
                import.progress().failure.get_or_insert(failure);
                node = (node + 1) % clients.len();
            }
        }
    }
}

/// Returns the request that stores each text under its path.
pub(crate) fn batch_of(files: impl Iterator<Item = (String, String)>) -> Value {
    let operations = files.map(|(path, content)| {
        json!({"Type": "PUT_FILE", "Path": path, "Contents": content, "Recursive": true})
    });
    json!({"Operations": operations.collect::<Vec<_>>()})
}

/// Returns up to 1 MiB of random text, which differs for each number. All are cut from one text,
/// because the runner is not optimised and generates bytes slowly.
pub(crate) fn noise(number: usize, length: usize) -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| STANDARD.encode(random_bytes(0, 3 << 19)));
    &TEXT[number * 4_099 % (1 << 20)..][..length]
}
