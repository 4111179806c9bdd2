//! The step in which a visitor copies a file into a mounted link.

use super::{Played, Player};
use crate::across_protocols::places::Spot;
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, User};
use crate::shares::{TestShare, link_request};

impl Player<'_> {
    /// The upload must become one new document, under the first free name.
    pub(super) async fn drop_in(&mut self, user: User, at: Spot) -> Played {
        let client = self.world.client(Actor { user, via: Protocol::Rest });
        let path = self.world.path(at);
        let (folder, name) = path.rsplit_once('/').expect("a file is in a folder");
        let answer = client.rest("PUT", "/a/share/link", &link_request(folder, &["Upload"])).await;
        if !answer.status.is_success() {
            return Ok(false);
        }
        let url = format!("{}/dav/{name}", TestShare::of(&answer).url);
        let content = self.new_content();
        for body in ["", &content.text()] {
            if !self.world.node.visit("PUT", &url, &[], body).await.status.is_success() {
                return Ok(false);
            }
        }
        let wanted = at.place(user);
        let numbered =
            (2..10).map(|number| wanted.sibling(&name.replace('.', &format!(" ({number})."))));
        let mut places = std::iter::once(wanted.clone()).chain(numbered);
        let free = places.find(|place| self.oracle.current(place).is_none());
        self.oracle.write(&free.expect("few names are taken"), content);
        Ok(true)
    }
}
