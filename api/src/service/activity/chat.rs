//! The chat of a cell, and the comments on a file or folder.
//!
//! Invariant: messages are read first and rights are decided afterwards, so nobody receives a
//! message that was posted after they were removed.

use std::collections::BTreeSet;

use ring::digest::{SHA256, digest};
use skep_metadata::keys::Room;
use skep_metadata::state::limits::MENTIONS_MAX;
use skep_metadata::state::people::label_of;
use skep_metadata::state::rights::{self, bits};
use skep_metadata::wire::meta::v1::people_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteMessage, MessageRecord, MessagesQuery, PastPeriods, PeopleAnswer, PostMessage, ReadRoom,
    UserRecord, WorkspaceScope, people_query,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use super::mentions;
use crate::app::Caller;
use crate::auth::rights::{ReadTree, if_allowed};
use crate::service::id_bytes;
use crate::service::paths::by_id::entry_finder::{EntryFinder, ReadableEntry};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::Viewer;
use crate::service::people::identity::record_id;
use crate::service::people::outsiders::Outsiders;

/// A room that a caller was found to have access to. Each use rechecks that access.
#[derive(Clone, Debug)]
pub(crate) struct OpenRoom {
    pub room: Room,
    pub datasource: DatasourceId,
    place: Place,
    /// The stamp before which messages are hidden from the caller.
    since: u64,
    /// The further times that are hidden, if the room's entry has moved or its cell was reopened.
    periods: PastPeriods,
}

/// A message to post.
#[derive(Debug)]
pub(crate) struct NewMessage {
    pub text: String,
    /// An id that the client keeps the same when it retries, so that the message is posted only
    /// once. If it is empty, each attempt is a new message.
    pub client_id: String,
}

