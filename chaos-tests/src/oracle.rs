//! Records acknowledged writes and verifies that they can be read back.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use crate::client::{Client, Outcome};
use crate::content::{length_of, random_bytes};
use crate::wait::INTERVAL;

/// How long reads of a file may fail after a fault.
pub const READABLE_WITHIN: Duration = Duration::from_secs(30);
/// The number of files that a check reads concurrently.
const READS_AT_ONCE: usize = 8;

/// The possible states of each path. A file with one possible state must be in that state.
#[derive(Clone, Debug, Default)]
pub struct Oracle {
    files: BTreeMap<String, Vec<PossibleState>>,
    next_seed: u64,
}

/// A file that does not match its acknowledged state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileMismatch {
    /// The path of the file.
    pub path: String,
    /// True if reads failed until the time limit, false if a read returned a wrong result.
    pub is_refused: bool,
    /// A description of the mismatch.
    pub why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PossibleState {
    Absent,
    Content(u64, usize),
}

impl Oracle {
    /// Creates an empty oracle. Use distinct seeds to make oracles write distinct contents.
    pub fn from_seed(seed: u64) -> Self {
        Self { files: BTreeMap::new(), next_seed: seed }
    }

    /// Writes a new file of the next size class and records the outcome.
    pub async fn put_next(&mut self, client: &Client, folder: &str) -> Outcome {
        let seed = self.next_seed;
        self.put(client, &format!("{folder}/file-{seed:05}.bin"), length_of(seed)).await
    }

    /// Writes a new file that is small enough to be stored inline.
    pub async fn put_next_small(&mut self, client: &Client, folder: &str) -> Outcome {
        let path = format!("{folder}/small-{:05}.bin", self.next_seed);
        self.put(client, &path, 4_000).await
    }

    /// Writes a file and records the outcome.
    pub async fn put(&mut self, client: &Client, path: &str, length: usize) -> Outcome {
        let seed = self.next_seed;
        self.next_seed += 1;
        self.put_content(client, path, seed, length).await
    }

    /// Moves the recorded files into a new oracle, so that the next check covers only later writes.
    #[must_use]
    pub fn take(&mut self) -> Self {
        Self { files: std::mem::take(&mut self.files), next_seed: self.next_seed }
    }

    /// Merges the records of an oracle that tracks different paths.
    pub fn absorb(&mut self, other: Self) {
        self.files.extend(other.files);
        self.next_seed = self.next_seed.max(other.next_seed);
    }

    async fn put_content(
        &mut self,
        client: &Client,
        path: &str,
        seed: u64,
        length: usize,
    ) -> Outcome {
        let outcome = client.put(path, random_bytes(seed, length)).await;
        let possible =
            self.files.entry(path.to_owned()).or_insert_with(|| vec![PossibleState::Absent]);
        match &outcome {
            Outcome::Acknowledged => *possible = vec![PossibleState::Content(seed, length)],
            Outcome::Unknown(_) => possible.push(PossibleState::Content(seed, length)),
            Outcome::Refused(..) => {}
        }
        outcome
    }

    /// Returns the number of acknowledged files.
    pub fn acknowledged(&self) -> usize {
        self.files
            .values()
            .filter(|possible| matches!(possible.as_slice(), [PossibleState::Content(..)]))
            .count()
    }

    /// Reads and verifies every file.
    ///
    /// # Panics
    /// If an acknowledged file cannot be read back unchanged within [`READABLE_WITHIN`], or a file
    /// has content that was never written.
    pub async fn check(&self, client: &Client) {
        if let Some(wrong) = self.first_mismatch(client, READABLE_WITHIN).await {
            panic!("{}", wrong.why);
        }
    }

    /// Returns the first file that is wrong or cannot be read within `limit`, if any.
    pub async fn first_mismatch(&self, client: &Client, limit: Duration) -> Option<FileMismatch> {
        // Concurrent reads share their round trips to the leader.
        let files: Vec<_> = self.files.iter().collect();
        for some in files.chunks(READS_AT_ONCE) {
            let reads = some.iter().map(|(path, _)| self.mismatch(client, path, limit));
            if let Some(mismatch) = join_all(reads).await.into_iter().flatten().next() {
                return Some(mismatch);
            }
        }
        None
    }

    async fn mismatch(&self, client: &Client, path: &str, limit: Duration) -> Option<FileMismatch> {
        let possible = &self.files[path];
        let wrong = |is_refused, why| Some(FileMismatch { path: path.to_owned(), is_refused, why });
        // Retry failed reads, which are expected after a fault. Never retry a wrong result.
        let started = Instant::now();
        let found = loop {
            match client.get(path).await {
                Ok(found) => break found,
                Err(why) if started.elapsed() > limit => {
                    return wrong(true, format!("{path} through {}: {why}", client.base()));
                }
                Err(_not_yet) => tokio::time::sleep(INTERVAL).await,
            }
        };
        let matches = possible.iter().any(|possible| match (possible, &found) {
            (PossibleState::Absent, None) => true,
            (PossibleState::Content(seed, length), Some(bytes)) => {
                bytes.len() == *length && *bytes == random_bytes(*seed, *length)
            }
            (PossibleState::Absent, Some(_)) | (PossibleState::Content(..), None) => false,
        });
        if !matches {
            let found = found.map(|bytes| bytes.len());
            return wrong(
                false,
                format!(
                    "{path} through {}: found {found:?} bytes, expected one of {possible:?}",
                    client.base()
                ),
            );
        }
        None
    }
}
