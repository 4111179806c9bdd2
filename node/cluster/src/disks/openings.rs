//! Opens devices in the background, each on a thread of its own.
//!
//! Invariant: a device has at most one opening at a time.

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_devices::device_store::{DeviceStore, OpenProgress};
use skep_placement::ids::DeviceId;
use tokio::task::JoinSet;

use super::Disks;
use crate::device_folders::DeviceFolder;
use crate::node_errors::NodeStartError;

/// The reason why a device refuses requests during its opening.
pub const BEING_OPENED: &str = "its index is being rebuilt";

/// The openings that are under way. Dropping this cancels them.
#[derive(Default)]
pub struct DeviceOpenings {
    tasks: JoinSet<FinishedOpening>,
    progress: BTreeMap<DeviceId, Arc<OpenProgress>>,
}

/// The outcome of opening one device.
pub struct FinishedOpening {
    /// The device.
    pub id: DeviceId,
    /// Its store, or the reason why it did not open.
    pub store: Result<DeviceStore, NodeStartError>,
}

impl DeviceOpenings {
    /// Begins to open a device in the background.
    pub fn begin(&mut self, disks: &Arc<Disks>, entry: DeviceFolder, id: DeviceId) {
        let progress = Arc::new(OpenProgress::default());
        let other = self.progress.insert(id, Arc::clone(&progress));
        assert!(other.is_none(), "device {id} is already being opened");
        let disks = Arc::clone(disks);
        let open = move || FinishedOpening { id, store: disks.open(&entry, id, &progress) };
        self.tasks.spawn_blocking(open);
    }

    /// Returns the progress of each device that is still being opened.
    pub fn under_way(&self) -> &BTreeMap<DeviceId, Arc<OpenProgress>> {
        &self.progress
    }

    /// Waits for an opening to end, or returns `None` if there is none. It is cancel safe.
    pub async fn finished(&mut self) -> Option<FinishedOpening> {
        let joined = self.tasks.join_next().await?;
        let finished = joined.expect("an opening returns its errors instead of panicking");
        self.progress.remove(&finished.id);
        Some(finished)
    }

    pub(crate) fn cancel(&self) {
        self.progress.values().for_each(|progress| progress.cancel());
    }
}

impl Drop for DeviceOpenings {
    fn drop(&mut self) {
        self.cancel();
    }
}
