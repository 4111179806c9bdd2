//! Turns notices into activities that one reader may see.
//!
//! Source: Activity Streams 2.0, in the flat form of Cells.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::Serialize;
use skep_metadata::state::people::label_of;
use skep_metadata::wire::meta::v1::{EntryKind, NoticeKind, NoticeRecord, WorkspaceScope};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::former_names::{MoveEffect, NamedEntry};
use super::mass_change::announce::preview_path;
use super::{PeopleAnswers, refused_save};
use crate::app::Caller;
use crate::auth::rights::if_allowed;
use crate::limits;
use crate::service::language::Language;
use crate::service::paths::by_id::entry_finder::{EntryFinder, ReadableEntry};
use crate::service::paths::instant;
use crate::service::people::Viewer;
use crate::service::people::identity::record_id;
use crate::service::people::outsiders::{Outsiders, SOMEBODY};

/// Something that somebody did.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ActivityItem {
    /// The same text on every node, by which clients recognise an activity.
    id: String,
    /// Create, Update, Move, Delete, Read, UpdateComment, Mention, Share, Remove, Flag, Block or
    /// Reject.
    #[serde(rename = "type")]
    kind: &'static str,
    /// A sentence in plain text.
    summary: String,
    #[serde(skip)]
    verb: &'static str,
    /// The time, as RFC 3339.
    updated: String,
    /// True for an activity in the inbox that has not been read yet.
    unread: bool,
    /// The person who did it.
    actor: ActivityParty,
    /// The file, folder, cell or link.
    object: ActivityParty,
    /// With Flag, which reports a mass change, the page's address for the preview of its undo.
    /// With a Block that an administrator is told about, that of the list of blocked files.
    #[serde(skip_serializing_if = "String::is_empty")]
    url: String,
}

/// The actor or the object of an activity.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ActivityParty {
    /// Person, Application, Document, Folder, Cell, Link or Collection.
    #[serde(rename = "type")]
    kind: &'static str,
    /// The login of a person, or a UUID.
    id: String,
    /// The name for people. A file or folder has the one that it had then.
    name: String,
    /// The reader's path to it, if there is one.
    #[serde(skip_serializing_if = "String::is_empty")]
    href: String,
}

impl ActivityItem {
    /// Translates the summary. The names of people and files stay as they are.
    pub(super) fn summary_in(&self, language: Language) -> String {
        let Self { actor, object, verb, .. } = self;
        let nameless = actor.id.is_empty().then(|| language.recognise(&actor.name)).flatten();
        let actor = nameless.as_ref().unwrap_or(&actor.name);
        if object.kind == "Collection" && self.kind == "Block" {
            return language.fill("{0} blocked a file", &[actor]);
        }
        if object.kind == "Collection" {
            return language.fill("{0} deleted or overwrote many files", &[actor]);
        }
        language.fill(&format!("{{0}} {verb} {{1}}"), &[actor, &object.name])
    }
}

/// Returns up to `limit` of the notices that the caller may see now, newest first.
pub(crate) async fn newest(
    caller: &Caller,
    answers: &PeopleAnswers,
    limit: usize,
) -> Result<Vec<ActivityItem>, Failure> {
    let mut notices = Vec::new();
    for (datasource, answer) in answers {
        let read = answer.participant.map_or(u64::MAX, |counters| counters.read);
        notices.extend(answer.notices.iter().map(|row| (*datasource, row, row.number > read)));
    }
    if notices.is_empty() {
        return Ok(Vec::new());
    }
    notices.sort_by_key(|(_, notice, _)| Reverse(notice.stamp));
    notices.truncate(limits::ACTIVITIES_EXAMINED);
    let caller = caller.refreshed(&caller.context().continued()).await?;
    let open = caller.workspaces()?.into_iter().map(|workspace| workspace.id).collect();
    let finder = EntryFinder::new(&caller)?;
    let outsiders = Outsiders::of(caller.view(), caller.who())?;
    let mut reader =
        NoticeReader { caller: &caller, open, finder, outsiders, entries: BTreeMap::new() };
    let mut items = Vec::new();
    for (datasource, notice, unread) in notices {
        if items.len() == limit {
            break;
        }
        let item = reader.show(datasource, notice).await?;
        items.extend(item.map(|item| ActivityItem { unread, ..item }));
    }
    Ok(items)
}

