//! Follows an entry by its id through renames and moves, below the root of one workspace.
//!
//! Invariant: a place is returned only if the caller's own lookup of it finds that entry. So one
//! that is hidden, or in another workspace, is never named.

use bytes::Bytes;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{AttachmentsQuery, Entry, answer, query};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree, WriteTree, if_allowed};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::paths::place::{Place, RECYCLE_BIN};

/// The present place of an entry.
pub(in crate::service) struct Whereabouts {
    pub(in crate::service) proof: Authorized<WriteTree, Place>,
    pub(in crate::service) entry: Entry,
    /// The folders from the root of the tree to the entry's parent.
    pub(in crate::service) ancestors: Vec<Bytes>,
    pub(in crate::service) is_recycled: bool,
}

impl Whereabouts {
    /// Returns true if a restore may write there.
    pub(super) fn is_open(&self) -> bool {
        let needed = if is_folder(&self.entry) { bits::ADD } else { bits::CHANGE };
        !self.is_recycled && self.entry.rights.is_none_or(|rights| rights & needed != 0)
    }
}

/// Finds an entry below the same root as `near`.
pub(in crate::service) async fn find(
    service: &Service,
    near: &Authorized<WriteTree, Place>,
    id: &[u8],
    context: &RequestContext,
) -> Result<Option<Whereabouts>, Failure> {
    let context = &context.continued();
    let Ok(id) = EntryId::try_from(id) else { return Ok(None) };
    let Some(located) = service.located(near.subject().datasource(), id, context).await? else {
        return Ok(None);
    };
    let place = place_of(near.subject(), &located.ancestors, &located.names);
    let Some(mut proof) = place.and_then(|place| near.also_at(place.path())) else {
        return Ok(None);
    };
    let seen = service.stat_if_exists(&mut proof, StatRequest::default(), context).await;
    let entry = if_allowed(seen)?.flatten().filter(|entry| entry_id(entry) == id);
    let is_recycled = located.is_of_bin();
    Ok(entry.map(|entry| Whereabouts { proof, entry, ancestors: located.ancestors, is_recycled }))
}

/// Returns the entry that a place had at the stamp `at`, or has now if that is 0.
pub(super) async fn entry_at(
    caller: &Caller,
    place: &Place,
    at: u64,
) -> Result<Option<Entry>, Failure> {
    let place = if at == 0 { place.clone() } else { place.clone().at(at) };
    let mut proof = caller.authorize::<ReadTree, _>(place)?;
    let context = caller.context().continued();
    let seen = caller.service().stat_if_exists(&mut proof, StatRequest::default(), &context).await;
    Ok(if_allowed(seen)?.flatten())
}

/// Returns the place at the stamp `at` of the entry that had `place` at the stamp `from`. For both,
/// 0 is the present. A recycle bin is no such place.
pub(crate) async fn follow(
    caller: &Caller,
    place: &Place,
    from: u64,
    at: u64,
) -> Result<Option<Place>, Failure> {
    let Some(entry) = entry_at(caller, place, from).await? else { return Ok(None) };
    if place.is_workspace_root() {
        return Ok(Some(place.clone()));
    }
    let service = caller.service();
    let entries = vec![entry.entry.clone()];
    let wanted = AttachmentsQuery { entries, places_only: true, ..AttachmentsQuery::default() };
    let places = service.query_as_cluster(place.datasource(), query::What::Attachments(wanted));
    let stays = match places.await?.what {
        Some(answer::What::Attachments(mut page)) => page.found.pop().unwrap_or_default().stays,
        _ => Vec::new(),
    };
    let then = match stays.iter().find(|stay| at != 0 && stay.left_at > at) {
        Some(stay) => place_of(place, &stay.folders, &stay.names),
        None => {
            let now = service.located(place.datasource(), entry_id(&entry), caller.context());
            now.await?.and_then(|now| place_of(place, &now.ancestors, &now.names))
        }
    };
    let Some(then) = then.filter(|it| !is_through_bin(it.below())) else { return Ok(None) };
    let seen = entry_at(caller, &then, at).await?;
    Ok(seen.is_some_and(|seen| seen.entry == entry.entry).then_some(then))
}

/// Returns true if one of these names is that of a recycle bin.
pub(super) fn is_through_bin(names: &[String]) -> bool {
    names.iter().any(|name| name == RECYCLE_BIN)
}

/// Turns a path of the tree into a place below the root of `near`. `names[n]` is in `folders[n]`.
fn place_of(near: &Place, folders: &[Bytes], names: &[String]) -> Option<Place> {
    let root = near.root();
    let depth = folders.iter().position(|folder| *folder == root.base)?;
    let below = names.get(depth..)?.strip_prefix(root.names.as_slice())?;
    Some(near.with_path(near.root_path().descendant(below).ok()?))
}
