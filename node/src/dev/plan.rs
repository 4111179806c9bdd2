//! The layout of a `skep dev` cluster. It is created once and stored in `dev.json`, so that every
//! start runs the same cluster.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_devices::durable_file;
use skep_devices::durable_file::{MODE_PLAIN, MODE_SECRET};

use super::{DevError, DevOptions};

const PLAN_FILE: &str = "dev.json";
const FORMAT: u32 = 1;
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The distance from a node's API port to its RPC port.
const RPC_OFFSET: u16 = 100;
/// The nodes share one machine and often one disk, so memory and disk reserves are laptop-sized.
const BUDGET_MIB: u32 = 96;
const BLOCK_CACHE_MIB: u32 = 32;
const WRITE_BUFFER_MIB: u32 = 32;
const DEVICE_RESERVE_MIB: u32 = 512;
/// The minimum age of orphaned data before it is deleted. Writers need this time to commit.
const ORPHAN_SECONDS_MIN: u64 = 30;

/// The contents of `dev.json`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DevPlan {
    format: u32,
    /// The password of the user admin.
    pub(super) admin_password: String,
    /// The profile: `auto` or `K+M`.
    pub(super) profile: String,
    /// The nodes, in port order.
    pub(super) nodes: Vec<NodePlan>,
}

/// The ports and paths of one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NodePlan {
    pub(super) name: String,
    pub(super) zone: String,
    pub(super) api_port: u16,
    pub(super) rpc_port: u16,
    pub(super) config_file: PathBuf,
    pub(super) data_folder: PathBuf,
    pub(super) master_key_file: PathBuf,
    pub(super) log_file: PathBuf,
    pub(super) devices: Vec<PathBuf>,
    #[serde(default)]
    pub(super) collect_after_seconds: Option<u64>,
    #[serde(default)]
    pub(super) rebuild_after_seconds: Option<u64>,
}

impl NodePlan {
    pub(super) fn api_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.api_port)
    }

    /// Returns the node's configuration file. It is written only once, so the user can edit it.
    fn config(&self) -> String {
        let quoted = |path: &Path| toml::Value::from(path.display().to_string()).to_string();
        let mut text = format!(
            "# Written once by `skep dev`.\n\
             [node]\n\
             name = \"{}\"\n\
             zone = \"{}\"\n\
             data_dir = {}\n\
             master_key_file = {}\n\n",
            self.name,
            self.zone,
            quoted(&self.data_folder),
            quoted(&self.master_key_file),
        );
        text += &format!(
            "[api]\nlisten = \"127.0.0.1:{}\"\nmetrics_public = true\n\n\
             [rpc]\nlisten = \"127.0.0.1:{}\"\n\n",
            self.api_port, self.rpc_port
        );
        for device in &self.devices {
            text += &format!("[[device]]\npath = {}\n\n", quoted(device));
        }
        text += &format!(
            "[memory]\n\
             budget_mib = {BUDGET_MIB}\n\
             block_cache_mib = {BLOCK_CACHE_MIB}\n\
             write_buffer_mib = {WRITE_BUFFER_MIB}\n\n"
        );
        if let Some(grace) = self.rebuild_after_seconds {
            text += &format!("[healing]\ngrace_seconds = {grace}\n\n");
        }
        if let Some(grace) = self.collect_after_seconds {
            text += &format!(
                "[collection]\ngrace_seconds = {grace}\norphan_seconds = {}\n\n",
                grace.max(ORPHAN_SECONDS_MIN)
            );
        }
        text += &format!("[limits]\ndevice_reserve_mib = {DEVICE_RESERVE_MIB}\n");
        text
    }
}

impl DevPlan {
    /// Loads the folder's plan, or creates one from the options and stores it durably.
    pub(super) fn of(dir: &Path, options: &DevOptions) -> Result<Self, DevError> {
        let file = dir.join(PLAN_FILE);
        let plan = match durable_file::read(&file, FILE_BYTES_MAX)? {
            Some(text) => {
                let plan: DevPlan = serde_json::from_slice(&text).map_err(|error| {
                    DevError::Refused(format!(
                        "{} cannot be read: {error}; choose another folder",
                        file.display()
                    ))
                })?;
                plan.check_against(dir, options)?;
                plan
            }
            None => {
                let plan = Self::generate(dir, options)?;
                let text = serde_json::to_vec_pretty(&plan)
                    .map_err(|error| DevError::Refused(error.to_string()))?;
                durable_file::write(&file, &text, MODE_SECRET)?;
                plan
            }
        };
        for node in plan.nodes.iter().filter(|node| !node.config_file.exists()) {
            if let Some(folder) = node.config_file.parent() {
                durable_file::create_folder(folder)?;
            }
            durable_file::write(&node.config_file, node.config().as_bytes(), MODE_PLAIN)?;
        }
        Ok(plan)
    }

