//! Checks that the data still fits after an action, and describes the room that it will need.
//!
//! Dead hardware can always be given up, because keeping it would protect nothing. Repairs stop by
//! themselves before the devices are full.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_api::error_code::Failure;
use skep_api::ports::{ActionMode, PreparedAction};
use skep_metadata::command::devices_after;
use skep_metadata::wire::meta::v1::{self as meta, cluster_command, operator_command::What};
use skep_placement::cluster_view::ClusterView;
use skep_placement::ids::DatasourceId;

use super::forecast::{Forecast, ProfileChange, successor_share};
use super::{ActionRequest, conflict};
use crate::cluster_map::{ClusterMap, profile};
use crate::device_store::Fullness;

/// The answer to an action after which the data would not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IfShort {
    Refuse,
    Warn,
    /// Only a dry run looks at the room, because the action usually adds some.
    WarnInDryRun,
}

impl ActionRequest<'_> {
    /// Refuses an action that could never finish. Adds the forecast to the message of a dry run,
    /// and of an action that leaves too little room.
    pub(super) async fn check_room(
        &self,
        mut action: PreparedAction,
    ) -> Result<PreparedAction, Failure> {
        let is_dry_run = self.mode == ActionMode::DryRun;
        let rule = rule_for(&action.command);
        let Some(rule) = rule.filter(|rule| is_dry_run || *rule != IfShort::WarnInDryRun) else {
            return Ok(action);
        };
        let map = self.map()?;
        let after = devices_after(self.view, action.command.clone())??;
        let changes = self.profile_changes(&map, &after, &action.command).await?;
        let usage = self.actions.health.usage();
        let fullness: BTreeMap<_, _> = usage
            .iter()
            .filter_map(|(id, usage)| Some((*id, Fullness::reported(usage)?)))
            .collect();
        let forecast = Forecast::new(&map.view, &after, &changes, &fullness);
        if rule == IfShort::Refuse && forecast.is_worse() {
            return Err(conflict(forecast.refusal()));
        }
        if is_dry_run || forecast.has_warning() {
            action.message = format!("{}; {}", action.message, forecast.description());
            if let Some(What::RemoveNode(removal)) = operation(&action.command)
                && removal.awaits_successor
            {
                action.message += &successor_share(&after, &changes);
            }
        }
        Ok(action)
    }

    /// Returns the contents of each datasource, with its profiles before and after a command.
    async fn profile_changes(
        &self,
        map: &ClusterMap,
        after: &ClusterView,
        command: &cluster_command::What,
    ) -> Result<Vec<ProfileChange>, Failure> {
        let mut asked = Vec::new();
        for id in map.datasources.keys() {
            asked.push(self.actions.totals(*id));
        }
        let answers = join_all(asked).await;
        let mut changes = Vec::new();
        for ((id, datasource), totals) in map.datasources.iter().zip(answers) {
            let Some(pool) = map.pools.get(&datasource.pool) else { continue };
            let mut new = if pool.automatic { after.auto_profile() } else { pool.scheme.profile };
            if let Some(What::SetProfile(set)) = operation(command)
                && self.view.whole_of(DatasourceId(set.datasource))? == self.view.whole_of(*id)?
            {
                new = set.profile.as_ref().and_then(profile).unwrap_or(new);
            }
            changes.push(ProfileChange { old: pool.scheme.profile, new, totals: totals.ok() });
        }
        Ok(changes)
    }
}

/// Returns `None` for a command that moves no data.
fn rule_for(command: &cluster_command::What) -> Option<IfShort> {
    use cluster_command::What::{AddDevice, SetDeviceState};
    Some(match command {
        SetDeviceState(set) if set.state() == meta::DeviceState::Draining => IfShort::Refuse,
        SetDeviceState(_) | AddDevice(_) => IfShort::WarnInDryRun,
        _ => match operation(command)? {
            What::SetNodeState(set) if set.state() == meta::NodeState::Draining => IfShort::Refuse,
            What::RemoveNode(removal) | What::RemoveDevice(removal) => match removal.step() {
                meta::RemovalStep::Begin => IfShort::Refuse,
                _ => IfShort::Warn,
            },
            What::SetProfile(_) => IfShort::Refuse,
            What::SetZone(_) | What::ForgetNode(_) => IfShort::Warn,
            What::SetNodeState(_) | What::SetWeight(_) | What::ReplaceDevice(_) => {
                IfShort::WarnInDryRun
            }
            _ => return None,
        },
    })
}

pub(super) fn operation(command: &cluster_command::What) -> Option<&What> {
    let cluster_command::What::Operator(operator) = command else { return None };
    operator.what.as_ref()
}
