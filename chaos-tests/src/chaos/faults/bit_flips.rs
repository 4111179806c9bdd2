//! Flips bits in a node's files, and returns how many it has flipped.
//!
//! Only bytes other than zero are chosen, because holes and padding hold no data.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use crate::chaos::testbed::{Host, Testbed};
use crate::chaos::text;

const SEGMENT_FLIPS: usize = 100;
const METADATA_FLIPS: usize = 10;
/// The maximum number of offsets to try. It is large, because most offsets may be in holes.
const TRIES_MAX: usize = 100_000;

pub(super) fn in_segments(host: &Host, random: &mut StdRng) -> Result<u64, String> {
    let files = files_below(&host.device_folder(), &[".seg"]);
    flip(&files, SEGMENT_FLIPS, random).map_err(text)
}

/// Returns true if downloads rely on the CRC-64 of chunks, unless the cluster must not.
pub(super) async fn has_checked_crcs(testbed: &Testbed) -> bool {
    for host in testbed.hosts.iter().filter(|_| !testbed.is_encrypted) {
        let passed = host.client.counter_of("skep_chunk_fast_checks_total", "passed").await;
        if passed.is_ok_and(|count| count > 0) {
            return true;
        }
    }
    testbed.is_encrypted
}

/// Corrupts the Raft log. Kills the node first, because only a starting node reads its whole log.
pub(super) fn in_log(host: &mut Host, random: &mut StdRng) -> Result<u64, String> {
    host.kill();
    let files = files_below(&host.metadata_folder().join("log"), &["segment-"]);
    flip(&files, METADATA_FLIPS, random).map_err(text)
}

/// Corrupts the replicas and the device's index. It kills the node first, to empty its block cache.
pub(super) fn in_rocksdb(host: &mut Host, random: &mut StdRng) -> Result<u64, String> {
    host.kill();
    let folders = [host.metadata_folder().join("groups"), host.device_folder().join("index")];
    let files = folders.map(|folder| files_below(&folder, &[".sst", "MANIFEST-"])).concat();
    flip(&files, METADATA_FLIPS, random).map_err(text)
}

fn flip(paths: &[PathBuf], count: usize, random: &mut StdRng) -> io::Result<u64> {
    let mut files = Vec::new();
    for path in paths {
        // Compaction may have removed the file meanwhile.
        if let Ok(file) = File::options().read(true).write(true).open(path) {
            files.push((path, file.metadata()?.len(), file));
        }
    }
    let mut flipped = BTreeSet::new();
    for _ in 0..TRIES_MAX {
        let Some((path, length, file)) = files.choose(random) else { break };
        let (offset, mut byte) = (random.random_range(0..=*length), [0]);
        file.read_at(&mut byte, offset)?;
        if byte != [0] && flipped.insert((path, offset)) {
            file.write_all_at(&[byte[0] ^ (1_u8 << random.random_range(0..8_u8))], offset)?;
        }
        if flipped.len() == count {
            break;
        }
    }
    files.iter().try_for_each(|(_, _, file)| file.sync_data())?;
    Ok(flipped.len() as u64)
}

/// Lists the files whose names contain one of the words, in a fixed order.
pub(crate) fn files_below(folder: &Path, words: &[&str]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.path().is_dir() {
            files.extend(files_below(&entry.path(), words));
        } else if words.iter().any(|word| entry.file_name().to_string_lossy().contains(word)) {
            files.push(entry.path());
        }
    }
    files.sort();
    files
}
