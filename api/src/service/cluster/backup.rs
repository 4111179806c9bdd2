//! Starts the scheduled off-site backup ahead of its time.
//!
//! The API never names a target: only an operator on a node decides where the cluster's data goes.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{NodeState, RequestBackup, backup_command};
use skep_placement::ids::NodeId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::workers::WorkerName;

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::Service;

/// Makes the next run due now, and returns its target.
pub(crate) async fn request(
    service: &Service,
    proof: Authorized<Administer, Cluster>,
    view: &SystemView,
    context: &RequestContext,
) -> Result<String, Failure> {
    let refuse = |why: &str| Err(Failure::new(ErrorCode::Conflict, why.to_owned()));
    let record = *view.cluster()?.and_then(|cluster| cluster.backup).unwrap_or_default();
    let Some(schedule) = record.schedule else {
        return refuse("backups have no target yet; run `skep backup schedule TARGET` on a node");
    };
    if view.node(NodeId(schedule.node))?.is_some_and(|node| node.state() == NodeState::Removed) {
        return refuse(
            "the node that wrote this folder was removed; run `skep backup schedule TARGET` on \
             another node",
        );
    }
    if service.metadata().worker(WorkerName::Backup).is_paused() {
        return refuse("backups are paused; `skep worker resume backup` lets them continue");
    }
    // The scheduler follows the cluster's time, and stamps stay ahead of it after a wrong clock.
    let at = service.metadata().cluster_time().unwrap_or_else(|| service.now_micros());
    if record.running.get(&schedule.target).is_some_and(|run| run.held_until > at) {
        return refuse("a backup to this target is already running");
    }
    let what = backup_command::What::Request(RequestBackup { at });
    service.propose_cluster(&proof, what.into(), context).await?;
    Ok(schedule.target)
}
