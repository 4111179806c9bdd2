//! Replica stores whose writes a test can stall. Readers of the group then have to wait.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, mpsc};

use skep_metadata::store::{Changes, ReadState, StateError};
use skep_metadata::wire::meta::v1::Command;
use skep_placement::ids::GroupId;
use skep_raft::consensus::replica::memory::MemoryStores;
use skep_raft::store::{ReplicaStore, StoreFactory};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use crate::harness::Node;
use crate::harness::counted_rows::CountedRows;

struct Stall {
    /// The start of the name of the replica's folder.
    prefix: String,
    began: oneshot::Sender<()>,
    end: mpsc::Receiver<()>,
}

#[derive(Clone, Default)]
pub(crate) struct StallingStores {
    stall: Arc<Mutex<Option<Stall>>>,
    /// The count of [`CountedRows`].
    pub(crate) rows_read: Arc<AtomicUsize>,
}

impl Node {
    /// Keeps a group from applying a committed entry, until the result is dropped.
    pub(crate) async fn stall(&self, group: GroupId) -> mpsc::Sender<()> {
        let ((began, has_begun), (guard, end)) = (oneshot::channel(), mpsc::channel());
        let stall = Stall { prefix: format!("{group}-"), began, end };
        *self.stores.stall.lock().expect("no store panicked") = Some(stall);
        let (metadata, deadline) =
            (self.metadata.clone(), Instant::now() + skep_ports::limits::TRANSFER_METADATA_WAIT);
        tokio::spawn(async move { metadata.propose(group, Command::default(), deadline).await });
        timeout_at(deadline, has_begun).await.expect("an entry is applied").expect("it stalls");
        guard
    }
}

impl StoreFactory for StallingStores {
    fn open(&self, folder: &Path) -> Result<Arc<dyn ReplicaStore>, StateError> {
        let (store, folder) = (MemoryStores.open(folder)?, folder.to_owned());
        Ok(Arc::new(StallingStore { store, folder, stalls: self.clone() }))
    }

    fn peek(&self, folder: &Path) -> Result<Box<dyn ReadState>, StateError> {
        MemoryStores.peek(folder)
    }
}

struct StallingStore {
    store: Arc<dyn ReplicaStore>,
    folder: PathBuf,
    stalls: StallingStores,
}

impl ReplicaStore for StallingStore {
    fn snapshot(&self) -> Box<dyn ReadState> {
        Box::new(CountedRows {
            state: self.store.snapshot(),
            count: Arc::clone(&self.stalls.rows_read),
        })
    }

    fn commit(&self, changes: Changes) -> Result<(), StateError> {
        let is_for_this = |stall: &mut Stall| {
            self.folder.to_string_lossy().contains(&format!("/groups/{}", stall.prefix))
        };
        let stall = self.stalls.stall.lock().expect("no store panicked").take_if(is_for_this);
        if let Some(stall) = stall {
            let _unwatched = stall.began.send(());
            let _dropped = stall.end.recv();
        }
        self.store.commit(changes)
    }

    fn checkpoint(&self, folder: &Path) -> Result<(), StateError> {
        self.store.checkpoint(folder)
    }

    fn background_failure(&self) -> Option<String> {
        self.store.background_failure()
    }
}
