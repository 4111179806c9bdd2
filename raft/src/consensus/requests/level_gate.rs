//! Holds back the commands and queries that the cluster's level does not allow yet.
//!
//! Invariant: no command or query leaves its gateway unless every member understands all of it. An
//! older node would drop the unknown parts, and one of those could be a restriction.

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::{Command, Query, Rejection, RejectionCode};
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::errors::{ProposeError, QueryError};

/// The reason why a message is held back.
#[derive(Debug, thiserror::Error)]
enum LevelRefusal {
    #[error("this needs level {0}: finish the upgrade first; see `skep upgrade status`")]
    Needs(Level),
    #[error(transparent)]
    Unreadable(#[from] QueryError),
}

impl Context {
    /// Checks that the cluster's level allows a command, and writes that level into it.
    pub(super) async fn admit_command(
        &self,
        command: &mut Command,
        deadline: Instant,
    ) -> Result<(), ProposeError> {
        let level = self.level_for(|| command.needed_level(), deadline).await;
        let level = level.map_err(|refusal| match &refusal {
            LevelRefusal::Needs(_) => ProposeError::Rejected(Rejection {
                code: RejectionCode::Unsafe.into(),
                detail: refusal.to_string(),
                ..Rejection::default()
            }),
            LevelRefusal::Unreadable(error) => ProposeError::unavailable(error.to_string()),
        })?;
        command.level = level.to_wire();
        Ok(())
    }

    /// Checks that the cluster's level allows a query.
    pub(super) async fn admit_query(
        &self,
        query: &Query,
        deadline: Instant,
    ) -> Result<(), QueryError> {
        let level = self.level_for(|| query.needed_level(), deadline).await;
        level.map(drop).map_err(|refusal| QueryError::unavailable(refusal.to_string()))
    }

    /// Returns the cluster's level, if it is at least the `needed` one.
    async fn level_for(
        &self,
        needed: impl FnOnce() -> Level,
        deadline: Instant,
    ) -> Result<Level, LevelRefusal> {
        let known = self.directory().level;
        // Inspecting a message takes time, so it happens only during an upgrade.
        let needed = if known == Level::NEWEST { known } else { needed() };
        if needed <= known {
            return Ok(known);
        }
        // The directory may not show yet that the upgrade has just been finished.
        let current = Box::pin(self.system(deadline)).await?.level();
        let current = current.map_err(|error| QueryError::unavailable(error.to_string()))?;
        if needed <= current { Ok(current) } else { Err(LevelRefusal::Needs(needed)) }
    }
}
