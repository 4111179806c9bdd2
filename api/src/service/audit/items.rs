//! Looks up the present paths of the files and folders that the changes in audit lines are about.
//! The system group, which writes those lines, knows only their ids.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    AuditRecord, EntryPath, LocateManyQuery, Query, answer, query,
};
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::error_code::Failure;

use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;

/// Sets `path` in the changes of some lines, as `datasource:/path`. It stays empty if the item is
/// gone or its datasource does not answer.
///
/// Public: the lines come from a reader that holds the proof.
pub(super) async fn add_paths(
    service: &Service,
    view: &SystemView,
    mut records: Vec<&mut AuditRecord>,
    context: &RequestContext,
) -> Result<(), Failure> {
    let mut wanted: BTreeMap<u64, BTreeSet<Bytes>> = BTreeMap::new();
    for change in records.iter().flat_map(|it| &it.changes).filter(|it| !it.entry.is_empty()) {
        wanted.entry(change.datasource).or_default().insert(change.entry.clone());
    }
    let mut paths = BTreeMap::new();
    for (datasource, entries) in wanted {
        let name = view.whole_datasource(DatasourceId(datasource))?.unwrap_or_default().name;
        let entries = Vec::from_iter(entries);
        for some in entries.chunks(limits::REPORT_ITEMS_LOCATED) {
            let asked = some.iter().map(|id| EntryPath::new(id.clone(), Vec::new())).collect();
            let asked = LocateManyQuery { paths: asked, ..LocateManyQuery::default() };
            let question = Query { what: Some(query::What::LocateMany(asked)), reach: None };
            let deadline = context.continued().deadline();
            let found = service.metadata().query(GroupId(datasource), question, deadline).await;
            let Ok(Some(answer::What::LocateMany(many))) = found.map(|it| it.what) else { break };
            for found in many.found {
                let path = format!("{name}:/{}", found.names.join("/"));
                paths.extend(found.entry.map(|it| ((datasource, it.entry), path)));
            }
        }
    }
    for change in records.iter_mut().flat_map(|it| &mut it.changes) {
        let path = paths.get(&(change.datasource, change.entry.clone()));
        change.path = path.cloned().unwrap_or_default();
    }
    Ok(())
}
