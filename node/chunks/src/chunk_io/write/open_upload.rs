//! A guard for an open upload, which aborts the upload on drop.
//!
//! Aborting is always safe. If the abort overtakes an append or a commit, that command is rejected.
//! If it arrives after the commit, it finds no upload.

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::Proposal;
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::owned_instances::ended_early;
use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::chunk_io::{ChunkIoContext, content_command};

/// An upload that is open in the datasource's group.
pub(crate) struct OpenUpload {
    shared: Arc<ChunkIoContext>,
    datasource: DatasourceId,
    id: u64,
    is_committed: bool,
}

impl fmt::Debug for OpenUpload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenUpload").field("id", &self.id).finish_non_exhaustive()
    }
}

impl OpenUpload {
    /// Opens an upload by proposing `command`.
    ///
    /// # Errors
    /// See [`ProposeError`]. If the upload was opened but the reply was lost, its lease expires.
    ///
    /// # Cancel safety
    /// An upload that is opened after the future was dropped is aborted.
    pub(crate) async fn begin(
        shared: &Arc<ChunkIoContext>,
        datasource: DatasourceId,
        command: meta::Command,
        deadline: Instant,
    ) -> Result<Self, ProposeError> {
        let shared = Arc::clone(shared);
        let opened = Arc::clone(&shared).spawn(async move {
            let opened =
                shared.metadata.propose(GroupId::from(datasource), command, deadline).await?;
            Ok::<_, ProposeError>(Self {
                shared,
                datasource,
                id: opened.done.number,
                is_committed: false,
            })
        });
        opened.await.unwrap_or_else(|_ended| Err(ended_early()))
    }

    /// Returns the upload's id within its group.
    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    /// Proposes the command that turns the upload into a file. Aborts the upload if that fails.
    ///
    /// # Errors
    /// See [`ProposeError`].
    ///
    /// # Cancel safety
    /// The command continues if the future is dropped.
    pub(crate) fn commit(
        mut self,
        proposal: Proposal,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Proposed, ProposeError>> {
        let shared = Arc::clone(&self.shared);
        let answer = shared.spawn(async move {
            let (groups, group) = (&self.shared.metadata, GroupId::from(self.datasource));
            let answer = proposal.send(|command| groups.propose(group, command, deadline)).await;
            self.note_answer(&answer);
            answer
        });
        Box::pin(async move { answer.await.unwrap_or_else(|_ended| Err(ended_early())) })
    }
}

impl OpenUpload {
    fn note_answer(&mut self, answer: &Result<Proposed, ProposeError>) {
        self.is_committed = answer.as_ref().is_ok_and(|proposed| !proposed.done.replayed);
    }
}

impl Drop for OpenUpload {
    fn drop(&mut self) {
        // Without a runtime the process is exiting. The upload's lease will expire.
        if let (false, Ok(runtime)) = (self.is_committed, Handle::try_current()) {
            let (shared, datasource, id) = (Arc::clone(&self.shared), self.datasource, self.id);
            self.shared.background.spawn_on(abort(shared, datasource, id), &runtime);
        }
    }
}

async fn abort(shared: Arc<ChunkIoContext>, datasource: DatasourceId, upload: u64) {
    let command =
        content_command(meta::content_command::What::AbortUpload(meta::AbortUpload { upload }));
    match shared
        .metadata
        .propose(GroupId::from(datasource), command, Instant::now() + BACKGROUND_DEADLINE)
        .await
    {
        Ok(_aborted) => {}
        // The upload is already closed if the commit was applied and only its reply was lost.
        Err(ProposeError::Rejected(rejection))
            if rejection.code() == meta::RejectionCode::UploadNotFound => {}
        Err(error) => {
            tracing::info!(upload, %error, "failed to abort an upload; its lease will expire");
        }
    }
}
