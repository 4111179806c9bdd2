//! Runs a real `clamd`, from the Debian package `clamav-daemon`, with signatures of our own.

use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::sign_in::smtp::report_skipped;

/// A harmless text that the scanner takes for a virus, and its name for that.
pub(crate) const MARKER: &str = "skepmarkerforthescanner";
pub(crate) const FINDING: &str = "Skep.Test.Marker.UNOFFICIAL";
/// The scanner's `MaxFileSize` and `MaxScanSize`. Its `StreamMaxLength` is twice that.
pub(crate) const FILE_BYTES_MAX: usize = 256 << 10;
pub(crate) const ALERTS: &str = "AlertExceedsMax yes\nAlertEncrypted yes\n";

/// Returns settings like the manual's, for files up to this size.
pub(crate) fn sound_settings(bytes_max: usize) -> String {
    let stream = 2 * bytes_max;
    format!("{ALERTS}MaxFileSize {bytes_max}\nMaxScanSize {bytes_max}\nStreamMaxLength {stream}\n")
}

pub(crate) struct Clamd {
    pub(crate) address: String,
    /// The path of its Unix socket.
    pub(crate) socket: String,
    process: Child,
    _folder: TempDir,
}

impl Drop for Clamd {
    fn drop(&mut self) {
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

impl Clamd {
    /// Starts a scanner that finds this text. If the program is missing, reports the test as
    /// skipped and returns `None`.
    pub(crate) async fn finding(marker: &str) -> Option<Self> {
        Self::with_limit(marker, FILE_BYTES_MAX).await
    }

    /// Starts such a scanner with another `MaxFileSize`.
    pub(crate) async fn with_limit(marker: &str, file_bytes_max: usize) -> Option<Self> {
        Self::with_signatures(&[("Skep.Test.Marker".into(), marker.into())], file_bytes_max).await
    }

    /// Starts a scanner that knows these names of findings, each with its text.
    pub(crate) async fn with_signatures(
        signatures: &[(String, String)],
        file_bytes_max: usize,
    ) -> Option<Self> {
        Self::start(signatures, &sound_settings(file_bytes_max), "").await
    }

    /// Starts a scanner that finds `MARKER`, with only these alerts and limits.
    pub(crate) async fn with_settings(lines: &str) -> Option<Self> {
        Self::start(&[("Skep.Test.Marker".into(), MARKER.into())], lines, "").await
    }

    /// Starts a scanner that has no room for a temporary file of half of `FILE_BYTES_MAX`.
    pub(crate) async fn cramped(marker: &str) -> Option<Self> {
        let signatures = [("Skep.Test.Marker".into(), marker.into())];
        Self::start(&signatures, &sound_settings(FILE_BYTES_MAX), "trap '' XFSZ; ulimit -f 64;")
            .await
    }

    /// `prelude` is run by the shell that then becomes the scanner.
    async fn start(signatures: &[(String, String)], lines: &str, prelude: &str) -> Option<Self> {
        let path = std::env::var("SKEP_TOOLS_PATH").unwrap_or_default() + ":/usr/sbin";
        let program = || {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", &format!("{prelude} exec clamd \"$@\""), "sh"]);
            command.env("PATH", &path).stdout(Stdio::null()).stderr(Stdio::null());
            command
        };
        if !program().arg("--help").status().is_ok_and(|status| status.success()) {
            report_skipped("scanning: clamd is not installed");
            return None;
        }
        // Another test may take the free port first, so this tries several.
        for _port in 0..5 {
            let folder = TempDir::new().expect("a folder");
            let free = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
            let free = free.expect("a port");
            let signature = String::from_iter(signatures.iter().map(|(name, text)| {
                let hex = hex_simd::encode_to_string(text, hex_simd::AsciiCase::Lower);
                format!("{name}:0:*:{hex}\n")
            }));
            std::fs::write(folder.path().join("own.ndb"), signature).expect("it is written");
            let file = folder.path().join("clamd.conf");
            let socket = folder.path().join("clamd.ctl").display().to_string();
            let settings = format!(
                "Foreground yes\nDatabaseDirectory {}\nTCPAddr 127.0.0.1\nTCPSocket {}\n\
                 LocalSocket {socket}\n{lines}",
                folder.path().display(),
                free.port(),
            );
            std::fs::write(&file, settings).expect("it is written");
            let process = program().arg("-c").arg(file).spawn().expect("clamd starts");
            let mut clamd = Self { address: free.to_string(), socket, process, _folder: folder };
            if clamd.answers().await {
                return Some(clamd);
            }
        }
        panic!("clamd does not answer");
    }

    async fn answers(&mut self) -> bool {
        for _attempt in 0..3_000 {
            if self.process.try_wait().expect("the process is known").is_some() {
                break;
            }
            if let Ok(mut socket) = TcpStream::connect(&self.address).await {
                let asked = socket.write_all(b"zPING\0").await;
                return asked.is_ok() && socket.read_u8().await.is_ok_and(|first| first == b'P');
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        false
    }
}
