//! The change feed of a workspace. Clients follow it in commit order, from any position and on any
//! node.
//!
//! Invariants:
//! - A position marks exactly which changes have been delivered, so resuming from it neither misses
//!   nor repeats a change.
//! - If changes after a position have already expired, the client is told so. They are never
//!   skipped silently.
//! - A follower only receives changes that it has the right to read.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::wire::meta::v1::{
    ChangeKind, ChangesPage, ChangesQuery, EntryKind, EntryPlace, FeedChange, answer, query,
};
use skep_placement::ids::{EntryId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::auth::rights::{Authorized, ReadTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::request::read_ids;
use crate::service::Service;
use crate::service::files::metadata::VisibleNotes;
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::people::outsiders::conceal_changes;
use crate::service::scan_turns::ScanKind;

mod sharing;
mod waiting;

/// A position in a datasource's feed: the group's generation, a log index, and a sequence number
/// within that log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeedPosition {
    generation: u64,
    index: u64,
    sub: u32,
    /// The group, for the feed of a share, because its root can move to another one.
    group: Option<u64>,
}

impl fmt::Display for FeedPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.generation, self.index, self.sub)?;
        self.group.map_or(Ok(()), |group| write!(f, "-{group}"))
    }
}

impl FromStr for FeedPosition {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let (numbers, group) = text.split_once('-').unzip();
        let group = group.map(str::parse::<u64>).transpose();
        let mut parts = numbers.unwrap_or(text).split('.');
        let mut number = || {
            parts
                .next()
                .filter(|part| part.bytes().all(|byte| byte.is_ascii_digit()))?
                .parse::<u64>()
                .ok()
        };
        let read = (number(), number(), number().and_then(|sub| u32::try_from(sub).ok()));
        match (read, parts.next(), group) {
            ((Some(generation), Some(index), Some(sub)), None, Ok(group)) => {
                Ok(Self { generation, index, sub, group })
            }
            _malformed => Err(Failure::new(
                ErrorCode::BadRequest,
                format!(
                    "position: {text:?} is invalid; send a position from an earlier response, \
                     or omit it to start from now"
                ),
            )),
        }
    }
}

/// The kind of a change, from the follower's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedEventKind {
    /// The entry was created, or moved in from outside the workspace.
    Create,
    /// A file has a new current version.
    UpdateContent,
    /// The entry was moved or renamed within the workspace.
    UpdatePath,
    /// The entry's times, locks or application notes changed.
    UpdateMeta,
    /// The entry's user-defined notes changed.
    UpdateUserMeta,
    /// The entry was deleted, or moved out of the workspace.
    Delete,
}

impl FeedEventKind {
    /// Returns the name that clients see.
    ///
    /// Public: it only returns a constant.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::UpdateContent => "UPDATE_CONTENT",
            Self::UpdatePath => "UPDATE_PATH",
            Self::UpdateMeta => "UPDATE_META",
            Self::UpdateUserMeta => "UPDATE_USER_META",
            Self::Delete => "DELETE",
        }
    }
}

/// A change as delivered to a follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedEvent {
    /// The position just after this change.
    pub position: FeedPosition,
    /// The kind of change.
    pub kind: FeedEventKind,
    /// The entry that changed.
    pub entry: EntryId,
    /// True if the entry is a folder.
    pub is_folder: bool,
    /// The path (`slug/…`) right after the change, using the folder names of that moment. For the
    /// workspace root it is just the slug. `None` if the entry is no longer in the workspace.
    pub path: Option<String>,
    /// The previous path, if the entry left it.
    pub path_was: Option<String>,
    /// The parent folder. `None` if the entry is the root or is outside the workspace.
    pub parent: Option<EntryId>,
    /// The previous parent, if the entry was elsewhere in the workspace.
    pub parent_was: Option<EntryId>,
    /// The file's size in bytes.
    pub size: u64,
    /// The modification time in microseconds.
    pub mtime: u64,
    /// A file's current version.
    pub version: Option<VersionId>,
    /// The namespace of the changed note, if any.
    pub namespace: String,
    /// The user who made the change.
    pub login: String,
    /// The time of the change in microseconds.
    pub stamp: u64,
    /// True for a folder that was moved in from outside the workspace. Its members get no events,
    /// so the client must list it.
    pub needs_listing: bool,
}

impl FeedEvent {
    /// Returns the length of both paths together.
    pub(crate) fn paths_bytes(&self) -> usize {
        self.path.iter().chain(&self.path_was).map(String::len).sum()
    }
}

