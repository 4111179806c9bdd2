//! Opens a node's log at its start, and replaces one that is damaged.

use std::sync::Arc;

use skep_placement::ids::GroupId;

use super::{rejoin, rollback};
use crate::consensus::recovery::adoption;
use crate::errors::StartError;
use crate::log::{DiskFiles, Log, LogError, LogOptions};
use crate::options::{MetadataOptions, Peers};

/// Opens the log. If it is damaged or outdated, and the peers agree to drop this node's old
/// membership, moves it aside and starts an empty one.
pub(crate) async fn open_or_abandon_log(
    options: &MetadataOptions,
    peers: &dyn Peers,
) -> Result<Log, StartError> {
    let has_rejoined = matches!(rejoin::floor(options).await, Ok(Some(_)));
    let mark = rollback::outdated_log_mark(options);
    let is_outdated = mark.try_exists().map_err(|error| unusable(options, &error))?;
    let opened =
        if is_outdated { Err(StartError::OutdatedLog { mark }) } else { open_log(options).await };
    let error = match opened {
        Err(
            error @ (StartError::OutdatedLog { .. } | StartError::Log(LogError::Damaged { .. })),
        ) => error,
        // A rejoin was interrupted after it had moved the log aside.
        Err(error @ StartError::Log(LogError::Missing { .. })) if has_rejoined => error,
        opened => return opened,
    };
    tracing::error!(%error, "the log is unusable; asking the other nodes for new Raft ids");
    if !rejoin::abandon_log(options, peers).await.map_err(|error| unusable(options, &error))? {
        return Err(error);
    }
    open_log(&MetadataOptions { first_start: true, ..options.clone() }).await
}

/// Returns the error for a metadata folder whose files cannot be used.
pub(crate) fn unusable(options: &MetadataOptions, error: &std::io::Error) -> StartError {
    let folder = options.data_dir.display().to_string();
    StartError::Replica { group: GroupId::SYSTEM, folder, problem: error.to_string() }
}

/// Opens the log on a blocking thread, because that reads all segments.
pub(crate) async fn open_log(options: &MetadataOptions) -> Result<Log, StartError> {
    let mut salt = options.salt;
    let draw = Box::new(move || {
        // The salts need not be unpredictable. They only have to differ from one start to the next.
        salt = salt.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        salt
    });
    let on_fatal = Arc::clone(&options.on_fatal);
    let report = Box::new(move |error: &LogError| on_fatal(&error.to_string()));
    let mut log = LogOptions::new(options.cluster, options.node, draw, report);
    log.allow_empty = options.first_start;
    log.segment_bytes_max = options.log_segment_bytes;
    log.cache_bytes_max = options.log_cache_bytes;
    log.kept_bytes_max = options.log_kept_bytes;
    let shown = options.data_dir.join("log").display().to_string();
    let options = options.clone();
    let opening = tokio::task::spawn_blocking(move || {
        let files = log_files(&options).map_err(|error| error.to_string())?;
        Ok::<_, String>(Log::open(log, Arc::new(files)))
    });
    let failed = |problem: String| StartError::Replica {
        group: GroupId::SYSTEM,
        folder: shown.clone(),
        problem,
    };
    let opened = opening.await.map_err(|panicked| failed(panicked.to_string()))?.map_err(failed)?;
    Ok(opened?)
}

/// Returns true if the log of a stopped node passes the checks of a start. Blocks.
pub(crate) fn is_intact(options: &MetadataOptions) -> bool {
    !rollback::outdated_log_mark(options).exists()
        && log_files(options)
            .is_ok_and(|files| Log::verify(&files, options.cluster, options.node).is_ok())
}

fn log_files(options: &MetadataOptions) -> std::io::Result<DiskFiles> {
    let adopted = adoption::read(&options.data_dir)?.unwrap_or_default();
    let files = DiskFiles::open(options.data_dir.join("log"))?.with_key(options.stores.disk_key());
    Ok(files.with_device_marks(options.list_device_folders(), adopted.raft))
}
