//! Searches a datasource's chunk records in slices, so that no request's deadline bounds their
//! number. A repeated request continues where the last one stopped.
//!
//! Invariant: a search continues only at once, and only while all its premises are unchanged.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId};
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use super::ChunkScope;

/// The time for which one request searches.
pub(super) const SLICE: Duration = Duration::from_secs(15);
/// The time within which the next request must follow.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The words with which the refusal of an unfinished search begins.
pub const UNFINISHED: &str = "the check needs more time";

/// The facts on which the verdict on an examined chunk depends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SearchPremises {
    pub(super) datasource: DatasourceId,
    pub(super) scope: ChunkScope,
    pub(super) usable: BTreeSet<DeviceId>,
    pub(super) topology: u64,
    pub(super) unreadable_chunks: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchOutcome {
    Found,
    NotFound,
    Unfinished { examined: u64 },
}

#[derive(Clone, Copy, Debug, Default)]
struct SearchCursor {
    after: Option<meta::InstanceId>,
    examined: u64,
}

/// The cursors of one check, which covers all datasources.
#[derive(Debug, Default)]
pub(super) struct ChunkSearch {
    cursors: BTreeMap<SearchPremises, SearchCursor>,
}

/// The unfinished checks of this node, by the devices that would leave.
#[derive(Debug, Default)]
pub struct PausedSearches(Mutex<BTreeMap<Vec<DeviceId>, (Instant, ChunkSearch)>>);

impl PausedSearches {
    /// Takes the paused check, or begins a new one.
    pub(super) fn resume(&self, leaving: &[DeviceId]) -> ChunkSearch {
        let mut paused = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        paused.retain(|_, (since, _)| since.elapsed() <= PAUSE_MAX);
        paused.remove(leaving).map(|(_, search)| search).unwrap_or_default()
    }

    pub(super) fn pause(&self, leaving: &[DeviceId], search: ChunkSearch) {
        let mut paused = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        paused.insert(leaving.to_vec(), (Instant::now(), search));
    }
}

impl ChunkSearch {
    /// Examines pages until the time is up, but at least one.
    pub(super) async fn advance<F: Future<Output = Result<meta::RepairPage, Failure>>>(
        &mut self,
        premises: SearchPremises,
        until: Instant,
        read_page: impl Fn(Option<meta::InstanceId>) -> F,
        matches: impl Fn(&meta::ChunkRecord) -> bool,
    ) -> Result<SearchOutcome, Failure> {
        self.cursors.retain(|old, _| old.datasource != premises.datasource || *old == premises);
        let cursor = self.cursors.entry(premises).or_default();
        loop {
            let page = read_page(cursor.after).await?;
            if page.chunks.iter().filter_map(|placed| placed.record.as_ref()).any(&matches) {
                return Ok(SearchOutcome::Found);
            }
            let last = page.chunks.last().and_then(|placed| placed.chunk);
            if !page.more || last.is_none() {
                return Ok(SearchOutcome::NotFound);
            }
            cursor.after = last;
            cursor.examined += page.chunks.len() as u64;
            if Instant::now() >= until {
                return Ok(SearchOutcome::Unfinished { examined: cursor.examined });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::SearchOutcome::{Found, NotFound, Unfinished};
    use super::*;

    /// Examines one of three chunks, and pauses as a request does.
    async fn slice(paused: &PausedSearches, topology: u64, doomed: Option<u32>) -> SearchOutcome {
        let ids = [1, 2, 3].map(|counter| meta::InstanceId { node: 1, boot: 1, counter });
        let read_page = |after| {
            let next = ids.iter().position(|id| Some(*id) == after).map_or(0, |place| place + 1);
            let missing = u32::try_from(next).unwrap();
            let record = Some(meta::ChunkRecord { missing, ..Default::default() });
            let chunks = vec![meta::PlacedChunk { chunk: Some(ids[next]), record }];
            ready(Ok(meta::RepairPage { chunks, more: next < 2 }))
        };
        let premises = SearchPremises {
            datasource: DatasourceId(1),
            scope: ChunkScope::All,
            usable: BTreeSet::new(),
            topology,
            unreadable_chunks: 0,
        };
        let matches = |chunk: &meta::ChunkRecord| Some(chunk.missing) == doomed;
        let mut search = paused.resume(&[]);
        let outcome = search.advance(premises, Instant::now(), read_page, matches).await.unwrap();
        paused.pause(&[], search);
        outcome
    }

    #[tokio::test]
    async fn repeated_requests_reach_the_last_chunk() {
        let paused = PausedSearches::default();
        assert_eq!(slice(&paused, 1, None).await, Unfinished { examined: 1 });
        assert_eq!(slice(&paused, 1, None).await, Unfinished { examined: 2 });
        assert_eq!(slice(&paused, 1, None).await, NotFound);
        assert_eq!(slice(&paused, 1, Some(2)).await, Found);
    }

    #[tokio::test]
    async fn a_search_begins_again_after_a_change_or_a_long_pause() {
        let paused = PausedSearches::default();
        assert_eq!(slice(&paused, 1, None).await, Unfinished { examined: 1 });
        assert_eq!(slice(&paused, 2, Some(0)).await, Found);
        assert_eq!(slice(&paused, 1, None).await, Unfinished { examined: 1 });
        paused.0.lock().unwrap().values_mut().for_each(|(since, _)| *since -= 2 * PAUSE_MAX);
        assert_eq!(slice(&paused, 1, Some(0)).await, Found);
    }
}
