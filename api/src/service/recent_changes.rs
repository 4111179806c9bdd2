//! Finds the most recent changes below a folder, with a bounded amount of work.
//!
//! The feed can only be read forwards, so it is read in growing windows, from the newest back.

use serde::Serialize;
use skep_metadata::wire::meta::v1::{
    ChangeKind, ChangesPage, ChangesQuery, FeedChange, answer, query,
};
use skep_placement::ids::EntryId;
use utoipa::ToSchema;

use super::Service;
use super::place::Place;
use super::tree::absent_or_fault;
use crate::auth::rights::{Authorized, ReadTree};
use crate::error_code::Failure;
use crate::limits;
use crate::request_context::RequestContext;

/// The number of log entries in the newest window.
const FIRST_WINDOW: u64 = 1_024;

/// The recent changes below a folder.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRecentChanges)]
pub(crate) struct RecentChanges {
    /// The changes, oldest first.
    changes: Vec<RecentChange>,
    /// True if these are all changes that the history still has.
    is_complete: bool,
    /// The cluster's time, in microseconds since the Unix epoch.
    now: u64,
}

/// A creation, new version, move or deletion.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRecentChange)]
pub(crate) struct RecentChange {
    /// The time, in microseconds since the Unix epoch.
    stamp: u64,
    uuid: String,
    login: String,
    /// The path before a move or deletion.
    from: Option<String>,
    /// The path afterwards, unless the entry has left the workspace.
    to: Option<String>,
}

impl Service {
    /// Returns the most recent changes whose path, at their time, was below the proof's place.
    pub(crate) async fn recent_changes(
        &self,
        mut proof: Authorized<ReadTree, Place>,
        context: &RequestContext,
    ) -> Result<RecentChanges, Failure> {
        let mut found = RecentChanges { now: self.now_micros(), ..RecentChanges::default() };
        if proof.subject().is_top_level() {
            return Ok(found);
        }
        let mut end = self.feed_page(&mut proof, (u64::MAX, u32::MAX), context).await?.end_index;
        let (mut start, mut bytes) = (end.saturating_sub(FIRST_WINDOW), 0);
        let mut after = (start, u32::MAX);
        for _ in 0..limits::RECENT_CHANGES_PAGES {
            let page = self.feed_page(&mut proof, after, context).await?;
            after = (page.last_index, page.last_sub);
            let in_window = page.changes.into_iter().filter(|shown| shown.index <= end);
            for change in in_window.filter_map(|shown| change_below(proof.subject(), shown)) {
                bytes += change.from.iter().chain(&change.to).map(String::len).sum::<usize>();
                if bytes <= limits::RECENT_CHANGES_BYTES {
                    found.changes.push(change);
                }
            }
            if bytes > limits::RECENT_CHANGES_BYTES {
                break;
            }
            if page.too_old {
                // The window starts before the oldest retained change. The page says where the feed
                // begins, so read from there and make this window the last.
                start = 0;
            } else if !page.more || page.last_index > end {
                if start == 0 {
                    found.is_complete = true;
                    break;
                }
                (start, end) = (start.saturating_sub((end - start).saturating_mul(4)), start);
                after = (start, u32::MAX);
            }
        }
        found.changes.sort_by_key(|change| change.stamp);
        Ok(found)
    }

    async fn feed_page(
        &self,
        proof: &mut Authorized<ReadTree, Place>,
        (after_index, after_sub): (u64, u32),
        context: &RequestContext,
    ) -> Result<ChangesPage, Failure> {
        let within = Some(proof.subject().root());
        let question = ChangesQuery { after_index, after_sub, limit: limits::FEED_CHANGES, within };
        let context = context.continued();
        match self.query_creating_home(proof, query::What::Changes(question), &context).await?.what
        {
            Some(answer::What::Changes(page)) => Ok(page),
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }
}

fn change_below(place: &Place, shown: FeedChange) -> Option<RecentChange> {
    use ChangeKind::{Created, Deleted, Moved, NewVersion};
    let change = shown.change?;
    let from = shown.from_inside.then_some(shown.path_was);
    let to = shown.to_inside.then_some(shown.path);
    let is_below = from.iter().chain(&to).any(|names| names.starts_with(place.below()));
    if !is_below || !matches!(change.kind(), Created | NewVersion | Moved | Deleted) {
        return None;
    }
    let path = |names: Vec<String>| format!("{}/{}", place.root_path(), names.join("/"));
    Some(RecentChange {
        stamp: change.stamp,
        uuid: EntryId::try_from(change.entry.as_ref()).unwrap_or_default().to_string(),
        login: change.actor.map(|actor| actor.login).unwrap_or_default(),
        from: from.map(path),
        to: to.map(path),
    })
}
