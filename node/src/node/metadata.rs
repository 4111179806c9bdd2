//! The options for this node's metadata groups, shared by `skep init` and `skep node`.

use std::path::PathBuf;
use std::sync::Arc;

use skep_chunks::clock::System;
use skep_cipher::DiskKey;
use skep_cluster::config::Config;
use skep_cluster::identity::StoredIdentity;
use skep_cluster::node_errors::NodeStartError;
use skep_raft::consensus::replica::rocks::RocksStores;
use skep_raft::options::MetadataOptions;
use skep_raft::store::{RocksOptions, RocksShared};

use crate::telemetry::log_queue;

/// The subfolder of the data folder that holds the log and the groups' states.
pub const METADATA_FOLDER: &str = "metadata";

const BACKGROUND_THREADS: u8 = 2;

/// The folder of this node's log.
pub fn log_folder(config: &Config) -> PathBuf {
    config.node.data_dir.join(METADATA_FOLDER).join("log")
}

/// Builds the metadata options from the node's configuration.
///
/// # Errors
/// The folder cannot be created, or the storage engine cannot be initialised.
pub fn metadata_options(
    config: &Config,
    identity: StoredIdentity,
    first_start: bool,
    key: Option<DiskKey>,
) -> Result<MetadataOptions, NodeStartError> {
    let data_dir = config.node.data_dir.join(METADATA_FOLDER);
    skep_devices::durable_file::create_folder(&data_dir)?;
    let bytes = |count: u64| usize::try_from(count).unwrap_or(usize::MAX);
    let sizes = RocksOptions {
        block_cache_bytes: bytes(config.memory.block_cache_bytes),
        write_buffer_bytes: bytes(config.memory.write_buffer_bytes),
        background_threads: BACKGROUND_THREADS,
    };
    let shared = RocksShared::new(sizes, key).map_err(|error| {
        NodeStartError::Refused(format!("cannot initialise the metadata storage: {error}"))
    })?;
    let whose = skep_raft::options::NodeIdentity {
        cluster: identity.cluster,
        node: identity.node,
        boot: identity.boot,
        data_dir,
    };
    let stores = Arc::new(RocksStores::new(shared));
    let mut options = MetadataOptions::new(
        whose,
        stores,
        Arc::new(|| System.now_micros()),
        Arc::new(end_process),
    );
    let mut salt = [0; 4];
    System.fill(&mut salt);
    options.salt = u32::from_le_bytes(salt);
    // On later starts, the Raft id is read from the log.
    options.system_raft_id = first_start.then_some(identity.system_raft_id);
    options.system_generation = identity.system_generation;
    options.first_start = first_start;
    options.heartbeat = config.raft.heartbeat;
    options.election_timeout_min = config.raft.election_min;
    options.election_timeout_max = config.raft.election_max;
    options.log_segment_bytes = config.raft.segment_bytes;
    options.log_cache_bytes = options.log_cache_bytes.min(bytes(config.memory.budget_bytes / 3));
    options.log_kept_bytes = config.raft.log_bytes_max;
    options.snapshot_log_bytes = config.raft.snapshot_bytes;
    options.snapshot_commands = config.raft.snapshot_commands;
    // A replica that lags by more than half a snapshot interval receives a snapshot instead.
    options.kept_entries = options.kept_entries.min(config.raft.snapshot_commands / 2);
    options.silent_voter = config.raft.silent_voter;
    options.prune_sweep_interval = config.raft.prune_interval;
    options.collect_after = config.collection.grace;
    Ok(options)
}

/// Aborts the process before anything else can be acknowledged. No destructor runs.
pub(super) fn end_process(message: &str) {
    log_queue::flush_around(|| tracing::error!("the node cannot continue: {message}"));
    std::process::abort();
}
