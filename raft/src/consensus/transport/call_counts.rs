//! Counts this node's calls to its peers, by kind.

use metrics::Counter;

use crate::metrics::PEER_CALLS_TOTAL;
use crate::wire::raft::v1::call::What;

/// The series of [`PEER_CALLS_TOTAL`]. Those that the crate sees also count calls outside a line.
pub(crate) struct CallCounts {
    pub(crate) append: Counter,
    pub(crate) propose: Counter,
    pub(crate) query: Counter,
    heartbeat: Counter,
    standings: Counter,
    read_id: Counter,
    lookup: Counter,
    status: Counter,
}

impl CallCounts {
    pub(super) fn register() -> Self {
        let of = |kind: &'static str| metrics::counter!(PEER_CALLS_TOTAL, "kind" => kind);
        Self {
            append: of("append"),
            propose: of("propose"),
            query: of("query"),
            heartbeat: of("heartbeat"),
            standings: of("standings"),
            read_id: of("read_id"),
            lookup: of("lookup"),
            status: of("status"),
        }
    }

    pub(super) fn of(&self, call: &What) -> &Counter {
        match call {
            What::Append(append) if append.entries.is_empty() => &self.heartbeat,
            What::Append(_) => &self.append,
            What::Propose(_) => &self.propose,
            What::Standings(_) => &self.standings,
            What::ReadId(_) => &self.read_id,
            What::Lookup(_) => &self.lookup,
            What::LedGroups(_) | What::Clock(_) | What::Fitness(_) => &self.status,
        }
    }
}
