//! The storage interface for a group's state: an ordered key-value store with four column families,
//! read through snapshots and changed one log entry at a time.
//!
//! The state machine depends only on [`ReadState`] and [`StateStore`]. Invariants: a [`ReadState`]
//! never changes while it is held, and commits are atomic.

pub mod cache_map;
pub mod cached;
pub mod checked;
pub mod memory;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;

use bytes::Bytes;

pub use memory::MemoryStore;

use crate::level::Level;

/// A column family: a part of the state with its own storage settings. The numbers and names are
/// stored on disk and must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// Singletons, counters, sessions, and everything the system group holds.
    Meta = 0,
    /// The tree: current, history, by-id, sums.
    Tree = 1,
    /// Versions, contents, manifests, chunks and their queues.
    Data = 2,
    /// The bytes of inline contents.
    Inline = 3,
}

impl Family {
    /// All families, in numeric order.
    pub const ALL: [Family; 4] = [Family::Meta, Family::Tree, Family::Data, Family::Inline];

    /// Returns the family's name on disk.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Family::Meta => "meta",
            Family::Tree => "tree",
            Family::Data => "data",
            Family::Inline => "inline",
        }
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The direction of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Ascending key order.
    Forward,
    /// Descending key order.
    Backward,
}

/// A key and its value.
pub type Row = (Bytes, Bytes);

/// An iterator over rows, sorted by key.
pub type Rows<'a> = Box<dyn Iterator<Item = Result<Row, StateError>> + 'a>;

/// A function that returns the last row in the key range `start..end`.
pub type LastRow<'a> = Box<dyn FnMut(&[u8], &[u8]) -> Result<Option<Row>, StateError> + 'a>;

/// An immutable snapshot of a group's state.
pub trait ReadState: Send + Sync {
    /// Returns the value of a key, if it exists.
    ///
    /// # Errors
    /// The storage failed, and the node must stop.
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError>;

    /// Iterates over the rows between two bounds. The iteration stops after an error.
    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a>;

    /// Returns a function that finds the last row of a key range. Reusing it for many ranges is
    /// cheaper than starting a scan for each.
    fn last_rows<'a>(&'a self, family: Family) -> LastRow<'a> {
        Box::new(move |start, end| {
            self.scan(family, Bound::Included(start), Bound::Excluded(end), Direction::Backward)
                .next()
                .transpose()
        })
    }

    /// Counts the rows between two bounds.
    ///
    /// # Errors
    /// The storage failed, and the node must stop.
    fn count(
        &self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
    ) -> Result<u64, StateError> {
        self.scan(family, start, end, Direction::Forward)
            .try_fold(0, |count, row| row.map(|_row| count + 1))
    }

    /// Counts work in memory that is as expensive as this number of reads. Only the state that
    /// commands read counts it, towards their limit and their account's pause.
    fn charge(&self, _reads: usize) {}

    /// Returns the level at which a command reads this state, or `None` outside of commands.
    fn command_level(&self) -> Option<Level> {
        None
    }

    /// Frees what this snapshot has cached, and caches little from now on.
    fn shrink_cache(&self) {}

    /// Returns a view of this snapshot that fails with [`StateError::NotInMemory`] instead of
    /// reading from disk. Returns `None` if the whole state is in memory anyway.
    fn in_memory<'a>(&'a self) -> Option<Box<dyn ReadState + 'a>> {
        None
    }
}

/// The mutable store of a group's state. It supports one writer at a time.
pub trait StateStore: Send + Sync {
    /// Takes a snapshot of the current state. Later commits do not affect it.
    fn snapshot(&self) -> Box<dyn ReadState>;

    /// Applies all changes atomically.
    ///
    /// # Errors
    /// The storage failed, and the node must stop.
    fn commit(&self, changes: Changes) -> Result<(), StateError>;
}

/// The write set of one log entry: at most one new value or deletion per key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    families: PerFamily<BTreeMap<Bytes, Option<Bytes>>>,
}

