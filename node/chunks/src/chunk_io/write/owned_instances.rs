//! Ownership of the instances (encodings of chunks) that this process has written but that no
//! record references yet. Dropping the owner deletes their shards.
//!
//! **Nothing else in a gateway (the node that serves a request) decides to delete an instance**,
//! and an instance is deleted only if no record can ever reference it:
//! - Until it is proposed, an instance has an owner. Cancelling the request at any `await` drops
//!   that owner.
//! - [`OwnedInstances::propose`] moves the owner and the command into a task that cannot be
//!   cancelled. While the command is in flight, the instances have no owner. Its result then
//!   decides whether they are deleted ([`is_never_referenced`]). If the result is unknown, they are
//!   left to the orphan sweep.
//! - After that task the command is never proposed again, because the owner has been consumed.
//! - A process that is put back to a snapshot owns instances again that it has committed since. It
//!   therefore asks the cluster before each deletion ([`may_delete`]).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all};
use skep_devices::device_store::ShardKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DeviceId, GroupId, InstanceId};
use skep_ports::Proposal;
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::chunk_io::ChunkIoContext;
use crate::chunk_io::limits::{CLEAN_UP_WAIT, CONFIRM_AFTER};
use crate::chunk_io::repair::shard_confirmation::{DeviceShards, confirm};

/// Instances that this process may delete.
pub(crate) struct OwnedInstances {
    shared: Arc<ChunkIoContext>,
    instances: BTreeMap<InstanceId, SentShards>,
}

/// The possible locations of an instance's shards.
#[derive(Debug, Default)]
struct SentShards {
    shards: BTreeSet<(u8, DeviceId)>,
    /// The time at which the first shard was sent.
    since: Option<Instant>,
    /// The shards that the command will record as durable.
    durable: Vec<(u8, DeviceId)>,
    /// The task that finishes the shard writes still in flight when the chunk was acknowledged.
    late: Option<JoinHandle<()>>,
}

impl fmt::Debug for OwnedInstances {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.instances.keys()).finish()
    }
}

impl OwnedInstances {
    /// Creates an empty owner.
    pub(crate) fn new(shared: &Arc<ChunkIoContext>) -> Self {
        Self { shared: Arc::clone(shared), instances: BTreeMap::new() }
    }

    /// Records a shard's destination. Call this before sending the shard.
    pub(crate) fn note_sent(&mut self, key: ShardKey, device: DeviceId) {
        let sent = self.instances.entry(key.instance).or_default();
        sent.shards.insert((key.shard, device));
        sent.since.get_or_insert_with(Instant::now);
    }

    /// Notes the shards that the command will record as durable, so that they can be confirmed.
    pub(crate) fn note_durable(&mut self, stored: &meta::StoredChunk) {
        let instance = InstanceId::from(stored.instance.unwrap_or_default());
        if let Some(sent) = self.instances.get_mut(&instance) {
            let shards = (0_u8..).zip(stored.devices.iter().copied().map(DeviceId));
            sent.durable = shards.filter(|(shard, _)| stored.missing & (1 << shard) == 0).collect();
        }
    }

    /// Returns the durable shards whose devices have had the time to be reopened.
    fn aged_shards(&self) -> DeviceShards {
        let mut aged = DeviceShards::new();
        for (&instance, sent) in &self.instances {
            if sent.since.is_some_and(|since| since.elapsed() >= CONFIRM_AFTER) {
                for &(shard, device) in &sent.durable {
                    aged.entry(device).or_default().push(ShardKey { instance, shard });
                }
            }
        }
        aged
    }

    /// Records the task that is still sending shards of an instance.
    pub(crate) fn note_late(&mut self, instance: InstanceId, late: JoinHandle<()>) {
        self.instances.entry(instance).or_default().late = Some(late);
    }

    /// Deletes an instance that is being replaced.
    pub(crate) fn abandon(&mut self, instance: InstanceId) {
        let abandoned = self.instances.remove(&instance).map(|sent| (instance, sent));
        drop(Self { shared: Arc::clone(&self.shared), instances: abandoned.into_iter().collect() });
    }

    /// Takes over the instances of another owner.
    pub(crate) fn absorb(&mut self, mut other: Self) {
        assert!(
            other.instances.keys().all(|instance| !self.instances.contains_key(instance)),
            "an instance must have only one owner"
        );
        self.instances.append(&mut other.instances);
    }

