//! Discards the recycle bins of a bucket that is about to be deleted. S3 cannot see or empty them.
//!
//! Invariant: nothing goes unless the bucket has no key or version at all. It is an ordinary
//! permanent deletion, so it obeys rights and locks, and the history keeps what it takes.

use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, DeleteEntry, EntryPath, HoldsStill, KeysQuery, ListQuery, Precondition, TreeBatch,
    answer, query, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::service::paths::place::Place;

/// Deletes the members of a root without keys, which are bins and implicit folders around bins.
pub(super) async fn discard(
    caller: &Caller,
    root: &Authorized<WriteTree, Place>,
) -> Result<(), Failure> {
    let service = caller.service();
    let place = root.subject();
    let path = Some(place.entry());
    let list =
        ListQuery { path: path.clone(), limit: limits::PAGE_ENTRIES, ..ListQuery::default() };
    let found = service.query_as_cluster(place.datasource(), query::What::List(list)).await?.what;
    let Some(answer::What::List(page)) = found else { return Ok(()) };
    if page.entries.is_empty() || has_keys(caller, place).await? {
        return Ok(());
    }
    // The ETag is older than the search for keys, so any key that the search has missed changes it.
    let etags_any = vec![page.folder.unwrap_or_default().etag];
    let condition = Some(Precondition { etags_any, ..Precondition::default() });
    let mut steps = vec![What::HoldsStill(HoldsStill { path, condition, ..HoldsStill::default() })];
    for member in page.entries {
        let path = Some(EntryPath::new(place.root().base, vec![member.name]));
        steps.push(What::DeleteEntry(DeleteEntry {
            path,
            permanently: true,
            ..DeleteEntry::default()
        }));
    }
    let steps = steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect();
    let batch = tree_command::What::Batch(TreeBatch { steps });
    match service.propose_tree(root, batch, caller.context()).await {
        // The removal of the root then finds that it is not empty.
        Err(it) if matches!(it.code, ErrorCode::PreconditionFailed | ErrorCode::NotFound) => Ok(()),
        done => done.map(drop),
    }
}

/// Returns true if the root has a key or version, even one that is hidden from the caller.
async fn has_keys(caller: &Caller, root: &Place) -> Result<bool, Failure> {
    let first = query::What::Keys(KeysQuery {
        root: Some(root.entry()),
        limit: 1,
        with_versions: true,
        ..KeysQuery::default()
    });
    let found = caller.service().query_as_cluster(root.datasource(), first).await?.what;
    Ok(!matches!(found, Some(answer::What::Keys(page)) if page.keys.is_empty()))
}
