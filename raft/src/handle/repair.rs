//! Checks replicas, and recovers a group that has lost its quorum.

use skep_placement::ids::GroupId;

use super::Metadata;
use crate::consensus::replica::recount;
use crate::recovery::{Choice, RecoverError, Recovered, Survey};

impl Metadata {
    /// Collects the state of a group's replicas from every node. Needs no quorum in any group.
    pub async fn survey(&self, group: GroupId) -> Survey {
        self.context.survey_group(group).await
    }

    /// Recovers a group that has lost its quorum from the replica that a survey chose. Entries that
    /// only other replicas had are lost.
    ///
    /// # Errors
    /// See [`RecoverError`]. After `Refused` or `Changed`, nothing was modified. After `Failed`,
    /// repeating the call resumes the recovery.
    pub async fn recover(&self, group: GroupId, choice: Choice) -> Result<Recovered, RecoverError> {
        self.context.recover_group(group, choice).await
    }

    /// Recounts the references and indexes of each local replica, and returns the violated
    /// invariants by group. It holds a group's whole tree in memory.
    pub async fn recount(&self) -> Vec<(GroupId, Vec<String>)> {
        let mut found = Vec::new();
        for replica in self.context.replicas() {
            found.push((replica.group, recount::recount(replica).await));
        }
        found
    }
}
