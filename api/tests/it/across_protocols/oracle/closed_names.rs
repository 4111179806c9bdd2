//! The denials of a deleted item bind whatever one of its editors puts at its place, however late.

use super::Oracle;
use crate::across_protocols::places::Place;
use crate::across_protocols::steps::User;

impl Oracle {
    /// Notes the denials at and below a place that is being deleted.
    pub(super) fn close_names(&mut self, at: &Place) {
        for (place, item) in &self.items {
            if place.is_within(at) && !item.denied.is_empty() {
                self.closed.insert(place.clone(), item.denied.clone());
            }
        }
    }

    /// Notes the present denials under their places.
    pub(super) fn note_denials(&mut self) {
        for (place, item) in &self.items {
            self.once_denied.entry(place.clone()).or_default().extend(&item.denied);
        }
    }

    /// Returns true if a new item at a place may inherit a denial that the present one lacks.
    pub(in crate::across_protocols) fn may_close_more(&self, at: &Place) -> bool {
        self.once_denied.get(at).is_some_and(|denied| !denied.is_subset(&self.denied_at(at)))
    }

    /// Gives up the names in a folder that moves, which only loosens the upper bound.
    pub(super) fn forget_closed_below(&mut self, folder: &Place) {
        self.closed.retain(|place, _| place == folder || !place.is_within(folder));
    }

    /// Gives up the names from which an item may have inherited, before it is denied to `user`.
    /// That denial also binds its predecessors, so `user` no longer counts as their editor.
    pub(super) fn forget_closed_by_predecessors(&mut self, heir: &Place, user: User) {
        let inherited = self.denied_at(heir);
        self.closed.retain(|_, denied| denied.contains(&user) || !denied.is_subset(&inherited));
    }

    /// Passes denials to the new item at a place, if `editors` could all have edited the old one.
    pub(in crate::across_protocols) fn inherit(&mut self, at: &Place, editors: &[User]) {
        let denied = self.closed.get(at).cloned().unwrap_or_default();
        if !denied.is_empty() && !editors.iter().any(|it| denied.contains(it)) {
            self.item(at).denied.extend(denied);
        }
    }
}
