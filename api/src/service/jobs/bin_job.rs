//! The job that takes many entries out of recycle bins, so that their return outlasts its request.
//!
//! Invariant: an entry that cannot return stays in its bin, holds up no other, and fails the job.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::JobRecord;
use skep_ports::error_code::{ErrorCode, Failure};

use super::claimed_job::ClaimedJob;
use super::position::JobPosition;
use super::record::FROM_BIN;
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::service::files::tree::parse_entry_id;
use crate::service::history::whereabouts;
use crate::service::paths::place::Place;

/// The parameters, as clients send them and as the record keeps them.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct BinRestore {
    /// For each entry, its path in the bin or the one from which it was deleted.
    nodes: Vec<String>,
    node_ids: Vec<String>,
    #[serde(default)]
    into_shares: bool,
}

fn parse(json: &str) -> Result<BinRestore, Failure> {
    serde_json::from_str(json)
        .map_err(|error| Failure::new(ErrorCode::BadRequest, format!("JsonParameters: {error}")))
}

/// Queues the job, which checks the rights again for each entry.
pub(crate) async fn queue(caller: &Caller, json: &str) -> Result<JobRecord, Failure> {
    let wanted = parse(json)?;
    // A policy that closes the call also closes the job.
    caller.as_if("POST", "/a/tree/restore")?;
    let count = wanted.nodes.len();
    if !(1..=limits::PATHS_PER_REQUEST).contains(&count) || wanted.node_ids.len() != count {
        let most = limits::PATHS_PER_REQUEST;
        let why = format!("nodes: name 1 to {most} paths, and send the id of each in nodeIds");
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    let mut proofs = caller.proofs::<WriteTree>();
    for (node, id) in wanted.nodes.iter().zip(&wanted.node_ids) {
        let _allowed = proofs.at(&node.parse()?)?;
        parse_entry_id(id)?;
    }
    let proof = proofs.at(&wanted.nodes[0].parse()?)?;
    let label = format!("Restoring {count} {}", if count == 1 { "item" } else { "items" });
    let json = serde_json::to_string(&wanted).expect("strings and a bool have a JSON form");
    Ok(caller.service().create_job(&proof, FROM_BIN, label, json, caller.context()).await?.job)
}

/// Runs or resumes the job. Its position counts the refused entries as `work`.
pub(super) async fn run(running: &ClaimedJob) -> Result<(), Failure> {
    use ErrorCode::{TooBusy, Unavailable, Unknown};
    let wanted = parse(&running.job.parameters_json)?;
    let total = wanted.nodes.len();
    let JobPosition { mut item, work: mut refused, .. } = running.position();
    let mut last_refusal = Failure::new(ErrorCode::Conflict, "restore them again to see why");
    let mut tries = 0;
    while let Some((node, id)) = wanted.nodes.get(item).zip(wanted.node_ids.get(item)) {
        running.show((1_000 * item / total) as u64, format!("{item} of {total}"));
        match Box::pin(restore(running, node, id, wanted.into_shares)).await {
            Ok(()) => {}
            Err(failure) if matches!(failure.code, Unavailable | TooBusy | Unknown) => {
                tries += 1;
                if tries > limits::JOB_TRIES {
                    return Err(stay_in_bin(refused + (total - item) as u64, total, failure));
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            }
            Err(refusal) => {
                refused += 1;
                last_refusal = refusal;
            }
        }
        item += 1;
        tries = 0;
        running.set_position(JobPosition { item, work: refused, ..JobPosition::default() });
    }
    if refused == 0 { Ok(()) } else { Err(stay_in_bin(refused, total, last_refusal)) }
}

/// Restores one entry, unless it has left its bin already.
async fn restore(
    running: &ClaimedJob,
    node: &str,
    id: &str,
    into_shares: bool,
) -> Result<(), Failure> {
    let service = running.service();
    let context = &running.context();
    let view = service.metadata().system(context.deadline()).await?;
    let who = Arc::new(SignedIn::of_job(&view, &running.job)?);
    let authorize = |path| {
        let place = Place::find(&view, &who, path)?;
        Authorized::<WriteTree, Place>::decide(&view, Arc::clone(&who), place)
    };
    let near = authorize(node.parse()?)?;
    let entry = parse_entry_id(id)?;
    let found = whereabouts::find(service, &near, &entry.0, context).await?;
    let found = found.ok_or_else(|| Failure::not_found(node))?;
    if !found.is_recycled {
        return Ok(());
    }
    let find = |path| Place::find(&view, &who, path).ok();
    let from = service.find_recycled(found.proof, id, Some(into_shares), find, context).await?;
    let to = authorize(from.destination.clone())?;
    service.restore_recycled(from, to, context).await.map(drop)
}

fn stay_in_bin(count: u64, total: usize, mut reason: Failure) -> Failure {
    reason.detail = format!("{count} of {total} items were not restored: {}", reason.detail);
    reason
}
