//! Duties: the parts of an administrator's work that a role can carry.
//!
//! Invariant: teams and external users have no duty, because ordinary users control both.

use std::collections::BTreeSet;

use crate::keys::UserRolesKey;
use crate::state::people::{is_internal, profile_key, profile_of};
use crate::state::read;
use crate::state::rejection::{Stop, invalid};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Duty, RoleRecord, UserRecord};

impl SystemView {
    /// Returns the duties of a user's roles, including those that apply automatically.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn duties_of(&self, user: &UserRecord) -> Result<BTreeSet<Duty>, StateError> {
        let mut duties = BTreeSet::new();
        if !is_internal(user) {
            return Ok(duties);
        }
        let given = self.one(&UserRolesKey { user: read::stored_id(&user.id, "a user id")? })?;
        let automatic = self.one(&profile_key(profile_of(user)))?;
        for id in given.iter().chain(&automatic).flat_map(|list| &list.roles) {
            let role = self.role(read::stored_id(id, "a role id")?)?;
            duties.extend(role.iter().flat_map(RoleRecord::duties));
        }
        Ok(duties)
    }
}

/// Rejects duties that a role cannot have.
pub(crate) fn check(role: &RoleRecord) -> Result<(), Stop> {
    if role.is_team && !role.duties.is_empty() {
        return Err(invalid("a team cannot have a duty; give it to a role"));
    }
    let known = role.duties().filter(|duty| *duty != Duty::Unspecified);
    if known.collect::<BTreeSet<_>>().len() != role.duties.len() {
        return Err(invalid("a duty is unknown or named twice"));
    }
    Ok(())
}

/// Describes each duty of a role for the audit log.
pub(crate) fn described(role: &RoleRecord) -> impl Iterator<Item = &'static str> {
    role.duties().map(|duty| match duty {
        Duty::Unspecified => "an unknown duty",
        Duty::HelpDesk => "the duty help desk",
        Duty::Auditor => "the duty auditor",
    })
}
