//! Finds the account that a caller's work is charged to. All load limits are counted per account.
//!
//! Each user has an account. All external users that they created share a second one, and the
//! visitors of all their links a third. So creating more of either gains nothing, and neither can
//! use up the limits that the owner needs to shut them out.

use skep_placement::ids::RecordId;

use super::SystemView;
use crate::state::rights::Identity;
use crate::store::StateError;

/// The bits that are flipped in each byte of an owner's id to derive the other accounts' ids. The
/// results are not valid UUIDs, so they cannot collide with a user's id.
const EXTERNAL_USERS_MASK: u8 = 0x55;
const VISITORS_MASK: u8 = 0xff;

impl SystemView {
    /// Returns the id of the account that a caller's work is charged to.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn account_of(&self, identity: &Identity) -> Result<RecordId, StateError> {
        let derived = |owner: RecordId, mask: u8| RecordId(owner.0.map(|byte| byte ^ mask));
        if !identity.link {
            let creator = self.creator_of(identity.user)?;
            return Ok(creator.map_or(identity.user, |it| derived(it, EXTERNAL_USERS_MASK)));
        }
        let link = self.shared_workspace(identity.user)?;
        let owner = link.and_then(|link| {
            let owner = link.public_reading.as_ref().map_or(&link.owner, |public| &public.author);
            RecordId::try_from(owner.as_ref()).ok()
        });
        let owner = owner.unwrap_or(identity.user);
        Ok(derived(self.creator_of(owner)?.unwrap_or(owner), VISITORS_MASK))
    }

    /// Returns a key that is the same for the three accounts of one user, and for no others.
    #[must_use]
    pub fn person_of(account: RecordId) -> RecordId {
        // Any two of these masks combine to a third, so each account leads to the same four ids.
        [EXTERNAL_USERS_MASK, VISITORS_MASK, EXTERNAL_USERS_MASK ^ VISITORS_MASK]
            .into_iter()
            .map(|mask| RecordId(account.0.map(|byte| byte ^ mask)))
            .fold(account, RecordId::min)
    }

    fn creator_of(&self, user: RecordId) -> Result<Option<RecordId>, StateError> {
        Ok(self.shared_user(user)?.and_then(|it| RecordId::try_from(it.owner.as_ref()).ok()))
    }
}
