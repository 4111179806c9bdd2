//! `cluster`: the cluster's identity and id counters.

use crate::keys::state_key;
use crate::wire::meta::v1::ClusterRecord;

state_key!(
    /// The key of the single cluster record.
    ClusterKey {} in Meta, Cluster holds ClusterRecord
);
