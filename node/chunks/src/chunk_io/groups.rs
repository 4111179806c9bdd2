//! The metadata operations that chunk I/O needs, as a trait so that tests can run without Raft.

use std::fmt;

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::GroupId;
use skep_raft::errors::{ProposeError, QueryError};
use skep_raft::handle::{Metadata, Proposed};
use tokio::time::Instant;

/// Access to the cluster's metadata groups. It mirrors methods of [`Metadata`].
pub trait Groups: Send + Sync + fmt::Debug {
    /// Proposes a command to be applied exactly once.
    fn propose(
        &self,
        group: GroupId,
        command: meta::Command,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Proposed, ProposeError>>;
    /// Runs a query that sees every command acknowledged before this call.
    fn query(
        &self,
        group: GroupId,
        query: meta::Query,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<meta::Answer, QueryError>>;
    /// Returns true once the cluster has confirmed that it knows no later state of this process.
    fn is_current(&self, deadline: Instant) -> BoxFuture<'_, bool>;
}

impl Groups for Metadata {
    fn propose(
        &self,
        group: GroupId,
        command: meta::Command,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Proposed, ProposeError>> {
        Box::pin(Metadata::propose(self, group, command, deadline))
    }

    fn query(
        &self,
        group: GroupId,
        query: meta::Query,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<meta::Answer, QueryError>> {
        Box::pin(Metadata::query(self, group, query, deadline))
    }

    fn is_current(&self, deadline: Instant) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.system(deadline).await.is_ok() })
    }
}
