//! Lets the followers that one change has woken share their queries, if their rights are equal.

use skep_metadata::wire::meta::v1::ChangesPage;
use skep_ports::error_code::Failure;

use super::{FeedPosition, Follower};
use crate::metrics;
use crate::service::group_watch::{FeedView, PageRequest};

impl Follower {
    /// Returns the page after a position, from another follower's query if possible.
    pub(super) async fn next_page(
        &mut self,
        after: FeedPosition,
        limit: u32,
    ) -> Result<ChangesPage, Failure> {
        // A stream stands still while its client does not read, so it must not hold a turn.
        if !self.takes_turns {
            return self.share_or_query(after, limit).await;
        }
        if let Some(page) = self.shared_page(after, limit)? {
            return Ok(page);
        }
        let service = self.service.clone();
        let datasource = self.place().datasource();
        // Only a few sockets have a turn at once, so the others find their pages afterwards.
        service.scan_turns().query_feed(datasource, self.share_or_query(after, limit)).await
    }

    async fn share_or_query(
        &mut self,
        after: FeedPosition,
        limit: u32,
    ) -> Result<ChangesPage, Failure> {
        if let Some(page) = self.shared_page(after, limit)? {
            return Ok(page);
        }
        let page = Box::pin(self.query_page(after, limit)).await?;
        if let Some(watch) = self.waiting.trusted_watch() {
            watch.pages.add(self.request_for(after, limit), &page);
        }
        Ok(page)
    }

    fn shared_page(
        &mut self,
        after: FeedPosition,
        limit: u32,
    ) -> Result<Option<ChangesPage>, Failure> {
        let Some(watch) = self.waiting.trusted_watch() else { return Ok(None) };
        self.proof.catch_up(&self.service.metadata().system_stale(), self.service.now_micros())?;
        let last_change = watch.touched.borrow().last_index();
        let page = watch.pages.find(&self.request_for(after, limit), last_change);
        self.check_place_if_due()?;
        Ok(page.inspect(|_| metrics::feed_page_shared()))
    }

    fn request_for(&self, after: FeedPosition, limit: u32) -> PageRequest {
        let reach = self.proof.query(self.question(after, limit)).reach;
        let view =
            FeedView { root: self.place().root(), reach, generation: after.generation, limit };
        PageRequest { view, after: (after.index, after.sub), decided_at: self.proof.index() }
    }
}
