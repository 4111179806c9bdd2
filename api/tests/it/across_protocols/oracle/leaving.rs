//! Applies a departure to the grants. The oracle does not say which shares go on, but only that
//! none of them may give what it did not give before.

use std::collections::BTreeSet;

use super::{Access, Oracle, Reader, ShareId};
use crate::across_protocols::places::{Area, Place, View};
use crate::across_protocols::steps::{Content, User};

impl Oracle {
    /// Returns the user who has a user's home now.
    pub(in crate::across_protocols) fn holder(&self, user: User) -> User {
        self.heirs.get(&user).map_or(user, |heir| self.holder(*heir))
    }

    /// Returns that user, unless a denial could hide something from them.
    pub(in crate::across_protocols) fn unrestricted_holder(&self, user: User) -> Option<User> {
        Some(self.holder(user)).filter(|it| !self.ever_denied.contains(it))
    }

    /// Returns the number of homes above a user's home.
    pub(in crate::across_protocols) fn depth(&self, user: User) -> usize {
        self.heirs.get(&user).map_or(0, |heir| 1 + self.depth(*heir))
    }

    pub(in crate::across_protocols) fn is_suspended(&self, user: User) -> bool {
        self.suspended.contains(&user)
    }

    pub(in crate::across_protocols) fn owner(&self, id: ShareId) -> User {
        self.shares[id].owner
    }

    pub(in crate::across_protocols) fn can_open(&self, user: User, area: Area) -> bool {
        self.view_of(area, user).is_some_and(|view| !self.ended.contains(&Access { user, view }))
    }

    pub(super) fn view_of(&self, area: Area, user: User) -> Option<View> {
        match area {
            Area::Home(owner) => Area::Home(self.holder(owner)).view_of(user),
            Area::Common | Area::Bucket => area.view_of(user),
        }
    }

    /// Ends the shares of a user, except for the cells if `keeps_cells`.
    pub(in crate::across_protocols) fn end_shares_of(&mut self, user: User, keeps_cells: bool) {
        for item in self.items.values_mut() {
            item.shares.retain(|id| {
                let share = &self.shares[*id];
                share.owner != user || (keeps_cells && !share.members.is_empty())
            });
        }
    }

    /// Gives the heir the documents, the recycle bins, and what the leaver's cells have shown.
    /// The rest of the home's past stays private.
    pub(in crate::across_protocols) fn hand_over(
        &mut self,
        leaver: User,
        heir: User,
        in_bins: &[Content],
    ) {
        let before = Vec::from_iter((0..self.shares.len()).map(|id| self.beyond_owner(id)));
        self.heirs.insert(leaver, heir);
        let mut gained = BTreeSet::from_iter(in_bins.iter().copied());
        for share in self.shares.iter_mut().filter(|it| it.owner == leaver) {
            share.owner = heir;
            if !share.members.is_empty() {
                gained.extend(share.shown.iter().copied());
            }
        }
        for (id, before) in before.iter().enumerate() {
            let exposed = before - &self.beyond_owner(id);
            self.shares[id].withheld.extend(exposed);
        }
        let needs = Access { user: heir, view: View::Home };
        self.permit(&Vec::from_iter(gained), Reader::User(heir), needs);
    }

    /// Returns the contents in a share that are closed to its owner.
    fn beyond_owner(&self, id: ShareId) -> BTreeSet<Content> {
        let owner = self.owner(id);
        let mut files = self.tree();
        files.retain(|at, _| {
            self.above(at).any(|it| it.shares.contains(&id))
                && (!self.can_open(owner, at.area) || self.denied(at).contains(&owner))
        });
        files.keys().flat_map(|at| self.contents(at)).collect()
    }

    /// Returns the content of the document that was last deleted at a place.
    pub(in crate::across_protocols) fn last_deleted(&self, at: &Place) -> Option<Content> {
        self.deleted.get(at)?.contents.last().copied()
    }

    /// Brings that document back, with its denials and shares.
    pub(in crate::across_protocols) fn undelete(&mut self, at: &Place) {
        self.items.extend(self.deleted.remove_entry(at));
    }
}
