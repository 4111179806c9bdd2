//! Finds the cells that can be transferred to an heir (the user who takes over from a departing
//! owner) without giving their members more rights.
//!
//! A cell's members never have more rights than its owner. Invariant: a cell qualifies only if
//! every restriction on its current owner, even a conditional one, also applies to the heir. In
//! case of doubt, the cell does not qualify.

use skep_placement::ids::RecordId;

use super::gate::{Person, Rules};
use super::layers::{Evaluation, Layers};
use super::{Principal, bits, cache};
use crate::keys::OwnedKind;
use crate::state::read;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Layer, UserRecord, WorkspaceRecord, WorkspaceRoot};

/// Returns those cells of `owner` in which no member would gain a right if they belonged to `heir`.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn cells_that_keep_their_limits(
    view: &SystemView,
    owner: &UserRecord,
    heir: &UserRecord,
) -> Result<Vec<RecordId>, StateError> {
    let (rules, mut kept) = (Rules::of(view)?, Vec::new());
    if rules.restrict_only(&Person::of_user(view, owner)?, &Person::of_user(view, heir)?) {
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
    for id in view.owned(read::stored_id(&owner.id, "a user id")?, OwnedKind::Cell)? {
        let Some(cell) = view.workspace(id)? else { continue };
        let inherited = WorkspaceRecord { owner: heir.id.clone(), ..cell.clone() };
        let mut is_kept = true;
        for root in &cell.roots {
            let (mut before, mut after) = (Layers::default(), Layers::default());
            evaluation.add_owner_layers(&mut before, &cell, root)?;
            evaluation.add_owner_layers(&mut after, &inherited, root)?;
            is_kept &= has_all_limits(&after, &before) && keeps_policies(view, root, owner, heir)?;
        }
        kept.extend(is_kept.then_some(id));
    }
    Ok(kept)
}

/// Returns false if a policy limits a grant of `owner` in a root's parent workspace, and `heir` has
/// other grants there. The layers cannot show this, because they assume that every policy allows.
fn keeps_policies(
    view: &SystemView,
    root: &WorkspaceRoot,
    owner: &UserRecord,
    heir: &UserRecord,
) -> Result<bool, StateError> {
    let Ok(parent) = RecordId::try_from(root.from_workspace.as_ref()) else { return Ok(true) };
    let Some(parent) = view.shared_workspace(parent)? else { return Ok(true) };
    let of_owner = cache::grants(view, owner, &parent)?;
    Ok(of_owner.iter().all(|grant| grant.policy_group.is_empty())
        || of_owner == cache::grants(view, heir, &parent)?)
}

fn has_all_limits(after: &Layers, before: &Layers) -> bool {
    let is_open = |layer: &Layer| {
        layer.rights == bits::ALL && layer.at.iter().all(|row| row.rights == bits::ALL)
    };
    before.reach.layers.iter().all(|layer| is_open(layer) || after.reach.layers.contains(layer))
        && before.reach.entry_rules.iter().all(|rule| after.reach.entry_rules.contains(rule))
        && before.conditions.iter().all(|condition| after.conditions.contains(condition))
}
