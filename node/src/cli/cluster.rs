//! The commands that change and examine a running cluster's nodes, devices and groups.

pub(super) mod datasource;
pub(super) mod debug;
pub(super) mod device;
pub(super) mod first_format;
pub(super) mod node_change;
pub(super) mod ok_to_stop;
pub(super) mod plan;
pub(super) mod progress;
pub(super) mod raft;
pub(super) mod rebalance;
pub(super) mod recover;
pub(super) mod scrub;
pub(super) mod spread_homes;
pub(super) mod upgrade;
pub(super) mod worker;
