//! The *circles* of a user: those of their roles and user groups that keep their members apart.
//! Once any circle exists, everybody outside all circles forms one more, the *rest*. Only a role or
//! user group that sees everybody frees a user from the rest.
//!
//! Invariant: circles only narrow the rows that address everybody. They never allow anything.

use std::panic::AssertUnwindSafe;

use skep_placement::ids::RecordId;

use crate::state::people::{ROOT_GROUP, optional_id};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::UserRecord;

/// The id of the circle of those who are in no other. The root group cannot be kept apart itself.
pub const REST: RecordId = ROOT_GROUP;

/// The circles of one user, and the snapshot that says who else is in them.
#[derive(Debug)]
pub(super) struct Circles {
    pub(super) ids: Vec<RecordId>,
    /// The wrapper keeps `Subjects` unwind safe. A snapshot never changes.
    view: AssertUnwindSafe<SystemView>,
}

impl Circles {
    /// Reads the circles of a user, which include those of an external user's owner.
    pub(super) fn of(
        view: &SystemView,
        user: &UserRecord,
        roles: &[RecordId],
        of_owner: &[RecordId],
    ) -> Result<Option<Self>, StateError> {
        if user.admin {
            return Ok(None);
        }
        let own = optional_id(&user.id);
        let mut ids: Vec<_> = of_owner.iter().copied().filter(|id| *id != REST).collect();
        let mut sees_everybody = false;
        // Groups come from the root down, so an inner one replaces those that contain it.
        let mut group = None;
        for role in roles.iter().filter(|role| **role != ROOT_GROUP && Some(**role) != own) {
            if let Some(record) = view.role(*role)? {
                ids.extend(record.keep_apart.then_some(*role));
                sees_everybody |= record.sees_everybody;
            } else if let Some(record) = view.user_group(*role)? {
                group = record.keep_apart.then_some(*role).or(group);
                sees_everybody |= record.sees_everybody;
            }
        }
        ids.extend(group);
        if ids.is_empty() && (of_owner.contains(&REST) || (!sees_everybody && has_rest(view)?)) {
            ids.push(REST);
        }
        Ok((!ids.is_empty()).then(|| Self { ids, view: AssertUnwindSafe(view.clone()) }))
    }

    /// Returns true if the object with these anchors is in one of the circles. A failed read gives
    /// false, which hides more.
    pub(super) fn include(&self, anchors: &[RecordId]) -> bool {
        if self.ids == [REST] {
            // The root group stands for the people of all circles.
            return anchors != [ROOT_GROUP]
                && anchors.iter().all(|id| !self.is_in_any(*id).unwrap_or(true));
        }
        anchors.iter().any(|id| self.ids.contains(id) || self.have_member(*id).unwrap_or(false))
    }

    fn have_member(&self, id: RecordId) -> Result<bool, StateError> {
        let Some(user) = self.view.user(id)? else { return Ok(false) };
        Ok(self.view.roles_of(&user)?.iter().any(|role| self.ids.contains(role)))
    }

    /// Returns true for a role or user group that is kept apart, and for each of its members.
    fn is_in_any(&self, id: RecordId) -> Result<bool, StateError> {
        let Some(user) = self.view.user(id)? else { return self.view.keeps_apart(id) };
        for role in self.view.roles_of(&user)? {
            if role != id && self.view.keeps_apart(role)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns true if the people outside all circles need a role in order to see everybody.
fn has_rest(view: &SystemView) -> Result<bool, StateError> {
    Ok(view.cluster()?.is_some_and(|cluster| cluster.has_circles && !cluster.root_sees_everybody))
}

impl PartialEq for Circles {
    fn eq(&self, other: &Self) -> bool {
        self.ids == other.ids
    }
}

impl Eq for Circles {}
