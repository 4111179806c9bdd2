//! Finds an entry by id in the caller's workspaces.
//!
//! Invariant: an id outside the caller's workspaces is indistinguishable from one that does not
//! exist.

pub(crate) mod by_prefix;
pub(crate) mod entry_finder;
pub(crate) mod preference;

use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use skep_admission::out_of_line;
use skep_metadata::state::lineage;
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::{ErrorCode, Failure};

use self::by_prefix::place_of_prefix;
use self::preference::{Preference, Rank};
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::limits;
use crate::service::paths::place::Place;

/// A workspace root as the caller sees it.
struct VisibleRoot {
    place: Place,
    base: EntryId,
}

/// Finds an entry in a workspace that the caller may read, preferring a writable one. A workspace's
/// own id resolves to its root, because listings show the root under that id.
///
/// # Errors
/// [`ErrorCode::NotFound`] if none of the caller's workspaces contains it;
/// [`ErrorCode::Unavailable`] if a datasource that might contain it does not respond.
pub(crate) async fn place_of_uuid(caller: &Caller, uuid: EntryId) -> Result<Place, Failure> {
    out_of_line::boxed(|| search_workspaces(caller, uuid, Preference::Writable)).await
}

async fn search_workspaces(
    caller: &Caller,
    uuid: EntryId,
    preference: Preference<'_>,
) -> Result<Place, Failure> {
    skep_admission::fair_share::pause().await;
    let caller = &caller.charged();
    let roots = roots(caller)?;
    if let Some(root) = roots.iter().find(|root| root.place.id().0 == uuid.0) {
        return caller.place(root.place.path().prefix(1));
    }
    let mut by_datasource: BTreeMap<DatasourceId, Vec<VisibleRoot>> = BTreeMap::new();
    for root in roots {
        by_datasource.entry(root.place.datasource()).or_default().push(root);
    }
    let context = caller.context();
    // A silent group must not use up the deadline for an entry in another one. Only the id of the
    // top exists in several groups, so it is looked up in order.
    let at_once = if uuid == EntryId::ROOT { 1 } else { limits::DATASOURCE_LOOKUPS };
    let mut answers = stream::iter(by_datasource)
        .map(|(datasource, roots)| async move {
            (caller.service().locate(datasource, uuid, context).await, roots)
        })
        .buffer_unordered(at_once);
    let mut silent = None;
    while let Some((located, roots)) = answers.next().await {
        match located {
            Ok(Some((names, ancestors))) => {
                let found = best(caller, &roots, uuid, &names, &ancestors, preference).await?;
                if let Some(place) = found {
                    return Ok(place);
                }
            }
            Ok(None) => {}
            Err(failure) => silent = silent.or(Some(failure)),
        }
    }
    Err(silent.unwrap_or_else(|| Failure::not_found(&uuid.to_string())))
}

/// Like [`place_of_uuid`], for a UUID as text.
///
/// # Errors
/// As [`place_of_uuid`], and [`ErrorCode::BadRequest`] for a malformed UUID.
pub(crate) async fn place_of_text(caller: &Caller, uuid: &str) -> Result<Place, Failure> {
    preferred_place(caller, uuid, Preference::Writable).await
}

/// Like [`place_of_text`], but follows an entry to its new id in another part or datasource.
pub(crate) async fn place_of_lineage(caller: &Caller, uuid: &str) -> Result<Place, Failure> {
    let missing = match place_of_text(caller, uuid).await {
        Err(failure) if failure.code == ErrorCode::NotFound => failure,
        found => return found,
    };
    let id = uuid::Uuid::parse_str(uuid).unwrap_or_default().into_bytes();
    let caller = &caller.continued();
    Box::pin(place_of_prefix(caller, lineage::of(&id), Preference::Writable)).await?.ok_or(missing)
}

/// Like [`place_of_text`], with any preference.
pub(crate) async fn preferred_place(
    caller: &Caller,
    uuid: &str,
    preference: Preference<'_>,
) -> Result<Place, Failure> {
    let id = uuid::Uuid::parse_str(uuid).map_err(|_not_one| {
        Failure::new(ErrorCode::BadRequest, format!("{uuid:?} is not a UUID"))
    })?;
    out_of_line::boxed(|| search_workspaces(caller, EntryId(id.into_bytes()), preference)).await
}

