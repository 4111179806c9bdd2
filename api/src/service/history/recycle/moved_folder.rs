//! Sends an entry from a recycle bin to its folder, if that has been renamed or moved since.
//!
//! Invariant: the entry follows its folder to other readers only with the caller's consent.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{LocateAnswer, RestorePlan};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::RecycledEntry;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::is_folder;
use crate::service::history::restore::check_consent;
use crate::service::history::whereabouts::{self, Whereabouts, is_through_bin};

/// Changes the entry's destination to the closest of its folders that the caller can add to. If
/// that needs consent and `into_shares` is absent, the destination stays.
pub(super) async fn follow(
    service: &Service,
    recycled: &mut RecycledEntry,
    into_shares: Option<bool>,
    context: &RequestContext,
) -> Result<(), Failure> {
    let bin = recycled.proof.subject();
    let top = bin.path().names().split_last_chunk::<2>().map_or(&[][..], |(top, _)| top);
    let way = recycled.destination.names().strip_prefix(top).unwrap_or_default().to_vec();
    if way.len() < 2 || is_through_bin(&way) {
        return Ok(());
    }
    let id = EntryId::try_from(recycled.entry.as_ref()).unwrap_or_default();
    let Some(item) = service.located(bin.datasource(), id, context).await? else { return Ok(()) };
    // If the ids do not line up with the path, only the last one is known to belong to a name.
    let known = if item.recycled_from.len() + 1 == way.len() { way.len() } else { 1 };
    for (passed, folder) in item.recycled_from.iter().rev().take(known).enumerate() {
        let found = whereabouts::find(service, &recycled.proof, folder, context).await?;
        let Some(found) = found.filter(|it| it.is_open() && is_folder(&it.entry)) else { continue };
        let place = found.proof.subject();
        let destination = place.path().descendant(&way[way.len() - 1 - passed..])?;
        if destination.names() == recycled.destination.names() {
            break;
        }
        let folders = folders_after(&item, &found, passed);
        let view = service.metadata().system(context.continued().deadline()).await?;
        let plan = reader_changes(&item, known, &folders);
        match check_consent(&view, place, &plan, item.recycled_at) {
            Ok(()) => {}
            Err(question) if question.code == ErrorCode::IntoShares => match into_shares {
                Some(true) => recycled.needs_consent = true,
                Some(false) => return Err(question),
                None => break,
            },
            Err(failure) => return Err(failure),
        }
        let base = place.root().base;
        recycled.parents = Some(folders.into_iter().skip_while(|it| *it != base).skip(1).collect());
        recycled.destination = destination;
        break;
    }
    Ok(())
}

/// Returns the folders that will be above the item. The last `passed` ones are created again.
fn folders_after(item: &LocateAnswer, folder: &Whereabouts, passed: usize) -> Vec<Bytes> {
    let recreated = item.recycled_from.iter().rev().take(passed).rev();
    folder.ancestors.iter().chain([&folder.entry.entry]).chain(recreated).cloned().collect()
}

/// Compares the folders `now` with those from which the item was deleted, of which the last `known`
/// ones were certainly above it.
fn reader_changes(item: &LocateAnswer, known: usize, now: &[Bytes]) -> RestorePlan {
    let above_bin = item.ancestors.split_last().map_or(&[][..], |(_bin, above)| above);
    let below: Vec<Bytes> = now.iter().filter(|it| !above_bin.contains(it)).cloned().collect();
    let was_in =
        |folder: &Bytes| item.recycled_from.iter().rev().take(known).any(|it| it == folder);
    let is_left = |folder: &&Bytes| !now.iter().any(|it| lineage::are_related(it, folder));
    RestorePlan {
        entered: below.iter().filter(|it| !was_in(it)).cloned().collect(),
        receivers: below,
        left: above_bin.iter().chain(&item.recycled_from).filter(is_left).cloned().collect(),
        changes_paths: true,
        ..RestorePlan::default()
    }
}
