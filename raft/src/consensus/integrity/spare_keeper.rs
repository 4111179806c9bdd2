//! Writes, checks and removes the [spares](super::spare) of a node, one at a time.
//!
//! A sole voter needs a new spare before its log is purged. It also gets one at intervals while its
//! state changes, because only the spares are left if the data folder is lost.
//!
//! Invariant: **a spare is removed only after a newer one is verified**, or when its group has
//! other voters or has left the node.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use skep_placement::ids::GroupId;
use tokio::time::Instant;

use super::damage::Severity;
use super::rows::RowReader;
use super::spare::{Spare, UNFINISHED, check_room};
use super::warnings::WarningTopic;
use super::{blocking, remove_folder, state_files};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::consensus::replica::snapshot::BuiltSnapshot;
use crate::log::{GroupKey, GroupLog, LogPosition};
use crate::metrics as names;

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(devices) = context.options.device_folders.clone() else { return };
    let mut stop = context.stop.subscribe();
    let mut pauses = SparePauses::default();
    while context.sleep_until(Instant::now() + limits::SPARE_INTERVAL).await {
        let (context, devices) = (Arc::clone(&context), Arc::clone(&devices));
        let round = blocking(move || {
            SpareKeeper { context, devices: devices() }.round(&mut pauses);
            Ok(pauses)
        });
        pauses = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            ended = round => ended.unwrap_or_default(),
        };
    }
}

/// The times that one round passes on to the next.
#[derive(Default)]
struct SparePauses {
    /// The recent failures of groups.
    failed_at: BTreeMap<GroupKey, Instant>,
    /// The time until which no spare is renewed merely because its state has changed.
    fresh_until: Option<Instant>,
}

/// A sole voter that needs a new spare.
struct Renewal {
    replica: Arc<Replica>,
    /// The intact copies of its current spare.
    previous: Vec<Spare>,
}

/// The inputs of one round. Its methods block.
struct SpareKeeper {
    context: Arc<Context>,
    devices: Vec<PathBuf>,
}

impl SpareKeeper {
    fn round(&self, pauses: &mut SparePauses) {
        let spares = Spare::list(&self.devices);
        pauses.failed_at.retain(|_, at| at.elapsed() < limits::SPARE_RETRY_PAUSE);
        // A new node has no device yet. A checkpoint on a full disk could stop the replica.
        let has_aged = pauses.fresh_until.is_none_or(|until| until <= Instant::now())
            && !self.devices.is_empty()
            && check_room(&self.context.options.data_dir, 0).is_ok();
        let mut renewals = Vec::new();
        for key in self.context.log.groups() {
            let (Some(replica), Some(log)) =
                (self.context.running(key), self.context.log.existing(key.group, key.raft))
            else {
                continue;
            };
            if !replica.votes_alone() {
                self.report(&replica, Ok(()), pauses);
            } else if !pauses.failed_at.contains_key(&key) && replica.alarm.damage().is_none() {
                let previous = self.current(&replica, &log, &spares);
                match self.is_due(&replica, &log, &previous, has_aged) {
                    Ok(true) => renewals.push(Renewal { replica, previous }),
                    other => self.report(&replica, other.map(drop), pauses),
                }
            }
        }
        if !renewals.is_empty() && !self.context.is_stopping() {
            let began = Instant::now();
            self.renew(&renewals, pauses);
            if has_aged {
                let pause = began.elapsed() * limits::SPARE_PAUSE_FACTOR;
                pauses.fresh_until = Some(Instant::now() + pause.max(limits::SPARE_PAUSE_MIN));
            }
        }
        let obsolete = spares.into_iter().filter(|spare| self.is_obsolete(spare));
        let unfinished = self.devices.iter().map(|device| device.join(UNFINISHED));
        for folder in obsolete.map(|spare| spare.folder).chain(unfinished) {
            if let Err(error) = remove_folder(&folder) {
                tracing::debug!(folder = %folder.display(), %error, "cannot remove a spare");
            }
        }
    }

    /// Raises or clears the warning that a group has no current spare.
    fn report(&self, replica: &Replica, kept: io::Result<()>, pauses: &mut SparePauses) {
        let context = &self.context;
        let topic = WarningTopic::Spare(replica.group);
        replica.spare.has_failed.store(kept.is_err(), Ordering::Release);
        match kept {
            Ok(()) => context.warnings.clear(topic),
            Err(_) if context.is_stopping() || replica.alarm.damage().is_some() => {}
            Err(error) => {
                pauses.failed_at.insert(replica.alarm.key, Instant::now());
                let text = format!(
                    "no device takes a spare copy of group {}, which has no other voter \
                     ({error}). Free some space or add a device, and run `skep backup`",
                    replica.group
                );
                context.warnings.raise(topic, text, limits::SPARE_RETRY_PAUSE * 2);
            }
        }
    }

    fn is_obsolete(&self, spare: &Spare) -> bool {
        let (context, GroupKey { group, raft }) = (&self.context, spare.key);
        let Some(replica) = context.replica(group) else {
            let is_current = context.replica(GroupId::SYSTEM).is_some_and(|it| it.is_ready());
            return is_current && context.log.existing(group, raft).is_none();
        };
        let verified = replica.spare.index.load(Ordering::Acquire);
        let is_replaced = verified != 0 && (replica.id, verified) != (raft, spare.last.index);
        replica.alarm.damage().is_none()
            && replica.is_ready()
            && (is_replaced || !replica.votes_alone())
    }

