//! The machine of one node: its process, its disks, its network and its clock.
//!
//! The configuration and the log are on none of the disks, so that they survive every fault.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;

use crate::chaos::delay_proxy::{DelayProxy, Route};
use crate::chaos::name_servers::DOMAIN;
use crate::chaos::network::{Bridge, NodeNetwork};
use crate::chaos::racks::{self, RackMachine};
use crate::chaos::sandbox::Sandbox;
use crate::chaos::sandbox::freezer::FrozenDisk;
use crate::chaos::{WAIT_LIMIT, eventually, lived_in, require, slow_syncs, text};
use crate::client::Client;
use crate::cluster::PASSWORD;
use crate::power::Disk;
use crate::processes::{free_ports, signal, skep_binary};

/// The folder of the first device.
pub(super) const DEVICE: &str = "storage/device";
const DISK_MIB: u64 = 2_048;
const LOG_MIB: u64 = 16;
const LOG_SEGMENT_MIB: u64 = 4;
/// More entries than a log keeps: `snapshot_commands`, and half as many behind the snapshot.
pub(crate) const LOG_ENTRIES_MAX: u64 = 1_700;
/// Short times, so that snapshots and collection happen in every run. The log's sizes follow.
const SETTINGS: &str = "\
[collection]
grace_seconds = 2
orphan_seconds = 10
[memory]
budget_mib = 96
block_cache_mib = 32
write_buffer_mib = 32
[log]
level = 'info,skep_api::server=warn'
[limits]
device_reserve_mib = 512
[raft]
prune_seconds = 1
snapshot_commands = 1000
";

/// A node's machine. Dropping it kills the node.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) zone: &'static str,
    pub(crate) client: Client,
    pub(crate) rpc_port: u16,
    /// The disks of the metadata and of each device, or none if the node uses plain folders.
    pub(crate) disks: Vec<Disk>,
    pub(crate) frozen_disk: Option<FrozenDisk>,
    /// The working directory of the node and of its commands.
    pub(crate) folder: PathBuf,
    _proxy: Option<DelayProxy>,
    network: Option<NodeNetwork>,
    faketime_library: Option<PathBuf>,
    slow_sync_library: Option<PathBuf>,
    is_lived_in: bool,
    process: Option<Child>,
}

impl Host {
    pub(super) fn create(
        sandbox: &Sandbox,
        bridge: Option<&Bridge>,
        number: usize,
        delay: Option<Duration>,
        rack: Option<RackMachine>,
    ) -> Result<Self, String> {
        let name = format!("n{number}");
        let folder = sandbox.folder.join(&name);
        fs::create_dir_all(&folder).map_err(text)?;
        let is_lived_in = sandbox.is_lived_in;
        let device_mib = if is_lived_in { lived_in::DEVICE_MIB } else { DISK_MIB };
        let log_mib = if is_lived_in { lived_in::LOG_MIB } else { LOG_MIB };
        let segment_mib = if is_lived_in { lived_in::LOG_SEGMENT_MIB } else { LOG_SEGMENT_MIB };
        let zone = rack.map_or("default", |rack| rack.zone);
        let devices_mib = rack.map_or_else(|| vec![device_mib], |rack| rack.disks_mib.to_vec());
        let disks =
            if sandbox.has_disks { create_disks(&folder, &devices_mib)? } else { Vec::new() };
        let devices = match rack {
            Some(_) => disks[1..].iter().map(weighted_device).collect::<Result<_, _>>()?,
            None => format!("[[device]]\npath = \"{DEVICE}\"\n"),
        };
        let network = bridge.map(|bridge| bridge.connect(&folder, number)).transpose()?;
        let (address, port) = match &network {
            Some(network) => (network.address.as_str(), 7_000),
            None => ("127.0.0.1", free_ports(3)),
        };
        let rpc_port = port + 1;
        let listen_port = rpc_port + u16::from(delay.is_some());
        let start_proxy = |round_trip| {
            let at = |port: u16| format!("{address}:{port}").parse::<SocketAddr>().map_err(text);
            let route = Route { listen: at(rpc_port)?, target: at(listen_port)?, round_trip };
            DelayProxy::start(launcher(network.as_ref()), route)
        };
        let proxy = delay.map(start_proxy).transpose()?;
        let advertise = if sandbox.has_names {
            format!("{name}.{DOMAIN}:{rpc_port}")
        } else {
            format!("{address}:{rpc_port}")
        };
        let config = format!(
            "[node]\nname = \"{name}\"\nzone = \"{zone}\"\ndata_dir = \"system/node\"\n\
             master_key_file = \"master.key\"\n{devices}\
             [api]\nlisten = \"{address}:{port}\"\ninsecure_http = true\n\
             [rpc]\nlisten = \"{address}:{listen_port}\"\nadvertise = \"{advertise}\"\n\
             {SETTINGS}segment_mib = {segment_mib}\nlog_mib_max = {log_mib}\n"
        );
        fs::write(folder.join("skep.toml"), config).map_err(text)?;
        let client = Client::new(&format!("http://{address}:{port}"), "admin", PASSWORD);
        let faketime_library = sandbox.faketime_library.clone();
        let host = Self {
            name,
            zone,
            client,
            rpc_port,
            disks,
            frozen_disk: None,
            folder,
            _proxy: proxy,
            network,
            faketime_library,
            slow_sync_library: sandbox.slow_sync_library.clone(),
            is_lived_in,
            process: None,
        };
        host.set_clock_offset(0)?;
        Ok(host)
    }

