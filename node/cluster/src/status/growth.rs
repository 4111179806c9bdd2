//! Measures how fast the stored data grows, for the forecast of the capacity.
//!
//! Each node keeps its own samples in a file, so an idle cluster writes nothing to a Raft log. A
//! lost or damaged file only restarts the measurement.

use std::path::PathBuf;
use std::time::Duration;

use skep_chunks::clock::System;
use skep_devices::durable_file;
use skep_metadata::wire::meta::v1::DeviceState;
use skep_placement::ids::DeviceId;
use skep_ports::growth::UsageHistory;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::StatusSource;

const FILE_NAME: &str = "usage-history.json";
const FILE_BYTES_MAX: u64 = 1 << 20;
const SAMPLE_INTERVAL: Duration = Duration::from_secs(3_600);

impl StatusSource {
    /// Takes samples until `stop` is cancelled.
    pub async fn measure_growth(self, data_dir: PathBuf, stop: CancellationToken) {
        let path = data_dir.join(FILE_NAME);
        let stored = spawn_blocking(move || {
            serde_json::from_slice(&durable_file::read(&path, FILE_BYTES_MAX).ok()??).ok()
        });
        let mut history: UsageHistory = stored.await.ok().flatten().unwrap_or_default();
        self.growth.send_replace(history.growth());
        while stop.run_until_cancelled(sleep(SAMPLE_INTERVAL)).await.is_some() {
            let Some(bytes) = self.stored_bytes() else { continue };
            history.record(System.now_micros() / 1_000_000, bytes);
            self.growth.send_replace(history.growth());
            let json = serde_json::to_vec(&history).expect("numbers are valid JSON");
            let path = data_dir.join(FILE_NAME);
            let written = spawn_blocking(move || durable_file::write(&path, &json, 0o600));
            if let Ok(Err(error)) = written.await {
                tracing::warn!(%error, "cannot store the history of the disk usage");
            }
        }
    }

    /// Returns the size of all shards, or `None` while a device does not report its share.
    fn stored_bytes(&self) -> Option<u64> {
        let (devices, usage) = (self.metadata.system_stale().devices().ok()?, self.health.usage());
        let bytes_of = |id| Some(usage.get(&id).filter(|_| self.health.answers(id))?.live_bytes);
        let present = devices.iter().filter(|device| device.state() != DeviceState::Lost);
        present.map(|device| bytes_of(DeviceId(device.id))).sum()
    }
}
