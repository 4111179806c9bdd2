//! Checks whether every chunk stays readable while a node is stopped.

use skep_chunks::cluster_map::ClusterMap;
use skep_metadata::system_view::SystemView;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{GroupId, NodeId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::ClusterActions;
use super::chunk_search::SearchOutcome;
use super::data_checks::SurvivalCheck;

impl ClusterActions {
    /// Returns a sentence for each datasource that may have unreadable files without `node`.
    pub async fn files_needing(
        &self,
        view: &SystemView,
        node: NodeId,
    ) -> Result<Vec<String>, Failure> {
        let map = ClusterMap::build(view)
            .map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))?;
        let known = map.view.devices().filter(|device| device.state != DeviceState::Lost);
        let own: Vec<_> = known.filter(|it| it.node == node).map(|it| it.id).collect();
        let mut check = SurvivalCheck::begin(self, &map, &own).await;
        let loss_at = self.metadata.scrub_record(GroupId::SYSTEM).unwrap_or_default().loss_at;
        let mut obstacles = Vec::new();
        for (id, datasource) in &map.datasources {
            let why = if loss_at != 0 && self.has_unchecked_loss(*id, loss_at).await? {
                "may lack shards that a device has lost; wait until the scrub has finished"
            } else {
                match check.search(*id).await? {
                    SearchOutcome::NotFound => continue,
                    SearchOutcome::Unfinished { examined } => {
                        obstacles.push(check.pause(&datasource.name, examined));
                        break;
                    }
                    SearchOutcome::Found => {
                        "has files with too few shards on the other nodes; start any node that \
                         is down, and wait for the repair"
                    }
                }
            };
            obstacles.push(format!("datasource {} {why}", datasource.name));
        }
        Ok(obstacles)
    }
}
