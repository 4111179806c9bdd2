//! Destroys a cluster, so that it can be restored.

use std::fs;

use super::{BenchCluster, KilledNode};
use crate::child;
use crate::fault::Fault;

impl BenchCluster {
    /// Kills the only node, and deletes its data. Its configuration and its master key stay.
    pub(crate) fn wipe_only_node(&mut self) -> Result<KilledNode, Fault> {
        let pid = self.side.pids.remove(0);
        child::kill(pid, &self.binary);
        child::wait_gone(pid, &self.binary);
        let config = self.file.nodes[0].config.clone();
        for folder in ["node", "d1"].map(|name| config.with_file_name(name)) {
            fs::remove_dir_all(&folder)
                .map_err(|error| Fault::io("remove", folder.display(), error))?;
        }
        Ok(KilledNode { place: 0, address: self.side.addresses.remove(0), config })
    }
}
