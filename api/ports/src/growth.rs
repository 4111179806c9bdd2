//! Derives the growth of the stored data from samples of its size. No I/O.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::limits;

const DAY_SECONDS: u64 = 86_400;

/// The recent growth of the data on all devices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct StorageGrowth {
    /// The average growth, with parity and old versions. It is 0 if the data has shrunk.
    pub bytes_per_day: u64,
    /// The number of whole days that were measured.
    pub days: u64,
}

/// The stored bytes by the time of their measurement, in seconds since the Unix epoch.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct UsageHistory(BTreeMap<u64, u64>);

impl UsageHistory {
    /// Adds a sample. Also drops old samples, and samples dated in the future because the clock was
    /// ahead.
    pub fn record(&mut self, now_seconds: u64, bytes: u64) {
        let kept = now_seconds.saturating_sub(limits::GROWTH_DAYS * DAY_SECONDS)..now_seconds;
        self.0.retain(|time, _| kept.contains(time));
        self.0.insert(now_seconds, bytes);
    }

    /// Returns the growth, or `None` if the samples span less than a day.
    #[must_use]
    pub fn growth(&self) -> Option<StorageGrowth> {
        let ((start, before), (end, after)) = (self.0.first_key_value()?, self.0.last_key_value()?);
        let seconds = Some(end - start).filter(|seconds| *seconds >= DAY_SECONDS)?;
        let grown = u128::from(after.saturating_sub(*before));
        let per_day = grown * u128::from(DAY_SECONDS) / u128::from(seconds);
        Some(StorageGrowth { bytes_per_day: per_day.try_into().ok()?, days: seconds / DAY_SECONDS })
    }
}
