//! Checks the counters and indexes of a live replica against a recount of its rows.

use std::sync::Arc;

use skep_metadata::invariants::{
    people_violations, rights_violations, share_violations, violations,
};
use skep_metadata::store::{ReadState, StateError};
use skep_placement::ids::GroupId;

use super::Replica;

/// Describes every violated invariant. A state that cannot be read counts as one.
pub(crate) async fn recount(replica: Arc<Replica>) -> Vec<String> {
    let found = tokio::task::spawn_blocking(move || {
        let state = replica.state.store().snapshot();
        violations_of(replica.group, state.as_ref()).unwrap_or_else(|error| vec![error.to_string()])
    });
    found.await.unwrap_or_else(|panicked| vec![panicked.to_string()])
}

fn violations_of(group: GroupId, state: &dyn ReadState) -> Result<Vec<String>, StateError> {
    if group != GroupId::SYSTEM {
        return violations(state);
    }
    Ok([people_violations(state)?, rights_violations(state)?, share_violations(state)?].concat())
}
