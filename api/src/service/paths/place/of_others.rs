//! Places in the home of a user who does not make the request, and who may no longer exist.

use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use skep_ports::home_name;

use super::{Place, by_id};
use crate::auth::authenticator::SignedIn;
use crate::service::paths::user_path::UserPath;

impl Place {
    /// Resolves a path as `user` would, but without that user's quota.
    pub(crate) fn of_user(
        view: &SystemView,
        user: RecordId,
        path: UserPath,
    ) -> Result<Self, Failure> {
        let mut place = Self::find(view, &SignedIn::operator(), path)?;
        if place.home_of.is_some() {
            place.root.names = vec![home_name(user)];
            place.home_of = Some(user);
        }
        place.routed(view)
    }

    /// Returns the user of the place's home. Outside a home, it is an id that no user has.
    pub(crate) fn home_user(&self) -> RecordId {
        self.home_of.unwrap_or_default()
    }

    /// Names the place's home by the id of its folder, which stays when a hand-over moves it.
    pub(crate) fn with_home_id(self, home: &Bytes) -> Self {
        Self { root: by_id(home), home_of: None, ..self }
    }
}
