//! Rejects commands that present an already known instance as new. This check runs before all
//! others.
//!
//! A writer registers each new instance with exactly one command. If that command is submitted
//! again as a separate proposal, the first attempt may have created a record that needs the shards.
//! Invariant: the second proposal is always rejected with `RejectionCode::InstanceKnown`. Any
//! other rejection, or a replayed response, would make the writer delete shards that the first
//! attempt's record still needs.

use skep_placement::ids::ChunkId;

use crate::keys::{ChunkKey, DeleteKey};
use crate::state::contents::chunk;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::{
    Command, NewContent, StoredChunk, batch_step, content_command, new_content, tree_command,
};

/// Rejects a command that presents a known instance as new.
pub(crate) fn check(transaction: &Transaction<'_>, command: &Command) -> Result<(), Stop> {
    match &command.what {
        Some(What::Tree(command)) => match &command.what {
            Some(tree_command::What::PutFile(command)) => {
                check_content(transaction, command.content.as_ref())
            }
            Some(tree_command::What::Batch(command)) => {
                command.steps.iter().try_for_each(|step| match &step.what {
                    Some(batch_step::What::PutFile(command)) => {
                        check_content(transaction, command.content.as_ref())
                    }
                    Some(_) | None => Ok(()),
                })
            }
            Some(_) | None => Ok(()),
        },
        Some(What::Content(command)) => match &command.what {
            Some(content_command::What::AppendUpload(command)) => {
                check_all(transaction, &command.chunks)
            }
            Some(content_command::What::PutPart(command)) => {
                check_content(transaction, command.content.as_ref())
            }
            Some(content_command::What::Reencoded(command)) => command
                .instance
                .as_ref()
                .map_or(Ok(()), |stored| check_replacement(transaction, stored)),
            Some(_) | None => Ok(()),
        },
        Some(_) | None => Ok(()),
    }
}

fn check_content(transaction: &Transaction<'_>, new: Option<&NewContent>) -> Result<(), Stop> {
    match new.and_then(|content| content.from.as_ref()) {
        Some(new_content::From::Chunks(list)) => check_all(transaction, &list.chunks),
        Some(_) | None => Ok(()),
    }
}

fn check_all(transaction: &Transaction<'_>, chunks: &[StoredChunk]) -> Result<(), Stop> {
    for (place, stored) in chunks.iter().enumerate() {
        let Some(chunk) = stored.chunk.map(|id| ChunkId(id.into())) else { continue };
        if transaction.get(&ChunkKey { chunk })?.is_some() || is_listed(transaction, stored)? {
            return Err(chunk::known(chunk, place));
        }
    }
    Ok(())
}

/// Checks a re-encoding. The chunk is expected to exist, but the instance must be new.
fn check_replacement(transaction: &Transaction<'_>, stored: &StoredChunk) -> Result<(), Stop> {
    let Some(chunk) = stored.chunk.map(|id| ChunkId(id.into())) else { return Ok(()) };
    let record = transaction.get(&ChunkKey { chunk })?;
    if record.is_some_and(|record| record.instance == stored.instance)
        || is_listed(transaction, stored)?
    {
        return Err(chunk::known(chunk, 0));
    }
    Ok(())
}

/// Returns true if the instance is on the delete list. The group deletes such instances itself,
/// once all voters have replicated their removal.
fn is_listed(transaction: &Transaction<'_>, stored: &StoredChunk) -> Result<bool, Stop> {
    let Some(instance) = stored.instance else { return Ok(false) };
    Ok(transaction.get(&DeleteKey { instance: instance.into() })?.is_some())
}
