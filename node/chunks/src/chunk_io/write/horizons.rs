//! Chooses the start stamp of new instances, so that wrong clocks do not block writes.
//!
//! A group's *collection horizon* is a point in time that never moves back. The orphan sweep may
//! delete unrecorded instances (encodings of chunks) that were started before it, so the group
//! refuses to record them. The horizon can be ahead of this node's clock, either because this clock
//! is slow or because a node with a fast clock set the horizon.
//!
//! Any stamp is safe, because the sweep and the commit compare the same stamp with the horizon.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use skep_metadata::wire::meta::v1::RejectionCode;
use skep_placement::ids::{DatasourceId, GroupId, Stamp};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;

/// The collection horizons that this process has learned from rejections.
#[derive(Debug, Default)]
pub(crate) struct Horizons(Mutex<BTreeMap<GroupId, Stamp>>);

impl Horizons {
    /// Returns the start stamp for an instance that is written now.
    pub(crate) fn start_stamp(&self, datasource: DatasourceId) -> Stamp {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let horizon = known.get(&GroupId::from(datasource)).copied().unwrap_or(Stamp(0));
        crate::chunk_io::clock_stamp().max(horizon)
    }

    /// Remembers the group's horizon if a command was rejected for an instance older than the
    /// horizon.
    pub(crate) fn note(&self, group: GroupId, answer: &Result<Proposed, ProposeError>) {
        if let Err(ProposeError::Rejected(rejection)) = answer
            && rejection.code() == RejectionCode::InstanceTooOld
        {
            let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            // A command that names a closed device (one that is being removed) gets the same
            // rejection code, but without a horizon. Taking the maximum keeps the known horizon in
            // that case.
            let horizon = known.entry(group).or_insert(Stamp(0));
            *horizon = Stamp(rejection.value).max(*horizon);
        }
    }
}
