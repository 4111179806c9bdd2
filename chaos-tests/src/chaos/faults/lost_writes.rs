//! Makes a node's metadata disk forget writes that it has synced. Both faults leave the node dead.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use rand::RngExt;
use rand::rngs::StdRng;
use rustix::process::Signal;

use super::bit_flips::files_below;
use crate::chaos::testbed::Host;
use crate::chaos::{eventually, require, text};

/// The batches that a rollback takes back at least. The last few may be newer than any mark.
const LOST_BATCHES_MIN: u64 = 3;

/// Cuts off at least half of the newest log segment.
pub(super) fn shorten_log(host: &mut Host, random: &mut StdRng) -> Result<(), String> {
    host.kill();
    let mut segments = files_below(&host.metadata_folder().join("log"), &["segment-"]);
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    let newest = segments.pop().ok_or("the log has no segment")?;
    let file = File::options().write(true).open(newest).map_err(text)?;
    let length = file.metadata().map_err(text)?.len();
    file.set_len(random.random_range(0..=length / 2)).and_then(|()| file.sync_all()).map_err(text)
}

/// Copies the metadata as a disk's snapshot would, lets the node go on, and puts the copy back.
pub(super) async fn roll_back(host: &mut Host) -> Result<(), String> {
    let (folder, device) = (host.metadata_folder(), host.device_folder());
    let copy = folder.with_extension("snapshot");
    host.signal(Signal::STOP);
    // A file can still vanish while the threads come to a stop.
    eventually("a copy of the metadata", async || {
        let _absent = fs::remove_dir_all(&copy);
        let status = Command::new("cp").arg("-a").args([&folder, &copy]).status().map_err(text)?;
        require(status.success(), status)
    })
    .await?;
    host.signal(Signal::CONT);
    let wanted = marked_batch(&copy.join("log")) + LOST_BATCHES_MIN;
    eventually("further writes", async || require(marked_batch(&device) >= wanted, "none")).await?;
    host.kill();
    fs::remove_dir_all(&folder).and_then(|()| fs::rename(&copy, &folder)).map_err(text)
}

/// Returns the batch number in the end mark below a folder, or 0.
fn marked_batch(folder: &Path) -> u64 {
    let mark = files_below(folder, &["log-end"]).pop().and_then(|it| fs::read_to_string(it).ok());
    mark.and_then(|line| line.split(' ').nth(1)?.parse().ok()).unwrap_or(0)
}
