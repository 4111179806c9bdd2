//! Keeps the open devices in step with the cluster map and with the disks.
//!
//! It opens added devices, closes removed and vanished ones, reopens a disk that is mounted late,
//! and replaces one that has come back empty.
//!
//! Invariant: a device is replaced without an operator only if its folder or its volume is empty
//! and mounted as before, and all its data can be rebuilt from devices that respond.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use skep_chunks::chunk_rpc::server::LocalDevices;
use skep_devices::device_store::{IDENTITY_FILE, identity_of, is_vacant, needs_rebuild};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::DeviceId;
use skep_ports::error_code::Failure;
use skep_ports::{ActionMode, ClusterAction};
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::new_volume::is_new_volume;
use super::openings::{BEING_OPENED, DeviceOpenings, FinishedOpening};
use super::{Disks, folder};
use crate::cluster_actions::{ClusterActions, DEADLINE};
use crate::device_folders::DeviceFolder;

const INTERVAL: Duration = Duration::from_secs(1);
/// The time between two checks that a disk completes its writes.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);
/// The pause before the first attempt to replace a device. It gives the other nodes time to notice
/// if their own disks have come back empty too.
const PAUSE_MIN: Duration = Duration::from_secs(3);
/// The longest pause between attempts.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The pause between attempts to rebuild the index of a device.
const REINDEX_PAUSE: Duration = Duration::from_secs(15);
/// The longest wait for a device to close. The watcher then moves on to the other devices.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The task that watches this node's device folders.
pub struct DiskWatcher {
    actions: ClusterActions,
    local: LocalDevices,
    worker: WorkerHandle,
    /// The devices that were missing from their folders at the last check.
    absent: BTreeMap<DeviceId, AbsentDisk>,
    /// The time of the last attempt to rebuild each device's index.
    reindexed: BTreeMap<DeviceId, Instant>,
    openings: DeviceOpenings,
    /// The devices whose last opening has failed. They count as failed during further attempts, or
    /// endless attempts would keep their data from being rebuilt elsewhere.
    unopenable: BTreeSet<DeviceId>,
}

struct AbsentDisk {
    next_attempt: Instant,
    pause: Duration,
}

/// The contents of the folder of a device that is not open.
enum FolderSight {
    Device,
    Empty,
    Unmounted(String),
    Other,
}

impl DiskWatcher {
    /// Creates the task, which takes over the openings that are under way.
    pub fn new(actions: ClusterActions, local: LocalDevices, openings: DeviceOpenings) -> Self {
        let worker = actions.metadata.worker(WorkerName::Replacement);
        Self {
            actions,
            local,
            worker,
            absent: BTreeMap::new(),
            reindexed: BTreeMap::new(),
            openings,
            unopenable: BTreeSet::new(),
        }
    }

    /// Runs until `stop` is cancelled.
    pub async fn run(mut self, stop: CancellationToken) {
        let mut maps = self.actions.maps.watch();
        // A round can hang with a disk, so the probes run beside it.
        let probing = probe_disks(self.local.clone());
        let watching = async {
            loop {
                let devices = maps.borrow_and_update().view.devices().count();
                self.round().await;
                // A new device is opened at once, because writers may already choose it.
                tokio::select! {
                    () = sleep(INTERVAL) => {}
                    Some(opening) = self.openings.finished() => self.finish_opening(opening),
                    _added = maps.wait_for(|map| map.view.devices().count() != devices) => {}
                }
            }
        };
        stop.run_until_cancelled(join(watching, probing)).await;
        // The folders must be unlocked, because the node may start again within this process.
        self.openings.cancel();
        while let Some(opening) = self.openings.finished().await {
            if let Ok(store) = opening.store {
                self.local.insert(Arc::new(store));
            }
        }
    }

    async fn round(&mut self) {
        let map = self.actions.maps.current();
        for device in map.view.devices().filter(|device| device.node == self.actions.node) {
            if device.state == DeviceState::Lost {
                self.absent.remove(&device.id);
                if let Some(progress) = self.openings.under_way().get(&device.id) {
                    progress.cancel();
                }
                self.close(device.id, None).await;
            }
        }
        for (entry, has_vanished) in self.actions.disks.run(survey).await {
            let Some(id) = entry.device() else { continue };
            if self.openings.under_way().contains_key(&id) {
                continue;
            }
            let is_present = !has_vanished && map.view.state(id) != DeviceState::Lost;
            if is_present && self.is_rebuild_due(&entry, id).await {
                self.close(id, Some(BEING_OPENED.to_owned())).await;
                self.reindexed.insert(id, Instant::now());
                self.open(entry, id);
            } else if self.local.get(id).is_none() {
                if map.view.state(id) != DeviceState::Lost {
                    self.revive(entry, id).await;
                }
            } else if has_vanished {
                let reason = format!("{} was emptied or unmounted", entry.path.display());
                tracing::error!(device = %id, reason, "the device has failed");
                self.note_absent(id);
                self.close(id, Some(reason)).await;
            }
        }
        self.worker.set_queue(self.absent.len() as u64);
    }

    /// Returns true if a device's index has failed. Opening it again rebuilds the index.
    async fn is_rebuild_due(&self, entry: &DeviceFolder, id: DeviceId) -> bool {
        let path = entry.path.clone();
        self.reindexed.get(&id).is_none_or(|at| at.elapsed() >= REINDEX_PAUSE)
            && self.actions.disks.run(move |_disks| needs_rebuild(&path)).await
    }

