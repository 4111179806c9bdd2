//! Tells those who may write to a file or folder that people without an account can read it.
//!
//! Invariant: the answer is one yes or no, whatever the maker and the visibility of the link. It is
//! no for an entry that is missing or hidden, and for a caller who may not write there.

use skep_metadata::state::rights::{bits, rights_at};
use skep_metadata::wire::meta::v1::WorkspaceRecord;
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{ReadAccount, ReadTree, WriteTree};
use crate::service::files::tree::{StatRequest, entry_id};
use crate::service::objects::public;
use crate::service::paths::user_path::UserPath;

/// Returns true if a public link or a public bucket covers an entry that the caller may write to.
pub(crate) async fn is_public(caller: &Caller, path: &UserPath) -> Result<bool, Failure> {
    let _is_no_visitor = caller.own::<ReadAccount>()?;
    let place = caller.place(path.clone())?;
    if place.is_top_level() || place.is_in_recycle_bin() || !caller.may::<WriteTree>(&place) {
        // A hidden workspace must be refused like a missing one.
        let _may_see = caller.at::<ReadTree>(path)?;
        return Ok(false);
    }
    let mut proof = caller.at::<WriteTree>(path)?;
    let service = caller.service();
    let mut located = service.located_at(&place, &[place.entry()], caller.context()).await?;
    let Some(found) = located.pop() else { return Ok(false) };
    let Some(entry) = &found.entry else { return Ok(false) };
    let above = found.ancestors.iter().filter_map(|id| EntryId::try_from(id.as_ref()).ok());
    let chain: Vec<EntryId> = above.chain([entry_id(entry)]).collect();
    let rights = proof.reach().map_or(bits::ALL, |reach| rights_at(reach, &chain));
    let may_write = rights & (bits::ADD | bits::CHANGE) != 0;
    if !may_write || !is_covered(caller, place.datasource(), &chain).await? {
        return Ok(false);
    }
    // Somebody who may only add sees nothing. From the others, a rule on files can hide the entry.
    let context = caller.context().continued();
    Ok(rights & bits::READ == 0
        || service.stat_if_exists(&mut proof, StatRequest::default(), &context).await?.is_some())
}

async fn is_covered(
    caller: &Caller,
    datasource: DatasourceId,
    chain: &[EntryId],
) -> Result<bool, Failure> {
    let view = caller.view();
    let top = (view.whole_of(datasource)?, EntryId::ROOT);
    for (datasource, entry) in chain.iter().map(|entry| (datasource, *entry)).chain([top]) {
        for id in view.workspaces_at(datasource, entry)? {
            if let Some(workspace) = view.shared_workspace(id)?
                && admits_strangers(caller, &workspace).await?
            {
                return Ok(true);
            }
            skep_admission::fair_share::pause().await;
        }
    }
    Ok(false)
}

/// A link that starts later counts, because it will show what is stored now. A drop box does not.
async fn admits_strangers(caller: &Caller, workspace: &WorkspaceRecord) -> Result<bool, Failure> {
    let Some(link) = &workspace.link else { return public::is_open(caller, workspace) };
    let has_expired = (1..=caller.facts().now_micros).contains(&workspace.access_end);
    if has_expired || link.rights & bits::READING == 0 {
        return Ok(false);
    }
    let context = caller.context().continued();
    Ok(link.downloads_max == 0
        || caller.service().downloads_of(workspace, &context).await? < link.downloads_max)
}
