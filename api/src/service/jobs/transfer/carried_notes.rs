//! Copies notes (tags and other values attached to entries) to the entries that a job stages. It
//! copies all shared notes. Bookmarks follow a move afterwards (see `arrival`); at level 1, only
//! those of the job's owner do, and are copied here.
//!
//! Invariant: a staged entry gets the notes that security policies test, wherever its source is by
//! then. If they cannot be read, the job fails.

use bytes::Bytes;
use skep_metadata::state::namespace::{BOOKMARK, is_reserved};
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    BatchStep, EntryPath, FoundMeta, HoldsStill, MetaQuery, Precondition, SetMeta, TreeBatch,
    answer, batch_step, query, tree_command,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::duplicates::by_id;
use super::endpoints::TransferEndpoints;
use crate::service::id_bytes;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::steps::step;
use crate::service::jobs::unrestricted::Unrestricted;

/// The number of entries per query. Their notes must fit into one message between nodes.
pub(in crate::service::jobs) const ENTRIES_PER_QUERY: usize = 32;

/// Copies the notes of each source entry to its staged path. Idempotent.
pub(in crate::service::jobs) async fn carry(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    entries: Vec<(EntryId, EntryPath)>,
) -> Result<(), Failure> {
    let view = running.service().metadata().system(running.context().deadline()).await?;
    let tested = rights::note_restrictions(&view)?.namespaces;
    for some in entries.chunks(ENTRIES_PER_QUERY) {
        let ids: Vec<Bytes> = some.iter().map(|(entry, _)| id_bytes(entry.0)).collect();
        let shared =
            MetaQuery { entries: ids.clone(), tested: tested.clone(), ..MetaQuery::default() };
        let mut found = ask(running, endpoints, shared).await?;
        // All entries of a former home have left their workspace.
        found.retain(|note| !endpoints.is_former_home() || tested.contains(&note.namespace));
        if endpoints.removal.is_none() && !tested.is_empty() {
            check_notes_fit(running, endpoints, &ids).await?;
        }
        if endpoints.removal.is_some() && running.position().route.is_none() {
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

/// Fails if both the content and the notes of a file have changed since a copy of the present
/// began. The old content could otherwise lose the tag that protects it.
async fn check_notes_fit(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    entries: &[Bytes],
) -> Result<(), Failure> {
    let (source, begun_at) = (endpoints.source.subject(), running.position().begun_at);
    if source.instant() != 0 || begun_at == 0 {
        return Ok(());
    }
    let paths: Vec<EntryPath> = entries.iter().map(|entry| by_id(entry)).collect();
    let mut steps = Vec::new();
    for now in running.service().entries_at(source, &paths, &running.context()).await? {
        if let Some(now) = now.filter(|now| now.changed_at > begun_at) {
            let condition =
                Some(Precondition { notes_unchanged_since: begun_at, ..Precondition::default() });
            let still =
                HoldsStill { path: Some(by_id(&now.entry)), condition, ..HoldsStill::default() };
            steps.push(BatchStep { what: Some(batch_step::What::HoldsStill(still)) });
        }
    }
    if steps.is_empty() {
        return Ok(());
    }
    let side = Unrestricted::new(running.service(), source.datasource());
    match side.change(tree_command::What::Batch(TreeBatch { steps })).await {
        Err(failure) if failure.code == ErrorCode::PreconditionFailed => {
            let why =
                "a file and its tags were changed meanwhile, so nothing was copied; try again";
            Err(Failure::new(ErrorCode::Conflict, why))
        }
        other => other,
    }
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
    let within = (!endpoints.is_former_home()).then(|| endpoints.source.subject().root());
    let question = MetaQuery { within, ..question };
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
