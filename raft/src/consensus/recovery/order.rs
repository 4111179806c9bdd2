//! The recovery orders that RPC handlers send to the task that starts and stops replicas.

use skep_placement::ids::RaftId;
use tokio::sync::oneshot;

use super::adoption::AdoptedPlacement;
use crate::recovery::SurveyPosition;

/// An order to replace the local system replica.
#[derive(Debug)]
pub(crate) enum RecoveryOrder {
    /// Seed a new generation from the local replica, and answer with the new Raft id.
    Recover {
        from: RaftId,
        last: Option<SurveyPosition>,
        answer: oneshot::Sender<Result<RaftId, String>>,
    },
    /// Start empty as a member of a generation that was recovered elsewhere.
    Adopt(AdoptedPlacement),
}
