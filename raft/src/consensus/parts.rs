//! Looks after the parts of spread datasources. `docs/design/scaling.md` has the design.

pub(crate) mod allowances;
mod division;
pub(crate) mod growth;

use std::sync::Arc;

use skep_metadata::wire::meta::v1::{Command, Done, command, outcome};
use skep_placement::ids::GroupId;
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::errors::ProposeError;

/// Proposes a command in the cluster's own name.
async fn propose(
    context: &Arc<Context>,
    group: GroupId,
    what: command::What,
    deadline: Instant,
) -> Result<Done, ProposeError> {
    let command = Command { what: Some(what), ..Command::default() };
    match Box::pin(context.propose(group, command, deadline)).await?.what {
        Some(outcome::What::Done(done)) => Ok(done),
        Some(outcome::What::Rejection(rejection)) => Err(ProposeError::Rejected(rejection)),
        other => Err(unavailable(format_args!("group {group} answered {other:?}"))),
    }
}

fn unavailable(error: impl std::fmt::Display) -> ProposeError {
    ProposeError::unavailable(error.to_string())
}
