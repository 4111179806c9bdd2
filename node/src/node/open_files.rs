//! Fits a node's connections into the process's limit on open files.
//!
//! Invariant: clients, strangers and devices together can hold at most three quarters of the file
//! descriptors. The rest is left for logs and databases, which would fail without one.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use skep_api::limits::ANONYMOUS_SOCKETS;
use skep_cluster::config::LimitsConfig;
use skep_cluster::disks::open_files::device_files;
use skep_cluster::node_errors::NodeStartError;
use skep_cluster::rpc_server::STRANGERS_MAX;

/// The lowest limit with which a node starts.
const LIMIT_MIN: u64 = 4_096;
/// The sockets that clients can hold without a slot for a connection or a feed.
const OTHER_SOCKETS: usize = ANONYMOUS_SOCKETS + STRANGERS_MAX;

/// Raises the limit to the hard one, and lowers those on connections and feeds until they fit.
pub(super) fn make_room_for(limits: &mut LimitsConfig) -> Result<(), NodeStartError> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "cannot raise the limit on open files");
    }
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let room = sockets_within(limit)?;
    if limits.connections_max + limits.feeds_max > room {
        limits.feeds_max = limits.feeds_max.min(feeds_within(room, limits.connections_max));
        limits.connections_max = limits.connections_max.min(room - limits.feeds_max);
        tracing::warn!(
            limit,
            connections = limits.connections_max,
            feeds = limits.feeds_max,
            "the limit on open files allows fewer connections than limits.connections_max and \
             limits.feeds_max; raise it with `ulimit -n`, or with LimitNOFILE in a systemd unit"
        );
    }
    Ok(())
}

/// Returns the most feeds among `room` sockets. Connections keep up to an eighth of those.
fn feeds_within(room: usize, connections: usize) -> usize {
    room - connections.min(room / 8)
}

/// Returns the number of connections and feeds that fit together.
fn sockets_within(limit: u64) -> Result<usize, NodeStartError> {
    if limit < LIMIT_MIN {
        return Err(NodeStartError::TooFewOpenFiles { limit, needed: LIMIT_MIN });
    }
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    Ok(limit / 4 * 3 - device_files(limit) - OTHER_SOCKETS)
}

#[cfg(test)]
mod tests {
    use skep_api::limits::{CONNECTIONS, FEEDS_OPEN};

    use super::{LIMIT_MIN, OTHER_SOCKETS, feeds_within, sockets_within};

    #[test]
    fn clients_leave_descriptors_for_the_storage() {
        assert!(sockets_within(LIMIT_MIN - 1).is_err());
        let fewest = sockets_within(LIMIT_MIN).expect("the lowest limit suffices");
        assert!(fewest >= 128 + FEEDS_OPEN && fewest + OTHER_SOCKETS <= 2_048);
        assert!(sockets_within(16_384).is_ok_and(|fit| fit >= CONNECTIONS + FEEDS_OPEN));
        assert!(sockets_within(80_000).is_ok_and(|fit| fit + OTHER_SOCKETS == 50_000));
    }

    #[test]
    fn a_generous_limit_on_feeds_leaves_room_for_connections() {
        let room = |limit| sockets_within(limit).expect("the limit suffices");
        let feeds = |limit| feeds_within(room(limit), CONNECTIONS);
        assert_eq!(room(262_144) - feeds(262_144), CONNECTIONS);
        assert!(feeds(20_000) > 10_000 && room(20_000) - feeds(20_000) > 1_000);
        assert!(feeds(LIMIT_MIN) >= FEEDS_OPEN);
    }
}
