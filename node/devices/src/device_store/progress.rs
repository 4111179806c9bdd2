//! The progress of opening a device, which takes hours if a large disk has lost its index.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// An opening that has read no record for this long counts as hung.
const HUNG_AFTER: Duration = Duration::from_secs(60);

/// The handle through which an opening is watched and cancelled.
#[derive(Debug)]
pub struct OpenProgress(Mutex<ReplayState>);

#[derive(Debug)]
struct ReplayState {
    segments: u64,
    segments_done: u64,
    advanced_at: Instant,
    is_cancelled: bool,
}

impl Default for OpenProgress {
    fn default() -> Self {
        let advanced_at = Instant::now();
        Self(Mutex::new(ReplayState {
            segments: 0,
            segments_done: 0,
            advanced_at,
            is_cancelled: false,
        }))
    }
}

impl OpenProgress {
    fn state(&self) -> MutexGuard<'_, ReplayState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the share of the segments that are indexed, or `None` if the opening hangs.
    pub fn percent(&self, now: Instant) -> Option<u64> {
        let state = self.state();
        let percent = 100 * state.segments_done / state.segments.max(1);
        (now - state.advanced_at < HUNG_AFTER).then_some(percent)
    }

    /// Makes the opening fail at its next record. That leaves the device as a crash would.
    pub fn cancel(&self) {
        self.state().is_cancelled = true;
    }

    pub(super) fn begin(&self, segments: u64) {
        self.state().segments = segments;
    }

    pub(super) fn pass_segments(&self, count: usize) {
        self.state().segments_done += count as u64;
    }

    /// Notes that the disk has delivered a record. Fails if the opening is cancelled.
    pub(super) fn advance(&self) -> io::Result<()> {
        fail::fail_point!("device-slow-replay");
        let mut state = self.state();
        state.advanced_at = Instant::now();
        if state.is_cancelled { Err(io::Error::other("the opening was cancelled")) } else { Ok(()) }
    }
}
