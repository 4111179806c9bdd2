//! Limits the requests that strangers can make a node send to a provider or a directory.
//!
//! Each connector has its own queues, as have local passwords. So a server that hangs keeps only
//! its own people out.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use skep_admission::Limit;
use skep_admission::budget::subnet_of;
use skep_admission::fair_queue::{FairQueue, Turn};
use skep_ports::error_code::Failure;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::auth::password::too_many_checks;
use crate::auth::sign_in_queue;
use crate::limits;

#[derive(Default)]
pub(super) struct ConnectorTurns {
    by_name: Mutex<BTreeMap<String, Arc<ConnectorQueues>>>,
}

struct ConnectorQueues {
    addresses: FairQueue<IpAddr>,
    running: Arc<Semaphore>,
}

impl Default for ConnectorQueues {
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
        connector: &str,
        remote: IpAddr,
    ) -> Result<(Turn, OwnedSemaphorePermit), Failure> {
        let queues = {
            let mut by_name = self.by_name.lock().expect("no holder of this lock panics");
            Arc::clone(by_name.entry(connector.to_owned()).or_default())
        };
        let both = async {
            let turn = sign_in_queue::turn(&queues.addresses, subnet_of(remote)).await?;
            let permit = Arc::clone(&queues.running).acquire_owned().await;
            Ok::<_, Failure>((turn, permit.expect("the semaphore is never closed")))
        };
        timeout(limits::SIGN_IN_WAIT, both).await.map_err(|_elapsed| too_many_checks())?
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_busy_connector_does_not_delay_another() {
        let turns = ConnectorTurns::default();
        let office = IpAddr::from([192, 0, 2, 1]);
        let _held = turns.wait("hung", office).await.unwrap();
        assert!(turns.wait("hung", office).now_or_never().is_none());
        assert!(matches!(turns.wait("healthy", office).now_or_never(), Some(Ok(_))));
    }
}
