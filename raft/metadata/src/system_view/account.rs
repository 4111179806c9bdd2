//! Finds the account that a caller's work is charged to. All load limits are counted per account.
//!
//! A user and the external users that they created share one account. The visitors of all that
//! user's links share a second one, so that strangers cannot use up the user's own limits.

use skep_placement::ids::RecordId;

use super::SystemView;
use crate::state::rights::Identity;
use crate::store::StateError;

impl SystemView {
    /// Returns the id of the account that a caller's work is charged to.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn account_of(&self, identity: &Identity) -> Result<RecordId, StateError> {
        if !identity.link {
            return self.creator_or_self(identity.user);
        }
        let link = self.workspace(identity.user)?;
        let owner = link.and_then(|link| RecordId::try_from(link.owner.as_ref()).ok());
        let account = self.creator_or_self(owner.unwrap_or(identity.user))?;
        // Derive the visitors' account id by inverting the bits of the owner's. The result is not a
        // valid UUID, so it cannot collide with a user's id.
        Ok(RecordId(account.0.map(|byte| !byte)))
    }

    fn creator_or_self(&self, user: RecordId) -> Result<RecordId, StateError> {
        let creator =
            self.shared_user(user)?.and_then(|it| RecordId::try_from(it.owner.as_ref()).ok());
        Ok(creator.unwrap_or(user))
    }
}
