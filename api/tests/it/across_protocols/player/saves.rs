//! The step in which a program saves a document.

use super::{Played, Player};
use crate::across_protocols::checks::{Fault, Property, readers};
use crate::across_protocols::oracle::Reader;
use crate::across_protocols::places::{Area, Place, Spot, View};
use crate::across_protocols::protocols::Selector;
use crate::across_protocols::recipes::Recipe;
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::{Actor, Content, User};

impl Player<'_> {
    pub(super) async fn save(&mut self, by: Actor, at: Spot, recipe: Recipe) -> Played {
        let client = self.world.client(by);
        let path = self.world.path(at);
        let place = at.place(by.user);
        let Some(old) = client.read(&path, &Selector::Current).await.pop() else {
            return Ok(false);
        };
        // A file that inherits more restrictions than the saved one has does not continue it.
        let is_seamless = recipe.is_seamless()
            && !(recipe.deletes_first() && place.area == Area::Bucket)
            && !self.oracle.may_close_more(&place);
        let draft = match recipe {
            Recipe::FromDraft => Some(self.begin_draft(by, at).await?),
            _ => None,
        };
        if !is_seamless {
            self.retention.delete(place.area, self.oracle.contents(&place));
        }
        if recipe == Recipe::Vim {
            self.check_swap_file(by, at, old).await?;
        }
        let links = self.count_served(&[old]).await;
        let new = self.new_content();
        let is_saved = recipe.play(client, &path, draft, new).await;
        Property::Save.require(is_saved, || "one of its requests is refused".to_owned())?;
        if recipe == Recipe::Emacs {
            let backup = place.sibling(&recipe.backup_name(place.name(), new));
            self.oracle.keep_as_backup(&place, &backup);
        }
        if recipe.deletes_first() {
            self.oracle.end_shares(&place);
        } else if is_seamless {
            let left = self.count_served(&[old, new]).await;
            Property::Save
                .require(left == links, || format!("{left} of {links} links are left"))?;
        }
        if is_seamless {
            self.check_continued(&place, old).await?;
        }
        self.written(by, at, new).await
    }

    /// Tells the oracle of the item that this step has put at a free place, and of its new folder.
    pub(super) fn inherit(&mut self, by: Actor, at: Spot) {
        let owner = if at.view == View::Cell { self.oracle.holder(User::Ana) } else { by.user };
        for spot in [Spot { name: at.name.top(), ..at }, at] {
            let place = spot.place(by.user);
            if !self.now().ids.contains_key(&place) {
                self.oracle.inherit(&place, &[by.user, owner]);
            }
        }
    }

    /// Writes a document's text into a swap file for a moment, which its denials must cover.
    async fn check_swap_file(&self, by: Actor, at: Spot, text: Content) -> Result<(), Fault> {
        let place = at.place(by.user);
        let document = self.world.path(at);
        let (folder, name) = document.rsplit_once('/').expect("a file is in a workspace");
        let path = format!("{folder}/.{name}.swp");
        let editor = self.world.client(by);
        if !by.via.is_webdav() || !editor.put(&path, &text.text()).await {
            return Ok(());
        }
        for user in self.oracle.denied_at(&place) {
            let got = self.world.client(Actor { user, ..by }).read(&path, &Selector::Current).await;
            Property::Readers.require(got.is_empty(), || format!("{user:?} reads {path}"))?;
        }
        Property::Save.require(editor.delete(&path).await, || format!("{path} stays"))
    }

    /// Writes the first version of a draft in the document's datasource, and returns its path. That
    /// version joins the document, but is never current there.
    async fn begin_draft(&mut self, by: Actor, at: Spot) -> Result<String, Fault> {
        let content = self.new_content();
        let document = at.place(by.user);
        let view = document.area.view_of(by.user).unwrap_or(View::Home);
        let name = format!("draft-{}.txt", content.0);
        let path = format!("{}/{name}", self.world.top(view));
        let is_written = self.world.client(by).put(&path, &content.text()).await;
        let draft = Place::new(view.root(by.user).area, &name);
        self.oracle.write(&draft, content);
        self.oracle.give();
        self.moved(&draft, &document);
        Property::Save.require(is_written, || "its draft is refused".to_owned())?;
        Ok(path)
    }

    /// Counts how often all links together serve one of these contents.
    async fn count_served(&self, contents: &[Content]) -> usize {
        let mut count = 0;
        for link in self.entrances.iter().filter(|it| matches!(it.reader, Reader::Visitor(_))) {
            let served = readers::visit(self.world, &format!("{}/download/", link.top)).await;
            count += served.iter().filter(|it| contents.contains(it)).count();
        }
        count
    }

    /// Checks that a file has kept its id and its last version, and that no more quota is in use.
    async fn check_continued(&self, place: &Place, old: Content) -> Result<(), Fault> {
        let before = self.now();
        let after = Snapshot::take(self.world, &[place.area], before).await;
        let is_same = after.files.get(place).is_some_and(|file| {
            file.uuid == before.files[place].uuid
                && file.versions.iter().any(|it| it.content == Some(old))
        });
        Property::Save.require(is_same, || format!("{place} has lost its id or {old:?}"))?;
        // A quota counts current files, in bins too, and all contents have one size.
        let added = Vec::from_iter(after.files.keys().filter(|at| !before.files.contains_key(*at)));
        Property::Save.require(added.is_empty(), || format!("it takes quota for {added:?}"))
    }
}
