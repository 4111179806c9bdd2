//! Finds the paths that deleted entries have left closed, for the rows that still name them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{ClosedName, answer, query};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::limits;
use crate::service::paths::by_id::{place_of_uuid, readable_roots};
use crate::service::paths::place::Place;

/// Returns each entry with the closed paths of its lineage, as far as the caller can open their
/// folders.
pub(crate) async fn closed_paths(
    caller: &Caller,
    entries: &BTreeSet<EntryId>,
) -> Result<BTreeSet<(EntryId, String)>, Failure> {
    let _proof = caller.administer()?;
    let mut by_lineage: BTreeMap<&[u8], Vec<EntryId>> = BTreeMap::new();
    for entry in entries {
        by_lineage.entry(lineage::of(&entry.0)).or_default().push(*entry);
    }
    let mut found = BTreeSet::new();
    for datasource in caller.view().serving_datasources()? {
        let datasource = DatasourceId(datasource.id);
        let mut folders: BTreeMap<Bytes, Option<String>> = BTreeMap::new();
        let mut after = (!entries.is_empty()).then(ClosedName::default);
        while let Some(start) = after.take().filter(|_| found.len() < limits::ACL_ROWS) {
            let asked = query::What::ClosedNames(start);
            let page = caller.service().query_as_cluster(datasource, asked).await?;
            let Some(answer::What::ClosedNames(page)) = page.what else { break };
            for name in &page.names {
                let was = name.record.as_ref().and_then(|it| it.was.as_ref());
                let Some(named) = was.and_then(|it| by_lineage.get(lineage::of(&it.entry))) else {
                    continue;
                };
                if !folders.contains_key(&name.folder) {
                    let path = path_of(&caller.continued(), datasource, &name.folder).await?;
                    folders.insert(name.folder.clone(), path);
                }
                if let Some(Some(folder)) = folders.get(&name.folder) {
                    found.extend(named.iter().map(|id| (*id, format!("{folder}/{}", name.path))));
                }
            }
            after = page.names.last().cloned();
        }
    }
    Ok(found)
}

/// Returns `None` for a folder that is deleted, or that the caller cannot open.
async fn path_of(
    caller: &Caller,
    datasource: DatasourceId,
    folder: &[u8],
) -> Result<Option<String>, Failure> {
    let id = EntryId::try_from(folder).unwrap_or_default();
    // The top has the same id in every datasource.
    if id == EntryId::ROOT {
        let is_top = |root: &Place| root.datasource() == datasource && root.root_id() == Some(id);
        return Ok(readable_roots(caller)?
            .into_iter()
            .find(is_top)
            .map(|it| it.path().to_string()));
    }
    match place_of_uuid(caller, id).await {
        Ok(place) => Ok((!place.is_in_recycle_bin()).then(|| place.path().to_string())),
        Err(failure) if failure.code == ErrorCode::NotFound => Ok(None),
        Err(failure) => Err(failure),
    }
}
