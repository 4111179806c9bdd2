//! Remembers the decisions about files that last as long as their snapshot.
//!
//! Invariant: a decision is remembered only if no time, address, client or scope can change it.
//! The caller's identity is still checked for every decision.

use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use super::layers::Evaluation;
use super::{Action, Decision, Principal, Resource, cache, files};
use crate::state::{people, read};
use crate::store::StateError;
use crate::system_view::memo::Memo;
use crate::wire::meta::v1::{UserRecord, WorkspaceScope};

/// The remembered decisions. None has a reach, because that can be large.
pub(crate) type LastingDecisions = Memo<DecisionKey, Decision>;

/// All inputs of a lasting decision, apart from its snapshot.
#[derive(PartialEq, Eq, Hash)]
pub(crate) struct DecisionKey {
    user: RecordId,
    action: Action,
    workspace: RecordId,
    root: Option<(DatasourceId, EntryId)>,
}

/// Returns the result of [`files::decide`], from the view's memo if possible.
pub(super) fn decide(
    evaluation: &Evaluation<'_>,
    action: Action,
    workspace: RecordId,
    resource: &Resource,
) -> Result<Decision, StateError> {
    let (Principal::User(user), []) = (evaluation.principal, evaluation.scopes) else {
        return files::decide(evaluation, action, workspace, resource);
    };
    let root = if let Resource::Root { datasource, root, .. } = resource {
        Some((*datasource, *root))
    } else {
        None
    };
    let key =
        DecisionKey { user: read::stored_id(&user.id, "a user id")?, action, workspace, root };
    if let Some(known) = evaluation.view.decoded.decisions.get(&key) {
        return Ok(known);
    }
    let decision = files::decide(evaluation, action, workspace, resource)?;
    let has_reach = matches!(decision, Decision::Allowed { reach: Some(_) });
    if !has_reach && is_unconditional(evaluation, user, workspace)? {
        evaluation.view.decoded.decisions.insert(key, decision.clone());
    }
    Ok(decision)
}

/// Returns true if the user's rights in a workspace are the same in every request. A share can
/// end, and an external user is also bound by the conditions on other people's grants.
fn is_unconditional(
    evaluation: &Evaluation<'_>,
    user: &UserRecord,
    workspace: RecordId,
) -> Result<bool, StateError> {
    let Some(workspace) = evaluation.view.shared_workspace(workspace)? else { return Ok(false) };
    Ok(workspace.scope() == WorkspaceScope::Admin
        && people::is_internal(user)
        && user.owner.is_empty()
        && !evaluation.rules.has_file_rules()
        && cache::grants(evaluation.view, user, &workspace)?
            .iter()
            .all(|grant| grant.policy_group.is_empty()))
}
