//! Checks that the data still fits after an action, and describes the room that it will need.
//!
//! Dead hardware can always be given up, because keeping it would protect nothing. Repairs stop by
//! themselves before the devices are full.

use std::collections::BTreeMap;

use skep_devices::device_store::Fullness;
use skep_metadata::command::devices_after;
use skep_metadata::wire::meta::v1::{self as meta, cluster_command, operator_command::What};
use skep_placement::ids::NodeId;
use skep_placement::pool_layout::Bottleneck;
use skep_ports::error_code::Failure;
use skep_ports::{ActionMode, PreparedAction};

use super::forecast::{Forecast, successor_share};
use super::{ActionRequest, conflict};
use crate::bottlenecks;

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
    /// of a rebalancing, and of an action that leaves too little room or protection.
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
        let changes = self.scheme_changes(&map, &after, &action.command).await?;
        let usage = self.actions.health.usage();
        let fullness: BTreeMap<_, _> = usage
            .iter()
            .filter_map(|(id, usage)| Some((*id, Fullness::reported(usage)?)))
            .collect();
        let forecast = Forecast::new(&map.view, &after, &changes, &fullness);
        let node_name =
            |id: NodeId| map.nodes.get(&id).map_or_else(|| id.to_string(), |it| it.name.clone());
        let names = |hardware: &[Bottleneck]| bottlenecks::names(hardware, node_name);
        if rule == IfShort::Refuse && forecast.is_worse() {
            return Err(conflict(forecast.refusal(names)));
        }
        let is_rebalance = matches!(operation(&action.command), Some(What::Rebalance(_)));
        if is_dry_run || is_rebalance || forecast.has_warning() {
            action.message = format!("{}; {}", action.message, forecast.description(names));
            if let Some(What::RemoveNode(removal)) = operation(&action.command)
                && removal.awaits_successor
            {
                action.message += &successor_share(&after, &changes);
            }
        }
        Ok(action)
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
            What::SetProfile(_) | What::Rebalance(_) => IfShort::Refuse,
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
