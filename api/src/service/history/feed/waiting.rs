//! Lets a follower wait on its node's watch, so that changes outside its root cost it no query.

use std::sync::Arc;

use skep_metadata::wire::meta::v1::{LocateManyQuery, answer, query};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;
use tokio::time::{Instant, timeout_at};

use super::{FeedPosition, Follower};
use crate::limits;
use crate::service::group_watch::{GroupWatch, LocatedRoot, RootNews};

/// The knowledge with which a follower can wait. While any of it is missing, it reads the feed.
#[derive(Debug, Default)]
pub(super) struct WaitingState {
    watch: Option<Arc<GroupWatch>>,
    root: Option<LocatedRoot>,
    /// The log index at which the last read reached the end of the feed.
    pub(super) read_until: Option<u64>,
}

impl WaitingState {
    /// Returns the watch, unless it has failed or the root may have moved.
    pub(super) fn trusted_watch(&self) -> Option<&GroupWatch> {
        self.watch.as_deref().filter(|_| self.root.is_some())
    }
}

impl Follower {
    /// Joins the watch and finds the root, unless both are known.
    pub(super) async fn prepare_to_wait(&mut self) -> Result<(), Failure> {
        if self.waiting.root.is_some() {
            return Ok(());
        }
        let (datasource, paths) = (self.place().datasource(), vec![self.place().root()]);
        self.waiting.watch = Some(self.service.watch_group(datasource));
        let wanted = LocateManyQuery { paths, ..LocateManyQuery::default() };
        let question = query::What::LocateMany(wanted);
        let answer = self.service.query_as_cluster(datasource, question).await?;
        let found = match answer.what {
            Some(answer::What::LocateMany(mut all)) => all.found.pop().unwrap_or_default(),
            _ => Default::default(),
        };
        let ids = found.ancestors.into_iter().chain(found.entry.map(|entry| entry.entry));
        self.waiting.root = Some(LocatedRoot {
            generation: self.position.generation,
            chain: ids.filter_map(|id| EntryId::try_from(id.as_ref()).ok()).collect(),
            located_at: answer.index,
        });
        Ok(())
    }

    /// Moves the position past the changes elsewhere in the group. Returns true as soon as the feed
    /// must be read, and false at the deadline.
    pub(super) async fn wait_for_news(&mut self, until: Instant) -> bool {
        let WaitingState { watch: Some(watch), root: Some(root), read_until: Some(read_until) } =
            &self.waiting
        else {
            return true;
        };
        let mut touched = watch.touched.clone();
        loop {
            let news = touched.borrow_and_update().news_for(root, *read_until);
            match news {
                RootNews::Changed => return true,
                RootNews::Displaced => break,
                RootNews::Unchanged(last) => {
                    let (index, sub) = last.unwrap_or_default();
                    self.position = self.position.max(FeedPosition { index, sub, ..self.position });
                    match timeout_at(until, touched.changed()).await {
                        Ok(Ok(())) => continue,
                        Ok(Err(_watch_ended)) => {}
                        Err(_nothing_came) => return false,
                    }
                }
                RootNews::Unknown => {}
            }
            tokio::time::sleep_until(until.min(Instant::now() + limits::FEED_POLL_INTERVAL)).await;
            break;
        }
        self.waiting.root = None;
        true
    }
}
