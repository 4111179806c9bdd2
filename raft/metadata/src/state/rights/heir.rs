//! Finds the shares that can be transferred to an heir (the user who takes over from a departing
//! owner) without giving their members more rights.
//!
//! A share's members never have more rights than its owner. Invariant: a share qualifies only if
//! nothing restricts its current owner, except for security policies that name the heir and the
//! owner's whole profile. It is not enough that the heir has the same restriction, because the heir
//! may lose it tomorrow. In case of doubt, the share does not qualify.

use skep_placement::ids::RecordId;

use super::gate::{Person, Rules};
use super::layers::{Evaluation, Layers};
use super::{Principal, bits, cache};
use crate::keys::OwnedKind;
use crate::state::{people, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Layer, UserRecord, WorkspaceRoot, WorkspaceScope};

/// Returns the shares of `owner` in which nobody would gain a right if they belonged to `heir`.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn shares_that_keep_their_limits(
    view: &SystemView,
    owner: &UserRecord,
    heir: &UserRecord,
) -> Result<Vec<RecordId>, StateError> {
    let (rules, mut kept) = (Rules::of(view)?, Vec::new());
    let person = Person::of_user(view, owner)?;
    let others = [Person::of_user(view, heir)?, person.anybody_of_profile()];
    // Other owners' grants limit an external user, which the first layer below does not show.
    if !people::is_internal(owner) || others.iter().any(|it| rules.restrict_only(&person, it)) {
        return Ok(kept);
    }
    let principal = &Principal::User(owner.clone().into());
    let evaluation = Evaluation {
        view,
        principal,
        scopes: &[],
        facts: None,
        now_micros: 0,
        rules,
        explains: false,
    };
    let owned = |kind| view.owned(read::stored_id(&owner.id, "a user id")?, kind);
    for id in [owned(OwnedKind::Cell)?, owned(OwnedKind::Link)?].concat() {
        let Some(mut cell) = view.workspace(id)? else { continue };
        // Judge a link like a cell, because the owner has been disabled for the hand-over.
        cell.set_scope(WorkspaceScope::Room);
        let mut is_kept = true;
        for root in &cell.roots {
            let mut layers = Layers::default();
            // The first layer holds the owner's grants and denials.
            is_kept &= evaluation.add_owner_layers(&mut layers, &cell, root)?
                && layers.reach.layers.first().is_some_and(is_open)
                && !may_escape_policy(&evaluation, root, owner)?;
        }
        kept.extend(is_kept.then_some(id));
    }
    Ok(kept)
}

/// Returns true if a root could escape a policy that the layers do not show. They assume that the
/// policy of a grant allows, and do not know that the paths of personal files are about to change.
fn may_escape_policy(
    Evaluation { view, rules, .. }: &Evaluation<'_>,
    root: &WorkspaceRoot,
    owner: &UserRecord,
) -> Result<bool, StateError> {
    let parent = read::stored_id(&root.from_workspace, "a workspace id")?;
    let Some(parent) = view.shared_workspace(parent)? else { return Ok(false) };
    let moves = parent.roots.iter().any(|root| root.folder_per_user);
    let grants = cache::grants(view, owner, &parent)?;
    Ok((moves && rules.test_paths()) || grants.iter().any(|grant| !grant.policy_group.is_empty()))
}

fn is_open(layer: &Layer) -> bool {
    layer.rights == bits::ALL && layer.at.iter().all(|row| row.rights == bits::ALL)
}
