//! Carries out lifecycle rules on demand.

use skep_metadata::state::GroupKind;

use super::Metadata;
use crate::consensus::Expiring;

impl Metadata {
    /// Carries out the lifecycle rules of the groups that this node leads, without waiting for the
    /// daily pass. Returns false if something held it back, such as a pause or a freeze.
    pub async fn expire_objects(&self) -> bool {
        let mut is_complete = true;
        for replica in self.context.replicas() {
            let GroupKind::Datasource(datasource) = replica.kind else { continue };
            let mut expiring = Expiring::default();
            if replica.leads() {
                expiring.plan(&self.context, &replica).await;
            }
            while expiring.has_work() {
                if Box::pin(expiring.run(&self.context, &replica, datasource)).await.is_none() {
                    is_complete = false;
                    break;
                }
            }
        }
        is_complete
    }
}
