//! Reads the next message of a hook from the change feed, as the hook's user.

use skep_metadata::state::name::composed;
use skep_metadata::wire::meta::v1::{StatQuery, WebhookProgress, WebhookRecord, answer, query};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::folder::WatchedFolder;
use super::limits;
use super::message::{WebhookChangeKind, WebhookMessage};
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::service::Service;
use crate::service::history::feed::{FeedEvent, FeedPoll, FeedPosition, Follower};
use crate::service::paths::place::Place;

/// The reason why a hook delivers nothing. The status shows it, so it names no path and no person.
#[derive(Debug, thiserror::Error)]
pub(super) enum WebhookFault {
    #[error("its user is disabled or deleted")]
    NoUser,
    #[error("{}", unreadable(.0))]
    Unreadable(#[from] Failure),
    #[error("this node's master key cannot decrypt its secret")]
    Sealed,
    #[error("the receiver answered with the status {0}")]
    Refused(u16),
    #[error("the receiver did not answer: {0}")]
    Unanswered(String),
}

fn unreadable(failure: &Failure) -> String {
    match failure.code {
        ErrorCode::NotFound | ErrorCode::Forbidden => {
            "its workspace is gone, or its user may not read it".to_owned()
        }
        code => format!("its changes cannot be read: {}", code.title()),
    }
}

/// A stretch of the feed.
#[derive(Debug)]
pub(super) struct FeedStretch {
    /// It is `None` if nothing in the stretch concerns the hook.
    pub(super) message: Option<WebhookMessage>,
    pub(super) end: FeedPosition,
    /// True if further changes are waiting.
    pub(super) more: bool,
}

impl FeedStretch {
    fn resync(end: FeedPosition) -> Self {
        Self { message: Some(WebhookMessage::Resync { id: end.to_string() }), end, more: false }
    }
}

/// A follower of the root that holds a hook's folder.
#[derive(Debug)]
pub(super) struct FolderFeed {
    follower: Follower,
    service: Service,
    place: Place,
    folder: WatchedFolder,
    /// Identifies the feed, because a path can come to mean another workspace, group or root.
    name: String,
    /// True if it starts from now, because it has no position in this feed.
    is_lost: bool,
    opened_at: Instant,
}

impl FolderFeed {
    pub(super) async fn open(
        reader: &Caller,
        record: &WebhookRecord,
        progress: Option<&WebhookProgress>,
    ) -> Result<Self, Failure> {
        let place = reader.place(record.folder.parse()?)?;
        let proof = reader.authorize::<ReadTree, _>(place.with_path(place.root_path()))?;
        place.refuse_spanning()?;
        let root = place.root_id().unwrap_or_default();
        let name = format!("{}/{}/{root}", place.id(), place.datasource().0);
        let position = progress
            .filter(|progress| progress.feed == name)
            .and_then(|progress| progress.position.parse::<FeedPosition>().ok());
        Ok(Self {
            follower: reader.service().follow(proof, position, reader.context()).await?,
            folder: WatchedFolder::new(&place, WebhookChangeKind::of(record)),
            service: reader.service().clone(),
            place,
            name,
            is_lost: position.is_none(),
            opened_at: Instant::now(),
        })
    }

    /// Returns the progress of a new hook.
    pub(super) fn start(&self) -> WebhookProgress {
        let position = self.follower.position().to_string();
        WebhookProgress { feed: self.name.clone(), position, ..WebhookProgress::default() }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Returns true if the next read would begin at `position`, with rights that are recent enough.
    pub(super) fn continues_at(&self, position: FeedPosition) -> bool {
        self.follower.position() == position && self.opened_at.elapsed() < limits::FOLLOWER_AGE_MAX
    }

    /// Waits briefly for the next stretch. A retry passes the end of the failed one as `end_max`,
    /// so that it sends no later change. The stretch ends after `changes_max` changes.
    pub(super) async fn next(
        &mut self,
        end_max: Option<FeedPosition>,
        changes_max: usize,
    ) -> Result<FeedStretch, Failure> {
        if std::mem::take(&mut self.is_lost) {
            return Ok(FeedStretch::resync(self.follower.position()));
        }
        let poll = self.follower.next(limits::MESSAGE_CHANGES, limits::REPORT_INTERVAL).await?;
        let read_until = self.follower.position();
        let FeedPoll::Changes { changes: mut events, more } = poll else {
            return Ok(FeedStretch::resync(read_until));
        };
        let mut end = end_max.map_or(read_until, |end_max| end_max.min(read_until));
        events.retain(|event| event.position <= end);
        if let Some(index) = events.iter().position(|event| self.folder.is_displaced_by(event)) {
            let Some(before) = index.checked_sub(1) else {
                return Ok(FeedStretch::resync(events[index].position));
            };
            end = events[before].position;
            events.truncate(index);
        }
        self.find_bins(&events).await?;
        let mut changes = Vec::new();
        for event in events {
            let position = event.position;
            changes.extend(self.folder.change(event));
            if changes.len() == changes_max {
                end = position;
                break;
            }
        }
        let message = (!changes.is_empty()).then_some(WebhookMessage::Changes { changes });
        Ok(FeedStretch { message, end, more: more || end < read_until })
    }

    /// Tells the bins from ordinary folders of that name. One that is gone counts as a bin.
    async fn find_bins(&mut self, events: &[FeedEvent]) -> Result<(), Failure> {
        self.folder.bins.clear();
        for bin in self.folder.possible_bins(events) {
            let path = Some(self.place.with_path(bin.parse()?).entry());
            let stat = query::What::Stat(StatQuery { path, ..StatQuery::default() });
            let found = self.service.query_as_cluster(self.place.datasource(), stat).await?.what;
            if !matches!(found, Some(answer::What::Entry(entry)) if !entry.is_bin()) {
                self.folder.bins.insert(composed(&bin).into_owned());
            }
        }
        Ok(())
    }
}
