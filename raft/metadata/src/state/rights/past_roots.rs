//! Collects all that a caller may read, so that a datasource can judge the former places of an
//! entry, wherever they were.

use prost::Message;
use skep_placement::ids::DatasourceId;

use super::layers::Evaluation;
use super::{Facts, Identity, Principal, workspaces_of};
use crate::level::Level;
use crate::state::limits;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{PastRoot, PastRoots, WorkspaceScope};

/// Returns the roots of a user's workspaces and cells, for the group of the datasource `asked`. If
/// they are too many for one command, the last cells are left out.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn past_roots(
    view: &SystemView,
    who: &Identity,
    facts: &Facts,
    asked: DatasourceId,
) -> Result<PastRoots, StateError> {
    let mut readable = PastRoots::default();
    let Ok(principal) = Principal::of(view, who)? else { return Ok(readable) };
    if who.scopes.is_empty() && view.level()? >= Level::SIX {
        readable.reader = who.user.0.to_vec().into();
    }
    let evaluation = Evaluation::new(view, &principal, &who.scopes, facts)?;
    let mut workspaces = workspaces_of(view, who, facts)?;
    workspaces.sort_by_key(|workspace| workspace.scope() != WorkspaceScope::Admin);
    let mut bytes = 0;
    for workspace in &workspaces {
        if workspace.scope() != WorkspaceScope::Admin && bytes > limits::PAST_ROOTS_BYTES_MAX {
            break;
        }
        for root in &workspace.roots {
            let Ok(layers) = evaluation.layers(workspace, root)? else { continue };
            let parts = view.parts_of(DatasourceId(root.datasource))?;
            let mut datasources: Vec<u64> = parts.iter().map(|part| part.id).collect();
            if datasources.contains(&asked.0) {
                datasources.push(0);
            }
            let home = if root.folder_per_user { who.user.to_string() } else { String::new() };
            let past = PastRoot { datasources, entry: root.entry.clone(), home, reach: None };
            // What has left a share before a hand-over was in the home of its former owner.
            for owner_home in root.former_homes.iter().chain([&root.from_root]) {
                let mut reach = layers.reach.clone();
                // Only a request through the cell itself hides its closed periods.
                reach.since = reach.closed.drain(..).fold(reach.since, |all, it| all.max(it.until));
                let bound = reach.layers.iter_mut().filter(|it| it.within == root.from_root);
                bound.for_each(|layer| layer.within.clone_from(owner_home));
                let root = PastRoot { reach: Some(reach), ..past.clone() };
                bytes += root.encoded_len();
                readable.roots.push(root);
            }
        }
    }
    Ok(readable)
}
