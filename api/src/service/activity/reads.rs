//! Tells watchers about downloads and previews.
//!
//! A read writes nothing, so it is not in the change feed. Each node collects its own reads, asks
//! the datasource which of them are watched, and proposes notices only for those.
//!
//! Invariant: a download never waits for its notice to be written. A notice is lost if the queue is
//! full, if the datasource does not respond, or if the node stops first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::wire::meta::v1::{FileRead, FileReads, people_command, people_query};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::Failure;
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep};

use crate::limits;
use crate::service::people::identity::record_id;
use crate::service::{Service, id_bytes};

/// A file, and the user or link that has read it.
type ReadFile = (EntryId, RecordId);

/// The reads on this node that have yet to be examined.
#[derive(Debug, Default)]
pub(crate) struct WaitingReads(Mutex<BTreeMap<DatasourceId, BTreeSet<ReadFile>>>);

impl WaitingReads {
    /// Queues a read, unless the queue of its datasource is full.
    pub(crate) fn add(&self, datasource: DatasourceId, read: ReadFile) {
        let mut waiting = self.lock();
        let reads = waiting.entry(datasource).or_default();
        if reads.len() < limits::WATCHED_READS_MAX {
            reads.insert(read);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<DatasourceId, BTreeSet<ReadFile>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reports the reads of this node until the future is dropped.
pub(super) async fn run(service: &Service) {
    // A video player asks for one file many times, so repetitions are left out for a while.
    let mut reported: BTreeMap<ReadFile, Instant> = BTreeMap::new();
    loop {
        sleep(limits::ACTIVITY_INTERVAL).await;
        reported.retain(|_, at| at.elapsed() < limits::WATCHED_READ_WINDOW);
        let waiting = std::mem::take(&mut *service.waiting_reads.lock());
        for (datasource, reads) in waiting {
            let new: Vec<_> =
                reads.into_iter().filter(|read| !reported.contains_key(read)).collect();
            match report(service, datasource, &new).await {
                Ok(told) => {
                    let room = limits::WATCHED_READS_MAX.saturating_sub(reported.len());
                    reported.extend(told.into_iter().take(room).map(|read| (read, Instant::now())));
                }
                Err(failure) => {
                    tracing::debug!(%failure, "watchers were not told about some reads");
                    service.metadata().worker(WorkerName::Activity).failed(failure);
                }
            }
        }
    }
}

/// Notifies the watchers of these reads. Returns the reads that had at least one watcher.
async fn report(
    service: &Service,
    datasource: DatasourceId,
    reads: &[ReadFile],
) -> Result<Vec<ReadFile>, Failure> {
    let (worker, mut told) = (service.metadata().worker(WorkerName::Activity), Vec::new());
    for some in reads.chunks(PAGE_MAX) {
        let question = people_query::What::WatchedReads(message_of(some));
        let mut reads = service.query_people(datasource, question).await?.reads;
        told.extend(
            reads.iter().map(|it| (EntryId(record_id(&it.entry).0), record_id(&it.reader))),
        );
        while !reads.is_empty() {
            worker.admit(1).await;
            let put = people_command::What::PutReads(FileReads { reads: reads.clone() });
            let handled = service.propose_upkeep(datasource, put).await?.count;
            worker.done(1);
            reads.drain(..usize::try_from(handled).unwrap_or(usize::MAX).clamp(1, reads.len()));
        }
    }
    Ok(told)
}

fn message_of(reads: &[ReadFile]) -> FileReads {
    let read = |(entry, reader): &ReadFile| FileRead {
        entry: id_bytes(entry.0),
        reader: id_bytes(reader.0),
    };
    FileReads { reads: reads.iter().map(read).collect() }
}
