//! Ranks the places of an entry that the caller can read in several workspaces.
//!
//! Invariant: a preference only chooses among readable places, and gives no right.

use skep_metadata::state::rights::bits;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteTree, if_allowed};
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// The place that suits a call best.
#[derive(Clone, Copy)]
pub(crate) enum Preference<'a> {
    Writable,
    /// The one with the longest history, of those at which the caller has a right from [`bits`].
    History {
        right: u32,
    },
    /// One at or below a path.
    Within(&'a UserPath),
}

/// The drawbacks of a place, with the gravest first. The default has none.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    is_unsuitable: bool,
    /// The stamp before which the entry's history is hidden.
    since: u64,
}

impl Preference<'_> {
    /// Returns false if a place is known to be unsuitable without a query.
    pub(super) fn may_suit(self, caller: &Caller, place: &Place) -> bool {
        match self {
            Self::Writable => caller.may::<WriteTree>(place),
            Self::History { right } => right & bits::WRITING == 0 || caller.may::<WriteTree>(place),
            Self::Within(folder) => place.path().is_within(folder),
        }
    }

    /// Returns `None` if the caller may not read the entry at this place.
    pub(super) async fn rank(
        self,
        caller: &Caller,
        place: &Place,
    ) -> Result<Option<Rank>, Failure> {
        let mut proof = caller.authorize::<ReadTree, _>(place.clone())?;
        let mut rank = Rank { is_unsuitable: !self.may_suit(caller, place), since: 0 };
        if proof.reach().is_none() {
            return Ok(Some(rank));
        }
        let request = StatRequest::default();
        let found = caller.service().stat_if_exists(&mut proof, request, caller.context()).await;
        let Some(entry) = if_allowed(found)?.flatten() else { return Ok(None) };
        let lacks = |right: u32| entry.rights.is_some_and(|rights| rights & right == 0);
        match self {
            Self::Writable => rank.is_unsuitable |= lacks(bits::WRITING),
            Self::History { right } => {
                rank.is_unsuitable |= lacks(right);
                rank.since = place.root_record().shared_at.max(entry.visible_since);
            }
            Self::Within(_) => {}
        }
        Ok(Some(rank))
    }
}
