//! Copies notes (tags and other values attached to entries) to the entries that a job stages. It
//! copies all shared notes and, for a move, the job owner's bookmarks. Other users' bookmarks stay
//! on the source and are deleted with it.
//!
//! Invariant: a staged entry gets the notes that security policies test, wherever its source is by
//! then. If they cannot be read, the job fails.

use bytes::Bytes;
use skep_metadata::state::namespace::{BOOKMARK, is_reserved};
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    EntryPath, FoundMeta, MetaQuery, SetMeta, answer, query, tree_command,
};
use skep_placement::ids::EntryId;

use super::claimed_job::ClaimedJob;
use super::endpoints::TransferEndpoints;
use super::steps::step;
use crate::error_code::{ErrorCode, Failure};
use crate::service::id_bytes;

/// The number of entries per query. Their notes must fit into one message between nodes.
pub(super) const ENTRIES_PER_QUERY: usize = 32;

/// Copies the notes of each source entry to its staged path. Idempotent.
pub(super) async fn carry(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    entries: Vec<(EntryId, EntryPath)>,
) -> Result<(), Failure> {
    let view = running.service().metadata().system(running.context().deadline()).await?;
    let tested = rights::restrictions(&view)?.namespaces;
    for some in entries.chunks(ENTRIES_PER_QUERY) {
        let ids: Vec<Bytes> = some.iter().map(|(entry, _)| id_bytes(entry.0)).collect();
        let shared =
            MetaQuery { entries: ids.clone(), tested: tested.clone(), ..MetaQuery::default() };
        let mut found = ask(running, endpoints, shared).await?;
        if endpoints.removal.is_some() {
            let own = MetaQuery {
                entries: ids,
                namespace: BOOKMARK.to_owned(),
                user: endpoints.source.actor().user,
                ..MetaQuery::default()
            };
            found.extend(ask(running, endpoints, own).await?);
        }
        for note in found.into_iter().filter(|note| !is_reserved(&note.namespace)) {
            let Some((_, path)) =
                some.iter().find(|(entry, _)| note.entry.as_ref() == entry.0.as_slice())
            else {
                continue;
            };
            let command = command_of(note, path.clone(), &view)?;
            step(running, &endpoints.target, tree_command::What::SetMeta(command)).await?;
        }
    }
    Ok(())
}

fn command_of(note: FoundMeta, path: EntryPath, view: &SystemView) -> Result<SetMeta, Failure> {
    let searchable =
        view.namespace_definition(&note.namespace)?.is_some_and(|namespace| namespace.indexable);
    let json = note.record.map(|record| record.json).unwrap_or_default();
    Ok(SetMeta { path: Some(path), namespace: note.namespace, json, user: note.user, searchable })
}

async fn ask(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    question: MetaQuery,
) -> Result<Vec<FoundMeta>, Failure> {
    // Since the snapshot, an entry may have left the user's workspace and been given notes that the
    // user must not see.
    let question = MetaQuery { within: Some(endpoints.source.subject().root()), ..question };
    let question = endpoints.source.query(query::What::Meta(question));
    let group = endpoints.source.subject().group();
    match running
        .service()
        .metadata()
        .query(group, question, running.context().deadline())
        .await?
        .what
    {
        Some(answer::What::Meta(page)) => Ok(page.found),
        _ => {
            let why = "its tags can no longer be read, so nothing was copied; try again";
            Err(Failure::new(ErrorCode::Conflict, why))
        }
    }
}
