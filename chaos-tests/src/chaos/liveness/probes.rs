//! The first rule: every healthy node writes and reads within 15 s.
//!
//! A probe goes through *rounds*, each of which lasts until a new content has been written and read
//! back. It adds an attempt every second without giving up the earlier ones, so the length of a
//! round does not depend on a client's timeout.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::chaos::require;
use crate::chaos::testbed::Testbed;
use crate::chaos::workload::ROOT;
use crate::client::{Client, Outcome};
use crate::content::random_bytes;

pub(super) const OUTAGE_SECONDS_MAX: u64 = 15;
const BETWEEN_ROUNDS: Duration = Duration::from_millis(250);
/// A size at which a file is erasure-coded.
pub(super) const FILE_BYTES: usize = 300_000;
/// A size that still needs the devices, but whose versions do not fill small disks.
const SMALL_FILE_BYTES: usize = 4_200;

/// One running probe for each healthy node.
pub(crate) struct Probes {
    tasks: JoinSet<Result<Duration, String>>,
    is_ending: Arc<AtomicBool>,
}

impl Probes {
    pub(crate) fn start(testbed: &Testbed, faulty: &[usize]) -> Self {
        let is_ending = Arc::new(AtomicBool::new(false));
        let mut tasks = JoinSet::new();
        for (index, host) in testbed.hosts.iter().enumerate() {
            if !faulty.contains(&index) {
                tasks.spawn(probe(
                    host.client.clone(),
                    host.name.clone(),
                    file_bytes(testbed),
                    Arc::clone(&is_ending),
                ));
            }
        }
        Self { tasks, is_ending }
    }

    /// Lets each probe finish its round, and raises `longest_ms` to the longest of all rounds.
    pub(crate) async fn finish(self, longest_ms: &mut u32) -> Result<(), String> {
        self.is_ending.store(true, Ordering::Relaxed);
        let results = self.tasks.join_all().await;
        for result in &results {
            let outage = result.clone().unwrap_or(Duration::from_secs(OUTAGE_SECONDS_MAX));
            *longest_ms = u32::try_from(outage.as_millis()).unwrap_or(u32::MAX).max(*longest_ms);
        }
        results.into_iter().try_for_each(|result| result.map(drop))
    }
}

pub(super) fn file_bytes(testbed: &Testbed) -> usize {
    if testbed.has_small_disks() { SMALL_FILE_BYTES } else { FILE_BYTES }
}

/// Returns the length of the longest round.
async fn probe(
    client: Client,
    node: String,
    length: usize,
    is_ending: Arc<AtomicBool>,
) -> Result<Duration, String> {
    let mut longest = Duration::ZERO;
    loop {
        let began = Instant::now();
        round(&client, &node, length).await?;
        longest = longest.max(began.elapsed());
        if is_ending.load(Ordering::Relaxed) {
            return Ok(longest);
        }
        sleep(BETWEEN_ROUNDS).await;
    }
}

pub(super) async fn round(client: &Client, node: &str, length: usize) -> Result<(), String> {
    let mut attempts = FuturesUnordered::new();
    for second in 0..OUTAGE_SECONDS_MAX {
        attempts.push(timeout(Duration::from_secs(OUTAGE_SECONDS_MAX), async move {
            sleep(Duration::from_secs(second)).await;
            write_and_read(client, &format!("{node}-{second}"), length).await
        }));
    }
    let mut last_error = "no answer".to_owned();
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(why)) => last_error = why,
            Err(_elapsed) => {}
        }
    }
    Err(format!("{node} did not write and read within {OUTAGE_SECONDS_MAX} s: {last_error}"))
}

pub(super) async fn write_and_read(
    client: &Client,
    name: &str,
    length: usize,
) -> Result<(), String> {
    let path = format!("/{ROOT}/probe-{name}");
    let content = random_bytes(rand::random(), length);
    let outcome = client.put(&path, content.clone()).await;
    require(outcome == Outcome::Acknowledged, format!("{outcome:?}"))?;
    require(client.get(&path).await? == Some(content), "other bytes")
}
