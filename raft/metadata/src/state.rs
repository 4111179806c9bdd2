//! The building blocks of commands and queries: transactions, typed reads, and the rules for trees,
//! contents, locks, quotas and rights.
//!
//! Everything here is deterministic, and does no I/O except through the store traits. This layer
//! does not depend on [`crate::command`] or [`crate::apply`], which are built on it.
#![deny(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

pub mod ages;
pub(crate) mod allowance;
pub mod audit;
pub(crate) mod bin_role;
mod cache_misses;
pub(crate) mod chunk;
pub(crate) mod closed_devices;
pub(crate) mod cluster;
pub(crate) mod connector;
pub(crate) mod content;
pub(crate) mod decoded;
pub(crate) mod deletion;
pub(crate) mod entry;
pub(crate) mod expiry;
pub(crate) mod feed;
pub(crate) mod freed_name;
pub(crate) mod hidden_version;
pub(crate) mod history;
pub(crate) mod hold;
pub(crate) mod idempotent;
pub(crate) mod if_header;
pub mod implicit;
pub(crate) mod last_place;
pub mod limits;
pub mod lineage;
pub(crate) mod lock;
pub(crate) mod manifest;
pub(crate) mod multipart;
pub mod name;
pub mod namespace;
pub(crate) mod new_instances;
pub(crate) mod notice;
pub(crate) mod object;
pub mod object_id;
pub mod overlap;
pub(crate) mod overlay;
pub(crate) mod parts;
pub(crate) mod path;
pub(crate) mod path_pin;
pub mod people;
pub mod policy;
pub mod policy_groups;
pub(crate) mod precondition;
pub(crate) mod quota;
pub(crate) mod quota_charge;
pub(crate) mod reach;
pub mod read;
pub mod recovered;
pub(crate) mod rejection;
pub(crate) mod repair_queue;
pub mod resource_policy;
pub mod restored;
pub mod rights;
pub(crate) mod root;
pub(crate) mod root_rules;
pub mod saved_form;
mod ticket;
pub(crate) mod topology;
pub(crate) mod transaction;
pub(crate) mod tree;
pub(crate) mod version_window;
pub(crate) mod versioned_guard;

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
