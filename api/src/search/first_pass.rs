//! Knows which entries a new index lacks, while its tree is listed for the first time.
//!
//! Invariant: that listing reaches each entry once, unless the entry or a folder above it moves.
//! The feed reports such a move later, and the update for it replaces both documents.

use std::collections::HashSet;

use skep_placement::ids::EntryId;

use super::limits;

/// The entries that an index has got other than from its first listing. The default stands for an
/// index that may have any entry, as after a restart.
#[derive(Debug, Default)]
pub(super) struct FirstPass(Option<HashSet<EntryId>>);

impl FirstPass {
    /// Begins the pass over an empty index.
    pub(super) fn begin(&mut self) {
        self.0 = Some(HashSet::new());
    }

    /// Ends the pass. This must happen before any folder is queued for a second listing.
    pub(super) fn end(&mut self) {
        self.0 = None;
    }

    pub(super) fn is_running(&self) -> bool {
        self.0.is_some()
    }

    /// Notes that the index has got an entry.
    pub(super) fn note(&mut self, entry: EntryId) {
        self.0.take_if(|noted| {
            noted.insert(entry);
            noted.len() > limits::FIRST_PASS_CHANGES_MAX
        });
    }

    /// Returns true if the index lacks an entry that has just been listed.
    pub(super) fn lacks(&self, entry: EntryId) -> bool {
        self.0.as_ref().is_some_and(|noted| !noted.contains(&entry))
    }
}

#[cfg(test)]
mod tests {
    use super::{EntryId, FirstPass, limits};

    #[test]
    fn an_entry_counts_as_lacking_only_while_all_others_are_known() {
        let id = |number: usize| EntryId((number as u128).to_be_bytes());
        let mut pass = FirstPass::default();
        assert!(!pass.lacks(id(0)));
        pass.begin();
        for number in 1..=limits::FIRST_PASS_CHANGES_MAX {
            pass.note(id(number));
        }
        assert!(pass.lacks(id(0)) && !pass.lacks(id(1)));
        pass.note(id(usize::MAX));
        assert!(!pass.lacks(id(0)) && !pass.is_running());
    }
}
