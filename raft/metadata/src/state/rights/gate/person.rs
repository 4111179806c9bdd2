//! The subjects by which a rule can name a caller.

use std::sync::Arc;

use skep_placement::ids::RecordId;

use super::Rules;
use crate::state::{people, read};
use crate::store::{ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{UserProfile, UserRecord};

/// The maximum number of subjects of a person whom a view remembers.
const SUBJECTS_SHARED_MAX: usize = 16;

/// A user, a link visitor or an anonymous caller, as security policies see them.
#[derive(Clone, Debug)]
pub struct Person {
    pub(super) subjects: Vec<String>,
    profile: UserProfile,
    has_account: bool,
    /// The owner of an external user, who could sign in as that user.
    pub(super) owner: Option<Box<Person>>,
}

impl Person {
    /// Describes a user with all roles and teams.
    ///
    /// # Errors
    /// The state cannot be read.
    pub fn of_user(view: &SystemView, user: &UserRecord) -> Result<Self, StateError> {
        Self::with_owner(view, user, |user| Self::in_state(view.state(), user))
    }

    /// Describes a user, and in the same way its owner.
    pub(super) fn with_owner(
        view: &SystemView,
        user: &UserRecord,
        describe: impl Fn(&UserRecord) -> Result<Self, StateError>,
    ) -> Result<Self, StateError> {
        let owner = people::optional_id(&user.owner).map(|id| view.shared_user(id)).transpose()?;
        let owner = owner.flatten().map(|owner| describe(&owner)).transpose()?;
        Ok(Self { owner: owner.map(Box::new), ..describe(user)? })
    }

    /// Describes a user for the [`Rules::admit`] of this view. Returns `None` for an unknown user.
    ///
    /// # Errors
    /// The state cannot be read.
    pub fn at_gate(view: &SystemView, user: RecordId) -> Result<Option<Arc<Self>>, StateError> {
        if let Some(known) = view.decoded.people.get(&user) {
            return Ok(Some(known));
        }
        let Some(record) = view.shared_user(user)? else { return Ok(None) };
        let person = Arc::new(Rules::of(view)?.person(view, &record)?);
        let of_owner = person.owner.as_ref().map_or(0, |owner| owner.subjects.len());
        if person.subjects.len() + of_owner <= SUBJECTS_SHARED_MAX {
            view.decoded.people.insert(user, Arc::clone(&person));
        }
        Ok(Some(person))
    }

    pub(crate) fn in_state(state: &dyn ReadState, user: &UserRecord) -> Result<Self, StateError> {
        let mut person = Self::without_roles(user)?;
        let mut roles = people::roles_of(state, user)?;
        roles.extend(people::teams_of(state, read::stored_id(&user.id, "a user id")?)?);
        let named = roles.into_iter().map(|role| format!("role:{}", people::role_text(role)));
        person.subjects.extend(named);
        Ok(person)
    }

    pub(super) fn without_roles(user: &UserRecord) -> Result<Self, StateError> {
        let id: RecordId = read::stored_id(&user.id, "a user id")?;
        let profile = people::profile_of(user);
        let subjects =
            vec![["profile:", people::profile_name(profile)].concat(), format!("user:{id}")];
        Ok(Self { subjects, profile, has_account: true, owner: None })
    }

    /// Describes a visitor of a link. Rules about anonymous callers apply to visitors too.
    #[must_use]
    pub fn of_link(link: RecordId) -> Self {
        let mut person = Self::anonymous();
        person.subjects.push(format!("link:{link}"));
        person
    }

    /// Describes a caller who is not signed in.
    #[must_use]
    pub fn anonymous() -> Self {
        let subjects = vec!["profile:anon".to_owned()];
        Self { subjects, profile: UserProfile::Anon, has_account: false, owner: None }
    }

    /// Returns the name of the profile.
    #[must_use]
    pub fn profile(&self) -> &'static str {
        people::profile_name(self.profile)
    }

    pub(super) fn is_user(&self) -> bool {
        self.has_account
    }

    pub(super) fn is_admin(&self) -> bool {
        self.profile == UserProfile::Admin
    }

    pub(super) fn is_stranger(&self) -> bool {
        self.subjects == ["profile:anon"]
    }
}
