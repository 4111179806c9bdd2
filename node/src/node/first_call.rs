//! Waits until the cluster has called a new node, and says what to check if it does not.

use std::path::PathBuf;
use std::time::Duration;

use skep_placement::ids::NodeId;
use skep_raft::handle::Metadata;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const CHECK_INTERVAL: Duration = Duration::from_millis(50);
const FIRST_WARNING_AFTER: Duration = Duration::from_secs(10);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Returns true if a log without the system group may go on under the Raft id from the join.
///
/// A node that was stopped before its first call leaves such a log. It must still be there and
/// intact, which shows that the node has never voted. A device shows that the log was replaced,
/// because devices are made only after the first call.
pub(super) fn may_be_pending(own_devices: &[PathBuf]) -> bool {
    own_devices.is_empty()
}

fn has_own_record(metadata: &Metadata, node: NodeId) -> bool {
    matches!(metadata.system_stale().node(node), Ok(Some(_)))
}

/// Returns once this node has received its own record, which shows that its address works.
pub(super) async fn wait(metadata: &Metadata, node: NodeId) {
    while !has_own_record(metadata, node) {
        sleep(CHECK_INTERVAL).await;
    }
}

/// Warns until this node has received its own record. `address` is the one that it advertises.
pub(super) async fn warn(
    metadata: Metadata,
    node: NodeId,
    address: String,
    stop: CancellationToken,
) {
    let warning = async {
        sleep(FIRST_WARNING_AFTER).await;
        loop {
            tracing::warn!(
                "the cluster's metadata has not arrived at {address} yet. If the other nodes \
                 cannot call that address, open the firewall, or correct rpc.advertise and \
                 rpc.listen and restart this node. Otherwise run `skep status` on one of them"
            );
            sleep(WARNING_INTERVAL).await;
        }
    };
    tokio::select! {
        () = wait(&metadata, node) => {}
        () = stop.cancelled() => {}
        () = warning => {}
    }
}

#[cfg(test)]
mod tests {
    use super::may_be_pending;

    #[test]
    fn a_node_with_a_device_has_been_called() {
        assert!(may_be_pending(&[]) && !may_be_pending(&["d1".into()]));
    }
}