/// The result of polling the feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FeedPoll {
    /// The next changes.
    Changes {
        /// The changes in commit order. Empty if the wait timed out.
        changes: Vec<FeedEvent>,
        /// True if more changes are already available.
        more: bool,
    },
    /// The position has expired, or the group has been recovered since. The client must list
    /// everything and then continue from the new position.
    ResyncRequired,
}

/// A cursor over a workspace's feed.
#[derive(Debug)]
pub struct Follower {
    service: Service,
    proof: Authorized<ReadTree, Place>,
    context: RequestContext,
    position: FeedPosition,
    /// The system index at which the place was last compared with the workspace's record.
    checked_at: u64,
    takes_turns: bool,
    stop: CancellationToken,
    waiting: waiting::WaitingState,
}

impl Service {
    /// Starts following a workspace after `position`, or from the current end if it is `None`.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the place is in the past or is not a workspace root;
    /// [`ErrorCode::Unavailable`].
    pub async fn follow(
        &self,
        proof: Authorized<ReadTree, Place>,
        position: Option<FeedPosition>,
        context: &RequestContext,
    ) -> Result<Follower, Failure> {
        if !proof.subject().is_workspace_root() || proof.subject().instant() != 0 {
            let why = format!(
                "{}: only a whole workspace can be followed; send its slug without a path or time",
                proof.subject().path()
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        if proof.subject().is_top_level() {
            let why = format!(
                "{0}: each of its roots has a feed of its own; follow {0}/<name of the root>",
                proof.subject().path()
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let begin = position.unwrap_or(FeedPosition {
            generation: 0,
            index: u64::MAX,
            sub: u32::MAX,
            group: None,
        });
        let mut follower = Follower {
            service: self.clone(),
            checked_at: proof.index(),
            takes_turns: false,
            stop: CancellationToken::new(),
            proof,
            context: context.clone(),
            position: begin,
            waiting: waiting::WaitingState::default(),
        };
        if position.is_none() {
            let page = follower.query_page(begin, 1).await?;
            follower.position = follower.end_of(&page);
            follower.waiting.read_until = Some(page.end_index);
        }
        Ok(follower)
    }
}

/// Public: a follower holds the proof with which it began.
impl Follower {
    /// Makes this follower's queries take turns with those of the user's other followers, because
    /// one socket can have many followers. End such a follower with `stop`. Dropping it would let
    /// the next query start while this one is still running.
    pub(crate) fn taking_turns(self, stop: CancellationToken) -> Self {
        Self { takes_turns: true, stop, ..self }
    }

    /// Returns the position after the changes delivered so far.
    pub(crate) fn position(&self) -> FeedPosition {
        self.position
    }

    pub(crate) fn place(&self) -> &Place {
        self.proof.subject()
    }

    /// Returns up to `limit` changes, waiting up to `wait` for the first.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the position is ahead of the group; any authorization error;
    /// [`ErrorCode::Unavailable`].
    ///
    /// # Cancel safety
    /// No change is lost if the future is dropped.
    pub(crate) async fn next(&mut self, limit: u32, wait: Duration) -> Result<FeedPoll, Failure> {
        if !wait.is_zero() {
            read_ids::keep_none();
        }
        let until = Instant::now() + wait;
        let stop = self.stop.clone();
        let stopped = || Failure::new(ErrorCode::Conflict, "the feed was stopped");
        // In a busy workspace no read is empty, and a socket must still come to share its pages.
        if self.takes_turns && self.waiting.read_until.is_some() {
            let preparing = Box::pin(self.prepare_to_wait());
            stop.run_until_cancelled(preparing).await.ok_or_else(stopped)??;
        }
        loop {
            // A socket chooses the times of its checks itself.
            let check_at = Instant::now() + limits::STREAM_RIGHTS_CHECK;
            let wake_at = if self.takes_turns { until } else { until.min(check_at) };
            let news = self.wait_for_news(wake_at);
            let has_news = stop.run_until_cancelled(news).await.ok_or_else(stopped)?;
            let _turn = if has_news && self.takes_turns {
                let kind = ScanKind::SocketFeed(self.place().datasource());
                let turn = self.service.scan_turns().wait(kind);
                Some(stop.run_until_cancelled(turn).await.ok_or_else(stopped)??)
            } else {
                None
            };
            // The boxes keep a waiting follower small.
            Box::pin(self.service.renew_if_due(&mut self.proof, &self.context)).await?;
            let poll = if has_news {
                Box::pin(self.read_available(limit)).await?
            } else {
                self.check_place_if_due()?;
                FeedPoll::Changes { changes: Vec::new(), more: false }
            };
            match poll {
                FeedPoll::Changes { changes, more: false }
                    if changes.is_empty() && Instant::now() < until => {}
                poll => return Ok(poll),
            }
            Box::pin(self.prepare_to_wait()).await?;
        }
    }

    /// Reads the available changes without waiting, skipping those that this follower cannot see.
    async fn read_available(&mut self, limit: u32) -> Result<FeedPoll, Failure> {
        let mut changes = Vec::new();
        let mut position = self.position;
        let mut pages = 0;
        self.waiting.read_until = None;
        loop {
            let count = u32::try_from(changes.len()).unwrap_or(u32::MAX);
            let page = self.next_page(position, limit.saturating_sub(count).max(1)).await?;
            if position.group.is_some_and(|group| group != self.place().datasource().0) {
                self.position = self.end_of(&page);
                return Ok(FeedPoll::ResyncRequired);
            }
            if page.generation == position.generation && position.index > page.end_index {
                let why = format!(
                    "position: {position} is ahead of this datasource, whose last index is {}",
                    page.end_index
                );
                return Err(Failure::new(ErrorCode::BadRequest, why));
            }
            if page.generation < position.generation {
                let why = format!(
                    "position: {position} belongs to a generation that this datasource has not \
                     reached"
                );
                return Err(Failure::new(ErrorCode::BadRequest, why));
            }
            if page.too_old || page.generation != position.generation {
                self.position = self.end_of(&page);
                return Ok(FeedPoll::ResyncRequired);
            }
            position =
                FeedPosition { index: page.last_index, sub: page.last_sub, ..self.end_of(&page) };
            // Followers share their pages, so each conceals names only in its own copy.
            let page = conceal_changes(&self.service, self.proof.who(), page)?;
            let events = page.changes.into_iter().filter(|shown| self.may_see(shown));
            let events =
                events.filter_map(|shown| event_of(self.place(), position, shown)).collect();
            changes.extend(self.readable(events).await?);
            pages += 1;
            let is_full = u32::try_from(changes.len()).is_ok_and(|count| count >= limit)
                || changes.iter().map(FeedEvent::paths_bytes).sum::<usize>()
                    > limits::LISTING_BYTES_FREE;
            if !page.more || is_full || pages == limits::FEED_PAGES {
                self.position = position;
                self.waiting.read_until = (!page.more).then_some(page.end_index);
                return Ok(FeedPoll::Changes { changes, more: page.more });
            }
        }
    }

    /// Returns the position after all changes that the group had when it answered.
    fn end_of(&self, page: &ChangesPage) -> FeedPosition {
        let group = self.place().is_share().then_some(self.place().datasource().0);
        FeedPosition { generation: page.generation, index: page.end_index, sub: u32::MAX, group }
    }

    fn question(&self, behind: FeedPosition, limit: u32) -> query::What {
        query::What::Changes(ChangesQuery {
            after_index: behind.index,
            after_sub: behind.sub,
            limit,
            within: Some(self.place().root()),
        })
    }

    async fn query_page(
        &mut self,
        behind: FeedPosition,
        limit: u32,
    ) -> Result<ChangesPage, Failure> {
        crate::metrics::feed_queried();
        let question = self.question(behind, limit);
        let answer = self
            .service
            .query_creating_home(&mut self.proof, question, &self.context.continued())
            .await?;
        self.check_place_if_due()?;
        match answer.what {
            Some(answer::What::Changes(page)) => Ok(page),
            other => Err(absent_or_fault(self.place(), other)),
        }
    }

    /// Returns false for a change to another user's private note.
    fn may_see(&self, shown: &FeedChange) -> bool {
        let owner = shown.change.as_ref().map(|change| change.owner.as_ref()).unwrap_or_default();
        owner.is_empty() || owner == self.proof.who().identity().user.0.as_slice()
    }

    /// Removes changes to notes in namespaces that the follower may not read.
    async fn readable(&self, events: Vec<FeedEvent>) -> Result<Vec<FeedEvent>, Failure> {
        if events.iter().all(|event| event.namespace.is_empty()) {
            return Ok(events);
        }
        let view = self.service.metadata().system(self.context.continued().deadline()).await?;
        let mut notes = VisibleNotes::new(view, Arc::clone(self.proof.who()));
        let mut readable = Vec::with_capacity(events.len());
        for event in events {
            if event.namespace.is_empty() || notes.may_read(&event.namespace)? {
                readable.push(event);
            }
        }
        Ok(readable)
    }

    /// Fails if the workspace's root has changed since following started. The local view is at
    /// least as recent as the last authorization decision.
    fn check_place(&self) -> Result<(), Failure> {
        let (was, path) = (self.place(), self.place().path().clone());
        let is = Place::find(&self.service.metadata().system_stale(), self.proof.who(), path)?;
        if is.recorded_datasource() == was.recorded_datasource()
            && is.root() == was.root()
            && is.id() == was.id()
        {
            return Ok(());
        }
        let why = format!(
            "{}: the workspace's root has changed; list it again and follow it from the current \
             position",
            was.path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    fn check_place_if_due(&mut self) -> Result<(), Failure> {
        if self.checked_at != self.proof.index() {
            self.check_place()?;
            self.checked_at = self.proof.index();
        }
        Ok(())
    }
}

/// Converts a stored change into an event, or returns `None` if the follower cannot see it.
fn event_of(place: &Place, page_end: FeedPosition, shown: FeedChange) -> Option<FeedEvent> {
    let change = shown.change?;
    let is_folder = change.entry_kind == i32::from(EntryKind::Folder);
    // Changes to the root itself are reported under the root's path.
    let is_root = shown.is_within && !shown.to_inside;
    let is_there = shown.to_inside
        || (is_root
            && matches!(
                change.kind(),
                ChangeKind::Meta | ChangeKind::Times | ChangeKind::Lock | ChangeKind::NewVersion
            ));
    let kind = match (change.kind(), is_there, shown.from_inside) {
        (ChangeKind::Moved, true, true) => FeedEventKind::UpdatePath,
        (ChangeKind::Created, true, _) | (ChangeKind::Moved, true, false) => FeedEventKind::Create,
        (ChangeKind::Moved | ChangeKind::Deleted, false, true) => FeedEventKind::Delete,
        (ChangeKind::NewVersion, true, _) => FeedEventKind::UpdateContent,
        (ChangeKind::Times | ChangeKind::Lock, true, _) => FeedEventKind::UpdateMeta,
        (ChangeKind::Meta, true, _) if is_user_namespace(&change.namespace) => {
            FeedEventKind::UpdateUserMeta
        }
        (ChangeKind::Meta, true, _) => FeedEventKind::UpdateMeta,
        // The change is invisible from inside the workspace. A move of the root itself is one
        // example.
        _other => return None,
    };
    let is_move = change.kind() == ChangeKind::Moved;
    let folder =
        |place: &Option<EntryPlace>| EntryId::try_from(place.as_ref()?.parent.as_ref()).ok();
    let root = place.root_path();
    let shown_path = |names: &[String]| {
        if is_root { root.to_string() } else { format!("{root}/{}", names.join("/")) }
    };
    Some(FeedEvent {
        position: FeedPosition { index: shown.index, sub: shown.sub, ..page_end },
        kind,
        entry: EntryId::try_from(change.entry.as_ref()).unwrap_or_default(),
        is_folder,
        path: is_there.then(|| shown_path(&shown.path)),
        path_was: shown.from_inside.then(|| shown_path(&shown.path_was)),
        parent: folder(&change.to).filter(|_| shown.to_inside),
        parent_was: folder(&change.from).filter(|_| shown.from_inside),
        size: change.size,
        mtime: change.mtime,
        version: VersionId::try_from(change.version.as_ref()).ok(),
        namespace: change.namespace,
        login: change.actor.map(|actor| actor.login).unwrap_or_default(),
        stamp: change.stamp,
        needs_listing: is_folder && is_move && kind == FeedEventKind::Create,
    })
}

/// Returns true if the namespace holds user-defined notes.
fn is_user_namespace(namespace: &str) -> bool {
    use skep_metadata::state::namespace;
    namespace.starts_with(namespace::OWN_PREFIX) || namespace::built_in_of(namespace).is_some()
}

#[cfg(test)]
mod tests {
    use super::FeedPosition;

    #[test]
    fn positions_are_read_as_they_are_written() {
        let position = FeedPosition { generation: 1, index: 77, sub: 3, group: None };
        assert_eq!(position.to_string(), "1.77.3");
        assert_eq!("1.77.3".parse(), Ok(position));
        assert_eq!("1.77.3-5".parse(), Ok(FeedPosition { group: Some(5), ..position }));
        for bad in
            ["", "1", "1.2", "1.2.3.4", "1.-2.3", "1.+2.3", "1.2.4294967296", "a.b.c", "1.2. 3"]
        {
            assert!(bad.parse::<FeedPosition>().is_err(), "{bad}");
        }
    }
}
