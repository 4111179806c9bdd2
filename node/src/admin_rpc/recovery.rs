//! `skep recover`: finds the surviving replicas of a group that lost its quorum, and restarts the
//! group from one of them.
//!
//! These calls never need an up-to-date system view, because that takes a quorum. They rely only on
//! the caller's certificate.

use std::time::Duration;

use serde_json::{Value, json};
use skep_chunks::chunk_io::{TailCheck, TailReport};
use skep_cluster::admin_wire::{
    RecoverGroupReply, RecoverGroupRequest, SurveyGroupReply, SurveyGroupRequest,
};
use skep_cluster::rpc_server::PeerIdentity;
use skep_metadata::state::recovered::LOST_ENTRIES_MAX;
use skep_placement::ids::GroupId;
use skep_ports::Warning;
use skep_raft::handle::Metadata;
use skep_raft::recovery::{Choice, RecoverError, SurveyPosition};
use tokio::time::{Instant, sleep};
use tonic::{Request, Status};

use super::AdminService;

/// How long `check_tail` waits for this node to open its devices.
const START_WAIT_MAX: Duration = Duration::from_secs(10);
/// The polling interval of that wait.
const START_POLL: Duration = Duration::from_millis(100);
/// The maximum size of each list, so that the reply fits in one message. The node's log still gets
/// the complete list.
const LISTED_BYTES_MAX: usize = 256 << 10;

/// Lists the surviving replicas of a group.
pub(super) async fn survey_group(
    metadata: &Metadata,
    request: Request<SurveyGroupRequest>,
) -> Result<SurveyGroupReply, Status> {
    admit(&request, "survey_group")?;
    let group = group_of(metadata, &request.get_ref().group)?;
    let survey = metadata.survey(group).await;
    let refusal = refusal_as_removed(metadata).or_else(|| survey.refusal());
    let losses = survey.losses();
    let mut found =
        serde_json::to_value(&survey).map_err(|error| Status::internal(error.to_string()))?;
    found["refusal"] = json!(refusal);
    found["losses"] = json!(losses);
    let datasources = metadata.system_stale().datasources();
    let datasources = datasources.map_err(|error| Status::internal(error.to_string()))?;
    found["datasources"] = datasources.into_iter().map(|datasource| datasource.name).collect();
    for node in found["nodes"].as_array_mut().into_iter().flatten() {
        let id = node["node"].as_u64().unwrap_or_default();
        node["name"] = Value::from(name_of(metadata, id));
    }
    Ok(SurveyGroupReply { json: found.to_string(), refusal: refusal.unwrap_or_default(), losses })
}

/// Refuses a node that a peer has called removed. It serves nothing, so it could not use a
/// recovered group anyway.
fn refusal_as_removed(metadata: &Metadata) -> Option<String> {
    let undo = "If the nodes that removed it are lost for good, then delete the file \
                metadata/removed in its data folder, start it, and run `skep recover` again; \
                their later changes are lost";
    metadata.is_removed().then(|| format!("{}. {undo}", Warning::node_removed().text))
}

/// Restarts a group from one replica.
pub(super) async fn recover_group(
    service: &AdminService,
    request: Request<RecoverGroupRequest>,
) -> Result<RecoverGroupReply, Status> {
    admit(&request, "recover_group")?;
    let (metadata, wanted) = (&service.metadata, request.get_ref());
    let group = group_of(metadata, &wanted.group)?;
    let last = SurveyPosition {
        term: wanted.last_term,
        leader: wanted.last_leader,
        index: wanted.last_index,
    };
    let choice = Choice { node: wanted.node, raft_id: wanted.raft_id, last };
    let recovered = metadata.recover(group, choice).await.map_err(|error| match error {
        RecoverError::Refused(_) | RecoverError::Changed => {
            Status::failed_precondition(error.to_string())
        }
        RecoverError::Failed(_) => Status::aborted(error.to_string()),
    })?;
    let report = check_tail(service, group, wanted).await;
    Ok(RecoverGroupReply {
        node: recovered.node.0,
        raft_id: recovered.raft_id.0,
        reverted: log_and_cap("reverted", report.reverted),
        unresolved: log_and_cap("unresolved", report.unresolved),
    })
}

/// Checks the file versions created by log entries beyond the chosen replica's commit index.
async fn check_tail(
    service: &AdminService,
    group: GroupId,
    wanted: &RecoverGroupRequest,
) -> TailReport {
    if group == GroupId::SYSTEM {
        return TailReport::default();
    }
    let deadline = Instant::now() + START_WAIT_MAX;
    while service.parts().is_err() && Instant::now() < deadline {
        sleep(START_POLL).await;
    }
    let Ok(parts) = service.parts() else {
        let why = "no file was checked, because this node is still starting".to_owned();
        return TailReport { reverted: Vec::new(), unresolved: vec![why] };
    };
    // The chosen replica may have received more entries since the survey, so do not stop at the
    // last index that the survey saw. Check up to the index at which the recovered group's log
    // starts.
    let tail = wanted.committed_index.saturating_add(1)
        ..wanted.last_index.saturating_add(LOST_ENTRIES_MAX);
    TailCheck::new(group, &parts.metadata, &parts.maps, parts.transport.as_ref()).run(tail).await
}

/// Logs every line of a report, and returns those that fit into the reply.
fn log_and_cap(finding: &'static str, mut lines: Vec<String>) -> Vec<String> {
    let (count, mut bytes) = (lines.len(), 0);
    lines.retain(|line| {
        tracing::warn!(finding, %line, "checked the last versions of a recovered group");
        bytes += line.len();
        bytes <= LISTED_BYTES_MAX
    });
    if lines.len() < count {
        lines.push(format!("{} more; see the node's log", count - lines.len()));
    }
    lines
}

/// Logs the call, and repeats the listener's check that the caller is a node.
fn admit<T>(request: &Request<T>, call: &'static str) -> Result<(), Status> {
    let caller = request
        .extensions()
        .get::<PeerIdentity>()
        .ok_or_else(|| Status::unauthenticated("only cluster nodes can make this call"))?;
    tracing::warn!(caller = %caller.node, call, "admin call received");
    Ok(())
}

/// Resolves a group's name or number in this node's copy of the cluster map.
fn group_of(metadata: &Metadata, name: &str) -> Result<GroupId, Status> {
    if name == "system" {
        return Ok(GroupId::SYSTEM);
    }
    let view = metadata.system_stale();
    let internal = |error: skep_metadata::store::StateError| Status::internal(error.to_string());
    if let Some(datasource) = view.datasource_by_name(name).map_err(internal)? {
        return Ok(GroupId(datasource.id));
    }
    let known = view.groups().map_err(internal)?;
    let by_number = name.parse().ok().filter(|number| {
        *number == GroupId::SYSTEM.0 || known.iter().any(|group| group.id == *number)
    });
    let names = view
        .datasources()
        .map_err(internal)?
        .into_iter()
        .map(|datasource| datasource.name)
        .collect::<Vec<_>>()
        .join(", ");
    by_number.map(GroupId).ok_or_else(|| {
        Status::not_found(format!("there is no group {name}; the groups are system, {names}"))
    })
}

fn name_of(metadata: &Metadata, node: u64) -> String {
    let record = metadata.system_stale().node(skep_placement::ids::NodeId(node)).ok().flatten();
    record.map(|record| record.name).unwrap_or_default()
}