/// Returns the roots of all workspaces that the caller may read.
///
/// # Errors
/// [`ErrorCode::Unauthorized`], [`ErrorCode::Internal`].
pub(crate) fn readable_roots(caller: &Caller) -> Result<Vec<Place>, Failure> {
    Ok(roots(caller)?.into_iter().map(|root| root.place).collect())
}

/// Returns the caller's readable roots. Admin workspaces come before shares, because a share hides
/// the history from before it was created.
fn roots(caller: &Caller) -> Result<Vec<VisibleRoot>, Failure> {
    let visible = |proof: &Authorized<ReadTree, Place>| {
        Some(VisibleRoot { base: proof.subject().root_id()?, place: proof.subject().clone() })
    };
    let mut roots: Vec<VisibleRoot> = caller.roots()?.iter().filter_map(visible).collect();
    roots.sort_by_key(|root| root.place.is_share());
    Ok(roots)
}

/// Returns the first of the entry's readable places that has the best rank.
async fn best(
    caller: &Caller,
    roots: &[VisibleRoot],
    entry: EntryId,
    names: &[String],
    ancestors: &[EntryId],
    preference: Preference<'_>,
) -> Result<Option<Place>, Failure> {
    let mut found: Option<(Rank, Place)> = None;
    for root in roots {
        let Some(below) = below_root(&root.place, root.base, entry, names, ancestors) else {
            continue;
        };
        let path = root.place.path().descendant(below)?;
        let place = root.place.with_path(path);
        let is_no_better = found.is_some() && !preference.may_suit(caller, &place);
        if is_no_better {
            continue;
        }
        let Some(rank) = preference.rank(caller, &place).await? else { continue };
        if rank == Rank::default() {
            return Ok(Some(place));
        }
        if found.as_ref().is_none_or(|(known, _)| rank < *known) {
            found = Some((rank, place));
        }
    }
    Ok(found.map(|(_, place)| place))
}

/// Returns an entry's path relative to a workspace root, or `None` if it is outside the workspace.
/// `names[n]` is a child of `ancestors[n]`.
fn below_root<'a>(
    place: &Place,
    base: EntryId,
    entry: EntryId,
    names: &'a [String],
    ancestors: &[EntryId],
) -> Option<&'a [String]> {
    let depth = if base == entry {
        names.len()
    } else {
        ancestors.iter().position(|ancestor| *ancestor == base)?
    };
    names.get(depth..)?.strip_prefix(place.root().names.as_slice())
}

#[cfg(test)]
mod tests {
    use skep_placement::ids::EntryId;

    use super::below_root;
    use crate::auth::authenticator::SignedIn;
    use crate::service::paths::place::Place;
    use crate::service::paths::place::tests::workspace;
    use skep_ports::home_name;

    fn names(text: &str) -> Vec<String> {
        text.split('/').filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    fn place(folder_per_user: bool) -> Place {
        Place::in_workspace(
            workspace("files", folder_per_user),
            &SignedIn::operator(),
            "files".parse().expect("a path"),
        )
        .expect("a place")
    }

    const FOLDER: EntryId = EntryId([8; 16]);
    const ENTRY: EntryId = EntryId([9; 16]);

    #[test]
    fn names_begin_below_the_root_of_the_workspace() {
        let all = names("a/b/c");
        let ancestors = [EntryId::ROOT, FOLDER, EntryId([7; 16])];
        let below = |base, entry| {
            below_root(&place(false), base, entry, &all, &ancestors).map(<[String]>::to_vec)
        };
        assert_eq!(below(EntryId::ROOT, ENTRY), Some(names("a/b/c")));
        assert_eq!(below(FOLDER, ENTRY), Some(names("b/c")));
        assert_eq!(below(ENTRY, ENTRY), Some(Vec::new()), "the root itself");
        assert_eq!(below(EntryId([6; 16]), ENTRY), None, "it is outside the workspace");
    }

    #[test]
    fn folders_of_other_users_are_not_seen() {
        let of = |text: &str| {
            below_root(&place(true), EntryId::ROOT, ENTRY, &names(text), &[EntryId::ROOT, FOLDER])
                .map(<[String]>::to_vec)
        };
        let own = home_name(SignedIn::operator().identity().user);
        assert_eq!(of(&format!("{own}/x")), Some(names("x")));
        assert_eq!(of("somebody/x"), None);
        assert_eq!(of("x"), None, "it is outside the home folders");
    }
}
