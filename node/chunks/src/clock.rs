//! The operating system's clock and randomness. Other code takes both as arguments.

use std::time::{SystemTime, UNIX_EPOCH};

use skep_ports::Clock;
use skep_raft::handle::Metadata;

/// The system's wall clock and random generator.
#[derive(Clone, Copy, Debug, Default)]
pub struct System;

impl System {
    /// Returns the microseconds since the Unix epoch, or 0 if the clock is set before it.
    pub fn now_micros(self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
    }

    /// Fills the buffer with cryptographically secure random bytes.
    ///
    /// # Panics
    /// If the system has no source of randomness, since ids and keys would not be safe.
    pub fn fill(self, buffer: &mut [u8]) {
        getrandom::fill(buffer).expect("the operating system provides random bytes");
    }

    /// Returns a new random UUID.
    ///
    /// # Panics
    /// See [`System::fill`].
    pub fn new_id(self) -> [u8; 16] {
        let mut bytes = [0; 16];
        self.fill(&mut bytes);
        // Set the version and variant bits of a version 4 UUID, for tools that check them.
        bytes[6] = (bytes[6] & 0x0f) | 0x40;
        bytes[8] = (bytes[8] & 0x3f) | 0x80;
        bytes
    }
}

/// The time that the nodes agree on. Tokens, links and shares begin and end by it, so that one
/// node's wrong clock opens nothing.
#[derive(Clone, Debug)]
pub struct ClusterClock(pub Metadata);

impl Clock for ClusterClock {
    fn now_micros(&self) -> u64 {
        cluster_now(&self.0)
    }
}

/// Returns the cluster's time in microseconds.
pub fn cluster_now(metadata: &Metadata) -> u64 {
    // The cluster time is unknown only after a start, until the first peer has answered.
    metadata.cluster_time().unwrap_or_else(|| System.now_micros())
}

impl skep_ports::Random for System {
    fn fill(&self, buffer: &mut [u8]) {
        System::fill(*self, buffer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_random_uuids() {
        let (one, two) = (System.new_id(), System.new_id());
        assert_ne!(one, two);
        assert_eq!(uuid::Uuid::from_bytes(one).get_version_num(), 4);
        assert!(System.now_micros() > 1_700_000_000_000_000);
    }
}
