//! Finds the folders within a workspace that only a condition of the request can hide.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::state::rights::Decision;
use skep_metadata::wire::meta::v1::{
    EntryKind, ListQuery, Query, ReadPurpose, StatQuery, answer, query,
};
use skep_ports::error_code::Failure;

use super::better_decision;
use crate::app::Caller;
use crate::auth::rights::{ReadTree, Subject, if_allowed};
use crate::limits;
use crate::service::collected_size::CollectedSize;
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// Returns the ids, by name, of the subfolders that another request of the caller could see in an
/// open folder. Those that this request cannot see are closed. The result is empty if no condition
/// takes anything away.
pub(crate) async fn subfolders_at_best(
    caller: &Caller,
    folder: &Place,
    size: &mut CollectedSize,
) -> Result<BTreeMap<String, Bytes>, Failure> {
    if folder.instant() != 0 {
        return Ok(BTreeMap::new());
    }
    if folder.is_top_level() {
        return roots_at_best(caller, folder).await;
    }
    let mut found = BTreeMap::new();
    let mut list = ListQuery {
        path: Some(folder.entry()),
        kind: EntryKind::Folder.into(),
        limit: limits::PAGE_ENTRIES,
        ..ListQuery::default()
    };
    while let Some(answer::What::List(page)) =
        ask_at_best(caller, folder, query::What::List(list.clone())).await?
    {
        let is_last = !page.more || page.entries.is_empty();
        for entry in page.entries {
            list.after.clone_from(&entry.name);
            if !entry.is_bin() {
                size.add(entry.name.len() + size_of::<(String, Bytes)>() + entry.entry.len())?;
                found.insert(entry.name, Bytes::copy_from_slice(&entry.entry));
            }
        }
        if is_last {
            break;
        }
    }
    Ok(found)
}

/// Returns true if a path that the caller cannot see is listed as a stub.
pub(crate) async fn is_stub(caller: &Caller, path: &UserPath) -> Result<bool, Failure> {
    let Some(name) = path.below().last() else { return Ok(false) };
    let parent = path.parent().unwrap_or_default();
    let Some(proof) = if_allowed(caller.at::<ReadTree>(&parent))? else { return Ok(false) };
    let service = caller.service();
    let mut size = service.collected_size().for_listing();
    if !subfolders_at_best(caller, proof.subject(), &mut size).await?.contains_key(name) {
        return Ok(false);
    }
    // The answer must not tell which folders exist inside a closed one.
    let mut proof = proof.browsing();
    let found =
        service.stat_if_exists(&mut proof, StatRequest::default(), caller.context()).await?;
    Ok(found.is_some())
}

async fn roots_at_best(caller: &Caller, top: &Place) -> Result<BTreeMap<String, Bytes>, Failure> {
    let mut found = BTreeMap::new();
    for root in top.roots(caller.view(), caller.who())? {
        let stat = StatQuery { path: Some(root.root()), ..StatQuery::default() };
        if let Some(answer::What::Entry(entry)) =
            ask_at_best(caller, &root, query::What::Stat(stat)).await?
            && is_folder(&entry)
        {
            found.insert(root.root_record().name.clone(), entry.entry);
        }
    }
    Ok(found)
}

/// Asks with the rights that the caller has at best. Returns `None` if it has them now.
async fn ask_at_best(
    caller: &Caller,
    place: &Place,
    what: query::What,
) -> Result<Option<answer::What>, Failure> {
    let Some(Decision::Allowed { reach }) = better_decision(caller, &place.resource())? else {
        return Ok(None);
    };
    let mut reach = reach.map(Arc::unwrap_or_clone);
    if let Some(reach) = &mut reach {
        reach.set_purpose(ReadPurpose::Browse);
    }
    let question = Query { what: Some(what), reach };
    let deadline = caller.context().continued().deadline();
    Ok(caller.service().metadata().query(place.group(), question, deadline).await?.what)
}
