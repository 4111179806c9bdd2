//! The commands that create a cluster, add a node to it, and run one.

pub(super) mod config_file;
pub(super) mod dev;
pub(super) mod init;
pub(super) mod join;
pub(super) mod key;
pub(super) mod node;
pub(super) mod ready;
pub(super) mod restore_cluster;
pub(super) mod roll_call;
