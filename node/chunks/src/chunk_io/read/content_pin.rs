//! Protects a content from garbage collection during a long read. The pin is a lease, so it
//! expires after the reader is gone.

use std::sync::Arc;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, GroupId};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::chunk_io::limits::{BACKGROUND_DEADLINE, PIN_LEASE_MAX, PIN_LEASE_MIN};
use crate::chunk_io::{ChunkIoContext, content_command};

/// Renews the pin on a content until dropped.
#[derive(Debug)]
pub(crate) struct ContentPin(JoinHandle<()>);

impl ContentPin {
    /// Starts the timer. The first pin is taken after a quarter of the grace period.
    pub(crate) fn begin(
        shared: &Arc<ChunkIoContext>,
        datasource: DatasourceId,
        content: u64,
    ) -> Self {
        let shared = Arc::clone(shared);
        Self(tokio::spawn(async move {
            let grace = shared.times.grace;
            let lease = grace.clamp(PIN_LEASE_MIN, PIN_LEASE_MAX);
            let lease_seconds = lease.as_secs();
            loop {
                // Renew often enough that one failed attempt does not let the pin expire.
                sleep(grace.min(lease) / 4).await;
                let command =
                    content_command(meta::content_command::What::PinContent(meta::PinContent {
                        content,
                        lease_seconds,
                    }));
                let deadline = Instant::now() + BACKGROUND_DEADLINE.min(grace / 2);
                if let Err(error) =
                    shared.metadata.propose(GroupId::from(datasource), command, deadline).await
                {
                    tracing::info!(
                        %datasource,
                        content,
                        %error,
                        "failed to pin a content that is being read"
                    );
                }
            }
        }))
    }
}

impl Drop for ContentPin {
    fn drop(&mut self) {
        self.0.abort();
    }
}