    /// Returns the copies of the newest spare from which the log continues, and notes its index.
    fn current(&self, replica: &Replica, log: &GroupLog, spares: &[Spare]) -> Vec<Spare> {
        let mut copies: Vec<Spare> =
            spares.iter().filter(|spare| spare.is_continued_by(log)).cloned().collect();
        let newest = copies.first().map(|spare| spare.last);
        copies.retain(|spare| Some(spare.last) == newest);
        if replica.spare.needs_check.swap(false, Ordering::AcqRel) {
            let reader = RowReader::of(&self.context);
            // After a failure, the check stays requested until a new spare has been written.
            copies.retain(|spare| {
                let Err(error) = spare.verify(&spare.folder, &reader) else { return true };
                tracing::warn!(folder = %spare.folder.display(), %error, "cannot verify a spare");
                replica.spare.needs_check.store(true, Ordering::Release);
                false
            });
        }
        let index = copies.first().map_or(0, |spare| spare.last.index);
        replica.spare.index.store(index, Ordering::Release);
        copies
    }

    /// Returns true if a sole voter with these copies of a spare needs a new one.
    fn is_due(
        &self,
        replica: &Replica,
        log: &GroupLog,
        copies: &[Spare],
        has_aged: bool,
    ) -> io::Result<bool> {
        let index = copies.first().map_or(0, |spare| spare.last.index);
        let lacks_copy = copies.len() < self.devices.len().min(limits::SPARE_DEVICES);
        let is_behind = replica.state.has_applied(index + 1);
        let failed_check = replica.spare.needs_check.load(Ordering::Acquire) && lacks_copy;
        if failed_check || (has_aged && (is_behind || lacks_copy)) {
            return Ok(true);
        }
        let holds_back = replica.spare.wanted_index.load(Ordering::Acquire) > index;
        Ok(match copies.first() {
            Some(spare) => holds_back && self.is_worth_renewing(spare)?,
            None => holds_back || log.bounds()?.0.is_some(),
        })
    }

    /// A large state rewrites many tables, so its spare is renewed only when the log needs room.
    fn is_worth_renewing(&self, spare: &Spare) -> io::Result<bool> {
        let bytes = state_files::bytes_to_copy(&spare.folder, None)?;
        Ok(bytes <= limits::SPARE_SMALL_BYTES
            || self.context.log.pinning_groups().contains(&spare.key))
    }

    /// Takes all checkpoints before it copies one, so that the spares show nearly the same moment.
    /// The system group's comes first, as in a backup.
    fn renew(&self, renewals: &[Renewal], pauses: &mut SparePauses) {
        let checkpoints: Vec<_> =
            renewals.iter().map(|renewal| renewal.replica.state.build_snapshot()).collect();
        for (renewal, checkpoint) in renewals.iter().zip(checkpoints) {
            let written = checkpoint.and_then(|checkpoint| self.write(renewal, &checkpoint));
            self.report(&renewal.replica, written, pauses);
        }
    }

    /// Tries the devices of the previous spare, and then a full copy on each device. One copy is
    /// enough to purge the log. The second is for a device that shares the data folder's disk.
    fn write(&self, renewal: &Renewal, checkpoint: &BuiltSnapshot) -> io::Result<()> {
        let Renewal { replica, previous } = renewal;
        let reader = RowReader::of(&self.context);
        let homes = previous.iter().filter_map(|old| Some((old.folder.parent()?, Some(old))));
        let anew = self.devices.iter().map(|device| (device.as_path(), None));
        let last = checkpoint.meta.last_log_id.map(LogPosition::from);
        let unchanged = previous.iter().filter(|old| Some(old.last) == last);
        let mut taken: Vec<&Path> = unchanged.filter_map(|old| old.folder.parent()).collect();
        let mut failure = io::Error::other("the node has no device");
        for (device, base) in homes.chain(anew) {
            if taken.len() >= limits::SPARE_DEVICES || taken.contains(&device) {
                continue;
            }
            match Spare::write(replica.alarm.key, checkpoint, device, base, &reader) {
                Ok(spare) => {
                    replica.spare.index.store(spare.last.index, Ordering::Release);
                    taken.push(device);
                }
                Err(error) if self.context.is_stopping() => return Err(error),
                Err(error) => failure = error,
            }
        }
        if !taken.is_empty() {
            replica.spare.needs_check.store(false, Ordering::Release);
            metrics::counter!(names::SPARES_WRITTEN_TOTAL, "group" => replica.label.to_string())
                .increment(1);
            return Ok(());
        }
        // The fault may lie with the state. The previous spare then repairs it.
        if failure.kind() != io::ErrorKind::StorageFull
            && let Err(error) = reader.verify(checkpoint.folder.path())
            && !self.context.is_stopping()
        {
            replica.alarm.raise(Severity::Unreadable, error);
        }
        Err(failure)
    }
}
