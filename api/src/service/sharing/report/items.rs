//! Adds the present paths of their items to the rows of the report.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    EntryPath, LocateAnswer, LocateManyQuery, Query, WorkspaceRoot, answer, query,
};
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::error_code::Failure;

use super::ShareRow;
use super::selection::FoundShare;
use crate::app::Caller;
use crate::limits;
use crate::service::audit::OversightProof;
use crate::service::paths::place::has_named_roots;
use crate::service::people::identity::record_id;
use crate::service::required;

pub(super) async fn with_paths(
    _proof: OversightProof,
    caller: &Caller,
    shares: Vec<FoundShare>,
) -> Result<Vec<ShareRow>, Failure> {
    let located = locate(caller, &shares).await?;
    let mut rows = Vec::new();
    for FoundShare { record, mut row } in shares {
        if let Some(policy) = &record.public_reading {
            let keys = policy.objects.iter().chain(&policy.listings);
            let paths = keys.map(|keys| format!("{}/{}", record.slug, keys.shown()));
            row.paths = paths.collect::<BTreeSet<_>>().into_iter().collect();
            rows.push(row);
            continue;
        }
        let mut is_any_left = false;
        for root in &record.roots {
            let Some(found) = located.get(&(root.datasource, root.entry.clone())) else {
                row.paths.push(format!("…/{}", root.name));
                continue;
            };
            is_any_left |= found.is_open_to_share(root.shared_at);
            row.paths.push(path_of(caller.view(), root, found)?);
            if record.link.as_ref().is_some_and(|link| link.label_follows_name)
                && let Some(name) = found.names.last()
            {
                row.label.clone_from(name);
            }
        }
        row.has_ended |= !is_any_left;
        rows.push(row);
    }
    Ok(rows)
}

/// Finds the items that still exist, by datasource and id.
async fn locate(
    caller: &Caller,
    shares: &[FoundShare],
) -> Result<BTreeMap<(u64, Bytes), LocateAnswer>, Failure> {
    let mut wanted: BTreeMap<u64, Vec<Bytes>> = BTreeMap::new();
    for share in shares.iter().filter(|share| share.record.public_reading.is_none()) {
        for root in &share.record.roots {
            wanted.entry(root.datasource).or_default().push(root.entry.clone());
        }
    }
    let mut located = BTreeMap::new();
    for (datasource, entries) in wanted {
        for some in entries.chunks(limits::REPORT_ITEMS_LOCATED) {
            let paths = some.iter().map(|id| EntryPath::new(id.clone(), Vec::new())).collect();
            let what = query::What::LocateMany(LocateManyQuery { paths, ..Default::default() });
            let question = Query { what: Some(what), reach: None };
            let deadline = caller.context().continued().deadline();
            let metadata = caller.service().metadata();
            let answers = match metadata.query(GroupId(datasource), question, deadline).await?.what
            {
                Some(answer::What::LocateMany(many)) => many.found,
                _ => required(None, "entries")?,
            };
            for found in answers {
                if let Some(id) = found.entry.as_ref().map(|entry| entry.entry.clone()) {
                    located.insert((datasource, id), found);
                }
            }
        }
    }
    Ok(located)
}

/// Returns the path as the owner writes it. An item that is outside the workspace in which it was
/// shared gets its path in the datasource, as `name:/path`.
fn path_of(
    view: &SystemView,
    root: &WorkspaceRoot,
    found: &LocateAnswer,
) -> Result<String, Failure> {
    let depth = found.ancestors.iter().position(|folder| *folder == root.from_root);
    let below = depth.and_then(|depth| found.names.get(depth..));
    let Some((parent, below)) = view.workspace(record_id(&root.from_workspace))?.zip(below) else {
        let datasource = view.whole_datasource(DatasourceId(root.datasource))?.unwrap_or_default();
        return Ok(format!("{}:/{}", datasource.name, found.names.join("/")));
    };
    let common = parent.roots.iter().find(|top| top.entry == root.from_root);
    let top = common.or_else(|| parent.roots.iter().find(|top| top.folder_per_user));
    let top = top.filter(|_| has_named_roots(&parent)).map(|top| &top.name);
    let names = [&parent.slug].into_iter().chain(top).chain(below);
    Ok(names.map(String::as_str).collect::<Vec<_>>().join("/"))
}
