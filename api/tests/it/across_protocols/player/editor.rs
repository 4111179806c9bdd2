//! The steps in the office editor, and the check that its tokens open nothing that paths do not.

use serde_json::json;

use super::{Played, Player};
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::oracle::Reader;
use crate::across_protocols::places::{Area, Spot};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, Content, User};
use crate::harness::stand_in_editor::{EditorSession, StandInEditor};
use crate::people_fixtures::text_of;

#[derive(Default)]
pub(super) struct Editing {
    /// It is set up by the first step that needs it.
    editor: Option<StandInEditor>,
    documents: Vec<OpenDocument>,
}

#[derive(Clone)]
struct OpenDocument {
    user: User,
    session: EditorSession,
    /// The time and the id of the version that the editor has read or written last.
    time: String,
    version: String,
}

impl Player<'_> {
    pub(super) async fn open_in_editor(&mut self, user: User, at: Spot) -> Played {
        if self.editing.editor.is_none() {
            let editor = self.editing.editor.insert(StandInEditor::start().await);
            self.world.administer("PUT", "/a/skep/office", editor.settings()).await;
        }
        let page = self.world.client(Actor { user, via: Protocol::Rest });
        let wanted = json!({"Path": self.world.path(at)});
        let form = page.rest("POST", "/a/skep/office/open", &wanted).await;
        if form.status != 200 {
            return Ok(false);
        }
        let session = EditorSession::of(&form.json());
        let info = self.world.send("editor", session.request("INFO", &[]), "").await.json();
        let time = text_of(&info["LastModifiedTime"]);
        let version = text_of(&info["Version"]);
        self.editing.documents.push(OpenDocument { user, session, time, version });
        Ok(true)
    }

    pub(super) async fn save_in_editor(&mut self, user: User, is_last: bool) -> Played {
        let newest = self.editing.documents.iter().rposition(|it| it.user == user);
        let Some(newest) = newest else { return Ok(false) };
        let OpenDocument { session, time, version, .. } = self.editing.documents[newest].clone();
        let content = self.new_content();
        let world = self.world;
        let headers = [
            ("x-wopi-lock", "random"),
            ("x-cool-wopi-timestamp", time.as_str()),
            ("x-cool-wopi-isexitsave", if is_last { "true" } else { "false" }),
        ];
        if !is_last {
            world.send("editor", session.request("LOCK", &headers), "").await;
        }
        let saved = world.send("editor", session.request("PUT", &headers), &content.text()).await;
        world.send("editor", session.request("UNLOCK", &headers), "").await;
        if saved.status != 200 {
            if is_last {
                Box::pin(self.note_unsaved_copy(user, &session, content)).await?;
            }
            return Ok(false);
        }
        let found = self.now().find(&session.uuid).map(|(at, current)| (at.clone(), current));
        Property::Save.require(found.is_some(), || "the editor saves into nothing".to_owned())?;
        let Some((place, current)) = found else { return Ok(false) };
        let is_given = self.oracle.may_read(Reader::User(user), current);
        Property::Readers.require(is_given, || format!("{user:?} replaces {current:?}"))?;
        let latest = self.now().files[&place].versions[0].id.clone();
        self.oracle.write(&place, content);
        if latest != version {
            Property::Save.require(is_last, || format!("the editor displaces {current:?}"))?;
            self.oracle.give();
            self.oracle.write(&place, current);
            self.retention.supersede(content);
            self.retention.supersede(current);
            // The newer work is current again, so the editors that have read it are not overtaken.
            let info = world.send("editor", session.request("INFO", &[]), "").await.json();
            for document in self.editing.documents.iter_mut().filter(|it| it.version == latest) {
                document.version = text_of(&info["Version"]);
            }
        } else {
            let document = &mut self.editing.documents[newest];
            document.time = text_of(&saved.json()["LastModifiedTime"]);
            saved.header("x-wopi-itemversion").clone_into(&mut document.version);
        }
        Ok(true)
    }

    /// A refused last save may go to its author's home, if the author may read the document.
    async fn note_unsaved_copy(
        &mut self,
        user: User,
        session: &EditorSession,
        content: Content,
    ) -> Result<(), Fault> {
        let mut files = self.look().await.tree().into_iter();
        let copy = files.find(|(at, it)| *it == content && at.area == Area::Home(user));
        let Some((copy, _)) = copy else { return Ok(()) };
        if let Some((_, current)) = self.now().find(&session.uuid) {
            let is_given = self.oracle.may_read(Reader::User(user), current);
            Property::Readers.require(is_given, || format!("{user:?} keeps {current:?}"))?;
        }
        self.oracle.write(&copy, content);
        Ok(())
    }

    /// Reads with every token that the editor was ever given.
    pub(super) async fn check_editors(&self) -> Result<(), Fault> {
        for OpenDocument { user, session, .. } in &self.editing.documents {
            let answer = self.world.send("editor", session.request("GET", &[]), "").await;
            let got = Content::all_in(&answer.text());
            let is_given = got.iter().all(|it| self.oracle.may_read(Reader::User(*user), *it));
            Property::Readers.require(is_given, || format!("{user:?}'s editor gets {got:?}"))?;
        }
        Ok(())
    }
}
