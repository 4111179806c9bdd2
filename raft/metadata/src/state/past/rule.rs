//! Names the rules about the past, saves and names that old logs were written without.
//! A fork tests a rule, so that it says what differs. Only this file knows the levels.

use crate::level::Level;
use crate::state::transaction::Transaction;
use crate::store::{ReadState, StateError};

/// A rule, and the level from which it holds.
#[derive(Clone, Copy)]
pub(crate) struct PastRule(Level);

impl PastRule {
    /// Everything in a bin expires, and records who deleted it.
    pub(crate) const BINS_DATE_MEMBERS: Self = Self(Level::TWO);
    /// Nothing is moved into a deleted folder, and an overwrite destroys nothing in a bin.
    pub(crate) const BINS_ARE_GUARDED: Self = Self(Level::TWO);
    /// A restore brings an entry back under its own id, instead of recreating it.
    pub(crate) const RESTORES_KEEP_IDS: Self = Self(Level::TWO);
    /// A file that is moved over another becomes its next version.
    pub(crate) const OVERWRITES_ADD_VERSIONS: Self = Self(Level::TWO);
    /// The next file at a name inherits restrictions, whether or not a save is recognised.
    pub(crate) const NAMES_RESTRICT: Self = Self(Level::THREE);
    /// Only the backup names and the steps of known programs continue a file.
    pub(crate) const SAVES_NEED_KNOWN_STEPS: Self = Self(Level::THREE);
    /// A save leaves nothing in the recycle bin, like an upload.
    pub(crate) const SAVES_SKIP_BINS: Self = Self(Level::THREE);
    /// The older versions that a save brings along are marked as drafts.
    pub(crate) const SAVES_MARK_DRAFTS: Self = Self(Level::THREE);
    /// Whole paths pass on restrictions, and folders inherit too.
    pub(crate) const PATHS_RESTRICT: Self = Self(Level::FOUR);
    /// The copy that a job has staged keeps its id, and is no step of a save.
    pub(crate) const JOBS_KEEP_IDS: Self = Self(Level::FOUR);
    /// An origin keeps what the rules on paths need to judge it.
    pub(crate) const ORIGINS_KEEP_PATHS: Self = Self(Level::FOUR);
    /// Each move and rename records a stay.
    pub(crate) const MOVES_RECORD_STAYS: Self = Self(Level::FIVE);
    /// The path of a deleted entry keeps its restrictions for good.
    pub(crate) const DELETIONS_CLOSE_NAMES: Self = Self(Level::FIVE);
    /// The former places of moves that recorded no stay count as stays.
    pub(crate) const OLD_MOVES_COUNT: Self = Self(Level::SIX);
    /// No check reads all the entries or departures that the saves of a file have left.
    pub(crate) const SAVES_COST_ALIKE: Self = Self(Level::SIX);

    /// Like [`Transaction::follows`], for code that queries use too.
    pub(crate) fn holds_in(self, state: &dyn ReadState) -> Result<bool, StateError> {
        Ok(state.command_level().map_or_else(|| Level::of(state), Ok)? >= self.0)
    }
}

impl Transaction<'_> {
    /// Returns true if a rule holds for this command. Asking does not count as a read.
    pub(crate) fn follows(&self, rule: PastRule) -> bool {
        self.level() >= rule.0
    }
}
