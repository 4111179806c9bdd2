//! The node's side of `skep backup`: says where the groups are, and streams a snapshot of each.
//!
//! Groups have separate logs, so their snapshots are taken moments apart. That matters only for
//! operations that span several groups: changes of rights, new datasources, and moves between
//! datasources. Invariant: the snapshots are consistent with each other if the system group's is
//! the oldest, and its revision of rights and its *fingerprint* are the same before and after all
//! of them. The order keeps out newer shares and workspaces. The fingerprint covers the moves.

use std::ops::Bound;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use skep_api::service::jobs::switch_overs;
use skep_cluster::admin_wire::{
    BackupPage, BackupRow, BackupSource, ExportGroupRequest, PlanBackupReply, PlanBackupRequest,
};
use skep_metadata::store::{Direction, Family, ReadState, StateError};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{HoldMoves, operator_command};
use skep_placement::ids::{DatasourceId, GroupId, NodeId};
use skep_raft::handle::Metadata;
use tokio::task::spawn_blocking;
use tokio::time::{Duration, Instant};
use tonic::{Request, Status};

use super::{AdminCall, AdminParts, admit};

/// The size at which a page of rows is full.
const PAGE_BYTES: usize = 256 << 10;
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(4);
/// The time for which moves wait after an attempt at a backup has been disturbed.
const HOLD_SECONDS: u64 = 10;

pub(super) type Pages = BoxStream<'static, Result<BackupPage, Status>>;

impl AdminParts {
    pub(super) async fn plan_backup(
        &self,
        call: AdminCall,
        request: PlanBackupRequest,
    ) -> Result<PlanBackupReply, Status> {
        if request.hold_moves {
            let hold = operator_command::What::HoldMoves(HoldMoves { seconds: HOLD_SECONDS });
            // The hold only shortens the wait: the fingerprint detects every move without it.
            if let Err(error) = self.actions.propose(hold.into()).await {
                tracing::info!(%error, "could not ask moves to wait for a backup");
            }
        }
        let now_micros = self.metadata.cluster_time().unwrap_or(0);
        let (node, cluster) = (self.node, self.actions.cluster.to_string());
        let plan = move || -> Result<_, StateError> {
            let groups = sources(&call.view, node)?;
            let fingerprint = fingerprint(&call.view, now_micros)?;
            let rights_revision = call.view.rights_revision()?;
            let record = call.view.cluster()?.unwrap_or_default();
            let awaits_contents = record.backup.is_some_and(|backup| backup.awaits_contents);
            let paused = record.workers.into_iter().filter(|(_, worker)| worker.paused);
            Ok(PlanBackupReply {
                paused_workers: paused.map(|(name, _)| name).collect(),
                awaits_contents,
                cluster,
                groups,
                fingerprint,
                rights_revision,
                now_micros,
            })
        };
        spawn_blocking(plan).await.map_err(internal)?.map_err(internal)
    }
}

fn sources(view: &SystemView, own: NodeId) -> Result<Vec<BackupSource>, StateError> {
    let mut sources = Vec::new();
    for group in view.groups()? {
        let datasource = view.datasource(DatasourceId(group.id))?;
        let name = datasource.map_or_else(|| "system".to_owned(), |datasource| datasource.name);
        let mut addresses = Vec::new();
        for member in group.members.iter().filter(|member| member.node != own.0) {
            addresses.extend(view.node(NodeId(member.node))?.map(|node| node.rpc_address));
        }
        sources.push(BackupSource { group: group.id, name, addresses });
    }
    Ok(sources)
}

/// Returns the system group's fingerprint, or `None` while a move switches to another datasource.
fn fingerprint(view: &SystemView, now_micros: u64) -> Result<Option<Bytes>, StateError> {
    let Some(switch_overs) = switch_overs(view, now_micros)? else { return Ok(None) };
    let mut digest = ring::digest::Context::new(&ring::digest::SHA256);
    digest.update(&view.level()?.0.to_be_bytes());
    for group in view.groups()? {
        digest.update(&group.generation.to_be_bytes());
    }
    for (job, count) in switch_overs {
        digest.update(&job.0);
        digest.update(&count.to_be_bytes());
    }
    Ok(Some(Bytes::copy_from_slice(digest.finish().as_ref())))
}

/// Takes a linearizable snapshot before it answers. Pages are read as the caller asks for them.
pub(super) async fn export_group(
    metadata: &Metadata,
    request: Request<ExportGroupRequest>,
) -> Result<Pages, Status> {
    admit(&request, "export_group")?;
    let group = GroupId(request.get_ref().group);
    let state = metadata.snapshot(group, Instant::now() + SNAPSHOT_DEADLINE).await;
    let state = state.map_err(|error| Status::unavailable(error.to_string()))?;
    let pages = stream::try_unfold(RowCursor::new(state), |cursor| async {
        spawn_blocking(move || cursor.next_page()).await.map_err(internal)?.map_err(internal)
    });
    Ok(pages.boxed())
}

/// A position among all rows of a snapshot.
pub(crate) struct RowCursor {
    state: Box<dyn ReadState>,
    family: u32,
    after: Option<Bytes>,
}

impl RowCursor {
    pub(crate) fn new(state: Box<dyn ReadState>) -> Self {
        Self { state, family: 0, after: None }
    }

    pub(crate) fn next_page(mut self) -> Result<Option<(BackupPage, Self)>, StateError> {
        let Some(family) = Family::ALL.get(self.family as usize).copied() else { return Ok(None) };
        let mut page = BackupPage { family: self.family, rows: Vec::new(), last: false };
        let (after, mut bytes) = (self.after.take(), 0);
        let start = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        for row in self.state.scan(family, start, Bound::Unbounded, Direction::Forward) {
            let (key, value) = row?;
            bytes += key.len() + value.len();
            page.rows.push(BackupRow { key: key.clone(), value });
            if bytes >= PAGE_BYTES {
                self.after = Some(key);
                break;
            }
        }
        self.family += u32::from(self.after.is_none());
        page.last = self.family as usize == Family::ALL.len();
        Ok(Some((page, self)))
    }
}

fn internal(error: impl std::error::Error) -> Status {
    Status::internal(error.to_string())
}
