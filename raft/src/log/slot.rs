//! The place of a log entry: in the writer's queue, or in a segment.

/// The storage state of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntrySlot {
    /// The entry is queued for the writer with this sequence number.
    Queued(u64),
    /// The entry is stored in a segment.
    At(RecordLocation),
}

impl EntrySlot {
    /// Returns the bytes that the entry takes on disk.
    pub(crate) fn stored_bytes(self) -> u64 {
        match self {
            Self::Queued(_) => 0,
            Self::At(location) => location.length.into(),
        }
    }
}

/// The segment and byte range of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordLocation {
    pub(crate) segment: u64,
    pub(crate) offset: u32,
    pub(crate) length: u32,
}
