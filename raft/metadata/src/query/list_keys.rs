//! Lists a subtree as S3 keys, in byte order: `a-b` < `a/b` < `a0`.
//!
//! Rows are sorted by name, but a folder `a` sorts as `a/`. So a scan defers each folder until it
//! has passed the names that sort before that key. No index of full paths is needed.
//!
//! Invariant: a page seeks to its first key and past each common prefix, so its cost does not
//! depend on the size of the tree.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::{Found, look_up};
use crate::keys::CurrentKey;
use crate::state::access::reach::{Sight, Trail};
use crate::state::rights::bits;
use crate::state::{implicit, limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, EntryKind, KeyPage, KeysQuery, ListedKey};

pub(super) fn list(sight: &Sight<'_>, query: &KeysQuery) -> Result<Found, StateError> {
    // The root is the first of the ways, if there are any.
    let finder = Sight { reach: sight.reach.filter(|_| query.ways.is_empty()), ..*sight };
    let root = match look_up(&finder, query.root.as_ref())? {
        Ok(root) => root,
        Err(absence) => match sight.look_up_way(query.root.as_ref())? {
            Some(way) => way,
            None => return Ok(Found::Absence(absence)),
        },
    };
    let root =
        Member { key: query.root_key.clone(), trail: sight.trail(&root)?, current: root.current };
    let mut walk = KeyWalk {
        sight: *sight,
        ways: sight.ways()?,
        from: query.prefix.as_str().max(query.after.as_str()).to_owned(),
        open: Vec::new(),
        start: Some(root.clone()),
    };
    walk.ways.extend(query.ways.iter().filter_map(|id| EntryId::try_from(id.as_ref()).ok()));
    let limit = usize::try_from(query.limit).unwrap_or(usize::MAX).min(limits::PAGE_MAX);
    let (mut page, mut bytes) = (KeyPage::default(), 0);
    while let Some(member) = walk.next()? {
        let Some(listed) = visit(&mut walk, member, &root, query)? else { continue };
        if listed.key <= *page.keys.last().map_or(&query.after, |last| &last.key) {
            continue;
        }
        if page.keys.len() == limit || bytes >= limits::PAGE_PATHS_BYTES {
            page.more = true;
            break;
        }
        bytes += listed.key.len();
        page.keys.push(listed);
    }
    Ok(Found::Keys(page))
}

/// Steers the walk at an entry, and returns the key or common prefix that the entry stands for.
fn visit(
    walk: &mut KeyWalk<'_>,
    member: Member,
    root: &Member,
    query: &KeysQuery,
) -> Result<Option<ListedKey>, StateError> {
    let Some(rest) = member.key.strip_prefix(&query.prefix) else {
        if query.prefix.starts_with(&member.key) {
            walk.enter(&member)?;
        } else {
            walk.open.clear();
        }
        return Ok(None);
    };
    let split = rest.split_once(&query.delimiter).filter(|_| !query.delimiter.is_empty());
    if let Some((head, tail)) = split {
        let key = format!("{}{head}{}", query.prefix, query.delimiter);
        let past = format!("{key}{}", char::MAX);
        // If the common prefix is a folder, it is enough not to enter it.
        if !(tail.is_empty() && member.is_folder()) && past > member.key && past > walk.from {
            (walk.from, walk.open, walk.start) = (past, Vec::new(), Some(root.clone()));
        }
        return Ok(Some(ListedKey { key, current: None, object: None }));
    }
    walk.enter(&member)?;
    let is_key =
        member.trail.allows(bits::READ) && implicit::is_key(walk.sight.state, &member.current)?;
    Ok(is_key.then_some(ListedKey { key: member.key, current: Some(member.current), object: None }))
}

/// An entry with its key, which ends in a slash for a folder.
#[derive(Clone)]
struct Member {
    key: String,
    current: CurrentRecord,
    trail: Trail,
}

impl Member {
    fn is_folder(&self) -> bool {
        self.current.kind() == EntryKind::Folder
    }
}

/// Yields the visible entries from a key on, and the folders that lead to that key.
struct KeyWalk<'a> {
    sight: Sight<'a>,
    /// The hidden folders that lead to something visible.
    ways: BTreeSet<EntryId>,
    from: String,
    open: Vec<(Member, OrderedMembers<'a>)>,
    /// The root, until it has been yielded.
    start: Option<Member>,
}

impl KeyWalk<'_> {
    fn next(&mut self) -> Result<Option<Member>, StateError> {
        while let Some((folder, members)) = self.open.last_mut() {
            let Some((step, current)) = members.next()? else {
                self.open.pop();
                continue;
            };
            let name = step.trim_end_matches('/');
            let trail = self.sight.member(&folder.trail, name, &current)?;
            let id: EntryId = read::stored_id(&current.entry, "an entry id")?;
            if !current.is_bin(name) && (trail.allows(bits::READ) || self.ways.contains(&id)) {
                return Ok(Some(Member { key: format!("{}{step}", folder.key), current, trail }));
            }
        }
        Ok(self.start.take())
    }

    /// Continues with the members of the entry that was just yielded, if it has any.
    fn enter(&mut self, member: &Member) -> Result<(), StateError> {
        let rest = self.from.strip_prefix(&member.key);
        if member.is_folder() && (rest.is_some() || member.key > self.from) {
            let step = rest.and_then(|rest| rest.split_inclusive('/').next()).unwrap_or("");
            let folder = read::stored_id(&member.current.entry, "an entry id")?;
            let members = OrderedMembers::seek(self.sight.state, folder, step)?;
            self.open.push((member.clone(), members));
        }
        Ok(())
    }
}

/// A member's record with its name, to which a slash is added for a folder.
type Step = (String, CurrentRecord);
type Row = (CurrentKey, CurrentRecord);

/// The members of one folder, in the order of their steps.
struct OrderedMembers<'a> {
    rows: Box<dyn Iterator<Item = Result<Row, StateError>> + 'a>,
    ahead: Option<Row>,
    /// The folders that the scan has passed. Each sorts before those that were pushed earlier.
    deferred: Vec<Step>,
}

impl<'a> OrderedMembers<'a> {
    fn seek(state: &'a dyn ReadState, folder: EntryId, from: &str) -> Result<Self, StateError> {
        let mut deferred = Vec::new();
        // The scan begins after these names, but as folders they do not sort before `from`.
        for (end, _) in from.char_indices().filter(|(_, next)| *next <= '/') {
            let name = from.split_at(end).0;
            let current = read::get(state, &CurrentKey::new(folder, name))?;
            if let Some(current) = current.filter(|it| it.kind() == EntryKind::Folder) {
                deferred.push((format!("{name}/"), current));
            }
        }
        let rows = Box::new(read::rows_from(state, &[&folder], &CurrentKey::new(folder, from)));
        Ok(Self { rows, ahead: None, deferred })
    }

    fn next(&mut self) -> Result<Option<Step>, StateError> {
        loop {
            let row = self.ahead.take().map(Ok).or_else(|| self.rows.next()).transpose()?;
            let Some((key, current)) = row else {
                self.rows = Box::new(std::iter::empty());
                return Ok(self.deferred.pop());
            };
            if self.deferred.last().is_some_and(|(step, _)| *step < key.name.0) {
                self.ahead = Some((key, current));
                return Ok(self.deferred.pop());
            }
            if current.kind() != EntryKind::Folder {
                return Ok(Some((key.name.0, current)));
            }
            self.deferred.push((key.name.0 + "/", current));
        }
    }
}
