//! Checks whether every chunk stays readable while a node is stopped.

use std::collections::BTreeSet;

use skep_api::error_code::{ErrorCode, Failure};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::ChunkRecord;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{GroupId, NodeId};

use super::ClusterActions;
use super::data_checks::{endangered, is_beyond_repair, is_doomed};
use crate::cluster_map::ClusterMap;

impl ClusterActions {
    /// Returns a sentence for each datasource that may have unreadable files without `node`.
    pub(crate) async fn files_needing(
        &self,
        view: &SystemView,
        node: NodeId,
    ) -> Result<Vec<String>, Failure> {
        let map = ClusterMap::build(view)
            .map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))?;
        self.health.ping_all(&self.maps, &*self.transport).await;
        let known = || map.view.devices().filter(|device| device.state != DeviceState::Lost);
        let own: Vec<_> = known().filter(|it| it.node == node).map(|it| it.id).collect();
        let (usable, gone): (BTreeSet<_>, BTreeSet<_>) = known()
            .map(|device| device.id)
            .partition(|id| self.health.answers(*id) && !own.contains(id));
        let needs_node = |chunk: &ChunkRecord| {
            is_doomed(chunk, &own, &usable) && !is_beyond_repair(chunk, &map.view)
        };
        let loss_at = self.metadata.scrub_record(GroupId::SYSTEM).unwrap_or_default().loss_at;
        let mut obstacles = Vec::new();
        for (id, datasource) in &map.datasources {
            let scope = endangered(&map, *id, &self.totals(*id).await?, &gone);
            let why = if loss_at != 0 && self.has_unchecked_loss(*id, loss_at).await? {
                "may lack shards that a device has lost; wait until the scrub has finished"
            } else if self.has_chunk(*id, scope, needs_node).await? {
                "has files with too few shards on the other nodes; start any node that is down, \
                 and wait for the repair"
            } else {
                continue;
            };
            obstacles.push(format!("datasource {} {why}", datasource.name));
        }
        Ok(obstacles)
    }
}
