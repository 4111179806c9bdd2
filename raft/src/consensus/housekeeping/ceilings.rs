//! Lets a leader warn of the limits that its group has nearly reached.

use std::sync::Arc;
use std::time::Duration;

use skep_metadata::ceilings;
use skep_metadata::state::GroupKind;

use crate::consensus::context::Context;
use crate::consensus::integrity::warnings::WarningTopic;
use crate::consensus::placement::membership;
use crate::consensus::replica::Replica;

/// The interval at which the limits are checked.
pub(super) const INTERVAL: Duration = Duration::from_secs(60);

/// Returns the least room in the data folder of any member that answers.
pub(super) fn least_room_bytes(context: &Context, replica: &Replica) -> u64 {
    let rooms = context.clocks.peer_rooms();
    let members = membership::leader_view(&replica.raft, replica.id.0).membership;
    let of_peers = members.nodes().filter_map(|(_, member)| rooms.get(&member.node()).copied());
    of_peers.fold(context.space.room_bytes(), u64::min)
}

/// Raises or clears the group's warning. That of a former leader expires.
pub(super) async fn check(context: &Context, replica: &Replica) {
    let state = Arc::clone(&replica.state);
    let kind = replica.kind;
    let room_bytes = least_room_bytes(context, replica);
    let count = move || ceilings::near(&*state.snapshot(), kind, room_bytes);
    let Ok(Ok(near)) = tokio::task::spawn_blocking(count).await else { return };
    let topic = WarningTopic::Ceilings(replica.group);
    if near.is_empty() {
        return context.warnings.clear(topic);
    }
    let subject = match kind {
        GroupKind::System => "the cluster".to_owned(),
        GroupKind::Datasource(id) => {
            let record = context.system_stale().datasource(id).ok().flatten();
            format!("datasource {}", record.map_or_else(|| id.to_string(), |record| record.name))
        }
    };
    let texts: Vec<String> = near.iter().map(|it| format!("{subject} has {it}")).collect();
    context.warnings.raise(topic, texts.join("; "), INTERVAL * 2);
}
