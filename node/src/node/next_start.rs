//! Watches the files that a running node needs for its next start.
//!
//! It runs beside the watch on devices, so that a hung device cannot hold it up.
//!
//! Invariant: a node whose log is gone ends, **unless it may hold the only copy of a write**.

use std::time::Duration;

use skep_cluster::config::Config;
use skep_cluster::identity::{IDENTITY_FILE, require_member};
use skep_cluster::join::secret::JoinSecret;
use skep_cluster::master_key::MasterKey;
use skep_cluster::status::details::CANNOT_RESTART;
use skep_cluster::tls::NodeCredentials;
use skep_cluster::tls::api::ServedCertificate;
use skep_ports::Warning;
use skep_raft::handle::Metadata;
use skep_raft::log::LogPresence;
use skep_raft::wire::raft::v1::ReplicaStatus;
use tokio::sync::watch;

use super::NodeBase;
use super::metadata::{end_process, log_folder};
use super::port::ReadinessTracker;
use crate::tasks::Tasks;

const INTERVAL: Duration = Duration::from_secs(1);

/// Starts the watch. The channel has the reasons why the node could not start again.
pub(super) fn spawn(
    base: &NodeBase,
    metadata: &Metadata,
    readiness: &ReadinessTracker,
    tasks: &Tasks,
) -> watch::Receiver<Vec<Warning>> {
    let (faults, published) = watch::channel(Vec::new());
    let watcher = StartWatcher {
        config: base.config.clone(),
        master: base.master.clone(),
        is_encrypted: base.disk_key.is_some(),
        metadata: metadata.clone(),
        readiness: readiness.clone(),
        faults,
    };
    let stop = tasks.stopping();
    tasks.spawn("next start", async move {
        stop.run_until_cancelled(watcher.run()).await;
    });
    published
}

struct StartWatcher {
    config: Config,
    master: MasterKey,
    is_encrypted: bool,
    metadata: Metadata,
    readiness: ReadinessTracker,
    faults: watch::Sender<Vec<Warning>>,
}

impl StartWatcher {
    async fn run(self) {
        let mut log = LogPresence::new(log_folder(&self.config));
        let mut was_gone = false;
        loop {
            let looking = tokio::task::spawn_blocking(move || (log.is_gone(), log));
            let Ok((is_gone, returned)) = looking.await else { return };
            log = returned;
            // A sole voter stays even if a node joins later, whose quorum would end with it.
            if is_gone && !was_gone && !self.metadata.local_replicas().iter().any(may_be_alone) {
                end_process(&format!(
                    "its Raft log in {} was deleted or unmounted: mount that disk again, or else \
                     remove this node and let it join with empty folders",
                    log_folder(&self.config).display()
                ));
            }
            was_gone = is_gone;
            self.metadata.set_log_gone(is_gone);
            self.readiness.log_gone(is_gone);
            let faults = if is_gone { vec![Warning::log_gone()] } else { self.read_files().await };
            let former = self.faults.send_replace(faults.clone());
            for fault in faults.iter().filter(|fault| !former.contains(fault)) {
                tracing::warn!("this node {CANNOT_RESTART}: {fault}");
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    async fn read_files(&self) -> Vec<Warning> {
        let config = self.config.clone();
        let master = self.master.clone();
        let sealing = self.is_encrypted.then(|| master.clone());
        let reading = move || file_faults(&config, &master, sealing.as_ref());
        let faults = tokio::task::spawn_blocking(reading).await.unwrap_or_default();
        faults.iter().map(Warning::cannot_restart).collect()
    }
}

/// Returns true if no other voter is sure to have a replica's writes. While the voters change, it
/// lists only the new ones.
fn may_be_alone(replica: &ReplicaStatus) -> bool {
    replica.joint || replica.voters == [replica.raft_id]
}

/// Loads the identity, keys and certificates as a start does. Blocks.
fn file_faults(config: &Config, master: &MasterKey, sealing: Option<&MasterKey>) -> Vec<String> {
    let key_file = &config.node.master_key_file;
    let mut faults = Vec::new();
    match MasterKey::load(key_file) {
        Ok(found) if found.cluster() == master.cluster() && found.expose() == master.expose() => {}
        Ok(_other) => faults.push(format!(
            "{} holds another master key: move it away, and put the cluster's key in place, from \
             another node or from its recovery sheet (`skep key import`)",
            key_file.display()
        )),
        Err(error) => faults.push(error.to_string()),
    }
    let folder = &config.node.data_dir;
    // The error's own advice is for a new node.
    if require_member(folder).is_err() {
        faults.push(format!(
            "{} is missing, damaged or unreadable: put it back, or replace the node",
            folder.join(IDENTITY_FILE).display()
        ));
    } else if let Err(error) = NodeCredentials::load(folder, sealing) {
        faults.push(error.to_string());
    }
    if let Err(error) = JoinSecret::load(config.rpc.join_secret_file.as_deref()) {
        faults.push(error.to_string());
    }
    if let Some(https) = &config.api.tls
        && let Err(error) = ServedCertificate::load(&https.certificate_file, &https.key_file)
    {
        faults.push(error.to_string());
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sole_voter_outlives_its_log() {
        let replica = |voters: &[u64]| ReplicaStatus {
            raft_id: 1,
            voters: voters.to_vec(),
            ..ReplicaStatus::default()
        };
        assert!(may_be_alone(&replica(&[1])));
        assert!(may_be_alone(&ReplicaStatus { joint: true, ..replica(&[1, 2]) }));
        assert!(!may_be_alone(&replica(&[1, 2, 3])));
        assert!(!may_be_alone(&replica(&[2])), "a learner has nothing of its own");
    }
}
