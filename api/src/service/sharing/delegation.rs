//! The powers that an owner can give away: a cell's *managers* change its members, and a link's
//! *editors* change its settings.
//!
//! Invariant: neither can give anybody a right that they lack themselves, or pass their power on.

use skep_metadata::state::people::is_internal;
use skep_metadata::state::resource_policy::{ObjectAction, Subjects};
use skep_metadata::state::rights::bits;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::UserProfile;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::{Members, Share, ShareOperation, bad, cells, forbidden, roots, viewer};
use crate::app::Caller;
use crate::auth::rights::{ReadContent, WriteContent, if_allowed};
use crate::service::id_bytes;
use crate::service::people::identity::record_id;

/// Public: these only read a record that the caller already has.
impl Share {
    /// Returns the managers who are still members.
    pub(crate) fn managers(&self) -> Vec<RecordId> {
        let named = self.record.managers.iter().map(|id| record_id(id));
        named.filter(|user| self.rights_of(*user) != 0).collect()
    }

    /// Returns true if the owner has made this person a manager of the cell.
    pub(crate) fn has_manager(&self, subjects: &Subjects) -> bool {
        subjects.profile != UserProfile::Shared && self.managers().contains(&subjects.user)
    }

    fn rights_of(&self, role: RecordId) -> u32 {
        self.members.get(&role).copied().unwrap_or(0)
    }
}

/// Replaces a cell's managers, or with `None` keeps those who are still members.
pub(super) fn choose_managers(
    caller: &Caller,
    cell: &mut Share,
    wanted: Option<&[RecordId]>,
) -> Result<(), Failure> {
    let known = cell.managers();
    let mut managers = wanted.unwrap_or(&known).to_vec();
    managers.sort_unstable();
    managers.dedup();
    for user in managers.iter().filter(|user| !known.contains(user)) {
        if cell.rights_of(*user) == 0 || !is_colleague(caller.view(), *user)? {
            return Err(bad("only a colleague who is a member by name can manage a cell"));
        }
    }
    cell.record.managers = managers.iter().map(|user| id_bytes(user.0)).collect();
    Ok(())
}

/// Returns the operation that the caller needs to turn `was` into `cell`.
pub(super) fn cell_operation(
    caller: &Caller,
    was: Option<&Share>,
    cell: &Share,
) -> Result<ShareOperation, Failure> {
    let usual = cell.operation_since(was);
    let Some(was) = was else { return Ok(usual) };
    let mut allowed = was.clone();
    allowed.record.label.clone_from(&cell.record.label);
    allowed.record.description.clone_from(&cell.record.description);
    choose_managers(caller, &mut allowed, None)?;
    if allowed.record != cell.record {
        return Ok(usual);
    }
    Ok(as_manager(caller, was, &cell.members)?.unwrap_or(usual))
}

/// Checks a manager's change of members, in which 0 stands for a removal. Returns `None` if the
/// caller does not act as a manager.
pub(super) fn as_manager(
    caller: &Caller,
    cell: &Share,
    changed: &Members,
) -> Result<Option<ShareOperation>, Failure> {
    let subjects = viewer(caller)?.subjects;
    if cell.is_managed_by(&subjects)
        || !cell.has_manager(&subjects)
        || !is_colleague(caller.view(), cell.owner())?
    {
        return Ok(None);
    }
    let differs =
        |user: &RecordId| changed.get(user).is_some_and(|it| *it != cell.rights_of(*user));
    if cell.managers().iter().any(differs) {
        return Err(forbidden("only the owner of a cell can change its managers"));
    }
    let own = cell.rights_of(subjects.user);
    if cells::widened(Some(cell), changed).values().any(|rights| rights & !own != 0) {
        return Err(forbidden("you cannot give more access than you have yourself"));
    }
    Ok(Some(ShareOperation::ManageMembers(cell.id())))
}

/// Returns the operation that the caller needs to turn `was` into `link`. An editor may always
/// restrict a link, and may widen it if they could publish all of its target themselves.
pub(super) async fn link_operation(
    caller: &Caller,
    was: Option<&Share>,
    link: &Share,
) -> Result<ShareOperation, Failure> {
    let (usual, subjects) = (link.operation_since(was), viewer(caller)?.subjects);
    if link.is_managed_by(&subjects) || !link.allows(&subjects, ObjectAction::Write) {
        return Ok(usual);
    }
    if matches!(usual, ShareOperation::Widen(_)) && !could_publish(caller, link).await? {
        return Err(forbidden(
            "you can only restrict this link, because you could not publish its item yourself",
        ));
    }
    Ok(ShareOperation::Card(link.id(), ObjectAction::Write))
}

async fn could_publish(caller: &Caller, link: &Share) -> Result<bool, Failure> {
    let Some((place, _)) = roots::seen_by(caller, link).await?.pop().flatten() else {
        return Ok(false);
    };
    let takes_uploads = link.record.link.iter().any(|link| link.rights & bits::ADD != 0);
    let reading = if_allowed(caller.authorize::<ReadContent, _>(place.clone()))?;
    let writing = if_allowed(caller.authorize::<WriteContent, _>(place.clone()))?;
    // A proof with a reach may hide something that the link shows.
    Ok(!place.is_share()
        && reading.is_some_and(|proof| proof.reach().is_none())
        && (!takes_uploads || writing.is_some_and(|proof| proof.reach().is_none()))
        && is_colleague(caller.view(), caller.user())?
        && is_colleague(caller.view(), link.owner())?)
}

fn is_colleague(view: &SystemView, user: RecordId) -> Result<bool, Failure> {
    Ok(view.user(user)?.is_some_and(|user| is_internal(&user)))
}
