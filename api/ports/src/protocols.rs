//! Measures the load and the failures of a node's client protocols, for the cluster status.
//!
//! The counters are in memory, and start at zero with each process.

use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use skep_raft::workers::RateMeter;

use crate::ProtocolStatus;
use crate::limits;

/// The client interface that a request arrived on, used as the `interface` label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interface {
    /// The REST API under `/a`.
    Rest,
    /// WebDAV under `/dav`.
    Dav,
    /// The web UI, links, the office editor, and all paths that no other interface has.
    Web,
    /// The event WebSocket under `/ws`.
    Socket,
    /// Health checks, metrics and the OpenAPI document.
    Other,
    /// S3, which is recognised by its signature.
    S3,
}

impl Interface {
    /// The number of variants, counted up to the last one.
    pub const COUNT: usize = Self::S3 as usize + 1;

    /// Returns the interface that serves a URL path.
    #[must_use]
    pub fn of_path(path: &str) -> Self {
        match path.as_bytes().split(|byte| *byte == b'/').nth(1) {
            Some(b"a" | b"n") => Self::Rest,
            Some(b"dav" | b"remote.php") => Self::Dav,
            Some(b"io") => Self::S3,
            Some(b"ws") => Self::Socket,
            Some(b"healthz" | b"readyz" | b"minio" | b"metrics" | b"openapi.json") => Self::Other,
            _ => Self::Web,
        }
    }

    /// Returns the value of the label in metrics.
    pub fn label(self) -> &'static str {
        match self {
            Self::Rest => "rest",
            Self::Dav => "dav",
            Self::S3 => "s3",
            Self::Web => "web",
            Self::Socket => "ws",
            Self::Other => "other",
        }
    }
}

/// The protocols that the status shows, with their names.
const PROTOCOLS: [(Interface, &str); 4] = [
    (Interface::Rest, "rest"),
    (Interface::Dav, "webdav"),
    (Interface::Socket, "events"),
    (Interface::S3, "s3"),
];

/// The meters of all protocols of a node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct ProtocolMeters([ProtocolMeter; PROTOCOLS.len()]);

impl ProtocolMeters {
    /// Returns the meter of an interface, or `None` if the status does not show it.
    pub fn get(&self, interface: Interface) -> Option<&ProtocolMeter> {
        self.0.get(PROTOCOLS.iter().position(|(known, _)| *known == interface)?)
    }

    /// Returns a row for each protocol of this node, which has the id `node`.
    #[must_use]
    pub fn report(&self, node: u64) -> Vec<ProtocolStatus> {
        let rows = Self::silent(node).into_iter().zip(&self.0);
        rows.map(|(row, meter)| meter.fill(row)).collect()
    }

    /// Returns the rows of a node that does not respond.
    #[must_use]
    pub fn silent(node: u64) -> Vec<ProtocolStatus> {
        let row = |(_, name): (Interface, &str)| ProtocolStatus {
            name: name.to_owned(),
            node,
            state: "silent".to_owned(),
            ..ProtocolStatus::default()
        };
        PROTOCOLS.map(row).into()
    }
}

/// The meter of one protocol.
#[derive(Clone, Debug, Default)]
pub struct ProtocolMeter(Arc<Mutex<ProtocolFacts>>);

#[derive(Debug, Default)]
struct ProtocolFacts {
    open: u64,
    requests: u64,
    rate: RateMeter,
    errors: u64,
    last_error: Option<(String, Instant)>,
}

impl ProtocolMeter {
    /// Counts a request or a socket as open while the guard lives.
    pub fn open(&self) -> OpenExchange {
        self.facts().open += 1;
        OpenExchange(self.clone())
    }

    /// Counts a request that was answered.
    pub fn answered(&self) {
        let mut facts = self.facts();
        facts.requests += 1;
        facts.rate.add(1, Instant::now());
    }

    /// Counts a failure of the server.
    pub fn failed(&self, error: impl Display) {
        let text = error.to_string().chars().take(limits::PROTOCOL_ERROR_CHARACTERS).collect();
        let mut facts = self.facts();
        facts.errors += 1;
        facts.last_error = Some((text, Instant::now()));
    }

    fn fill(&self, row: ProtocolStatus) -> ProtocolStatus {
        let facts = self.facts();
        ProtocolStatus {
            state: "running".to_owned(),
            open: facts.open,
            requests: facts.requests,
            rate_per_second: facts.rate.per_second(Instant::now()),
            errors: facts.errors,
            last_error: facts.last_error.as_ref().map(|(text, _)| text.clone()),
            last_error_seconds_ago: facts.last_error.as_ref().map(|(_, at)| at.elapsed().as_secs()),
            ..row
        }
    }

    fn facts(&self) -> MutexGuard<'_, ProtocolFacts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guard that counts a request or a socket as open until it is dropped.
#[derive(Debug)]
pub struct OpenExchange(ProtocolMeter);

impl Drop for OpenExchange {
    fn drop(&mut self) {
        self.0.facts().open -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::Interface;

    #[test]
    fn paths_map_to_interfaces() {
        for (path, interface) in [
            ("/a/tree/stats", Interface::Rest),
            ("/dav/x", Interface::Dav),
            ("/", Interface::Web),
            ("/web/browse/x", Interface::Web),
            ("/ws/event", Interface::Socket),
            ("/public/x", Interface::Web),
            ("/readyz", Interface::Other),
            ("/metrics", Interface::Other),
        ] {
            assert_eq!(Interface::of_path(path), interface, "{path}");
        }
    }
}
