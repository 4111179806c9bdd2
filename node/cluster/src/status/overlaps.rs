//! Warns about workspaces that contain the same files. A user with access to one of them can reach
//! those files even if the other one denies access.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::overlap::overlaps;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::GroupId;
use skep_ports::Warning;
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use super::RESPONSE_TIMEOUT;

/// The maximum number of overlaps to list.
const SHOWN_MAX: usize = 20;

/// Returns a warning for each overlap.
pub(super) async fn warnings(metadata: &Metadata, system: &SystemView) -> Vec<Warning> {
    let mut workspaces = system.admin_workspaces().unwrap_or_default();
    let mut by_datasource = BTreeMap::<u64, Vec<&mut meta::WorkspaceRoot>>::new();
    for workspace in &mut workspaces {
        for root in &mut workspace.roots {
            by_datasource.entry(root.datasource).or_default().push(root);
        }
    }
    let mut lookups = Vec::new();
    for (datasource, roots) in by_datasource {
        if roots.len() > 1 {
            lookups.push(follow_moves(metadata, GroupId(datasource), roots));
        }
    }
    join_all(lookups).await;
    if workspaces.iter_mut().any(|workspace| system.hide_parts(workspace).is_err()) {
        return Vec::new();
    }
    let found = overlaps(&workspaces);
    let shown =
        found.iter().take(SHOWN_MAX).map(|it| Warning::workspaces_overlap(&it.outer, &it.inner));
    let more = found.len().saturating_sub(SHOWN_MAX);
    let rest = (more > 0).then(|| Warning::overlaps_omitted(more));
    shown.chain(rest).collect()
}

/// Updates the ancestors of roots, which their records list as they were at first. They stay as
/// they are if the group does not answer.
async fn follow_moves(
    metadata: &Metadata,
    group: GroupId,
    mut roots: Vec<&mut meta::WorkspaceRoot>,
) {
    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    for some in roots.chunks_mut(PAGE_MAX) {
        let mut asked = meta::LocateManyQuery { without_names: true, ..Default::default() };
        for root in &*some {
            asked.paths.push(meta::EntryPath::new(root.entry.clone(), Vec::new()));
        }
        let question =
            meta::Query { what: Some(meta::query::What::LocateMany(asked)), reach: None };
        let Ok(answer) = metadata.query(group, question, deadline).await else { return };
        let Some(meta::answer::What::LocateMany(located)) = answer.what else { return };
        for (root, found) in some.iter_mut().zip(located.found) {
            if found.entry.is_some() {
                root.above = found.ancestors;
            }
        }
    }
}
