//! Fault injection for crash tests. It is compiled in only with the `failpoints` feature.
//!
//! `SKEP_FAILPOINTS=name:n,…` kills the process with SIGKILL when it reaches the named point for
//! the nth time. One point, the sync of the log, does not kill: its nth call and all later ones
//! return an error instead. `name:on` skips the named sync, which lets the power-cut tests prove
//! that they would detect a missing one. `log-slow-sync:n` delays each sync of the log by n
//! milliseconds. `state-flip-bit:n` corrupts the nth and all later inline contents that this node
//! stores. `device-slow-replay:n` delays by n milliseconds each record that an opening replays.

/// Returns the names of all failpoints in the write path, repair and recovery.
pub fn all() -> Vec<&'static str> {
    let parts = [
        skep_raft::log::FAILPOINTS,
        skep_raft::consensus::FAILPOINTS,
        skep_raft::consensus::RECOVERY_FAILPOINTS,
        skep_raft::consensus::REBUILD_FAILPOINTS,
        skep_api::service::content::FAILPOINTS,
        skep_api::service::jobs::FAILPOINTS,
        skep_devices::device_store::FAILPOINTS,
        skep_chunks::chunk_io::FAILPOINTS,
        skep_chunks::workers::FAILPOINTS,
    ];
    parts.concat()
}

/// The sync that can be made to fail.
pub const FAILABLE_SYNC: &str = skep_raft::log::FAIL_SYNC;

/// Returns the names of the syncs that can be skipped.
pub const fn skippable_syncs() -> [&'static str; 2] {
    [skep_raft::log::SKIP_SYNC, skep_devices::device_store::SKIP_SYNC]
}

/// Returns true if this build includes failpoints.
pub const fn are_compiled_in() -> bool {
    cfg!(feature = "failpoints")
}

/// Arms the failpoints listed in `SKEP_FAILPOINTS`.
///
/// # Errors
/// The variable is malformed or contains an unknown failpoint.
#[cfg(feature = "failpoints")]
pub fn arm() -> Result<(), String> {
    let Ok(armed) = std::env::var("SKEP_FAILPOINTS") else { return Ok(()) };
    for part in armed.split(',').filter(|part| !part.is_empty()) {
        let (name, hits) = part
            .split_once(':')
            .ok_or_else(|| format!("SKEP_FAILPOINTS: {part} is not name:hits"))?;
        if skippable_syncs().contains(&name) {
            tracing::warn!(
                name,
                "a sync is disabled: this node will lose acknowledged writes in a power cut"
            );
            fail::cfg(name, "return").map_err(|error| format!("SKEP_FAILPOINTS: {error}"))?;
            continue;
        }
        let hits: u64 = hits
            .parse()
            .map_err(|_no_number| format!("SKEP_FAILPOINTS: {hits} is not a number"))?;
        if name == "log-slow-sync" {
            fail::cfg("log-before-sync", &format!("sleep({hits})"))?;
            continue;
        }
        if name == FAILABLE_SYNC || name == skep_raft::store::FLIP_BIT {
            let good = hits.saturating_sub(1);
            fail::cfg(name, &format!("{good}*off->return"))
                .map_err(|error| format!("SKEP_FAILPOINTS: {error}"))?;
            continue;
        }
        if name == "device-slow-replay" {
            fail::cfg(name, &format!("sleep({hits})"))?;
            continue;
        }
        if !all().contains(&name) {
            return Err(format!(
                "SKEP_FAILPOINTS: there is no failpoint {name}; there are {}",
                all().join(", ")
            ));
        }
        end_at(name, hits)?;
    }
    Ok(())
}

/// Kills the process once it has reached the failpoint `hits` times.
#[cfg(feature = "failpoints")]
fn end_at(name: &str, hits: u64) -> Result<(), String> {
    use std::sync::atomic::{AtomicU64, Ordering};

    let left = AtomicU64::new(hits.max(1));
    let end = move || {
        if left.fetch_sub(1, Ordering::SeqCst) == 1 {
            let _ended = rustix::process::kill_process(
                rustix::process::getpid(),
                rustix::process::Signal::KILL,
            );
        }
    };
    fail::cfg_callback(name, end).map_err(|error| format!("SKEP_FAILPOINTS: {error}"))
}

/// Checks that no failpoints are requested, since this build has none.
///
/// # Errors
/// `SKEP_FAILPOINTS` is set.
#[cfg(not(feature = "failpoints"))]
pub fn arm() -> Result<(), String> {
    match std::env::var_os("SKEP_FAILPOINTS") {
        None => Ok(()),
        Some(_armed) => {
            Err("SKEP_FAILPOINTS is set, and this build has no failpoints: unset it, or build \
                 with --features failpoints"
                .into())
        }
    }
}
