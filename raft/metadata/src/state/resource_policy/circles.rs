//! The *circles* of a user: those of their roles and user groups that keep their members apart.
//!
//! Invariant: circles only narrow the rows that address everybody. They never allow anything.

use std::panic::AssertUnwindSafe;

use skep_placement::ids::RecordId;

use crate::state::people::{ROOT_GROUP, optional_id};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::UserRecord;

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
        let own = optional_id(&user.id);
        let mut ids = of_owner.to_vec();
        // Groups come from the root down, so an inner one replaces those that contain it.
        let mut group = None;
        for role in roles.iter().filter(|role| **role != ROOT_GROUP && Some(**role) != own) {
            if let Some(record) = view.role(*role)? {
                ids.extend(record.keep_apart.then_some(*role));
            } else if view.user_group(*role)?.is_some_and(|record| record.keep_apart) {
                group = Some(*role);
            }
        }
        ids.extend(group);
        let is_apart = !user.admin && !ids.is_empty();
        Ok(is_apart.then(|| Self { ids, view: AssertUnwindSafe(view.clone()) }))
    }

    /// Returns true if an id is that of a circle or of one of its members. A failed read gives
    /// false, which hides more.
    pub(super) fn include(&self, id: RecordId) -> bool {
        self.ids.contains(&id) || self.have_member(id).unwrap_or(false)
    }

    fn have_member(&self, id: RecordId) -> Result<bool, StateError> {
        let Some(user) = self.view.user(id)? else { return Ok(false) };
        Ok(self.view.roles_of(&user)?.iter().any(|role| self.ids.contains(role)))
    }
}

impl PartialEq for Circles {
    fn eq(&self, other: &Self) -> bool {
        self.ids == other.ids
    }
}

impl Eq for Circles {}
