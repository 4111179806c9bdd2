//! Counts a backup's reads of its target. In a folder, each read opens a file, which inotify sees.

use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;
use std::{fs, io};

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;

use super::NO_CHANGE_AIM;
use super::findings::{CostUnit, SizeCost};
use super::site::{KeptSite, SitePair};
use crate::fault::Fault;
use crate::work_folder::cluster_folder;

const DRAIN_INTERVAL: Duration = Duration::from_millis(20);

pub(super) async fn cost(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    let options = pair.options;
    let round = async |site: &mut KeptSite| {
        // A kept target would gain packs with every run, and stay locked after an interruption.
        let target = cluster_folder(&options.dir)?;
        let path = target.path().display().to_string();
        let words = ["backup", "run", path.as_str(), "--new"];
        // The second run still finds a change: the packs that the first has written.
        site.cluster.command(&words).await?;
        site.cluster.command(&words).await?;
        reads_during(target.path(), site.cluster.command(&words)).await.map(f64::from)
    };
    pair.start(&[]).await?;
    let reads = pair.alternate(1, round).await?;
    Ok(pair.cost("objects that a backup reads", CostUnit::Count, NO_CHANGE_AIM, reads))
}

async fn reads_during<T>(
    folder: &Path,
    work: impl Future<Output = Result<T, Fault>>,
) -> Result<u32, Fault> {
    let cannot = |error: io::Error| Fault::io("watch", folder.display(), error);
    let events = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC);
    let events = events.map_err(|error| cannot(error.into()))?;
    watch_tree(&events, folder).map_err(cannot)?;
    let mut work = pin!(work);
    let mut reads = 0;
    loop {
        let outcome = tokio::time::timeout(DRAIN_INTERVAL, &mut work).await;
        reads += drain(&events).map_err(cannot)?;
        if let Ok(outcome) = outcome {
            return outcome.map(|_output| reads);
        }
    }
}

fn watch_tree(events: &OwnedFd, folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            watch_tree(events, &path)?;
        }
    }
    // The kernel merges equal events in a row, so the openings keep the closings apart.
    inotify::add_watch(events, folder, WatchFlags::OPEN | WatchFlags::CLOSE_NOWRITE)?;
    Ok(())
}

fn drain(events: &OwnedFd) -> io::Result<u32> {
    let mut buffer = [MaybeUninit::uninit(); 4_096];
    let mut reader = inotify::Reader::new(events, &mut buffer);
    let mut reads = 0;
    loop {
        match reader.next().map(|event| event.events()) {
            Ok(flags) if flags.contains(ReadFlags::QUEUE_OVERFLOW) => {
                return Err(io::Error::other("raise fs.inotify.max_queued_events"));
            }
            Ok(flags) => reads += u32::from(flags == ReadFlags::CLOSE_NOWRITE),
            Err(Errno::AGAIN) => return Ok(reads),
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    #[tokio::test]
    async fn reads_count_but_writes_and_listings_do_not() {
        let target = tempfile::tempdir().unwrap();
        let packs = target.path().join("packs/ab");
        fs::create_dir_all(&packs).unwrap();
        let work = async {
            fs::write(packs.join("pack"), "index").unwrap();
            assert_eq!(fs::read_dir(&packs).unwrap().count(), 1);
            for _read in 0..3 {
                fs::read(packs.join("pack")).unwrap();
            }
            Ok(())
        };
        assert_eq!(super::reads_during(target.path(), work).await, Ok(3));
    }
}
