//! Reads and changes a datasource in the cluster's own name, for the bookkeeping of jobs. The
//! results ignore all rights, so they must not reach a user.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{
    Actor, Attachments, AttachmentsPage, AttachmentsQuery, Entry, EntryPath, Query, StatQuery,
    TreeCommand, WalkPage, WalkQuery, answer, command, query, tree_command,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use super::worker::cluster_context;
use crate::limits;
use crate::service::{Service, command_of, required};

/// One datasource.
#[derive(Clone, Copy)]
pub(super) struct Unrestricted<'a> {
    service: &'a Service,
    pub(super) datasource: DatasourceId,
}

impl<'a> Unrestricted<'a> {
    pub(super) fn new(service: &'a Service, datasource: DatasourceId) -> Self {
        Self { service, datasource }
    }

    pub(super) async fn ask(self, what: query::What) -> Result<Option<answer::What>, Failure> {
        let question = Query { what: Some(what), reach: None };
        let deadline = Instant::now() + limits::JOB_READ_WAIT;
        Ok(self.service.metadata().query(self.datasource.into(), question, deadline).await?.what)
    }

    pub(super) async fn stat(self, path: EntryPath) -> Result<Option<Entry>, Failure> {
        let stat = query::What::Stat(StatQuery { path: Some(path), ..StatQuery::default() });
        let Some(answer::What::Entry(entry)) = self.ask(stat).await? else { return Ok(None) };
        Ok(Some(entry))
    }

    /// Reads a page of everything below a folder. Returns `None` if the folder is missing at `at`.
    pub(super) async fn walk(
        self,
        folder: EntryPath,
        at: u64,
        after: &[String],
    ) -> Result<Option<WalkPage>, Failure> {
        let (path, after) = (Some(folder), after.to_vec());
        let walk = query::What::Walk(WalkQuery { path, at, after, ..WalkQuery::default() });
        let Some(answer::What::Walk(page)) = self.ask(walk).await? else { return Ok(None) };
        Ok(Some(page))
    }

    pub(super) async fn attachments(
        self,
        wanted: AttachmentsQuery,
    ) -> Result<AttachmentsPage, Failure> {
        let found = self.ask(query::What::Attachments(wanted)).await?;
        let Some(answer::What::Attachments(mut page)) = found else {
            return required(None, "attachments");
        };
        for found in &mut page.found {
            drop_namesakes(found);
            for stay in found.stays.iter_mut().filter(|stay| stay.datasource == 0) {
                stay.datasource = self.datasource.0;
            }
        }
        Ok(page)
    }

    /// Returns an entry's attachments without their rows. They are empty if the entry is gone.
    pub(super) async fn past_of(self, entry: &Bytes) -> Result<Attachments, Failure> {
        let wanted = AttachmentsQuery { entries: vec![entry.clone()], skip: 0, places_only: true };
        Ok(self.attachments(wanted).await?.found.pop().unwrap_or_default())
    }

    pub(super) async fn change(self, what: tree_command::What) -> Result<(), Failure> {
        let (tree, context) = (TreeCommand { what: Some(what) }, cluster_context("job-cleanup"));
        let command = command_of(Actor::default(), 0, command::What::Tree(tree), &context);
        self.service
            .metadata()
            .propose(self.datasource.into(), command, context.deadline())
            .await?;
        Ok(())
    }
}

/// Removes the relatives of an entry's last folders from the places that it had before. The next
/// datasource compares folders by lineage, and would take its time in those for one in these.
fn drop_namesakes(past: &mut Attachments) {
    let Some((last, former)) = past.places.split_last_mut() else { return };
    let last = last.ancestors.as_chunks::<16>().0;
    let is_namesake =
        |id: &[u8; 16]| !last.contains(id) && last.iter().any(|it| lineage::are_related(it, id));
    for place in former.iter_mut().skip(past.places_elsewhere as usize) {
        let folders = place.ancestors.as_chunks::<16>().0.iter().copied();
        place.ancestors = folders.filter(|id| !is_namesake(id)).flatten().collect();
    }
    // A stay needs all its folders. A late arrival hides it from shares, and from nobody else.
    for stay in past.stays.iter_mut().filter(|stay| stay.datasource == 0) {
        if stay.folders.iter().filter_map(|id| id.first_chunk()).any(is_namesake) {
            stay.arrived_at = stay.left_at;
        }
    }
}
