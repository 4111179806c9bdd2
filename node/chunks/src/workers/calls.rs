//! The queries and commands that the storage workers send to a datasource's group.

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::GroupId;
use skep_raft::errors::{ProposeError, QueryError};
use tokio::time::Instant;

use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::chunk_io::{Groups, content_command};

/// An error from a worker's call. The worker tries again in its next round.
#[derive(Debug, thiserror::Error)]
pub(crate) enum GroupCallError {
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("the group returned an unexpected reply type")]
    Answer,
}

/// The access to one group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GroupCalls<'a> {
    groups: &'a dyn Groups,
    group: GroupId,
}

impl<'a> GroupCalls<'a> {
    pub(crate) fn new(groups: &'a dyn Groups, group: impl Into<GroupId>) -> Self {
        Self { groups, group: group.into() }
    }

    pub(crate) async fn totals(self) -> Result<meta::GroupTotals, GroupCallError> {
        match self.ask(meta::query::What::Totals(meta::TotalsQuery {})).await? {
            meta::answer::What::Totals(totals) => Ok(totals),
            _other => Err(GroupCallError::Answer),
        }
    }

    /// Runs a query that returns a page of chunk records.
    pub(super) async fn chunks(
        self,
        what: meta::query::What,
    ) -> Result<meta::RepairPage, GroupCallError> {
        match self.ask(what).await? {
            meta::answer::What::Placed(page) | meta::answer::What::Repair(page) => Ok(page),
            _other => Err(GroupCallError::Answer),
        }
    }

    pub(super) async fn ask(
        self,
        what: meta::query::What,
    ) -> Result<meta::answer::What, GroupCallError> {
        let query = meta::Query { what: Some(what), reach: None };
        let deadline = Instant::now() + BACKGROUND_DEADLINE;
        self.groups.query(self.group, query, deadline).await?.what.ok_or(GroupCallError::Answer)
    }

    pub(super) async fn propose(
        self,
        what: meta::content_command::What,
    ) -> Result<(), ProposeError> {
        let deadline = Instant::now() + BACKGROUND_DEADLINE;
        self.groups.propose(self.group, content_command(what), deadline).await.map(|_done| ())
    }
}

/// Returns the chunk after which the next page begins, or `None` for the last page.
pub(super) fn end_of(page: &meta::RepairPage) -> Option<meta::InstanceId> {
    page.chunks.last().filter(|_| page.more)?.chunk
}
