//! Warns about workspaces that contain the same files. A user with access to one of them can reach
//! those files even if the other one denies access.

use skep_metadata::state::overlap::overlaps;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;

/// The maximum number of overlaps to list.
const SHOWN_MAX: usize = 20;

/// Returns a warning for each overlap.
pub(super) fn warnings(system: &SystemView) -> Result<Vec<String>, StateError> {
    let found = overlaps(&system.admin_workspaces()?);
    let shown = found.iter().take(SHOWN_MAX).map(|overlap| {
        let (outer, inner) = (&overlap.outer, &overlap.inner);
        format!(
            "the workspace {outer} shows all files of the workspace {inner}: anyone with \
             access to {outer} can open them"
        )
    });
    let more = found.len().saturating_sub(SHOWN_MAX);
    let rest = (more > 0).then(|| format!("{more} more workspaces overlap with others"));
    Ok(shown.chain(rest).collect())
}
