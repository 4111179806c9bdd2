//! Says which names of a path are exempt from the [rule for names](crate::state::name).
//!
//! Invariant: a path whose names are all composed is never marked, so it is the same at all levels.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::state::name::{self, Spelling};
use crate::wire::meta::v1::EntryPath;

impl EntryPath {
    /// Returns a path whose names follow the rule for names.
    #[must_use]
    pub fn new(base: Bytes, names: Vec<String>) -> Self {
        Self { base, names, exact_from: None }
    }

    /// Takes all names byte for byte. If one is not composed, the path needs level 3.
    #[must_use]
    pub fn exact(self) -> Self {
        self.exact_after(0)
    }

    /// Like [`Self::exact`], except for the first `count` names.
    #[must_use]
    pub fn exact_after(self, count: usize) -> Self {
        if self.names.iter().skip(count).all(|it| name::is_composed(it)) {
            return self;
        }
        Self { exact_from: u32::try_from(count).ok(), ..self }
    }
}

/// The entry at which a path begins, and the way in which its names are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PathStart {
    pub(crate) entry: EntryId,
    exact_from: Option<u32>,
}

impl From<EntryId> for PathStart {
    fn from(entry: EntryId) -> Self {
        Self { entry, exact_from: None }
    }
}

impl PathStart {
    /// Returns the start of a path whose base is `entry`.
    pub(crate) fn of(entry: EntryId, path: &EntryPath) -> Self {
        Self { entry, exact_from: path.exact_from }
    }

    /// Returns the spelling of the name with this index.
    pub(crate) fn spelling(self, at: usize) -> Spelling {
        let at = u32::try_from(at).unwrap_or(u32::MAX);
        if self.exact_from.is_some_and(|first| first <= at) {
            Spelling::Exact
        } else {
            Spelling::Composed
        }
    }
}
