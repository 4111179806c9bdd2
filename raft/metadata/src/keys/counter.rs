//! `counter/which`: a group's counters. An id counter stores the last id allocated.

use bytes::BytesMut;

use super::{KeyPart, Reader, state_key};

/// The counters of a group. The numbers are stored on disk and must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counter {
    /// The ids of a datasource's contents and uploads.
    Content = 1,
    /// The ids of sessions.
    Session = 2,
    /// The number of enabled administrators (a count, not an id).
    Administrators = 3,
    /// The fencing tokens of locks.
    Fence = 4,
    /// The number of audit records ever written.
    AuditWritten = 5,
    /// The number of audit records pruned.
    AuditPruned = 6,
}

impl KeyPart for Counter {
    fn write(&self, bytes: &mut BytesMut) {
        (*self as u8).write(bytes);
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        match u8::read(reader)? {
            1 => Some(Counter::Content),
            2 => Some(Counter::Session),
            3 => Some(Counter::Administrators),
            4 => Some(Counter::Fence),
            5 => Some(Counter::AuditWritten),
            6 => Some(Counter::AuditPruned),
            _ => None,
        }
    }
}

state_key!(
    /// The key of a counter's value.
    CounterKey {
        /// The counter to read or write.
        which: Counter,
    } in Meta, Counter holds u64
);
