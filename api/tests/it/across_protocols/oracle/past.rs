//! Gives an older content only to those who can read a place at which it was current. They can
//! become more without a move, as when an heir gets a home.

use super::{Access, Oracle, Reader};
use crate::across_protocols::places::Place;
use crate::across_protocols::steps::{Content, User};

impl Oracle {
    /// Adds the readers that workspaces give to the contents of one document.
    pub(super) fn give_in_workspaces(&mut self, at: &Place, current: Content) {
        let denied = self.denied(at);
        for content in self.contents(at) {
            let stays = self.stays.entry(content).or_default();
            // A step can write a content, and at once replace it.
            if content == current || stays.is_empty() {
                stays.insert(at.area, denied.clone());
            }
            for (area, denied_then) in stays.clone() {
                for user in User::ALL {
                    if let Some(view) = self.view_of(area, user)
                        && !denied.contains(&user)
                        && !denied_then.contains(&user)
                    {
                        self.permit(&[content], Reader::User(user), Access { user, view });
                    }
                }
            }
        }
    }
}