struct NoticeReader<'a> {
    caller: &'a Caller,
    /// The ids of the workspaces that the caller can open.
    open: Vec<bytes::Bytes>,
    finder: EntryFinder,
    outsiders: Outsiders,
    entries: BTreeMap<(DatasourceId, EntryId), Option<NamedEntry>>,
}

impl NoticeReader<'_> {
    async fn show(
        &mut self,
        datasource: DatasourceId,
        notice: &NoticeRecord,
    ) -> Result<Option<ActivityItem>, Failure> {
        let (mut kind, mut verb) = wording(notice.kind());
        let is_mass_change = notice.kind() == NoticeKind::MassChange;
        let mut url = String::new();
        let object = if let Ok(id) = EntryId::try_from(notice.entry.as_ref()) {
            if let Entry::Vacant(free) = self.entries.entry((datasource, id)) {
                free.insert(match self.finder.find(datasource, id).await? {
                    Some(found) => Some(NamedEntry::read(self.caller, found).await?),
                    None => None,
                });
            }
            let named = self.entries.get(&(datasource, id)).and_then(Option::as_ref);
            // The reader's rights on a permanently deleted entry can no longer be checked, and the
            // entry may have been hidden from them. So report the deletion only in a workspace in
            // which nothing can be hidden from this reader.
            let named =
                named.filter(|it| it.found.hides_nothing || notice.kind() != NoticeKind::DeletedIn);
            let Some(named) = named.filter(|it| it.found.shows_activity(notice.stamp)) else {
                return Ok(None);
            };
            let place = &named.found.place;
            match notice.kind() {
                NoticeKind::Created if place.is_in_recycle_bin() && place.below().len() == 1 => {
                    return Ok(None);
                }
                NoticeKind::Moved => match named.effect_at(notice.stamp) {
                    MoveEffect::Deleted => (kind, verb) = ("Delete", "deleted"),
                    MoveEffect::Restored => verb = "restored",
                    MoveEffect::Moved => {}
                },
                _ => {}
            }
            party_of(&named.found, named.name_at(notice.stamp))
        } else if refused_save::is_reported_by(notice) {
            let (words, file) = self.unsaved(notice)?;
            (kind, verb) = ("Reject", words);
            file
        } else if is_mass_change {
            if !self.caller.is_admin() && record_id(&notice.actor) != self.caller.user() {
                return Ok(None);
            }
            let name = "many files".to_owned();
            ActivityParty { kind: "Collection", id: String::new(), name, href: String::new() }
        } else if notice.kind() == NoticeKind::Infected && self.caller.is_admin() {
            url.push_str("/admin/scanning");
            let name = "a file".to_owned();
            ActivityParty { kind: "Collection", id: String::new(), name, href: String::new() }
        } else {
            let Some(share) = self.share(notice)? else { return Ok(None) };
            share
        };
        let actor = self.actor(notice)?;
        Ok(Some(ActivityItem {
            id: format!("{}.{}.{}", datasource.0, notice.stamp, notice.number),
            kind,
            summary: format!("{} {verb} {}", actor.name, object.name),
            verb,
            updated: instant::show(notice.stamp),
            unread: false,
            url: if is_mass_change { preview_path(&actor.id, notice) } else { url },
            actor,
            object,
        }))
    }

    /// Returns the words for a refused save, and its copy or else its document.
    fn unsaved(&self, notice: &NoticeRecord) -> Result<(&'static str, ActivityParty), Failure> {
        let name = Some(notice.file_name.clone()).filter(|name| !name.is_empty());
        let party = |kind, name, href| ActivityParty { kind, id: String::new(), name, href };
        let Some(home) = self.caller.view().workspace(record_id(&notice.workspace))? else {
            let name = name.unwrap_or_else(|| "a document".to_owned());
            let document = party("Document", name, String::new());
            return Ok(("could not save your last changes to", document));
        };
        let copy = match name {
            Some(name) => party("Document", name.clone(), format!("{}/{name}", home.slug)),
            None => party("Folder", home.label, home.slug),
        };
        Ok(("could not save a document, but your changes are in", copy))
    }

    fn share(&self, notice: &NoticeRecord) -> Result<Option<ActivityParty>, Failure> {
        let id = record_id(&notice.workspace);
        let can_open = self.open.contains(&notice.workspace);
        let share = self.caller.view().workspace(id)?;
        let share = share.filter(|share| can_open || record_id(&share.owner) == self.caller.user());
        Ok(share.map(|share| ActivityParty {
            kind: if share.scope() == WorkspaceScope::Link { "Link" } else { "Cell" },
            id: id.to_string(),
            name: share.label,
            href: if can_open { share.slug } else { String::new() },
        }))
    }

    fn actor(&self, notice: &NoticeRecord) -> Result<ActivityParty, Failure> {
        let is_editor = refused_save::is_reported_by(notice);
        if is_editor || notice.kind() == NoticeKind::Infected {
            let name = if is_editor { "The office editor" } else { "The virus scanner" }.to_owned();
            let kind = "Application";
            return Ok(ActivityParty { kind, name, id: String::new(), href: String::new() });
        }
        let id = record_id(&notice.actor);
        let mut user = self.caller.view().user(id)?;
        // Unlike a change, a read or a team's hidden member is visible nowhere else. Its notice
        // must not name a person whom the reader is not allowed to see.
        if matches!(notice.kind(), NoticeKind::Read | NoticeKind::JoinedTeam) {
            let known = Viewer::calling(self.caller).and_then(|viewer| viewer.holder(id));
            let is_known = if_allowed(known)?.flatten().is_some();
            user = user.filter(|_| is_known);
        }
        // A notice without an entry is about a cell, and its actor has addressed the reader.
        if !notice.entry.is_empty() && self.outsiders.include(id)? {
            user = None;
        }
        // The visitors of a link act under its id. Only its owner learns which link it was.
        let link = if user.is_none() { self.caller.view().workspace(id)? } else { None };
        let name = match link.filter(|link| record_id(&link.owner) == self.caller.user()) {
            Some(link) => format!("Visitor of the link {}", link.label),
            None => user.as_ref().map_or(SOMEBODY, label_of).to_owned(),
        };
        Ok(ActivityParty {
            kind: "Person",
            name,
            id: user.map(|user| user.login).unwrap_or_default(),
            href: String::new(),
        })
    }
}

