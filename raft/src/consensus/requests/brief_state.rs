//! A snapshot for queries that run on the runtime's threads. Even a point lookup reads once per
//! folder on its path, and users decide how long a path is.

use std::ops::Bound;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};

use crate::consensus::limits;

/// A snapshot that fails with [`StateError::NotInMemory`] after [`limits::INLINE_READS_MAX`]
/// reads, so that the query starts again on a blocking thread.
pub(super) struct BriefState<'a> {
    state: &'a dyn ReadState,
    reads: AtomicUsize,
}

impl<'a> BriefState<'a> {
    pub(super) fn over(state: &'a dyn ReadState) -> Self {
        Self { state, reads: AtomicUsize::new(0) }
    }

    fn count_read(&self) -> Result<(), StateError> {
        let is_allowed = self.reads.fetch_add(1, Relaxed) < limits::INLINE_READS_MAX;
        if is_allowed { Ok(()) } else { Err(StateError::NotInMemory) }
    }
}

impl ReadState for BriefState<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.count_read()?;
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        match self.count_read() {
            Ok(()) => self.state.scan(family, start, end, direction),
            Err(error) => Box::new(std::iter::once(Err(error))),
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::store::{MemoryStore, StateStore};

    use super::{Bound, BriefState, Direction, Family, ReadState, StateError, limits};

    #[test]
    fn a_long_query_must_leave_the_runtime() {
        let snapshot = MemoryStore::default().snapshot();
        let (state, all) = (BriefState::over(snapshot.as_ref()), Bound::Unbounded);
        for _ in 0..limits::INLINE_READS_MAX {
            assert_eq!(state.get(Family::Tree, b"a"), Ok(None));
        }
        assert_eq!(state.get(Family::Tree, b"a"), Err(StateError::NotInMemory));
        let row = state.scan(Family::Tree, all, all, Direction::Forward).next();
        assert_eq!(row, Some(Err(StateError::NotInMemory)));
    }
}
