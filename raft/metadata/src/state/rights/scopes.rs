//! The scopes of a token, each `node:<uuid>:r` or `node:<uuid>:rw`, where the uuid is that of an
//! entry or a workspace. A malformed scope covers nothing.

use skep_placement::ids::{EntryId, RecordId};

use super::layers::{Evaluation, LayerDraft};
use super::{Action, Cause, Identity, LayerKind, Resource, bits};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{WorkspaceRecord, WorkspaceRoot};

impl Evaluation<'_> {
    pub(super) fn scope_layer(
        &self,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<LayerDraft, StateError> {
        let mut draft = self.draft(LayerKind::Scope);
        let mut inner = Vec::new();
        for (place, rights) in self.scopes.iter().filter_map(|scope| parse(scope)) {
            if workspace.id == place.0.as_slice() || root.entry == place.0.as_slice() {
                draft.add(None, rights, || Cause::Scope);
            } else if self.view.shared_workspace(place)?.is_none() {
                inner.push((EntryId(place.0), rights));
            }
        }
        for (entry, rights) in inner {
            draft.add(Some(entry), rights | draft.rights, || Cause::Scope);
        }
        Ok(draft)
    }
}

/// Returns true if scopes allow an action on something other than files. Scopes allow only two such
/// things: jobs that were started with the same scopes, and notes. A read-only token cannot write
/// notes.
pub(super) fn cover_object(
    view: &SystemView,
    who: &Identity,
    action: Action,
    resource: &Resource,
) -> Result<bool, StateError> {
    if who.scopes.is_empty() {
        return Ok(true);
    }
    if let Resource::Job(job) = resource {
        let job = view.job(*job)?;
        return Ok(
            job.is_some_and(|job| job.user == who.user.0.as_slice() && job.scopes == who.scopes)
        );
    }
    let writes = |scope: &String| parse(scope).is_some_and(|(_, rights)| rights == bits::ALL);
    Ok(matches!(resource, Resource::Namespace(_))
        && (action != Action::WriteNamespace || who.scopes.iter().any(writes)))
}

/// Returns the ids of the entries and workspaces that scopes name.
pub fn scoped_ids(scopes: &[String]) -> impl Iterator<Item = EntryId> {
    scopes.iter().filter_map(|scope| parse(scope)).map(|(place, _)| EntryId(place.0))
}

/// Parses a scope. The root of a tree cannot be named, because all datasources share its id.
fn parse(scope: &str) -> Option<(RecordId, u32)> {
    let (place, rights) = match scope.strip_prefix("node:")?.split_once(':')? {
        (place, "r") => (place, bits::READING),
        (place, "rw") => (place, bits::ALL),
        _ => return None,
    };
    let place: RecordId = place.parse().ok()?;
    (place.0 != EntryId::ROOT.0).then_some((place, rights))
}
