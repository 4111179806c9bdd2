//! The commands for the cluster: nodes, devices, groups and placement.

pub(super) mod backup;
pub(super) mod balance;
mod closed_home;
pub(super) mod cluster;
pub(super) mod datasource;
pub(super) mod device;
pub(super) mod group_limit;
pub(super) mod join_token;
pub(super) mod level;
pub(super) mod member;
pub(super) mod node;
pub(super) mod operator;
pub(super) mod part;
pub(super) mod placement;
pub(super) mod recover_group;
