//! The paths at which a token's scopes let it write, whether or not anything is there.
//!
//! A reach judges only entries that exist. An upload in parts has none yet, and to a deletion an
//! entry outside the reach looks like one that is already gone.

use skep_metadata::state::rights::scoped_ids;
use skep_metadata::wire::meta::v1::{EntryPath, LocateManyQuery, Query, answer, query};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::rights::if_allowed;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::{id_bytes, required};

/// Returns the paths in the root of a place at and below which the caller's scopes allow writing.
pub(crate) async fn paths_in(caller: &Caller, place: &Place) -> Result<Vec<String>, Failure> {
    let scopes = &caller.identity().scopes;
    let writing: Vec<String> = scopes.iter().filter(|it| it.ends_with(":rw")).cloned().collect();
    let ids: Vec<_> = scoped_ids(&writing).map(|id| id_bytes(id.0)).collect();
    let whole = place.root_path().to_string();
    if scopes.is_empty() || ids.contains(&place.workspace().id) {
        return Ok(vec![whole]);
    }
    let mut paths = vec![place.root()];
    paths.extend(ids.iter().map(|id| EntryPath::new(id.clone(), Vec::new())));
    let asked = query::What::LocateMany(LocateManyQuery { paths, ..LocateManyQuery::default() });
    let question = Query { what: Some(asked), reach: None };
    let deadline = caller.context().continued().deadline();
    let answered = caller.service().metadata().query(place.group(), question, deadline).await?;
    let Some(answer::What::LocateMany(all)) = answered.what else {
        return required(None, "entries");
    };
    let Some((top, located)) = all.found.split_first() else { return Ok(Vec::new()) };
    let Some(root) = &top.entry else { return Ok(Vec::new()) };
    if top.ancestors.iter().chain([&root.entry]).any(|id| ids.contains(id)) {
        return Ok(vec![whole]);
    }
    let depth = top.ancestors.len();
    let inner = located.iter().filter(|scope| scope.ancestors.get(depth) == Some(&root.entry));
    let below = inner.filter_map(|scope| scope.names.get(depth..));
    Ok(below.map(|names| format!("{whole}/{}", names.join("/"))).collect())
}

/// Returns true if a path is one of those from [`paths_in`], or below one.
pub(crate) fn is_in(scopes: &[String], path: &str) -> bool {
    let mut rests = scopes.iter().filter_map(|scope| path.strip_prefix(scope.as_str()));
    rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns true unless the caller's scopes forbid writing at a path.
pub(crate) async fn covers(caller: &Caller, path: &str) -> Result<bool, Failure> {
    if caller.identity().scopes.is_empty() {
        return Ok(true);
    }
    let Some(place) = if_allowed(caller.place(path.parse()?))? else { return Ok(false) };
    Ok(is_in(&Box::pin(paths_in(caller, &place)).await?, path))
}

/// Refuses a path that the caller's scopes do not cover.
pub(crate) async fn check(caller: &Caller, path: &UserPath) -> Result<(), Failure> {
    if caller.identity().scopes.is_empty() || covers(caller, &path.to_string()).await? {
        return Ok(());
    }
    let why = format!("{path}: the scopes of this key or token do not allow writing here");
    Err(Failure::new(ErrorCode::Forbidden, why))
}
