//! The calls with which administrators run the cluster and its datasources.

pub(crate) mod acl;
pub(crate) mod cluster;
pub(crate) mod datasources;
pub(crate) mod placement;
pub(crate) mod purge;
pub(crate) mod scanning;
pub(crate) mod spreading;
pub(crate) mod status;
pub(crate) mod versioning;
pub(crate) mod webhooks;
