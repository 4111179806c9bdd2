//! The content in a [`skep_ports::Written`]: durable, but not yet referenced by a version.

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::{Proposal, UnnamedContent};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
use tokio::time::Instant;

use super::open_upload::OpenUpload;
use super::owned_instances::OwnedInstances;

/// A content with the guards that clean it up unless it is committed.
#[derive(Debug)]
pub(crate) struct PendingContent {
    pub(crate) datasource: DatasourceId,
    pub(crate) content: meta::NewContent,
    /// The instances that the content references directly.
    pub(crate) owner: OwnedInstances,
    /// The upload that holds the chunks, if the write used one.
    pub(crate) upload: Option<OpenUpload>,
}

impl UnnamedContent for PendingContent {
    fn commit(
        self: Box<Self>,
        proposal: Proposal,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Proposed, ProposeError>> {
        let Self { datasource, content, owner, upload } = *self;
        let proposal = proposal.with_content(content);
        match upload {
            Some(upload) => upload.commit(proposal, deadline),
            None => owner.propose(GroupId::from(datasource), proposal, deadline),
        }
    }
}