impl OpenRoom {
    /// Estimates the memory that the room keeps in use.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.place.workspace().memory_bytes()
    }

    /// Opens a room. A hidden room, a missing one and a cell without a chat all produce the same
    /// error.
    pub(crate) async fn open(caller: &Caller, room: Room) -> Result<Self, Failure> {
        let opened = match room {
            Room::Cell(cell) => Self::of_cell(caller, cell).await,
            Room::Entry(entry) => ReadableEntry::named(caller, entry).await.map(Self::of_entry),
        };
        if_allowed(opened)?.ok_or_else(no_room)
    }

    async fn of_cell(caller: &Caller, id: RecordId) -> Result<Self, Failure> {
        let cell = caller.view().workspace(id)?;
        let cell = cell.filter(|cell| cell.scope() == WorkspaceScope::Room && cell.chat != 0);
        let cell = cell.ok_or_else(no_room)?;
        let proof = caller.at::<ReadTree>(&UserPath::default().child(&cell.slug)?)?;
        let (datasource, place) = (DatasourceId(cell.chat), proof.subject().clone());
        if !may_read_an_item(caller, &place).await? {
            return Err(no_room());
        }
        Ok(Self {
            room: Room::Cell(id),
            datasource,
            place,
            since: 0,
            periods: PastPeriods::default(),
        })
    }

    fn of_entry(found: ReadableEntry) -> Self {
        let (datasource, since) = (found.place.datasource(), found.since());
        let ReadableEntry { id, place, periods, .. } = found;
        Self { room: Room::Entry(id), datasource, place, since, periods }
    }

    async fn reopen(&self, caller: &Caller) -> Result<Self, Failure> {
        let again = match self.room {
            Room::Cell(cell) => if_allowed(Self::of_cell(caller, cell).await)?,
            Room::Entry(entry) => {
                EntryFinder::new(caller)?.find(self.datasource, entry).await?.map(Self::of_entry)
            }
        };
        again.filter(|again| again.datasource == self.datasource).ok_or_else(no_room)
    }

    pub(crate) fn label(&self) -> &str {
        let label = &self.place.workspace().label;
        self.place.name().unwrap_or(label)
    }

    /// Returns true if the user may delete the messages of others.
    pub(crate) fn is_moderated_by(&self, user: RecordId) -> bool {
        matches!(self.room, Room::Cell(_)) && record_id(&self.place.workspace().owner) == user
    }

    /// Returns the logins of those [`Self::members`] who are in the caller's address book, and the
    /// caller's own.
    pub(crate) fn known_members(&self, caller: &Caller) -> Result<Vec<String>, Failure> {
        let (viewer, mut known) = (Viewer::calling(caller)?, Vec::new());
        for login in self.members(caller)? {
            let Some(user) = viewer.view.user_by_login(&login)? else { continue };
            let id = record_id(&user.id);
            if id == caller.user() || viewer.holder(id)?.is_some() {
                known.push(login);
            }
        }
        Ok(known)
    }

    /// Returns the logins of a cell's owner and of the members who were added by name.
    pub(crate) fn members(&self, caller: &Caller) -> Result<BTreeSet<String>, Failure> {
        let mut logins = BTreeSet::new();
        let Room::Cell(cell) = self.room else { return Ok(logins) };
        let mut grants = caller.view().grants_on(cell)?;
        grants.retain(|grant| bits::of_grant(grant).is_some_and(|rights| rights != 0));
        for id in grants.iter().map(|grant| &grant.user).chain([&self.place.workspace().owner]) {
            logins.extend(caller.view().user(record_id(id))?.map(|user| user.login));
        }
        Ok(logins)
    }

    /// Returns the names of the given users who are still members of the cell, except the caller.
    /// Somebody who is a member only through a group or team must be in the caller's address book.
    pub(crate) async fn other_members_among(
        &self,
        caller: &Caller,
        users: BTreeSet<RecordId>,
    ) -> Result<Vec<String>, Failure> {
        let room = self.reopen(caller).await?;
        let (viewer, cell) = (Viewer::calling(caller)?, room.place.workspace());
        let (listed, mut names) = (room.members(caller)?, Vec::new());
        for id in users.into_iter().filter(|id| *id != caller.user()) {
            let Some(user) = viewer.view.user(id)? else { continue };
            let is_member = user.id == cell.owner
                || rights::member_rights(&viewer.view, &user, cell)? & bits::READ != 0;
            let is_listed = listed.contains(&user.login)
                && (user.id == cell.owner || !viewer.is_apart_from(id)?);
            if is_member && (is_listed || viewer.holder(id)?.is_some()) {
                names.push(label_of(&user).to_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    /// Reads a page of messages, then rechecks the caller's rights. `caller` is updated to the
    /// system view that this check used.
    pub(crate) async fn read(
        &self,
        caller: &mut Caller,
        query: MessagesQuery,
    ) -> Result<PeopleAnswer, Failure> {
        let after = query.after.map(|after| after.max(self.since));
        let (room, reader) = (Some(self.room.into()), id_bytes(caller.user().0));
        let periods = Some(self.periods.clone()).filter(|it| *it != PastPeriods::default());
        let query = MessagesQuery { room, after, before: query.before, reader, periods };
        let what = people_query::What::Messages(query);
        let mut page = caller.service().query_people(self.datasource, what).await?;
        *caller = caller.refreshed(&caller.context().continued()).await?;
        let Self { since, periods, .. } = self.reopen(caller).await?;
        let is_shown = |it: &MessageRecord| {
            it.stamp > since && periods.shows_from(it.stamp, it.author.as_ref())
        };
        if (since > self.since || periods != self.periods) && !page.messages.iter().all(is_shown) {
            // The caller is now allowed less of the history than when the room was opened, so fail
            // and make the client open the room again.
            return Err(no_room());
        }
        page.more &= page.messages.iter().all(is_shown);
        page.messages.retain(is_shown);
        // A cell's chat addresses its members, and so keeps the names. A comment may have been
        // written through any workspace.
        if matches!(self.room, Room::Entry(_)) {
            let mut outsiders = Outsiders::of(caller.view(), caller.who())?;
            for author in page.messages.iter_mut().filter_map(|message| message.author.as_mut()) {
                if outsiders.conceal(&mut author.login)? {
                    author.user.clear();
                }
            }
        }
        page.room_changed_at = page.room_changed_at.max(since);
        Ok(page)
    }

    /// Posts a message, unless the caller has posted one with this client id before.
    pub(crate) async fn post(&self, caller: &Caller, message: NewMessage) -> Result<(), Failure> {
        let NewMessage { text, client_id } = message;
        let room = self.reopen(caller).await?;
        let id = if client_id.is_empty() {
            id_bytes(caller.service().draw_id())
        } else {
            // The author is part of the id, so that nobody can block another user's message by
            // using its id first.
            let hash =
                digest(&SHA256, &[caller.user().0.as_slice(), client_id.as_bytes()].concat());
            hash.as_ref().iter().copied().take(size_of::<RecordId>()).collect()
        };
        let mut post =
            PostMessage { room: Some(room.room.into()), id, text, client_id, ..Default::default() };
        room.add_mentions(caller, &mut post)?;
        room.propose(caller, What::PostMessage(post)).await
    }

    /// Deletes a message of the caller, or any message in the caller's own cell.
    pub(crate) async fn delete(&self, caller: &Caller, message: RecordId) -> Result<(), Failure> {
        let room = self.reopen(caller).await?;
        let (id, anybodys) = (id_bytes(message.0), room.is_moderated_by(caller.user()));
        let delete = DeleteMessage { room: Some(room.room.into()), id, anybodys };
        room.propose(caller, What::DeleteMessage(delete)).await
    }

    /// Records that the caller has read the messages up to a stamp.
    pub(crate) async fn mark_read(&self, caller: &Caller, until: u64) -> Result<(), Failure> {
        let room = self.reopen(caller).await?;
        let read = ReadRoom { room: Some(room.room.into()), until };
        room.propose(caller, What::ReadRoom(read)).await
    }

    async fn propose(self, caller: &Caller, what: What) -> Result<(), Failure> {
        let proof = caller.authorize::<ReadTree, _>(self.place)?;
        caller.service().propose_people(proof, self.datasource, what, caller.context()).await
    }

    /// Adds the users whom a text names as `@login`: members of the cell and, in a comment, people
    /// in the author's address book. This keeps users from filling the inboxes of people whom they
    /// do not know.
    fn add_mentions(&self, caller: &Caller, post: &mut PostMessage) -> Result<(), Failure> {
        let viewer = Viewer::calling(caller)?;
        let mut free_from = 0;
        for start in mentions::starts(&post.text).take(MENTIONS_MAX) {
            if start < free_from {
                continue;
            }
            for login in mentions::logins(&post.text, start) {
                let Some(user) = viewer.view.user_by_login(&post.text[login.clone()])? else {
                    continue;
                };
                let is_contact = viewer.user_by_login(&user.login)?.is_some();
                let is_comment = matches!(self.room, Room::Entry(_));
                let is_addressed = (is_comment && is_contact) || self.has_member(&viewer, &user)?;
                if !is_addressed {
                    continue;
                }
                // A mark must not confirm the login of somebody whom the author cannot see.
                if is_contact || user.id == self.place.workspace().owner {
                    let bounds = [start, login.end].map(|at| u32::try_from(at).unwrap_or(0));
                    post.mention_bounds.extend(bounds);
                }
                post.mentioned.push(user.id);
                free_from = login.end;
                break;
            }
        }
        Ok(())
    }

    fn has_member(&self, viewer: &Viewer, user: &UserRecord) -> Result<bool, Failure> {
        let workspace = self.place.workspace();
        Ok(self.place.is_share()
            && (user.id == workspace.owner
                || (rights::member_rights(&viewer.view, user, workspace)? & bits::READ != 0
                    && !viewer.is_apart_from(record_id(&user.id))?)))
    }
}

/// Returns true if the caller may read one of a cell's items. A proof alone does not show that,
/// because only the datasource knows whether an item is inside a folder that is denied.
async fn may_read_an_item(caller: &Caller, cell: &Place) -> Result<bool, Failure> {
    let context = caller.context().continued();
    for item in cell.roots(caller.view(), caller.who())? {
        let Some(mut proof) = if_allowed(caller.authorize::<ReadTree, _>(item))? else { continue };
        let is_unrestricted = proof.reach().is_none_or(|reach| {
            reach.entry_rules.is_empty() && reach.layers.iter().all(|layer| layer.at.is_empty())
        });
        if is_unrestricted {
            return Ok(true);
        }
        let rights = if_allowed(Box::pin(caller.service().rights_on(&mut proof, &context)).await)?;
        if rights.is_some_and(|rights| rights & bits::READ != 0) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn no_room() -> Failure {
    Failure::not_found("the room")
}
