//! The rules for the cluster: nodes, devices, groups and placement.

pub(crate) mod closed_devices;
pub(crate) mod cluster;
pub(crate) mod parts;
pub(crate) mod topology;
