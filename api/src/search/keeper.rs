//! Starts the indexes that this node should hold, and deletes those that it no longer needs.
//!
//! Invariant: the index of an existing group is retired only after all its holders have reported
//! complete ones, so moving a replica does not interrupt searches.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use skep_placement::ids::{DatasourceId, NodeId};
use skep_ports::error_code::Failure;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::calls::{IndexAddress, IndexQuestion};
use super::group_index::IndexState;
use super::index_task::{IndexTask, delete_folder};
use super::{Search, limits};
use crate::service::Service;

pub(super) struct IndexKeeper<'a> {
    pub(super) search: &'a Search,
    pub(super) service: &'a Service,
    pub(super) folder: &'a Path,
}

/// The findings of the last review of one index.
#[derive(Default)]
struct IndexReview {
    /// The holders, if all of them had complete indexes.
    complete_on: Vec<NodeId>,
    /// The number of searches that the index had served, or `None` before its first review.
    searches: Option<u64>,
}

impl IndexKeeper<'_> {
    /// Runs until the future is dropped.
    pub(super) async fn run(&self, tasks: &mut JoinSet<DatasourceId>) {
        if self.adopt_stored().await.is_err() {
            let mut groups = self.search.groups.subscribe();
            let _never_closed = groups.wait_for(|groups| !groups.is_empty()).await.is_ok();
        }
        tokio::join!(self.run_tasks(tasks), self.keep_reviewing());
    }

    /// Takes up the indexes on disk. Whatever lies beside them is left from earlier releases.
    async fn adopt_stored(&self) -> std::io::Result<()> {
        let mut stored = tokio::fs::read_dir(self.folder).await?;
        while let Some(entry) = stored.next_entry().await? {
            let name = entry.file_name().to_string_lossy().into_owned();
            if let Ok(datasource) = name.parse() {
                self.search.hold(datasource);
            } else if name.ends_with(".former") {
                delete_folder(&entry.path()).await;
            } else if let Err(error) = tokio::fs::remove_file(entry.path()).await {
                tracing::warn!(%error, "cannot delete the old search index");
            }
        }
        Ok(())
    }

    async fn run_tasks(&self, tasks: &mut JoinSet<DatasourceId>) {
        let (mut groups, mut running) = (self.search.groups.subscribe(), BTreeSet::new());
        loop {
            for (&datasource, group) in groups.borrow_and_update().iter() {
                if running.insert(datasource) {
                    let task = IndexTask {
                        search: self.search.clone(),
                        service: self.service.clone(),
                        datasource,
                        group: Arc::clone(group),
                        folder: self.folder.join(datasource.to_string()),
                    };
                    tasks.spawn(task.run());
                }
            }
            tokio::select! {
                _added = groups.changed() => {}
                Some(Ok(retired)) = tasks.join_next() => {
                    running.remove(&retired);
                    self.search.groups.send_if_modified(|all| all.remove(&retired).is_some());
                }
            }
        }
    }

    async fn keep_reviewing(&self) {
        let mut reviews = BTreeMap::new();
        loop {
            if let Err(failure) = self.review(&mut reviews).await {
                tracing::debug!(%failure, "the search indexes will be reviewed later");
            }
            sleep(limits::REVIEW_INTERVAL).await;
        }
    }

    async fn review(&self, all: &mut BTreeMap<DatasourceId, IndexReview>) -> Result<(), Failure> {
        // The view is read after the indexes, so a new datasource is not taken for a deleted one.
        let groups = self.search.groups.borrow().clone();
        let metadata = self.service.metadata();
        let view = metadata.system(Instant::now() + crate::limits::METADATA_WAIT).await?;
        let holders = self.search.holders(&view)?;
        for datasource in holders.held_by(metadata.node()) {
            self.search.hold(datasource);
        }
        all.retain(|datasource, _| groups.contains_key(datasource));
        for (datasource, group) in groups {
            let (last, wanted) = (all.entry(datasource).or_default(), holders.of(datasource));
            let is_holder = wanted.contains(&metadata.node());
            if !is_holder || last.complete_on != wanted {
                let are_complete = self.have_built(datasource, wanted).await;
                last.complete_on = if are_complete { wanted.to_vec() } else { Vec::new() };
            }
            let searches = *group.requested.borrow();
            let is_unused = last.searches.replace(searches) == Some(searches);
            let is_replaced = !is_holder && is_unused && !last.complete_on.is_empty();
            if is_replaced || !holders.knows(datasource) {
                group.retired.cancel();
            }
        }
        Ok(())
    }

    /// Makes these nodes build their indexes. Returns true if all are complete.
    async fn have_built(&self, datasource: DatasourceId, nodes: &[NodeId]) -> bool {
        let mut worst = IndexState::Complete;
        for &node in nodes {
            let address = IndexAddress { node, datasource };
            worst =
                worst.min(self.search.ask(self.service, address, IndexQuestion::Build).await.state);
        }
        worst == IndexState::Complete
    }
}