    async fn revive(&mut self, entry: DeviceFolder, id: DeviceId) {
        if !entry.made {
            if !self.absent.contains_key(&id) || self.is_due(id) {
                self.note_absent(id);
                self.open(entry, id);
            }
            return;
        }
        let seen = entry.clone();
        let sight = self.actions.disks.run(move |disks| look(disks, &seen, id)).await;
        match sight {
            FolderSight::Device => {
                // The folder holds the device, but the device is not open. Reopen it only if its
                // folder was missing before. Otherwise it failed for some other reason.
                if self.absent.remove(&id).is_some() {
                    self.open(entry, id);
                }
                return;
            }
            FolderSight::Empty if self.is_due(id) && self.worker.try_admit(1) => {
                if let Err(failure) = self.replace(id).await {
                    let (folder, why) = (entry.path.display(), failure.detail);
                    self.fail(id, format!("{folder} is empty, but was not replaced: {why}"));
                }
            }
            FolderSight::Unmounted(reason) => drop(self.local.take(id, Some(reason))),
            FolderSight::Empty | FolderSight::Other => {}
        }
        self.note_absent(id);
    }

    async fn replace(&self, id: DeviceId) -> Result<(), Failure> {
        let view = self.actions.metadata.system(Instant::now() + DEADLINE).await?;
        // Replace only active devices. If an operator has taken the disk out of service, a
        // replacement would fill it with data again.
        if view.device(id)?.is_none_or(|record| record.state() != meta::DeviceState::Active) {
            return Ok(());
        }
        let action = ClusterAction::ReplaceDevice { device: id.0, path: None, force: false };
        let prepared = self.actions.prepare(&view, action, ActionMode::Apply).await?;
        self.actions.propose(prepared.command).await?;
        tracing::warn!(device = %id, "the disk is empty, and is refilled as a new device");
        self.worker.done(1);
        Ok(())
    }

    /// Begins to open a device.
    fn open(&mut self, entry: DeviceFolder, id: DeviceId) {
        let is_expected_back = entry.made && !self.unopenable.contains(&id);
        self.openings.begin(&self.actions.disks, entry, id);
        if is_expected_back {
            self.local.watch_opening(id, Arc::clone(&self.openings.under_way()[&id]));
        }
    }

    fn finish_opening(&mut self, FinishedOpening { id, store }: FinishedOpening) {
        self.reindexed.entry(id).and_modify(|at| *at = Instant::now());
        match store {
            Ok(store) => {
                self.absent.remove(&id);
                self.unopenable.remove(&id);
                self.local.insert(Arc::new(store));
            }
            Err(error) => {
                self.unopenable.insert(id);
                self.fail(id, error.to_string());
            }
        }
    }

    async fn close(&self, id: DeviceId, failure: Option<String>) {
        if let Some(store) = self.local.take(id, failure) {
            let result = timeout(CLOSE_TIMEOUT, store.close()).await;
            tracing::info!(device = %id, ?result, "the device is closed");
        }
    }

    fn fail(&self, id: DeviceId, reason: String) {
        tracing::warn!(device = %id, reason, "the device stays out of service");
        self.worker.failed(&reason);
        self.local.take(id, Some(reason));
    }

    fn note_absent(&mut self, id: DeviceId) {
        let first = AbsentDisk { next_attempt: Instant::now() + PAUSE_MIN, pause: PAUSE_MIN };
        self.absent.entry(id).or_insert(first);
    }

    /// Returns true if an attempt is due, and then schedules the next one.
    fn is_due(&mut self, id: DeviceId) -> bool {
        let now = Instant::now();
        let due = self.absent.get_mut(&id).filter(|disk| disk.next_attempt <= now);
        let Some(disk) = due else { return false };
        (disk.next_attempt, disk.pause) = (now + disk.pause, PAUSE_MAX.min(disk.pause * 3 / 2));
        true
    }
}

async fn probe_disks(local: LocalDevices) {
    loop {
        sleep(PROBE_INTERVAL).await;
        local.iter().for_each(|(_id, store)| store.probe_disk());
    }
}

/// Records the device ids that the cluster has assigned to folders that are waiting to be added.
/// Returns each folder, and whether it lacks an identity file.
fn survey(disks: &Disks) -> Vec<(DeviceFolder, bool)> {
    let id_of = |nonce| disks.metadata.system_stale().device_by_nonce(nonce).ok().flatten();
    if let Err(error) = disks.list().accept_offers(id_of) {
        tracing::error!(%error, "cannot record a new device");
    }
    disks.update_report();
    let inspect = |entry: DeviceFolder| {
        let has_vanished = matches!(std::fs::exists(entry.path.join(IDENTITY_FILE)), Ok(false));
        (entry, has_vanished)
    };
    disks.folders().into_iter().map(inspect).collect()
}

fn look(disks: &Disks, entry: &DeviceFolder, id: DeviceId) -> FolderSight {
    if identity_of(&entry.path).is_ok_and(|found| found == Some(disks.identity_of(id))) {
        return FolderSight::Device;
    }
    match folder::check_mounted(entry, &disks.config.node.data_dir) {
        Err(refusal) => FolderSight::Unmounted(refusal.to_string()),
        Ok(()) if is_vacant(&entry.path).unwrap_or(false) => FolderSight::Empty,
        // The replacement makes the folder.
        Ok(()) if is_new_volume(entry, &disks.folders()) => FolderSight::Empty,
        Ok(()) => FolderSight::Other,
    }
}
