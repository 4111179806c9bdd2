//! Copies the log's end mark to the node's devices, off the path of acknowledgements. A data folder
//! that is put back takes its own mark with it, so only these copies reveal that.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::time::{Instant, timeout};

use super::blocking;
use super::state_files::create_private_folder;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::log::{LogEnd, open_mark};

/// Keeps the marks current and durable until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(devices) = context.options.device_folders.clone() else { return };
    let (mut marked, mut is_running) = (LogEnd::default(), true);
    while is_running {
        is_running = context.sleep_until(Instant::now() + limits::END_MARK_INTERVAL).await;
        let end = context.log.end();
        if end == std::mem::replace(&mut marked, end) {
            continue;
        }
        let (devices, log) = (Arc::clone(&devices), context.options.data_dir.join("log"));
        let mut writing = std::pin::pin!(blocking(move || mark_all(end, &devices(), &log)));
        // A device that hangs must neither collect threads nor hold up a shutdown.
        loop {
            match timeout(limits::STATUS_DEADLINE, &mut writing).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::debug!(%error, "cannot sync the log's end mark"),
                Err(_elapsed) if context.is_stopping() => return,
                Err(_elapsed) => continue,
            }
            break;
        }
    }
}

fn mark_all(end: LogEnd, devices: &[PathBuf], log_folder: &Path) -> io::Result<()> {
    let marked = devices.iter().filter(|folder| mark(end, folder).is_ok());
    if marked.take(limits::END_MARK_DEVICES).count() == 0 {
        tracing::debug!("no device has taken the log's end mark");
    }
    open_mark(log_folder)?.sync_data()
}

fn mark(end: LogEnd, folder: &Path) -> io::Result<()> {
    create_private_folder(folder)?;
    let file = open_mark(folder)?;
    end.write(&file)?;
    file.sync_data()
}
