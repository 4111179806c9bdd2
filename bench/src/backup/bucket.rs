//! One MinIO server on loopback, behind a proxy that delays its traffic.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::child;
use crate::cluster::{PASSWORD, free_ports};
use crate::delay::proxy::DelayProxy;
use crate::fault::Fault;
use crate::work_folder::cluster_folder;

const START_MAX: Duration = Duration::from_secs(60);

/// A running server. Dropping it kills it.
pub(super) struct DelayedBucket {
    /// The argument that gives a command the credentials.
    pub(super) flag: String,
    proxy: DelayProxy,
    server: Child,
    _folder: TempDir,
}

impl DelayedBucket {
    pub(super) const URL: &str = "s3://backups";

    pub(super) async fn start(minio: &Path, below: &Path) -> Result<Self, Fault> {
        let cannot = |error: std::io::Error| Fault::io("start", minio.display(), error);
        let folder = cluster_folder(below)?;
        let top = folder.path().display().to_string();
        let address = SocketAddr::from(([127, 0, 0, 1], free_ports(1)?));
        let proxy = DelayProxy::start(address, Duration::ZERO).map_err(cannot)?;
        let keys = format!(
            "AWS_ENDPOINT_URL=http://{}\nAWS_ACCESS_KEY_ID=bench\nAWS_SECRET_ACCESS_KEY={PASSWORD}",
            proxy.address
        );
        fs::write(format!("{top}/keys"), keys).map_err(cannot)?;
        fs::create_dir_all(format!("{top}/data/backups")).map_err(cannot)?;
        let environment = [
            ("MINIO_ROOT_USER", "bench"),
            ("MINIO_ROOT_PASSWORD", PASSWORD),
            ("MINIO_UPDATE", "off"),
            ("MINIO_BROWSER", "off"),
            ("MINIO_CI_CD", "1"),
            ("HOME", top.as_str()),
        ];
        let words = ["server".to_owned(), format!("--address={address}"), format!("{top}/data")];
        let server = child::start_with(minio, &words, &environment, &folder.path().join("log"))?;
        let bucket =
            Self { flag: format!("--credentials={top}/keys"), proxy, server, _folder: folder };
        let begun = Instant::now();
        while let Err(error) = TcpStream::connect(address) {
            if begun.elapsed() > START_MAX {
                return Err(cannot(error));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(bucket)
    }

    /// Sets the delay of the next round, which must not pay for the writes of the last.
    pub(super) fn prepare(&self, round_trip: Duration) {
        self.proxy.set_round_trip(round_trip);
        rustix::fs::sync();
    }
}

impl Drop for DelayedBucket {
    fn drop(&mut self) {
        let _already_gone = self.server.kill().and_then(|()| self.server.wait());
    }
}
