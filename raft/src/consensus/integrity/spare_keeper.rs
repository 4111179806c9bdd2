//! Writes, checks and removes the [spares](super::spare) of a node, one at a time.
//!
//! A sole voter needs a spare once its log no longer begins at the first entry, or is about to be
//! purged. Invariant: **a spare is removed only after a newer one is verified**, or when its group
//! has other voters or has left the node.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use skep_placement::ids::GroupId;
use tokio::time::Instant;

use super::damage::Severity;
use super::rows::RowReader;
use super::spare::{Spare, UNFINISHED};
use super::warnings::WarningTopic;
use super::{blocking, remove_folder, state_files};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::log::{GroupKey, GroupLog};
use crate::metrics as names;

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(devices) = context.options.device_folders.clone() else { return };
    let (mut stop, mut failed_at) = (context.stop.subscribe(), BTreeMap::new());
    while context.sleep_until(Instant::now() + limits::SPARE_INTERVAL).await {
        let (context, devices) = (Arc::clone(&context), Arc::clone(&devices));
        let round = blocking(move || {
            SpareKeeper { context, devices: devices() }.round(&mut failed_at);
            Ok(failed_at)
        });
        failed_at = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            ended = round => ended.unwrap_or_default(),
        };
    }
}

/// The inputs of one round. Its methods block.
struct SpareKeeper {
    context: Arc<Context>,
    devices: Vec<PathBuf>,
}

impl SpareKeeper {
    fn round(&self, failed_at: &mut BTreeMap<GroupKey, Instant>) {
        let (context, spares) = (&self.context, Spare::list(&self.devices));
        failed_at.retain(|_, at| at.elapsed() < limits::SPARE_RETRY_PAUSE);
        for key in context.log.groups() {
            let (Some(replica), Some(log)) =
                (context.running(key), context.log.existing(key.group, key.raft))
            else {
                continue;
            };
            if failed_at.contains_key(&key) || replica.alarm.damage().is_some() {
                continue;
            }
            let topic = WarningTopic::Spare(key.group);
            let kept =
                if replica.votes_alone() { self.keep(&replica, &log, &spares) } else { Ok(()) };
            replica.spare.has_failed.store(kept.is_err(), Ordering::Release);
            match kept {
                Ok(()) => context.warnings.clear(topic),
                Err(_) if context.is_stopping() || replica.alarm.damage().is_some() => {}
                Err(error) => {
                    failed_at.insert(key, Instant::now());
                    let text = format!(
                        "no device takes a spare copy of group {}, which has no other voter \
                         ({error}). Free some space or add a device, and run `skep backup`",
                        key.group
                    );
                    context.warnings.raise(topic, text, limits::SPARE_RETRY_PAUSE * 2);
                }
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

    /// Makes sure that a sole voter has a spare from which its log continues, if it needs one.
    fn keep(&self, replica: &Replica, log: &GroupLog, spares: &[Spare]) -> io::Result<()> {
        let mut current = spares.iter().find(|spare| spare.is_continued_by(log));
        if let Some(spare) = current
            && replica.spare.needs_check.load(Ordering::Acquire)
            && let Err(error) = spare.verify(&spare.folder, &RowReader::of(&self.context))
        {
            tracing::warn!(folder = %spare.folder.display(), %error, "cannot verify a spare");
            current = None;
        }
        let index = current.map_or(0, |spare| spare.last.index);
        replica.spare.index.store(index, Ordering::Release);
        let holds_back = replica.spare.wanted_index.load(Ordering::Acquire) > index;
        let is_due = match current {
            Some(spare) => holds_back && self.is_worth_renewing(spare)?,
            None => holds_back || log.bounds()?.0.is_some(),
        };
        if is_due && !self.context.is_stopping() {
            let spare = self.write(replica, current)?;
            replica.spare.index.store(spare.last.index, Ordering::Release);
            metrics::counter!(names::SPARES_WRITTEN_TOTAL, "group" => replica.label.to_string())
                .increment(1);
        }
        replica.spare.needs_check.store(false, Ordering::Release);
        Ok(())
    }

    /// Each new spare is read whole, so a large one is renewed only when the log needs the room.
    fn is_worth_renewing(&self, spare: &Spare) -> io::Result<bool> {
        let bytes = state_files::bytes_to_copy(&spare.folder, None)?;
        Ok(bytes <= limits::SPARE_SMALL_BYTES
            || self.context.log.pinning_groups().contains(&spare.key))
    }

    /// Tries the device of the previous spare, and then a full copy on each device.
    fn write(&self, replica: &Replica, previous: Option<&Spare>) -> io::Result<Spare> {
        let (checkpoint, reader) = (replica.state.build_snapshot()?, RowReader::of(&self.context));
        let renewal = previous.and_then(|old| old.folder.parent()).map(|home| (home, previous));
        let anew = self.devices.iter().map(|device| (device.as_path(), None));
        let mut failure = io::Error::other("the node has no device");
        for (device, base) in renewal.into_iter().chain(anew) {
            match Spare::write(replica.alarm.key, &checkpoint, device, base, &reader) {
                Ok(spare) => return Ok(spare),
                Err(error) if self.context.is_stopping() => return Err(error),
                Err(error) => failure = error,
            }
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
