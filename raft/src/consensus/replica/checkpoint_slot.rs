//! Passes checkpoints from the state machine to the task that checks them.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::Notify;

use super::snapshot::{BuiltSnapshot, SnapshotFolder};

/// A queue that holds only the newest checkpoint, so that older ones do not pin files on disk.
#[derive(Default)]
pub(crate) struct CheckpointSlot {
    newest: Mutex<Option<BuiltSnapshot>>,
    filled: Notify,
    /// The newest checkpoint's folder, which lives until it has been hashed.
    folder: Mutex<Weak<SnapshotFolder>>,
}

impl CheckpointSlot {
    pub(crate) fn put(&self, checkpoint: BuiltSnapshot) {
        *self.folder.lock().unwrap_or_else(PoisonError::into_inner) =
            Arc::downgrade(&checkpoint.folder);
        *self.newest.lock().unwrap_or_else(PoisonError::into_inner) = Some(checkpoint);
        self.filled.notify_one();
    }

    /// Returns true while the newest checkpoint waits or is being hashed.
    pub(crate) fn is_pending(&self) -> bool {
        self.folder.lock().unwrap_or_else(PoisonError::into_inner).strong_count() > 0
    }

    /// Waits for a checkpoint. Dropping the future loses none.
    pub(crate) async fn take(&self) -> BuiltSnapshot {
        loop {
            if let Some(found) = self.newest.lock().unwrap_or_else(PoisonError::into_inner).take() {
                return found;
            }
            self.filled.notified().await;
        }
    }
}
