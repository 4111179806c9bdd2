//! The steps in which users write, move and delete.

use serde_json::json;

use super::{Played, Player};
use crate::across_protocols::checks::{Fault, Property, history};
use crate::across_protocols::oracle::{Opening, Reader};
use crate::across_protocols::places::{Area, Place, Spot, View};
use crate::across_protocols::protocols::{Protocol, Selector, Transfer};
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::{Actor, Bucket, Content, Pause, User};
use crate::across_protocols::uploads::Upload;

pub(super) struct OpenUpload {
    by: Actor,
    at: Spot,
    content: Content,
    pub(super) opening: Opening,
    /// The id of the folder that must get the file. A key of S3 names no folder.
    folder: Option<String>,
    upload: Upload,
}

impl Player<'_> {
    pub(super) async fn write(&mut self, by: Actor, at: Spot) -> Played {
        let content = self.new_content();
        let client = self.world.client(by);
        let path = self.world.path(at);
        client.create_parent(&path).await;
        if !client.put(&path, &content.text()).await {
            return Ok(false);
        }
        self.written(by, at, content).await
    }

    /// Records an acknowledged write, and lets the writer read it back.
    pub(super) async fn written(&mut self, by: Actor, at: Spot, content: Content) -> Played {
        self.oracle.write(&at.place(by.user), content);
        self.inherit(by, at);
        let got = self.world.client(by).read(&self.world.path(at), &Selector::Current).await;
        Property::ReadBack.require(got == [content], || format!("{content:?} reads as {got:?}"))?;
        Ok(true)
    }

    pub(super) async fn open_parts(&mut self, by: Actor, at: Spot) -> Played {
        let content = self.new_content();
        let client = self.world.client(by);
        let path = self.world.path(at);
        client.create_parent(&path).await;
        let Some(upload) = Upload::open(&client, &path, content).await else { return Ok(false) };
        let opening = self.oracle.opening(&at.place(by.user));
        let folder = self.world.uuid(&at.place(by.user).parent()).await;
        let folder = folder.filter(|_| !matches!(upload, Upload::Multipart { .. }));
        self.uploads.push(OpenUpload { by, at, content, opening, folder, upload });
        Ok(true)
    }

    pub(super) async fn complete_parts(&mut self, user: User) -> Played {
        let newest = self.uploads.iter().rposition(|it| it.by.user == user);
        let Some(newest) = newest else { return Ok(false) };
        let OpenUpload { by, at, content, opening, folder, upload } = self.uploads.remove(newest);
        if !upload.complete(&self.world.client(by)).await {
            return Ok(false);
        }
        let parent = at.place(user).parent();
        let is_same = folder.is_none() || folder == self.world.uuid(&parent).await;
        Property::Tree.require(is_same, || format!("the upload lands in another {parent}"))?;
        self.oracle.complete(&opening);
        self.written(by, at, content).await
    }

    pub(super) async fn copy(&mut self, by: Actor, from: Spot, to: Spot) -> Played {
        let Some(content) = self.oracle.current(&from.place(by.user)) else { return Ok(false) };
        if !self.transfer(by, Transfer::Copy, from, to).await? {
            return Ok(false);
        }
        self.written(by, to, content).await
    }

    pub(super) async fn relocate(&mut self, by: Actor, from: Spot, to: Spot) -> Played {
        let is_file = from.name.is_file();
        if is_file && by.via == Protocol::S3 {
            return Ok(self.copy(by, from, to).await? && self.delete(by, from).await?);
        }
        let source = from.place(by.user);
        let target = to.place(by.user);
        if by.via.is_webdav()
            && source.parent() == target.parent()
            && self.deleted.contains(&target)
        {
            // Without a pause, these would be the very requests of `Recipe::DeleteAndRename`.
            self.wait(Pause::SixteenSeconds).await?;
        }
        // By WebDAV, a move out of a cell is a copy and a deletion.
        let is_copied = from.view == View::Cell && to.view != View::Cell && by.via.is_webdav();
        let kind = if is_file { Transfer::Move } else { Transfer::Rename };
        let listed = Box::pin(history::listed_versions(self.world, self.now(), &source)).await;
        if (is_copied && !is_file) || !self.transfer(by, kind, from, to).await? {
            return Ok(false);
        }
        if !is_copied && !self.now().ids.contains_key(&target) {
            Box::pin(history::check_moved(self.world, listed, &source, &target)).await?;
        }
        if is_copied && let Some(content) = self.oracle.current(&source) {
            self.removed(&source);
            return self.written(by, to, content).await;
        }
        self.moved(&source, &target);
        self.inherit(by, to);
        Ok(true)
    }

    /// Records an acknowledged move.
    pub(super) fn moved(&mut self, source: &Place, target: &Place) {
        let contents = self.oracle.contents(source);
        if source.area != target.area {
            self.retention.depart(source.area, contents, self.oracle.current(source).is_none());
        } else if self.oracle.current(target).is_some() {
            self.retention.delete(target.area, contents);
        }
        self.oracle.relocate(source, target);
    }

    async fn transfer(&mut self, by: Actor, kind: Transfer, from: Spot, to: Spot) -> Played {
        let client = self.world.client(by);
        let path = self.world.path(to);
        client.create_parent(&path).await;
        if !client.transfer(kind, &self.world.path(from), &path).await {
            return Ok(false);
        }
        self.check_taker(by.user, &from.place(by.user))?;
        let target = to.place(by.user);
        self.retention.delete(target.area, self.oracle.contents(&target));
        Ok(true)
    }

    /// Checks that a user who has moved or copied something could also read it.
    fn check_taker(&self, user: User, source: &Place) -> Result<(), Fault> {
        let mut taken = self.oracle.tree();
        taken.retain(|at, it| {
            at.is_within(source) && !self.oracle.may_read(Reader::User(user), *it)
        });
        Property::Readers.require(taken.is_empty(), || format!("{user:?} takes {taken:?}"))
    }

    pub(super) async fn delete(&mut self, by: Actor, at: Spot) -> Played {
        if !self.world.client(by).delete(&self.world.path(at)).await {
            return Ok(false);
        }
        let place = at.place(by.user);
        self.removed(&place);
        if by.via.is_webdav() {
            self.deleted.insert(place);
        }
        Ok(true)
    }

    pub(super) async fn recreate(&mut self, by: Actor, at: Spot, aside: Option<Spot>) -> Played {
        let folder = Spot { name: at.name.top(), ..at };
        let places = [folder, at].map(|spot| spot.place(by.user));
        let denied = places.each_ref().map(|place| self.oracle.denied_at(place));
        let has_left = match aside {
            Some(aside) => self.relocate(by, folder, aside).await?,
            None => self.delete(by, folder).await?,
        };
        if !has_left || !self.write(by, at).await? {
            return Ok(has_left);
        }
        for (place, users) in places.iter().zip(denied) {
            for user in users {
                self.oracle.deny(place, user);
            }
        }
        Ok(true)
    }

    /// Records an acknowledged deletion.
    pub(super) fn removed(&mut self, place: &Place) {
        if place.area != Area::Bucket {
            let files = self.oracle.tree().into_iter().filter(|(at, _)| at.is_within(place));
            self.recycled.extend(files.map(|(_, content)| content));
        }
        self.retention.delete(place.area, self.oracle.contents(place));
        self.oracle.delete(place);
    }

    pub(super) async fn delete_version(&mut self, by: Actor, at: Spot) -> Played {
        let file = self.now().files.get(&at.place(by.user)).cloned().unwrap_or_default();
        let Some(version) = file.versions.get(1) else { return Ok(false) };
        let client = self.world.client(by);
        let path = self.world.path(at);
        if !client.delete_version(&path, &file.uuid, &version.id).await {
            return Ok(false);
        }
        self.retention.destroy(Vec::from_iter(version.content));
        let mut got = client.read(&path, &Selector::Version(version.id.clone())).await;
        let was_current = |it: &&Snapshot| {
            let then = it.files.get(&at.place(by.user));
            then.is_some_and(|then| then.uuid == file.uuid && then.versions[0].id == version.id)
        };
        if let Some(then) = self.snapshots.iter().rfind(was_current) {
            got.extend(client.read(&path, &Selector::Instant(then.instant)).await);
        }
        Property::Readers
            .require(got.is_empty(), || format!("a deleted version yields {got:?}"))?;
        let url = format!("/n/node/{}/versions", file.uuid);
        let listed = client.rest("POST", &url, &json!({})).await;
        let promoted =
            client.rest("POST", &format!("{url}/{}/promote", version.id), &json!({})).await;
        let is_gone = !listed.text().contains(&version.id) && !promoted.status.is_success();
        Property::Readers.require(is_gone, || "a deleted version is still offered".to_owned())?;
        Ok(true)
    }

    pub(super) async fn empty_bucket(&mut self, user: User, bucket: Bucket) -> Played {
        let client = self.world.client(Actor { user, via: Protocol::S3 });
        match bucket {
            // Nothing was ever put into it, so nothing is meant to go.
            Bucket::Data => drop(client.empty_bucket("data").await),
            Bucket::Photos => {
                for key in client.empty_bucket(&Area::Bucket.slug()).await {
                    self.removed(&Place::new(Area::Bucket, &key));
                }
            }
        }
        Ok(true)
    }
}
