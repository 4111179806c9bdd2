//! Says what the tree holds, and who may read each content.
//!
//! It knows documents, places and grants, but no suffix and no time window, so it cannot share a
//! wrong guess with the product. It is an upper bound: the product may show less.
//!
//! - A workspace or share gives only the contents that were current in it, so a move gives the
//!   past no new readers.
//! - What was given stays given, except while the user is suspended or lacks that workspace.

mod closed_names;
mod leaving;
mod past;
mod returns;

use std::collections::{BTreeMap, BTreeSet};

use super::places::{Area, BANNED_NAME, Place, View};
use super::steps::{Content, User};

/// The current content of each file outside the recycle bins.
pub(super) type Tree = BTreeMap<Place, Content>;

/// A share's position in the order of creation.
pub(super) type ShareId = usize;

/// The cell that exists from the start.
pub(super) const CELL: ShareId = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reader {
    User(User),
    Visitor(ShareId),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Access {
    user: User,
    view: View,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Permit {
    reader: Reader,
    /// The permit rests while this access is ended, or its user is suspended.
    needs: Access,
}

/// A document, or a folder that is shared or denied.
#[derive(Clone, Default)]
struct Item {
    /// The last one is current. A folder has none.
    contents: Vec<Content>,
    denied: BTreeSet<User>,
    shares: BTreeSet<ShareId>,
}

struct Share {
    owner: User,
    /// A link has none.
    members: Vec<User>,
    /// The contents that have been current in the share.
    shown: BTreeSet<Content>,
    /// The contents that only a hand-over has brought within the reach of its owner.
    withheld: BTreeSet<Content>,
}

/// The target of an upload, as its sender found it when they opened it.
pub(super) struct Opening {
    target: Place,
    current: Option<Content>,
    denied: BTreeSet<User>,
}

impl Opening {
    /// Notes a denial that is made while the upload is open.
    pub(super) fn deny(&mut self, at: &Place, user: User) {
        if self.target.is_within(at) {
            self.denied.insert(user);
        }
    }
}

#[derive(Default)]
pub(super) struct Oracle {
    items: BTreeMap<Place, Item>,
    /// The item that was last deleted at each place.
    deleted: BTreeMap<Place, Item>,
    /// The users to whom the last denied item that was deleted at each place was denied.
    closed: BTreeMap<Place, BTreeSet<User>>,
    /// The users who were denied any item that has been at a place.
    once_denied: BTreeMap<Place, BTreeSet<User>>,
    /// The item that each entry would be if it came back, by its id.
    remembered: BTreeMap<String, Item>,
    /// The users to whom a policy closes [`BANNED_NAME`].
    banned: BTreeSet<User>,
    heirs: BTreeMap<User, User>,
    shares: Vec<Share>,
    ended: BTreeSet<Access>,
    suspended: BTreeSet<User>,
    ever_denied: BTreeSet<User>,
    /// The areas in which each content has been current, and the users denied it there.
    stays: BTreeMap<Content, BTreeMap<Area, BTreeSet<User>>>,
    /// These sets only grow.
    permits: BTreeMap<Content, BTreeSet<Permit>>,
}

impl Oracle {
    pub(super) fn new() -> Self {
        let mut oracle = Self::default();
        oracle.share(&View::Cell.root(User::Ana), User::Ana, vec![User::Bob, User::Eve]);
        oracle.set_access(User::Eve, View::Cell, false);
        oracle.set_access(User::Eve, View::Bucket, false);
        oracle
    }

    pub(super) fn tree(&self) -> Tree {
        self.items.keys().filter_map(|at| Some((at.clone(), self.current(at)?))).collect()
    }

    pub(super) fn current(&self, at: &Place) -> Option<Content> {
        self.items.get(at)?.contents.last().copied()
    }

    /// Returns all contents of the documents at or below a place.
    pub(super) fn contents(&self, at: &Place) -> Vec<Content> {
        let within = self.items.iter().filter(|(place, _)| place.is_within(at));
        within.flat_map(|(_, item)| item.contents.iter().copied()).collect()
    }

    pub(super) fn may_read(&self, reader: Reader, content: Content) -> bool {
        self.permits.get(&content).into_iter().flatten().any(|permit| {
            permit.reader == reader
                && !self.ended.contains(&permit.needs)
                && !self.suspended.contains(&permit.needs.user)
        })
    }

    /// Adds a content to the document at a place, or creates one.
    pub(super) fn write(&mut self, at: &Place, content: Content) {
        self.item(at).contents.push(content);
    }

    /// Moves a folder or a document. A document that lands on another one merges with it.
    pub(super) fn relocate(&mut self, from: &Place, to: &Place) {
        self.forget_closed_below(from);
        let places = Vec::from_iter(self.items.keys().filter(|it| it.is_within(from)).cloned());
        for place in places {
            let source = self.items.remove(&place).unwrap_or_default();
            let target = self.item(&place.moved(from, to));
            target.contents.extend(source.contents);
            target.denied.extend(source.denied);
            target.shares.extend(source.shares);
        }
    }

    /// Forgets documents, so that neither a bin nor the past gives them to anybody new.
    pub(super) fn delete(&mut self, at: &Place) {
        self.close_names(at);
        self.deleted.extend(self.items.extract_if(.., |place, _| place.is_within(at)));
    }

    /// Renames a document. Its denials also bind the one that is about to take its name.
    pub(super) fn keep_as_backup(&mut self, at: &Place, backup: &Place) {
        self.relocate(at, backup);
        let denied = self.item(backup).denied.clone();
        self.item(at).denied = denied;
    }

    pub(super) fn end_shares(&mut self, at: &Place) {
        self.item(at).shares.clear();
    }

    pub(super) fn opening(&self, at: &Place) -> Opening {
        Opening { target: at.clone(), current: self.current(at), denied: self.denied(at) }
    }

    /// Binds an upload by the denials under which it was opened. It was not meant for the shares
    /// of a document that has taken the name since.
    pub(super) fn complete(&mut self, opening: &Opening) {
        let at = &opening.target;
        let lost = &opening.denied - &self.denied(at);
        let item = self.item(at);
        item.denied.extend(lost);
        if opening.current.is_none_or(|content| !item.contents.contains(&content)) {
            item.shares.clear();
        }
    }

    pub(super) fn share(&mut self, at: &Place, owner: User, members: Vec<User>) -> ShareId {
        let id = self.shares.len();
        self.shares.push(Share {
            owner,
            members,
            shown: BTreeSet::new(),
            withheld: BTreeSet::new(),
        });
        self.item(at).shares.insert(id);
        id
    }

    pub(super) fn deny(&mut self, at: &Place, user: User) {
        self.forget_closed_by_predecessors(at, user);
        self.item(at).denied.insert(user);
        self.ever_denied.insert(user);
    }

    pub(super) fn ban_name(&mut self, user: User) {
        self.banned.insert(user);
        self.ever_denied.insert(user);
    }

    /// Returns the users to whom the item at a place is itself denied.
    pub(super) fn denied_at(&self, at: &Place) -> BTreeSet<User> {
        self.items.get(at).map(|it| it.denied.clone()).unwrap_or_default()
    }

    pub(super) fn set_access(&mut self, user: User, view: View, is_open: bool) {
        set_member(&mut self.ended, Access { user, view }, !is_open);
    }

    pub(super) fn set_suspended(&mut self, user: User, is_suspended: bool) {
        set_member(&mut self.suspended, user, is_suspended);
    }

    /// Adds the readers that the present places and grants give.
    pub(super) fn give(&mut self) {
        self.note_denials();
        for (at, current) in self.tree() {
            self.give_in_workspaces(&at, current);
            let shares = Vec::from_iter(self.above(&at).flat_map(|it| it.shares.iter().copied()));
            for id in shares {
                self.give_through(id, &at, current);
            }
        }
    }

    fn give_through(&mut self, id: ShareId, at: &Place, current: Content) {
        let denied = self.denied(at);
        let owner = self.owner(id);
        let Some(view) = self.view_of(at.area, owner) else { return };
        let share = &mut self.shares[id];
        share.shown.insert(current);
        let members = share.members.clone();
        if denied.contains(&owner) || share.withheld.contains(&current) {
            return;
        }
        if members.is_empty() {
            self.permit(&[current], Reader::Visitor(id), Access { user: owner, view });
        }
        // No step ends the access to a later cell, or to a home.
        let view = if id == CELL { View::Cell } else { View::Home };
        for user in members.into_iter().filter(|it| !denied.contains(it)) {
            self.permit(&[current], Reader::User(user), Access { user, view });
        }
    }

    fn permit(&mut self, contents: &[Content], reader: Reader, needs: Access) {
        for content in contents {
            self.permits.entry(*content).or_default().insert(Permit { reader, needs });
        }
    }

    fn denied(&self, at: &Place) -> BTreeSet<User> {
        let banned = self.banned.iter().filter(|_| at.name().starts_with(BANNED_NAME));
        self.above(at).flat_map(|it| &it.denied).chain(banned).copied().collect()
    }

    /// Returns the item at a place, and the folders above it.
    fn above(&self, at: &Place) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(move |(place, _)| at.is_within(place)).map(|(_, item)| item)
    }

    fn item(&mut self, at: &Place) -> &mut Item {
        self.items.entry(at.clone()).or_default()
    }
}

pub(super) fn set_member<T: Ord>(set: &mut BTreeSet<T>, value: T, is_member: bool) {
    if is_member {
        set.insert(value);
    } else {
        set.remove(&value);
    }
}
