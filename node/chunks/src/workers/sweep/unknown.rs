//! *Unknown shards* belong to a datasource that a restore or a recovery has lost. Its id has been
//! skipped, and is never assigned again.
//!
//! Invariant: they are deleted only if an operator has asked for that after the id was skipped,
//! because a newer backup may still need them.

use std::collections::BTreeSet;

use indicatif::HumanBytes;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::DatasourceId;

use crate::chunk_rpc::server::LocalDevices;

/// The command that frees unknown shards.
pub const PURGE_UNKNOWN: &str = "skep purge --unknown-shards --yes";

/// The ids of datasources in one state of the system group. A stale state only loses fewer.
#[derive(Clone, Debug, Default)]
pub(crate) struct DatasourceIds {
    pub(crate) known: BTreeSet<u64>,
    pub(crate) next: u64,
    pub(crate) freed_below: u64,
}

impl DatasourceIds {
    pub(super) fn read(view: &SystemView) -> Result<Self, StateError> {
        let cluster = view.cluster()?.unwrap_or_default();
        Ok(Self {
            known: view.datasources()?.iter().map(|record| record.id).collect(),
            next: cluster.next_datasource,
            freed_below: cluster.backup.map_or(0, |record| record.unknown_freed_below),
        })
    }

    pub(super) fn is_lost(&self, id: DatasourceId) -> bool {
        id.0 < self.next && !self.known.contains(&id.0)
    }

    pub(super) fn is_given_up(&self, id: DatasourceId) -> bool {
        self.is_lost(id) && id.0 < self.freed_below
    }
}

/// Returns the status's advice, if the last sweep has left unknown shards on these devices.
pub fn advice(local: &LocalDevices) -> Option<String> {
    let bytes: u64 = local.iter().map(|(_, store)| store.sweep_candidates().unknown_bytes()).sum();
    (bytes > 0).then(|| {
        format!(
            "about {} of shards belong to datasources that a restore or recovery has lost; unless \
             you will restore a newer backup, `{PURGE_UNKNOWN}` frees them",
            HumanBytes(bytes)
        )
    })
}
