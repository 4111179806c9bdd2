//! Syncs one byte while the log is idle, so that a hung disk shows before anybody needs it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;

use crate::consensus::context::Context;

const INTERVAL: Duration = Duration::from_secs(2);

/// Probes the disk of the data folder indefinitely.
pub(super) async fn run(context: &Context) {
    let mut file = None;
    loop {
        tokio::time::sleep_until(context.next_multiple_of(INTERVAL)).await;
        let times = Arc::clone(context.log.sync_times());
        if times.is_idle_for(INTERVAL / 2) {
            let folder = context.options.data_dir.clone();
            let probed = spawn_blocking(move || times.measure(|| probe(file, &folder))).await;
            // Only the time matters. A full disk and a failed log have reports of their own.
            file = probed.ok().and_then(Result::ok);
        }
    }
}

fn probe(open: Option<File>, folder: &Path) -> io::Result<File> {
    let file = open.map_or_else(|| create_unnamed(folder), Ok)?;
    file.write_all_at(&[0], 0)?;
    file.sync_data()?;
    Ok(file)
}

fn create_unnamed(folder: &Path) -> io::Result<File> {
    let path = folder.join("sync-probe");
    let file = File::create(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}
