//! A command that references new content, with a callback that authorizes it again if rights
//! change.

use std::fmt;

use futures_util::future::BoxFuture;
use skep_admission::Limit;
use skep_metadata::wire::meta::v1::{Command, NewContent, RejectionCode};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;

use crate::limits;

/// A callback that reauthorizes a command. It yields `None` if the command must not be repeated.
type Renewal = dyn Fn(Command) -> BoxFuture<'static, Option<Command>> + Send + Sync;

/// A command that is reauthorized and retried if it was rejected only because its account must
/// pause or rights have changed.
pub struct Proposal {
    command: Box<Command>,
    renewal: Option<Box<Renewal>>,
}

impl Proposal {
    /// Creates a proposal whose command `renewal` may replace, or refuse with `None`.
    pub fn renewable(
        command: Box<Command>,
        renewal: impl Fn(Command) -> BoxFuture<'static, Option<Command>> + Send + Sync + 'static,
    ) -> Self {
        Self { command, renewal: Some(Box::new(renewal)) }
    }

    /// Inserts content into the command, as [`with_content`](super::with_content) does.
    #[must_use]
    pub fn with_content(mut self, content: NewContent) -> Self {
        *self.command = super::with_content(*self.command, content);
        self
    }

    /// Proposes the command. It is retried only after a rejection that had no effect, so the result
    /// of the last attempt alone determines whether the content is referenced.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn send<F>(self, propose: impl Fn(Command) -> F) -> Result<Proposed, ProposeError>
    where
        F: Future<Output = Result<Proposed, ProposeError>>,
    {
        let Self { mut command, renewal } = self;
        let Some(renewal) = renewal else { return propose(*command).await };
        loop {
            let passing = match propose(Command::clone(&command)).await {
                Err(ProposeError::Rejected(passing))
                    if matches!(
                        passing.code(),
                        RejectionCode::RightsStale | RejectionCode::TooFrequent
                    ) =>
                {
                    passing
                }
                answer => return answer,
            };
            if passing.code() == RejectionCode::TooFrequent {
                Limit::CommandPace.count_wait();
                tokio::time::sleep(limits::PAUSED_COMMIT_INTERVAL).await;
            }
            *command = renewal(*command).await.ok_or(ProposeError::Rejected(passing))?;
        }
    }
}

impl From<Command> for Proposal {
    fn from(command: Command) -> Self {
        Self { command: Box::new(command), renewal: None }
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.command.fmt(f)
    }
}
