//! The building blocks of commands and queries: transactions, typed reads, and the rules for trees,
//! contents, locks, quotas and rights.
//!
//! Everything here is deterministic, and does no I/O except through the store traits. This layer
//! does not depend on [`crate::command`] or [`crate::apply`], which are built on it.
#![deny(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

pub(crate) mod access;
pub(crate) mod accounts;
pub mod ages;
pub mod audit;
pub(crate) mod buckets;
mod cache_misses;
pub(crate) mod contents;
pub(crate) mod decoded;
pub(crate) mod files;
pub(crate) mod idempotent;
pub mod implicit;
pub(crate) mod indexes;
pub mod limits;
pub mod lineage;
pub(crate) mod machines;
pub mod name;
pub mod namespace;
pub mod object_id;
pub mod overlap;
pub(crate) mod overlay;
pub(crate) mod past;
pub mod people;
pub mod policy;
pub mod policy_groups;
pub mod read;
pub mod recovered;
pub(crate) mod rejection;
pub mod resource_policy;
pub mod restored;
pub mod rights;
pub mod saved_form;
pub(crate) mod transaction;

use skep_placement::ids::{DatasourceId, GroupId};

/// The kind of a group, which determines the commands that it accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupKind {
    /// The cluster map, identities, workspaces and jobs.
    System,
    /// The tree and contents of one datasource.
    Datasource(DatasourceId),
}

impl From<GroupId> for GroupKind {
    fn from(group: GroupId) -> Self {
        if group == GroupId::SYSTEM {
            GroupKind::System
        } else {
            GroupKind::Datasource(DatasourceId(group.0))
        }
    }
}

/// The position of an entry in its group's Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApplyPosition {
    /// The log index.
    pub index: u64,
    /// The term in which the entry was proposed.
    pub term: u64,
}
