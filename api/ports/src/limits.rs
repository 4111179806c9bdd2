//! The bounds that the API and the storage share.

use std::time::Duration;

/// The time for which a transfer that is under way waits for unavailable metadata. Giving up would
/// waste all that it has transferred.
pub const TRANSFER_METADATA_WAIT: Duration = Duration::from_secs(30);
/// The pause before such a transfer repeats a failed read of the metadata.
pub const TRANSFER_RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The memory that all requests and sockets may hold together, beyond `memory.budget_mib`.
pub const HELD_BYTES: usize = 256 << 20;
/// The period over which the growth of the stored data is measured.
pub(crate) const GROWTH_DAYS: u64 = 30;
/// The length at which the error of an outside server is cut.
pub(crate) const OUTSIDE_ERROR_BYTES: usize = 1_000;
/// The time for which the status shows that such a server has failed during a sign-in.
pub(crate) const SIGN_IN_OUTAGE_SHOWN: Duration = Duration::from_secs(900);
/// The time between attempts to commit an upload while its account must pause.
pub(crate) const PAUSED_COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// The length at which the text of a protocol's last error is cut.
pub(crate) const PROTOCOL_ERROR_CHARACTERS: usize = 400;
