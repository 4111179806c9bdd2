//! Builds and steers `preload/preload.c`, which gives a cluster another clock, disk and network.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use tempfile::TempDir;

use crate::child;
use crate::delay::proxy::DelayProxy;
use crate::fault::Fault;
use crate::work_folder::cluster_folder;

const LIBRARY: &str = "skep-bench-preload.so";
/// A new pace begins this much later, so that no node has seen that moment at the old pace.
pub(crate) const PACE_NOTICE: Duration = Duration::from_millis(200);

// The offsets in `struct control`.
const NEWEST_PACE: u64 = 0;
const SYNC_DELAY: u64 = 8;
const SENDS: u64 = 16;
const PEER_SOCKETS: u64 = 24;
const PACES: u64 = 32;
const PACE_BYTES: u64 = 24;
const ROUTES: u64 = PACES + 256 * PACE_BYTES;
const CONTROL_BYTES: u64 = ROUTES + (2 << 16);

/// The library and its control file, for one cluster.
#[derive(Debug)]
pub(crate) struct Preload {
    library: String,
    control_path: String,
    control: File,
    pace: Mutex<ClockPace>,
    /// The round-trip time with which a peer's proxy starts. Without one, peers connect directly.
    round_trip: Option<Duration>,
    proxies: Mutex<Vec<DelayProxy>>,
    _folder: TempDir,
}

/// A `struct pace` and its place in the control file. Times are Unix times in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct ClockPace {
    place: u8,
    real_start: u64,
    slow_start: u64,
    slowdown: u64,
}

impl Preload {
    /// Compiles the library in a new folder under `below`.
    pub(crate) async fn build(
        below: &Path,
        round_trip: Option<Duration>,
    ) -> Result<Arc<Self>, Fault> {
        let folder = cluster_folder(below)?;
        let path = |name: &str| folder.path().join(name).display().to_string();
        let cannot = |error| Fault::io("write in", below.display(), error);
        let library = path(LIBRARY);
        let source = path("preload.c");
        fs::write(&source, include_str!("preload/preload.c")).map_err(cannot)?;
        let words = ["-std=c23", "-O2", "-shared", "-fPIC", "-o", &library, &source, "-ldl"];
        let built = child::output_of(Path::new("cc"), &words).await;
        built.map_err(|fault| fault.advise("This study needs a C23 compiler and glibc"))?;
        let control_path = path("control");
        let control = File::create_new(&control_path).map_err(cannot)?;
        control.set_len(CONTROL_BYTES).map_err(cannot)?;
        let real_time = ClockPace { place: 0, real_start: 0, slow_start: 0, slowdown: 1 };
        let preload = Self {
            library,
            control_path,
            control,
            pace: Mutex::new(real_time),
            round_trip,
            proxies: Mutex::default(),
            _folder: folder,
        };
        preload.announce(real_time)?;
        Ok(Arc::new(preload))
    }

    /// Returns the environment in which a program loads the library.
    pub(crate) fn environment(&self) -> Vec<(&str, &str)> {
        vec![("LD_PRELOAD", &self.library), ("SKEP_BENCH_CONTROL", &self.control_path)]
    }

    /// Fails unless the process has loaded the library, since the loader only warns.
    pub(crate) fn check_loaded(pid: u32) -> Result<(), Fault> {
        if fs::read_to_string(format!("/proc/{pid}/maps")).is_ok_and(|it| it.contains(LIBRARY)) {
            return Ok(());
        }
        Err(Fault::new(format!("process {pid} has not loaded {LIBRARY}")).advise(
            "Use a program that links glibc dynamically, and a --dir without spaces, colons and \
             `noexec`",
        ))
    }

    /// Declares a port at which a node will listen for its peers.
    pub(crate) fn add_peer(&self, port: u16) -> Result<(), Fault> {
        let mut route = port;
        if let Some(round_trip) = self.round_trip {
            let proxy = DelayProxy::start(SocketAddr::from(([127, 0, 0, 1], port)), round_trip);
            let proxy = proxy.map_err(|error| Fault::io("start", "a proxy", error))?;
            route = proxy.address.port();
            self.proxies.lock().unwrap_or_else(PoisonError::into_inner).push(proxy);
        }
        self.write(ROUTES + 2 * u64::from(port), &route.to_ne_bytes())
    }

    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        for proxy in self.proxies.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            proxy.set_round_trip(round_trip);
        }
    }

    pub(crate) fn set_sync_delay(&self, delay: Duration) -> Result<(), Fault> {
        self.write(SYNC_DELAY, &nanos(delay).to_ne_bytes())
    }

    /// Lets the clocks go on from where they are, `slowdown` times slower than the real one.
    pub(crate) fn set_slowdown(&self, slowdown: u32) -> Result<(), Fault> {
        let mut pace = self.pace.lock().unwrap_or_else(PoisonError::into_inner);
        let start = UNIX_EPOCH.elapsed().unwrap_or_default() + PACE_NOTICE;
        let real_start = nanos(start).max(pace.real_start);
        *pace = ClockPace {
            place: pace.place.wrapping_add(1),
            real_start,
            slow_start: pace.slow_start + (real_start - pace.real_start) / pace.slowdown,
            slowdown: slowdown.into(),
        };
        self.announce(*pace)
    }

    /// Returns the number of writes to peers' sockets so far, by all nodes.
    pub(crate) fn sends(&self) -> Result<u64, Fault> {
        self.read(SENDS)
    }

    /// Returns the number of open sockets between the nodes. Each connection has two.
    pub(crate) fn peer_sockets(&self) -> Result<u64, Fault> {
        self.read(PEER_SOCKETS)
    }

    fn read(&self, offset: u64) -> Result<u64, Fault> {
        let mut bytes = [0; 8];
        let read = self.control.read_exact_at(&mut bytes, offset);
        read.map_err(|error| Fault::io("read", &self.control_path, error))?;
        Ok(u64::from_ne_bytes(bytes))
    }

    /// Writes a pace and then the single byte that points to it, so that no node reads half of it.
    fn announce(&self, pace: ClockPace) -> Result<(), Fault> {
        let fields = [pace.real_start, pace.slow_start, pace.slowdown].map(u64::to_ne_bytes);
        self.write(PACES + PACE_BYTES * u64::from(pace.place), fields.as_flattened())?;
        self.write(NEWEST_PACE, &[pace.place])
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), Fault> {
        let written = self.control.write_all_at(bytes, offset);
        written.map_err(|error| Fault::io("write", &self.control_path, error))
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::{ClockPace, Preload};

    #[tokio::test]
    async fn a_program_follows_the_newest_pace_that_has_begun() {
        let folder = tempfile::tempdir().unwrap();
        let preload = Preload::build(folder.path(), None).await.unwrap();
        let still =
            ClockPace { place: 1, real_start: 1, slow_start: 7_000_000_000, slowdown: 1 << 60 };
        preload.announce(still).unwrap();
        let future = ClockPace { place: 2, real_start: 1 << 62, slow_start: 0, slowdown: 1 };
        preload.announce(future).unwrap();
        let date = Command::new("date").arg("+%s").envs(preload.environment()).output().unwrap();
        assert_eq!(date.stdout, b"7\n");
        assert!(Preload::check_loaded(std::process::id()).is_err());
    }
}
