//! The keys of the cluster: nodes, devices, groups and placement.

pub(super) mod cluster;
pub(super) mod datasource;
pub(super) mod device;
pub(super) mod group;
pub(super) mod join_token;
pub(super) mod node;
pub(super) mod pg;
pub(super) mod pool;
pub(super) mod space;
