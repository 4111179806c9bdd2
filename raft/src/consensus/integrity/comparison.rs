//! Compares a replica's rows with those of its peers.
//!
//! Every replica takes a checkpoint right after it has applied a `CompareReplicas` command, so all
//! of them hash the state at the same log position. Each then asks the voters for their hashes.
//!
//! Invariant: a replica discards its state only if a majority of the voters agree on another hash.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use futures_util::future::join_all;
use skep_placement::ids::{GroupId, NodeId};
use tokio::time::Instant;

use super::damage::Severity;
use super::warnings::WarningTopic;
use super::{blocking, diverged, rows};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::reconciler::status_of;
use crate::consensus::replica::Replica;
use crate::consensus::replica::snapshot::BuiltSnapshot;
use crate::log::LogError;
use crate::metrics as names;
use crate::wire::raft::v1::StateHash;
use crate::workers::WorkerName;

/// Checks each checkpoint that the state machine takes, until the replica stops.
pub(crate) async fn run(context: Arc<Context>, replica: Arc<Replica>) {
    let worker = context.workers.get(WorkerName::ReplicaCheck);
    let mut next = None;
    loop {
        let BuiltSnapshot { meta, folder } = match next.take() {
            Some(checkpoint) => checkpoint,
            None => replica.state.unchecked.take().await,
        };
        let queued = worker.queue_part(1);
        worker.admit(1).await;
        let busy = worker.busy();
        let hash = match rows::hash(&context, Arc::clone(&folder)).await {
            Ok(hash) => hash,
            Err(_interrupted) if context.is_stopping() => return,
            Err(error) => {
                replica.alarm.raise(Severity::Unreadable, error);
                continue;
            }
        };
        replica.spare.needs_check.store(true, Ordering::Release);
        if replica.group == GroupId::SYSTEM {
            scrub_log(&context).await;
        }
        worker.done(1);
        drop((busy, queued));
        let own = StateHash { index: meta.last_log_id.map_or(0, |last| last.index), hash };
        *replica.hash.lock().unwrap_or_else(PoisonError::into_inner) = Some(own.clone());
        drop(folder);
        let members = meta.last_membership.membership();
        let voters: Vec<NodeId> =
            members.voter_ids().filter_map(|id| Some(members.get_node(&id)?.node())).collect();
        tokio::select! {
            checkpoint = replica.state.unchecked.take() => next = Some(checkpoint),
            agreed = agreed_hash(&context, &replica, &voters, own.index) => {
                if agreed.is_some_and(|agreed| agreed != own.hash) {
                    let index = own.index;
                    let cause = format!("its rows differ from the majority's at entry {index}");
                    return diverged::halt(&replica, 0, cause).await;
                }
            }
        }
    }
}

/// Asks the voters, less and less often, until a majority reports one hash for `index`.
async fn agreed_hash(
    context: &Arc<Context>,
    replica: &Replica,
    voters: &[NodeId],
    index: u64,
) -> Option<Bytes> {
    let generation = context.generation(replica.group)?;
    let started = Instant::now();
    while started.elapsed() < limits::COMPARISON_DEADLINE {
        let asked = voters.iter().map(|node| status_of(context, *node, replica.group));
        let statuses = join_all(asked).await;
        let hashes: Vec<Bytes> = statuses
            .into_iter()
            .flatten()
            .filter(|status| status.generation == generation.0)
            .filter_map(|status| status.state_hash)
            .filter_map(|found| (found.index == index).then_some(found.hash))
            .collect();
        if let Some(agreed) = majority(&hashes, voters.len()) {
            return Some(agreed.clone());
        }
        tokio::time::sleep(limits::RETRY_PAUSE + started.elapsed() / 2).await;
    }
    None
}

/// Returns the answer that more than half of all `voters` gave.
fn majority<T: PartialEq>(answers: &[T], voters: usize) -> Option<&T> {
    answers.iter().find(|one| answers.iter().filter(|other| other == one).count() * 2 > voters)
}

/// Reads the log, which all groups of the node share. A damaged log replaces its own files.
async fn scrub_log(context: &Arc<Context>) {
    let shared = Arc::clone(context);
    let Ok(Err(error)) = blocking(move || Ok(shared.log.scrub())).await else { return };
    let finding = match error {
        LogError::Damaged { file, problem, .. } => format!("{file}: {problem}"),
        LogError::Io { file, source, .. } => format!("{file}: {source}"),
        other => other.to_string(),
    };
    metrics::counter!(names::LOGS_DAMAGED_TOTAL).increment(1);
    let text = format!("the Raft log was damaged, and gets new files. Check the disk ({finding})");
    context.warnings.raise(WarningTopic::Log, text, limits::WARNING_LIFETIME);
}

#[cfg(test)]
mod tests {
    use super::majority;

    #[test]
    fn only_more_than_half_of_all_voters_decide() {
        assert_eq!(majority(&[1, 2, 2], 3), Some(&2));
        assert_eq!(majority(&[2, 2], 3), Some(&2));
        assert_eq!(majority(&[1, 2], 2), None, "two voters cannot tell which is wrong");
        assert_eq!(majority(&[1, 2, 2], 5), None, "the silent voters may side with the first");
    }
}
