//! The limits of virus scanning.

use std::time::Duration;

/// The default size of a piece. Debian's `clamd` has the same limit.
pub(super) const BYTES_MAX_DEFAULT: u64 = 25 << 20;
/// The highest value of that setting. `clamd` cannot scan a larger file.
pub(super) const BYTES_MAX_HIGHEST: u64 = (2 << 30) - 1;
/// The number of bytes that two neighbouring pieces of a large content share.
pub(super) const PIECE_OVERLAP_BYTES: u64 = 1 << 20;
pub(super) const ADDRESS_BYTES_MAX: usize = 260;
/// The longest path that fits into the address of a Unix socket.
pub(super) const SOCKET_PATH_BYTES_MAX: usize = 107;
/// The maximum length of the scanner's answer. The name of a finding is part of it.
pub(super) const ANSWER_BYTES_MAX: usize = 250;

/// The time in which the scanner must accept a connection, or answer a question that needs no scan.
pub(super) const ANSWER_WAIT: Duration = Duration::from_secs(3);
/// The pause between such questions during a scan.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(2);
/// The time that `clamd` allows itself for a file by default, as its `MaxScanTime`.
pub(super) const CLAMD_SCAN_TIME: Duration = Duration::from_secs(120);
/// The pause between a node's tests of the scanner.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(3);
/// The time after which a node examines a scanner again that has neither failed nor restarted.
pub(super) const EXAMINATION_KEPT: Duration = Duration::from_secs(3_600);
/// The same time while the result keeps the node from scanning.
pub(super) const FAILED_EXAMINATION_KEPT: Duration = Duration::from_secs(10);
/// The precision with which the scanner's limits are measured.
pub(super) const MEASURED_BYTES_STEP: u64 = 1 << 10;
/// The time for which a node sends nothing to a silent scanner, unless a test succeeds.
pub(super) const SILENCE_KEPT: Duration = Duration::from_secs(10);
/// The time for which a reader waits for the scans of others, or for that of a large content.
pub(super) const TURN_WAIT: Duration = Duration::from_secs(20);
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The pause of the background scan once it has caught up.
pub(super) const WORKER_INTERVAL: Duration = Duration::from_secs(1);
/// The number of contents that a node scans at once in the background.
pub(super) const WORKER_SCANS_MAX: usize = 4;

/// Returns the time in which a content of this size must be sent, and for which its reader waits.
/// The scanner's answer may take `CLAMD_SCAN_TIME` longer.
pub(super) fn scan_time(size_bytes: u64) -> Duration {
    Duration::from_secs((30 + 4 * (size_bytes >> 20)).min(540))
}
