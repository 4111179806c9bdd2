//! Tells which members of a folder are listed for certain, so that they need not be judged.
//!
//! Invariant: a member that is still in its folder has the folder's rights to read and download,
//! unless a row of the reach names its lineage. That does not hold in a recycle bin, for the bin
//! that a visitor must not see, or under a rule on files. There, every member is judged.

use std::collections::BTreeSet;

use super::{BIN, PRESENT_ONLY, Sight, Trail};
use crate::keys::CurrentKey;
use crate::state::rights::bits;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::CurrentRecord;

/// The knowledge that all but a few of the members that a folder still has are listed.
pub(crate) struct PlainMembers {
    /// The names of those few. Some may be listed too, or be unused.
    pub(crate) doubtful: BTreeSet<String>,
    /// The folder's trail at its latest location, if its past is read.
    last: Trail,
}

impl Sight<'_> {
    /// Returns `None` if every member has to be judged. `folder` is the trail at the instant
    /// `at`, which is 0 for the present.
    pub(crate) fn plain_members(
        &self,
        folder: &Trail,
        at: u64,
    ) -> Result<Option<PlainMembers>, StateError> {
        let mut plain = PlainMembers { doubtful: BTreeSet::new(), last: Trail::UNRESTRICTED };
        let Some(&parent) = folder.chain.last() else { return Ok(Some(plain)) };
        let needs = self.listing_needs();
        // A ban on downloads in a former place hides an entry's past.
        let deciding = if at == 0 { needs } else { bits::READING };
        if at != 0 {
            plain.last = self.last_trail(parent)?;
        }
        if [folder, &plain.last].iter().any(|trail| trail.is_bin || !trail.allows(needs))
            || self.has_entry_rule_on(deciding)
            || (self.since() == PRESENT_ONLY
                && read::get(self.state, &CurrentKey::new(parent, BIN))?.is_some())
        {
            return Ok(None);
        }
        for named in self.rows_without(deciding) {
            plain.doubtful.extend(lineage::index::names_in(self.state, named, parent)?);
        }
        Ok(Some(plain))
    }

    /// Returns false if all current members of a folder are certain to be listed, so that they can
    /// be skipped and counted without checking the rights on each.
    pub(crate) fn may_hide_members(&self, folder: &Trail) -> Result<bool, StateError> {
        Ok(self.plain_members(folder, 0)?.is_none_or(|plain| !plain.doubtful.is_empty()))
    }

    /// Like [`Self::member_at`] for a member that is still there, without reading its ancestors.
    pub(crate) fn staying_member_at(
        &self,
        (folder, plain): (&Trail, &PlainMembers),
        name: &str,
        current: &CurrentRecord,
        at: u64,
    ) -> Result<Trail, StateError> {
        // Rules also test the file as it is now.
        if self.has_entry_rule_on(bits::ALL) {
            return self.member_at(folder, name, current, at);
        }
        let mut trail = self.former_member(folder, name, current, at)?;
        trail.rights &= self.member(&plain.last, name, current)?.rights;
        Ok(trail)
    }
}