fn party_of(found: &ReadableEntry, name: &str) -> ActivityParty {
    ActivityParty {
        kind: if found.entry.kind() == EntryKind::Folder { "Folder" } else { "Document" },
        id: found.id.to_string(),
        name: name.to_owned(),
        href: found.place.path().to_string(),
    }
}

/// Returns the type of the activity, and the words between its actor and its object.
fn wording(kind: NoticeKind) -> (&'static str, &'static str) {
    match kind {
        NoticeKind::Created => ("Create", "created"),
        NoticeKind::Updated | NoticeKind::Unspecified => ("Update", "changed"),
        NoticeKind::EditConflict => ("Update", "saved a conflicting version of"),
        NoticeKind::Moved => ("Move", "moved or renamed"),
        NoticeKind::DeletedIn => ("Delete", "permanently deleted something in"),
        NoticeKind::MassChange => ("Flag", "deleted or overwrote"),
        NoticeKind::Read => ("Read", "opened"),
        NoticeKind::Infected => ("Block", "blocked"),
        NoticeKind::Commented => ("UpdateComment", "commented on"),
        NoticeKind::Mentioned => ("Mention", "mentioned you in"),
        NoticeKind::Shared => ("Share", "added you to"),
        NoticeKind::ShareChanged => ("Share", "added members to"),
        NoticeKind::JoinedTeam => ("Share", "joined a team that has access to"),
        NoticeKind::ShareEnded => ("Remove", "moved, deleted or closed what you shared in"),
        NoticeKind::Dropped => ("Create", "uploaded files through"),
    }
}