impl Changes {
    /// Creates an empty write set.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets a key, replacing any earlier change to it.
    pub fn put(&mut self, family: Family, key: Bytes, value: Bytes) {
        self.set(family, key, Some(value));
    }

    /// Deletes a key, replacing any earlier change to it.
    pub fn delete(&mut self, family: Family, key: Bytes) {
        self.set(family, key, None);
    }

    /// Returns the number of changed keys.
    #[must_use]
    pub fn len(&self) -> usize {
        Family::ALL.iter().map(|family| self.families.of(*family).len()).sum()
    }

    /// Returns true if no key is changed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Iterates over the changes by family and key. A value of `None` is a deletion.
    pub fn iter(&self) -> impl Iterator<Item = (Family, &Bytes, Option<&Bytes>)> {
        Family::ALL.into_iter().flat_map(|family| {
            self.of(family).iter().map(move |(key, value)| (family, key, value.as_ref()))
        })
    }

    /// Sets or deletes a key. Returns the earlier change to that key, if any.
    pub(crate) fn set(
        &mut self,
        family: Family,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Option<Option<Bytes>> {
        self.families.of_mut(family).insert(key, value)
    }

    /// Discards the pending change to a key, and returns it.
    pub(crate) fn forget(&mut self, family: Family, key: &[u8]) -> Option<Option<Bytes>> {
        self.families.of_mut(family).remove(key)
    }

    /// Returns the changes to one family, sorted by key.
    pub(crate) fn of(&self, family: Family) -> &BTreeMap<Bytes, Option<Bytes>> {
        self.families.of(family)
    }
}

/// One value per family.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PerFamily<T>([T; Family::ALL.len()]);

impl<T> PerFamily<T> {
    /// Returns the value of a family.
    pub fn of(&self, family: Family) -> &T {
        let [meta, tree, data, inline] = &self.0;
        match family {
            Family::Meta => meta,
            Family::Tree => tree,
            Family::Data => data,
            Family::Inline => inline,
        }
    }

    pub(crate) fn of_mut(&mut self, family: Family) -> &mut T {
        let [meta, tree, data, inline] = &mut self.0;
        match family {
            Family::Meta => meta,
            Family::Tree => tree,
            Family::Data => data,
            Family::Inline => inline,
        }
    }
}

/// Returns false if the bounds form an empty or inverted range.
pub(crate) fn is_nonempty_range(start: Bound<&[u8]>, end: Bound<&[u8]>) -> bool {
    match (start, end) {
        (Bound::Included(start), Bound::Included(end)) => start <= end,
        (Bound::Included(start) | Bound::Excluded(start), Bound::Excluded(end))
        | (Bound::Excluded(start), Bound::Included(end)) => start < end,
        (Bound::Unbounded, _) | (_, Bound::Unbounded) => true,
    }
}

/// A failure to read or write the state, or corruption in it. Both stop the node, because it could
/// otherwise return wrong answers.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StateError {
    /// The storage engine reported a failure.
    #[error("the state store failed: {detail}")]
    Storage {
        /// The storage engine's error message.
        detail: String,
    },
    /// A stored key or record is one that this program could not have written.
    #[error("the stored state is damaged: {what}")]
    Corrupt {
        /// A description of the corruption.
        what: String,
    },
    /// A memory-only read needed the disk. This is harmless, and only happens on a view returned by
    /// [`ReadState::in_memory`].
    #[error("the requested data is not in memory")]
    NotInMemory,
    /// Nobody waits for the result any more. This is harmless, and only happens on an
    /// [`checked::abandonable`] snapshot.
    #[error("the read was abandoned")]
    Abandoned,
    /// A command or a request has made too many reads. This is harmless: it is rejected.
    #[error("this change reads too much metadata; split it into smaller ones")]
    TooManyReads,
}

impl StateError {
    /// Creates a [`StateError::Corrupt`] that describes the damage.
    pub fn corrupt(what: impl Into<String>) -> Self {
        Self::Corrupt { what: what.into() }
    }
}