    /// Proposes a command that references the instances for the first time. Afterwards they belong
    /// to the group, are deleted, or are left to the orphan sweep.
    ///
    /// # Errors
    /// See [`ProposeError`].
    ///
    /// # Cancel safety
    /// If there are any instances, the command continues when the future is dropped.
    pub(crate) fn propose(
        mut self,
        group: GroupId,
        command: impl Into<Proposal>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Proposed, ProposeError>> {
        let proposal: Proposal = command.into();
        let shared = Arc::clone(&self.shared);
        if self.instances.is_empty() {
            return Box::pin(async move {
                proposal.send(|command| shared.metadata.propose(group, command, deadline)).await
            });
        }
        let answer = shared.spawn(async move {
            let aged = self.aged_shards();
            if !aged.is_empty() {
                Box::pin(confirm(&self.shared, aged)).await?;
            }
            // From here on, the command may be applied. Take the instances out of the owner, so
            // that its `Drop` deletes nothing if the runtime drops this task.
            let named = std::mem::take(&mut self.instances);
            let groups = &self.shared.metadata;
            let answer = proposal.send(|command| groups.propose(group, command, deadline)).await;
            self.shared.horizons.note(group, &answer);
            if is_never_referenced(&answer) {
                drop(Self { shared: Arc::clone(&self.shared), instances: named });
            }
            answer
        });
        Box::pin(async move { answer.await.unwrap_or_else(|_ended| Err(ended_early())) })
    }
}

impl Drop for OwnedInstances {
    fn drop(&mut self) {
        let instances = std::mem::take(&mut self.instances);
        // Without a runtime the process is exiting. The orphan sweep will delete the shards.
        if let (false, Ok(runtime)) = (instances.is_empty(), Handle::try_current()) {
            let shared = Arc::clone(&self.shared);
            self.shared.background.spawn_on(delete(shared, instances), &runtime);
        }
    }
}

/// Returns the error for a command whose task was dropped by the runtime.
pub(crate) fn ended_early() -> ProposeError {
    ProposeError::Unknown { why: "the command's task stopped unexpectedly".to_owned() }
}

/// Returns whether this result proves that no record will ever reference the command's instances.
///
/// `Unavailable`, `NoSpace` and `TooBusy` describe only the last attempt. Another node may have
/// accepted the command earlier, and a group that lost its quorum may still apply entries from the
/// former leader's log.
pub(crate) fn is_never_referenced(answer: &Result<Proposed, ProposeError>) -> bool {
    match answer {
        // If the idempotency key was used before, the file keeps the instances of the first
        // request, so the ones of this request are never referenced.
        Ok(proposed) => proposed.done.replayed,
        // A rejected command records nothing. The exception is `InstanceKnown`: an instance already
        // has a record, so its shards are in use and must not be deleted.
        Err(ProposeError::Rejected(rejection)) => {
            rejection.code() != meta::RejectionCode::InstanceKnown
        }
        // These errors occur before the command leaves this process.
        Err(ProposeError::TooLarge { .. } | ProposeError::NoSuchGroup(_)) => true,
        Err(
            ProposeError::Unknown { .. }
            | ProposeError::Unavailable { .. }
            | ProposeError::NoSpace
            | ProposeError::TooBusy,
        ) => false,
    }
}

/// Returns true if this process may delete shards that it has sent. Call it after that decision.
pub(crate) async fn may_delete(shared: &ChunkIoContext) -> bool {
    let is_current = shared.metadata.is_current(Instant::now() + CLEAN_UP_WAIT).await;
    if !is_current {
        tracing::debug!("the cluster did not answer; leaving unused shards to the orphan sweep");
    }
    is_current
}

async fn delete(shared: Arc<ChunkIoContext>, instances: BTreeMap<InstanceId, SentShards>) {
    if !may_delete(&shared).await {
        return;
    }
    for (instance, SentShards { shards, late, .. }) in instances {
        delete_shards(&shared, instance, &shards).await;
        if let Some(late) = late {
            // Delete again, in case a shard arrived after the first deletion. A join error is
            // harmless: a task that panicked sends nothing more.
            let _ended = late.await;
            delete_shards(&shared, instance, &shards).await;
        }
    }
}

async fn delete_shards(
    shared: &ChunkIoContext,
    instance: InstanceId,
    shards: &BTreeSet<(u8, DeviceId)>,
) {
    let deletions = shards.iter().map(|(shard, device)| async move {
        let key = ShardKey { instance, shard: *shard };
        if let Err(error) = shared.transport.delete(*device, key).await {
            // No record references the shard, so the orphan sweep will delete it.
            tracing::debug!(%device, %key, %error, "failed to delete an unreferenced shard");
        }
    });
    join_all(deletions).await;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use skep_placement::ids::Stamp;

    use super::*;

    #[test]
    fn only_a_definite_rejection_leaves_instances_unreferenced() {
        let done = |replayed| {
            Ok(Proposed {
                stamp: Stamp(1),
                index: 1,
                done: meta::Done { replayed, ..meta::Done::default() },
            })
        };
        let refused = |code: meta::RejectionCode| {
            Err(ProposeError::Rejected(meta::Rejection {
                code: code.into(),
                ..meta::Rejection::default()
            }))
        };
        let why = || "injected fault".to_owned();
        let unnamed = [
            done(true),
            refused(meta::RejectionCode::PreconditionFailed),
            refused(meta::RejectionCode::Stale),
            Err(ProposeError::TooLarge { bytes: 2, limit: 1 }),
            Err(ProposeError::NoSuchGroup(GroupId(9))),
        ];
        assert!(unnamed.iter().all(is_never_referenced), "{unnamed:?}");
        let perhaps_named = [
            done(false),
            refused(meta::RejectionCode::InstanceKnown),
            Err(ProposeError::Unknown { why: why() }),
            Err(ProposeError::Unavailable { why: why(), retry_after: Duration::ZERO }),
            Err(ProposeError::NoSpace),
            Err(ProposeError::TooBusy),
        ];
        assert!(!perhaps_named.iter().any(is_never_referenced), "{perhaps_named:?}");
    }
}