    fn generate(dir: &Path, options: &DevOptions) -> Result<Self, DevError> {
        let password = options.admin_password.clone().unwrap_or_else(crate::password::generate);
        let mut nodes: Vec<NodePlan> = Vec::new();
        for place in 0..options.nodes {
            let name = format!("n{}", place + 1);
            let folder = dir.join(&name);
            let too_high = || {
                DevError::Refused(format!(
                    "port {} leaves no room for {} nodes",
                    options.port, options.nodes
                ))
            };
            let api_port = options.port.checked_add(place).ok_or_else(too_high)?;
            let rpc_port = match api_port.checked_add(RPC_OFFSET).filter(|port| is_free(*port)) {
                Some(port) => port,
                None => free_port(&nodes)?,
            };
            nodes.push(NodePlan {
                zone: format!("z{}", place % options.zones + 1),
                api_port,
                rpc_port,
                config_file: folder.join("skep.toml"),
                data_folder: folder.join("node"),
                master_key_file: folder.join("master.key"),
                log_file: folder.join("log.txt"),
                devices: (1..=options.devices_per_node)
                    .map(|device| folder.join(format!("d{device}")))
                    .collect(),
                collect_after_seconds: options.collect_after_seconds,
                rebuild_after_seconds: options.rebuild_after_seconds,
                name,
            });
        }
        Ok(Self {
            format: FORMAT,
            admin_password: password.to_string(),
            profile: options.profile.clone(),
            nodes,
        })
    }

    /// Checks that the options match the existing cluster.
    fn check_against(&self, dir: &Path, options: &DevOptions) -> Result<(), DevError> {
        let dir = dir.display();
        let refused = |what: String| {
            Err(DevError::Refused(format!(
                "{dir} holds a cluster {what}, or choose another folder"
            )))
        };
        if self.format != FORMAT {
            return refused(format!(
                "of format {}: use the version of skep that created it",
                self.format
            ));
        }
        let port = self.nodes.first().map_or(0, |node| node.api_port);
        if port != options.port {
            return refused(format!("at port {port}: use --port {port}"));
        }
        if self.nodes.len() != usize::from(options.nodes) {
            return refused(format!(
                "of {} nodes: use --nodes {}",
                self.nodes.len(),
                self.nodes.len()
            ));
        }
        if options
            .admin_password
            .as_ref()
            .is_some_and(|password| password.as_str() != self.admin_password)
        {
            return refused(
                "with a different administrator password: omit --admin-password".to_owned(),
            );
        }
        Ok(())
    }

    /// Checks that all ports are free. A node from an earlier start may still be running.
    pub(super) fn check_ports(&self) -> Result<(), DevError> {
        for node in &self.nodes {
            for port in [node.api_port, node.rpc_port] {
                if !is_free(port) {
                    let message = format!(
                        "port {port} of {} is in use: stop the process that listens on it, or \
                         choose another --port and folder",
                        node.name
                    );
                    return Err(DevError::Refused(message));
                }
            }
        }
        Ok(())
    }
}

fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok()
}

fn free_port(taken: &[NodePlan]) -> Result<u16, DevError> {
    let refused = |error: std::io::Error| DevError::Refused(format!("no port is free: {error}"));
    loop {
        let listener = TcpListener::bind("127.0.0.1:0").map_err(refused)?;
        let port = listener.local_addr().map_err(refused)?.port();
        if !taken.iter().any(|node| node.rpc_port == port) {
            return Ok(port);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::form::HomeLayout;
    use skep_cluster::config::{Config, Overrides};
    use skep_cluster::encryption::AtRest;

    fn options(dir: &Path) -> DevOptions {
        DevOptions {
            nodes: 3,
            dir: dir.to_owned(),
            port: 17_650,
            admin_password: None,
            zones: 2,
            devices_per_node: 2,
            profile: "auto".to_owned(),
            collect_after_seconds: Some(2),
            rebuild_after_seconds: Some(5),
            homes: HomeLayout::OneGroup,
            at_rest: AtRest::Plain,
        }
    }

    #[test]
    fn a_plan_persists_and_yields_valid_configurations() {
        let dir = tempfile::tempdir().unwrap();
        let plan = DevPlan::of(dir.path(), &options(dir.path())).unwrap();
        assert_eq!(
            plan.nodes.iter().map(|node| node.zone.as_str()).collect::<Vec<_>>(),
            ["z1", "z2", "z1"]
        );
        assert_eq!(
            plan.nodes.iter().map(|node| node.api_port).collect::<Vec<_>>(),
            [17_650, 17_651, 17_652]
        );
        for node in &plan.nodes {
            let config = Config::load(&node.config_file, &Overrides::default()).unwrap();
            assert_eq!(config.devices.len(), 2);
            assert_eq!(config.node.name, node.name);
            assert_eq!(config.healing_grace.as_secs(), 5);
            assert_eq!(config.collection.grace, std::time::Duration::from_secs(2));
        }
        let again = DevPlan::of(dir.path(), &options(dir.path())).unwrap();
        assert_eq!(again.admin_password, plan.admin_password);
        let message =
            |changed: DevOptions| DevPlan::of(dir.path(), &changed).unwrap_err().to_string();
        assert!(message(DevOptions { nodes: 4, ..options(dir.path()) }).contains("use --nodes 3"));
        assert!(
            message(DevOptions { port: 9, ..options(dir.path()) }).contains("use --port 17650")
        );
        let other = Some("other password".to_owned().into());
        assert!(
            message(DevOptions { admin_password: other, ..options(dir.path()) })
                .contains("password")
        );
    }
}
