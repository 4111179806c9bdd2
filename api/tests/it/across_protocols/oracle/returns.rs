//! Follows restores and undos. The node says where each entry is now, and the oracle remembers the
//! denials and shares that belong to it.

use super::Oracle;
use crate::across_protocols::snapshot::Snapshot;

impl Oracle {
    /// Ties the items to their ids. Ended shares are kept, because a return may resume them.
    pub(in crate::across_protocols) fn remember(&mut self, now: &Snapshot) {
        for (at, item) in &self.items {
            let Some(id) = now.ids.get(at) else { continue };
            let known = self.remembered.entry(id.clone()).or_default();
            known.contents.retain(|content| !item.contents.contains(content));
            known.contents.extend(&item.contents);
            known.denied.clone_from(&item.denied);
            known.shares.extend(&item.shares);
        }
    }

    /// Puts the items where their entries are. This gives nobody anything yet.
    pub(in crate::across_protocols) fn follow(&mut self, now: &Snapshot) {
        self.items.clear();
        self.closed.clear();
        for (at, id) in now.ids.iter().filter(|(at, _)| !at.is_in_bin()) {
            self.items.extend(self.remembered.get(id).map(|item| (at.clone(), item.clone())));
        }
        for (at, content) in now.tree() {
            if self.current(&at) != Some(content) {
                self.write(&at, content);
            }
        }
    }
}