    /// Starts the node unless it is running. It does not wait until the node is ready.
    pub(crate) fn start(&mut self) -> Result<(), String> {
        if self.is_running() {
            return Ok(());
        }
        let log = fs::File::options().append(true).create(true).open(self.folder.join("log.txt"));
        let log = log.map_err(text)?;
        let mut command = self.command(&format!("node --end-with {}", std::process::id()));
        let libraries = self.faketime_library.iter().chain(&self.slow_sync_library);
        command.env("LD_PRELOAD", std::env::join_paths(libraries).map_err(text)?);
        if self.is_lived_in {
            command.env(slow_syncs::EVERY_SYNC, lived_in::SYNC_MILLISECONDS.to_string());
        }
        if self.faketime_library.is_some() {
            command.env("FAKETIME_TIMESTAMP_FILE", self.folder.join("clock"));
            command.env("FAKETIME_CACHE_DURATION", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
            command.env("FAKETIME_FORCE_MONOTONIC_FIX", "0");
        }
        command.stdout(log.try_clone().map_err(text)?).stderr(log);
        self.process = Some(command.spawn().map_err(text)?);
        Ok(())
    }

    /// Waits until the node is ready. Fails at once if it has exited.
    pub(crate) async fn wait_until_ready(&mut self) -> Result<(), String> {
        eventually(&format!("{} to be ready", self.name), async || {
            if !self.is_running() {
                return Ok(());
            }
            let (status, reasons) = self.client.open("/readyz").await?;
            require(status.is_success(), reasons)
        })
        .await?;
        if !self.is_running() {
            let log = self.log();
            return Err(format!("{} exited: {}", self.name, log.lines().last().unwrap_or("")));
        }
        Ok(())
    }

    pub(crate) fn process_id(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    pub(crate) fn signal(&mut self, sent: Signal) {
        if self.is_running()
            && let Some(child) = &self.process
        {
            signal(child.id().cast_signed(), sent);
        }
    }

    pub(crate) fn kill(&mut self) {
        // A process cannot end while it waits for a frozen disk.
        self.frozen_disk = None;
        if let Some(mut child) = self.process.take() {
            let _already_dead = child.kill();
            let _status = child.wait();
        }
    }

    /// Kills the node, remounts its disks and starts it.
    pub(crate) async fn reboot(&mut self) -> Result<(), String> {
        self.kill();
        for disk in &mut self.disks {
            disk.remount().await?;
        }
        self.start()
    }

    /// Turns the machine of a dead node into a new one with the same name and address.
    pub(crate) fn erase(&self) -> Result<(), String> {
        fs::remove_dir_all(self.folder.join("system/node")).map_err(text)?;
        fs::remove_dir_all(self.device_folder()).map_err(text)?;
        fs::remove_file(self.folder.join("master.key")).map_err(text)
    }

    pub(crate) fn set_clock_offset(&self, seconds: i64) -> Result<(), String> {
        let next = self.write("clock.next", &format!("{seconds:+}\n"))?;
        fs::rename(next, self.folder.join("clock")).map_err(text)
    }

    /// Writes a file into the folder in which this host's commands run.
    pub(super) fn write(&self, name: &str, content: &str) -> Result<PathBuf, String> {
        let path = self.folder.join(name);
        fs::write(&path, content).map(|()| path).map_err(text)
    }

    /// Runs a `skep` command on this host and returns its output.
    pub(crate) async fn skep(&self, line: &str) -> Result<String, String> {
        let mut command = tokio::process::Command::from(self.command(line));
        let output = tokio::time::timeout(WAIT_LIMIT, command.kill_on_drop(true).output()).await;
        let output = output.map_err(|_elapsed| format!("`skep {line}` hangs"))?.map_err(text)?;
        let [out, err] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        require(output.status.success(), format!("`skep {line}` on {}: {out}{err}", self.name))?;
        Ok(out.into_owned())
    }

    pub(crate) async fn status(&self) -> Result<serde_json::Value, String> {
        serde_json::from_str(&self.skep("status --json").await?).map_err(text)
    }

    pub(crate) fn network(&self) -> Result<&NodeNetwork, String> {
        self.network.as_ref().ok_or_else(|| "the node has no network of its own".to_owned())
    }

    pub(crate) fn log(&self) -> String {
        let bytes = fs::read(self.folder.join("log.txt")).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    pub(crate) fn metadata_folder(&self) -> PathBuf {
        self.folder.join("system/node/metadata")
    }

    pub(crate) fn device_folder(&self) -> PathBuf {
        self.folder.join(DEVICE)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = launcher(self.network.as_ref());
        command.arg(std::path::absolute(skep_binary()).expect("the binary has a path"));
        command.args(line.split(' ')).arg("--config").arg(self.folder.join("skep.toml"));
        command.current_dir(&self.folder).stdin(Stdio::null());
        command
    }
}

/// Creates the disk of the metadata, and one for each device.
fn create_disks(folder: &Path, devices_mib: &[u64]) -> Result<Vec<Disk>, String> {
    let mut disks = vec![Disk::create(folder, "system", DISK_MIB)?];
    for (number, size) in (1..).zip(devices_mib) {
        let name = if number == 1 { "storage".to_owned() } else { format!("storage{number}") };
        disks.push(Disk::create(folder, &name, *size)?);
    }
    Ok(disks)
}

/// Returns the section of the configuration for the device on a disk.
fn weighted_device(disk: &Disk) -> Result<String, String> {
    let path = disk.folder().join("device");
    Ok(format!("[[device]]\npath = \"{}\"\nweight = {}\n", path.display(), racks::weight(disk)?))
}

/// Returns a command that runs its arguments in a host's network.
fn launcher(network: Option<&NodeNetwork>) -> Command {
    network.map_or_else(|| Command::new("env"), NodeNetwork::enter)
}

impl Drop for Host {
    fn drop(&mut self) {
        self.kill();
    }
}
