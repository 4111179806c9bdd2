//! Serves a key whose scopes name folders or files inside a bucket.
//!
//! Invariant: a listing that no scope permits is refused. A sync would take an empty one for the
//! truth, and delete its local files.

use bytes::Bytes;
use skep_metadata::state::implicit::NamedFolders;
use skep_metadata::state::rights::{bits, scoped_ids};
use skep_metadata::wire::meta::v1::{EntryPath, LocateAnswer, LocateManyQuery, answer, query};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{KeyRoot, buckets};
use crate::app::Caller;
use crate::service::files::tree::is_folder;
use crate::service::id_bytes;
use crate::service::paths::place::Place;

/// Returns the roots in which a scope covers keys with this prefix, with the ways to those scopes.
pub(super) async fn permitted(
    caller: &Caller,
    roots: Vec<KeyRoot>,
    prefix: &str,
) -> Result<Vec<KeyRoot>, Failure> {
    let mut kept = Vec::new();
    for mut root in roots {
        if let Some(ways) = ways_in(caller, &mut root, prefix).await? {
            kept.push(KeyRoot { ways, ..root });
        }
    }
    if kept.is_empty() {
        let why = format!("the key's scopes cover nothing with the prefix {prefix:?}");
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    Ok(kept)
}

/// Returns the folders that lead to the matching scopes, or `None` if no scope matches. The list is
/// empty if one covers the whole root.
async fn ways_in(
    caller: &Caller,
    root: &mut KeyRoot,
    prefix: &str,
) -> Result<Option<Vec<Bytes>>, Failure> {
    let of_scopes = root.proof.reach().and_then(|reach| reach.layers.last());
    if of_scopes.is_none_or(|layer| layer.rights & bits::READ != 0) {
        return Ok(Some(Vec::new()));
    }
    let top = located(caller, root.proof.subject()).await?;
    let Some(own) = &top.entry else { return Ok(None) };
    if top.ancestors.iter().chain([&own.entry]).any(|id| is_scope(caller, id)) {
        return Ok(Some(Vec::new()));
    }
    let depth = top.ancestors.len();
    let mut ways = Vec::new();
    for scope in readable_scopes(caller, root).await? {
        if scope.ancestors.get(depth) != Some(&own.entry) || scope.is_of_bin() {
            continue;
        }
        let below = scope.names.get(depth..).unwrap_or_default().join("/");
        let has_members = scope.entry.as_ref().is_some_and(is_folder);
        let key = format!("{}{below}{}", root.key, if has_members { "/" } else { "" });
        if key.starts_with(prefix) || (has_members && prefix.starts_with(&key)) {
            ways.extend(scope.ancestors.into_iter().skip(depth));
        }
    }
    Ok((!ways.is_empty()).then_some(ways))
}

async fn readable_scopes(
    caller: &Caller,
    root: &mut KeyRoot,
) -> Result<Vec<LocateAnswer>, Failure> {
    let paths = scoped_ids(&caller.identity().scopes)
        .map(|id| EntryPath::new(id_bytes(id.0), Vec::new()))
        .collect();
    let asked = query::What::LocateMany(LocateManyQuery { paths, ..LocateManyQuery::default() });
    let found = caller.service().ask(&mut root.proof, asked, &caller.context().continued()).await?;
    let answer::What::LocateMany(all) = found else { return Ok(Vec::new()) };
    Ok(all.found)
}

/// Refuses to delete the folder of the caller's own scope, or that of any key in a bucket. The key
/// would be useless for good, because a new folder has another id.
pub(super) async fn check_removal(caller: &Caller, folder: &Place) -> Result<(), Failure> {
    let is_in_bucket = buckets::is_bucket(folder.workspace());
    if !is_in_bucket && caller.identity().scopes.is_empty() {
        return Ok(());
    }
    let Some(found) = located(caller, folder).await?.entry.filter(is_folder) else { return Ok(()) };
    let named = NamedFolders::of(caller.view(), folder.datasource(), folder.id())?;
    let why = if is_scope(caller, &found.entry) {
        "a key cannot delete the folder of its own scope"
    } else if is_in_bucket && named.is_scope(&found.entry)? {
        "a key is limited to this folder, so it stays until that key is deleted"
    } else {
        return Ok(());
    };
    Err(Failure::new(ErrorCode::Forbidden, format!("{}: {why}", folder.path())))
}

pub(super) fn is_scope(caller: &Caller, entry: &[u8]) -> bool {
    scoped_ids(&caller.identity().scopes).any(|id| id.0 == entry)
}

async fn located(caller: &Caller, place: &Place) -> Result<LocateAnswer, Failure> {
    let context = caller.context().continued();
    Ok(caller
        .service()
        .located_at(place, &[place.entry()], &context)
        .await?
        .pop()
        .unwrap_or_default())
}
