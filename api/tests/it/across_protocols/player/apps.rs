//! The steps in Nextcloud's apps, and the check that ids open nothing that paths do not.

use super::{Played, Player};
use crate::across_protocols::checks::readers::Entrance;
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::oracle::Reader;
use crate::across_protocols::places::Spot;
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, AppAction, User};

impl Player<'_> {
    pub(super) async fn in_app(&mut self, user: User, at: Spot, action: AppAction) -> Played {
        let by = Actor { user, via: Protocol::Sync };
        let app = self.world.client(by);
        let place = at.place(user);
        let path = self.world.path(at);
        let Some(file) = self.now().files.get(&place).cloned() else { return Ok(false) };
        match action {
            AppAction::Link => {
                let Some(top) = app.link_in_app(&path).await else { return Ok(false) };
                let id = self.oracle.share(&place, user, Vec::new());
                self.entrances.push(Entrance { reader: Reader::Visitor(id), top });
            }
            AppAction::RestoreVersion | AppAction::DeleteVersion => {
                let Some(version) = file.versions.get(1) else { return Ok(false) };
                let Some(content) = version.content else { return Ok(false) };
                let restores = action == AppAction::RestoreVersion;
                let method = if restores { "MOVE" } else { "DELETE" };
                if app.on_version(method, &file, &version.id).await.is_none() {
                    return Ok(false);
                }
                let is_given = self.oracle.may_read(Reader::User(user), content);
                Property::Readers.require(is_given, || format!("{user:?} reaches {content:?}"))?;
                if restores {
                    self.oracle.write(&place, content);
                } else {
                    self.retention.destroy(vec![content]);
                }
            }
            AppAction::DeleteAndRestore | AppAction::DeleteForGood => {
                if !self.world.client(Actor { user, via: Protocol::Rest }).delete(&path).await {
                    return Ok(false);
                }
                let restores = action == AppAction::DeleteAndRestore;
                if restores && app.in_bin("MOVE", &file).await.is_some() {
                    return Ok(true);
                }
                let contents = self.oracle.contents(&place);
                self.removed(&place);
                if !restores && app.in_bin("DELETE", &file).await.is_some() {
                    self.recycled.retain(|content| Some(content) != contents.last());
                    self.retention.destroy(contents);
                }
            }
        }
        Ok(true)
    }

    /// Lets another user after each step try the ids of all that they may not read.
    pub(super) async fn check_ids(&self) -> Result<(), Fault> {
        let user = User::ALL[self.snapshots.len() % User::ALL.len()];
        let app = self.world.client(Actor { user, via: Protocol::Sync });
        let is_given = |content| self.oracle.may_read(Reader::User(user), content);
        for (place, file) in &self.now().files {
            for (index, version) in file.versions.iter().enumerate() {
                if !version.content.is_none_or(is_given) {
                    let got = Box::pin(app.read_by_id(file, index)).await;
                    Property::Readers.require(got.iter().copied().all(is_given), || {
                        format!("the id of {place} yields {got:?} to {user:?}")
                    })?;
                }
            }
        }
        Ok(())
    }
}
