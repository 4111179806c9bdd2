//! The facts about a node's folders that the status shows. The disk watcher collects them, so that
//! a hung disk cannot hold up the status.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_placement::ids::NodeId;
use skep_ports::{ClusterStatus, Warning};

use super::{Disks, file_system};
use crate::identity::KEY_NOT_EXPORTED_MARK;

/// The report of one node.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct FolderReport {
    /// The current path of each device. Its record has the path at which it was added.
    paths: BTreeMap<u64, String>,
    pub(crate) warnings: Vec<Warning>,
    pub(crate) advice: Vec<String>,
    /// True if the node has got its key without a sheet, and has printed none.
    #[serde(default)]
    pub(crate) lacks_sheet: bool,
}

impl FolderReport {
    /// Adds the paths and the advice to a status that already lists the devices.
    pub(crate) fn add_to(mut self, status: &mut ClusterStatus, node: NodeId) {
        for row in &mut status.devices {
            if let Some(path) = self.paths.remove(&row.id) {
                row.label = path;
            }
        }
        status.advice.extend(self.advice.iter().map(|text| format!("node {node} reports: {text}")));
    }
}

impl Disks {
    /// Looks at the folders again, and logs the warnings that are new.
    pub fn update_report(&self) {
        let (lost, used): (Vec<_>, Vec<_>) =
            self.folders().into_iter().partition(|entry| self.is_lost(entry));
        let paths: BTreeMap<u64, String> = used
            .iter()
            .filter_map(|entry| Some((entry.device()?.0, entry.path.display().to_string())))
            .collect();
        let outdated = self.config.devices.iter().filter(|device| {
            !paths.is_empty() && lost.iter().any(|entry| entry.path == device.path)
        });
        let mut advice: Vec<String> = outdated
            .map(|device| {
                format!(
                    "its configuration still names {}, whose device was removed; name only these \
                     folders there: {}",
                    device.path.display(),
                    paths.values().cloned().collect::<Vec<_>>().join(", ")
                )
            })
            .collect();
        let devices = used.iter().map(|entry| entry.path.as_path());
        if self.key.is_some() {
            advice.extend(crate::encryption::exposed_key(&self.config, devices.clone()));
        }
        let mut warnings = file_system::warnings(&self.config.node.data_dir, devices);
        if file_system::is_key_in_memory(&self.config) {
            warnings.push(Warning::key_in_memory(self.config.node.master_key_file.display()));
        }
        let lacks_sheet = self.config.node.data_dir.join(KEY_NOT_EXPORTED_MARK).exists();
        let report = FolderReport { paths, warnings: warnings.clone(), advice, lacks_sheet };
        let former = self.report.send_replace(report);
        for warning in warnings.iter().filter(|warning| !former.warnings.contains(warning)) {
            tracing::warn!("{warning}");
        }
    }
}
