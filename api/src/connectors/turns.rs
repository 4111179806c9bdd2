//! Limits the requests that strangers can make a node send to a provider or a directory.
//!
//! Local passwords have other queues, so a server that hangs cannot keep an administrator out.

use std::net::IpAddr;
use std::sync::Arc;

use skep_admission::Limit;
use skep_admission::budget::subnet_of;
use skep_admission::fair_queue::{FairQueue, Turn};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::auth::password::too_many_checks;
use crate::auth::sign_in_queue;
use crate::error_code::Failure;
use crate::limits;

pub(super) struct ConnectorTurns {
    addresses: FairQueue<IpAddr>,
    running: Arc<Semaphore>,
}

impl Default for ConnectorTurns {
    fn default() -> Self {
        Self {
            addresses: FairQueue::per_holder(Limit::SignInQueue),
            running: Arc::new(Semaphore::new(limits::CONNECTOR_SIGN_INS)),
        }
    }
}

impl ConnectorTurns {
    /// Waits for the address's turn, which lasts until the result is dropped.
    pub(super) async fn wait(
        &self,
        remote: IpAddr,
    ) -> Result<(Turn, OwnedSemaphorePermit), Failure> {
        let both = async {
            let turn = sign_in_queue::turn(&self.addresses, subnet_of(remote)).await?;
            let permit = Arc::clone(&self.running).acquire_owned().await;
            Ok::<_, Failure>((turn, permit.expect("the semaphore is never closed")))
        };
        timeout(limits::SIGN_IN_WAIT, both).await.map_err(|_elapsed| too_many_checks())?
    }
}
