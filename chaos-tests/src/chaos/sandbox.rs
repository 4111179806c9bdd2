//! Confines the runner to mount, network and process namespaces of its own.
//!
//! The kernel removes their processes, links, mounts and loop devices when the runner ends, however
//! it ends. The machine's own network and mounts are never changed.

pub(super) mod freezer;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};

use super::options::ChaosOptions;
use super::plan::{Fault, FaultLayer};
use super::{say, slow_syncs, text};
use crate::power;
use crate::processes::run_tool;

/// The environment variable that describes the sandbox to the process inside it.
const VARIABLE: &str = "SKEP_CHAOS_SANDBOX";
const NAMESPACES: [&str; 5] = ["--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
/// How long an interrupted runner may take to exit.
const EXIT_LIMIT: Duration = Duration::from_secs(30);

/// The runner's folder, and the tools and privileges that this machine offers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sandbox {
    pub(super) folder: PathBuf,
    pub(super) has_network: bool,
    pub(super) has_disks: bool,
    pub(super) faketime_library: Option<PathBuf>,
    pub(super) slow_sync_library: Option<PathBuf>,
    /// True if the nodes call each other by name.
    #[serde(default)]
    pub(super) has_names: bool,
    /// True if the nodes get small logs, and small and slow disks.
    #[serde(default)]
    pub(super) is_lived_in: bool,
    /// True if the nodes stand in zones, and have several small disks.
    pub(super) has_racks: bool,
    has_namespaces: bool,
    has_filters: bool,
    has_throttles: bool,
}

impl Sandbox {
    /// Runs this program again inside a new sandbox. Returns true if it has succeeded.
    ///
    /// # Errors
    /// Fails if the program cannot be started, or is interrupted.
    pub async fn start_runner() -> Result<bool, String> {
        let folder = tempfile::Builder::new().prefix("skep-chaos-").tempdir().map_err(text)?;
        let sandbox = Self::probe(folder.path());
        if !sandbox.has_network {
            say("this machine offers no network namespaces: the nodes run on loopback");
        }
        if !sandbox.has_disks {
            say("this machine offers no loop mounts: the nodes use plain folders");
        }
        let mut command = tokio::process::Command::from(sandbox.command()?);
        command.args(std::env::args_os().skip(1)).stdin(Stdio::piped()).process_group(0);
        command.env(VARIABLE, serde_json::to_string(&sandbox).map_err(text)?);
        let mut terminate = signal(SignalKind::terminate()).map_err(text)?;
        freezer::prepare(folder.path())?;
        let mut child = command.kill_on_drop(true).spawn().map_err(text)?;
        let guarded = child.id().filter(|_id| sandbox.has_disks);
        let guard = guarded.map(|id| freezer::start_guard(folder.path(), id)).transpose()?;
        let lifeline = child.stdin.take();
        let status = tokio::select! {
            status = child.wait() => Some(status),
            _signal = tokio::signal::ctrl_c() => None,
            _signal = terminate.recv() => None,
        };
        drop(lifeline);
        for mut process in std::iter::once(child).chain(guard) {
            let _killed_otherwise = tokio::time::timeout(EXIT_LIMIT, process.wait()).await;
        }
        let status = status.ok_or("interrupted; the unfinished series is not recorded")?;
        Ok(status.map_err(text)?.success())
    }

    /// Returns the sandbox that this process runs in, if any. From then on, the process exits when
    /// the one that started it is gone.
    pub fn entered() -> Option<Self> {
        let sandbox: Self = serde_json::from_str(&std::env::var(VARIABLE).ok()?).ok()?;
        std::thread::spawn(|| {
            let _closed = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            std::process::exit(1);
        });
        if sandbox.has_disks {
            freezer::attach_guard(&sandbox.folder);
        }
        if sandbox.has_namespaces {
            // libfaketime names its shared memory after the process id. Process ids repeat across
            // sandboxes, so each sandbox needs its own shared memory.
            let _stays_shared =
                run_tool(Command::new("mount").args(["-t", "tmpfs", "tmpfs", "/dev/shm"]));
        }
        Some(sandbox)
    }

    /// Returns this sandbox without the libraries and names that these options do not need.
    pub(super) fn for_series(&self, options: &ChaosOptions) -> Self {
        let faults = &options.faults;
        let has = |kind| faults.contains(&kind);
        let mut sandbox =
            Self { is_lived_in: options.lived_in, has_racks: options.racks, ..self.clone() };
        if !has(Fault::ClockJump) {
            sandbox.faketime_library = None;
        }
        if !options.lived_in && !has(Fault::SlowSync) && !has(Fault::SlowSnapshot) {
            sandbox.slow_sync_library = None;
        }
        sandbox.has_names &= has(Fault::SilentNameServer);
        sandbox
    }

    /// Names the tool or privilege that a fault needs and this machine lacks.
    pub(super) fn obstacle(&self, fault: Fault) -> Option<&'static str> {
        let (is_possible, means) = match fault {
            Fault::SlowLink | Fault::LongAbsence => {
                (self.has_throttles, "root, network namespaces and `tc`")
            }
            Fault::ClockJump => (self.faketime_library.is_some(), "libfaketime"),
            Fault::SlowSync | Fault::SlowSnapshot => {
                (self.slow_sync_library.is_some(), "a C compiler")
            }
            Fault::SilentNameServer if !self.has_names => {
                (false, "root, network namespaces and /etc/resolv.conf")
            }
            Fault::HungDisk
            | Fault::HungDevice
            | Fault::PowerCut
            | Fault::PowerCutAll
            | Fault::FullDisk
            | Fault::FsyncError => (self.has_disks, "root, loop devices, ext4 and python3"),
            _ if fault.layer() == FaultLayer::Network => {
                (self.has_filters, "root, network namespaces and `nft`")
            }
            _ => return None,
        };
        (!is_possible).then_some(means)
    }

    fn probe(folder: &Path) -> Self {
        let works = |script: &str| {
            run_tool(Command::new("unshare").args(NAMESPACES).args(["--net", "sh", "-c", script]))
                .is_ok()
        };
        let has_namespaces = works("true");
        let has_network = works("ip link add type bridge && ip link add type veth && nsenter -V");
        let filter = "nft 'table ip t { chain c { numgen random mod 2 < 1 counter drop; }; }'";
        let throttle = "tc qdisc add dev lo root tbf rate 1mbit burst 16kb latency 1s";
        let of_machine = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
        let libraries = [of_machine.as_str(), "/usr/lib64", "/usr/lib"]
            .map(|folder| Path::new(folder).join("faketime/libfaketimeMT.so.1"));
        Self {
            folder: folder.to_owned(),
            has_network,
            has_disks: has_namespaces && power::unsupported_reason().is_none(),
            faketime_library: libraries.into_iter().find(|library| library.exists()),
            slow_sync_library: slow_syncs::compile(folder).ok(),
            has_names: has_network && works("test -f /etc/resolv.conf -a -f /etc/nsswitch.conf"),
            is_lived_in: false,
            has_racks: false,
            has_namespaces,
            has_filters: has_network && works(filter),
            has_throttles: has_network && works(throttle),
        }
    }

    fn command(&self) -> Result<Command, String> {
        let program = std::env::current_exe().map_err(text)?;
        if !self.has_namespaces {
            return Ok(Command::new(program));
        }
        let mut command = Command::new("unshare");
        command.args(NAMESPACES).args(self.has_network.then_some("--net")).arg(program);
        Ok(command)
    }
}
