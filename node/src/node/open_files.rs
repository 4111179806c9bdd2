//! Fits a node's connections into the process's limit on open files.
//!
//! Invariant: clients and strangers together can hold at most half of the file descriptors. The
//! rest is left for devices, logs and databases, which would fail without one.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use skep_api::limits::{ANONYMOUS_SOCKETS, FEEDS_OPEN};

use super::NodeStartError;
use crate::device_store::limits::INDEX_FILES_MAX;
use crate::rpc_server::STRANGERS_MAX;

/// The lowest limit with which a node starts.
const LIMIT_MIN: u64 = 4_096;
/// The number of segments that a device may keep open, however low the limit is.
const SEGMENTS_MIN: usize = 16;
/// The sockets that clients can hold without a connection slot of the API.
const OTHER_SOCKETS: usize = FEEDS_OPEN + ANONYMOUS_SOCKETS + STRANGERS_MAX;

/// Raises the limit to the hard one, and returns how many of the `wanted` connections fit.
pub(super) fn make_room_for(wanted: usize) -> Result<usize, NodeStartError> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "cannot raise the limit on open files");
    }
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let connections = connections_within(limit)?.min(wanted);
    if connections < wanted {
        tracing::warn!(
            limit,
            connections,
            "the limit on open files allows fewer connections than limits.connections_max; raise \
             it with `ulimit -n`, or with LimitNOFILE in a systemd unit"
        );
    }
    Ok(connections)
}

/// Returns how many segments each of a node's devices may keep open. Together with their indexes,
/// they get a quarter of the limit.
pub(crate) fn segments_per_device(devices: usize) -> usize {
    let limit = getrlimit(Resource::Nofile).current.and_then(|it| usize::try_from(it).ok());
    let share = limit.unwrap_or(usize::MAX) / 4 / devices.max(1);
    share.saturating_sub(INDEX_FILES_MAX.into()).max(SEGMENTS_MIN)
}

fn connections_within(limit: u64) -> Result<usize, NodeStartError> {
    if limit < LIMIT_MIN {
        return Err(NodeStartError::TooFewOpenFiles { limit, needed: LIMIT_MIN });
    }
    Ok(usize::try_from(limit / 2).unwrap_or(usize::MAX) - OTHER_SOCKETS)
}

#[cfg(test)]
mod tests {
    use super::{LIMIT_MIN, OTHER_SOCKETS, connections_within};

    #[test]
    fn clients_get_at_most_half_of_the_descriptors() {
        assert!(connections_within(LIMIT_MIN - 1).is_err());
        let fewest = connections_within(LIMIT_MIN).expect("the lowest limit suffices");
        assert!(fewest >= 128 && fewest + OTHER_SOCKETS <= 2_048, "{fewest}");
        assert!(connections_within(16_384).is_ok_and(|fit| fit >= skep_api::limits::CONNECTIONS));
    }
}
