//! Requests a scrub when a device of this node has lost records. The index check finds the absent
//! shards sooner, but the same fault may have damaged others, which only reading them shows.
//!
//! Invariant: a device keeps the marker file that records the loss until the system group has
//! recorded the request. Each datasource then treats the loss as unchecked until a scrub pass that
//! began after the loss has read every shard.

use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::GroupId;
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep};

use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::chunk_rpc::server::LocalDevices;

/// The interval at which the worker looks for devices that were opened with a loss.
const INTERVAL: Duration = Duration::from_secs(1);

/// Reports losses until the future is dropped.
pub async fn run(metadata: Metadata, local: LocalDevices) {
    loop {
        let damaged = local.iter().find(|(_, store)| store.has_unreported_loss());
        if let Some((device, store)) = damaged {
            let request = meta::RequestScrub { after_loss: true };
            let what = Some(meta::operator_command::What::Scrub(request).into());
            let what = Some(meta::command::What::Cluster(meta::ClusterCommand { what }));
            let command = meta::Command { what, ..meta::Command::default() };
            let deadline = Instant::now() + BACKGROUND_DEADLINE;
            match metadata.propose(GroupId::SYSTEM, command, deadline).await {
                Ok(_done) => {
                    tracing::warn!(%device, "the device has lost records; a scrub looks for them");
                    store.note_loss_reported().await;
                }
                Err(error) => metadata.worker(WorkerName::Damage).failed(error),
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Returns true if a device reported lost records at `loss_at`, and the datasource's scrub has not
/// read all its shards since.
pub fn is_unchecked(loss_at: u64, datasource: &meta::ScrubRecord) -> bool {
    datasource.pass.unwrap_or_default().completed_request < loss_at
}
