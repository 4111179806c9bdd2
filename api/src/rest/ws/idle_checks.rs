//! Makes the periodic checks of idle sockets fall on the same instants.
//!
//! Each check of rights needs a read id of the system group, and concurrent reads share one. The
//! number of rounds that the group's leader confirms therefore does not grow with the sockets.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::Instant;

/// Lengthens a wait so that it ends on a whole second, counted from an instant that all share.
pub(super) fn aligned(wait: Duration) -> Duration {
    static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);
    let now = EPOCH.elapsed();
    Duration::from_secs((now + wait).as_secs() + 1) - now
}
