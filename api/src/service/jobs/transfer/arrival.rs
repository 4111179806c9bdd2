//! Lets the shares, grants, comments, bookmarks and watches of a moved item follow it into its new
//! datasource. No ETag shows their changes, so they are read only once the source is hidden and
//! nobody can change them any more.
//!
//! Invariant: the hidden source is deleted only after this has succeeded, even if the job was
//! stopped. Every step is idempotent.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Actor, AdoptAttachments, AttachmentsQuery, BinRole, CarriedDownloads, DownloadsQuery,
    EntryPath, FollowMove, JobRecord, LocateQuery, WalkPage, WorkspaceCommand, WorkspaceRecord,
    answer, command, query, tree_command, workspace_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId};
use skep_ports::error_code::Failure;

use super::duplicates::by_id;
use super::remove_source::hidden_source_path;
use super::staged_copy::staged_root;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::jobs::worker::cluster_context;
use crate::service::jobs::{TransferParameters, job_id};
use crate::service::sharing::moved_root::{Journey, MovedEntry};
use crate::service::{Service, command_of, id_bytes};

/// The number of shares that one command changes.
const SHARES_AT_ONCE: usize = 64;

/// The ids of successors, by the ids of their predecessors.
type Successors = BTreeMap<Bytes, Bytes>;

/// Completes the move of the item at `position`, if its source is hidden.
pub(in crate::service::jobs) async fn complete(
    service: &Service,
    job: &JobRecord,
    position: &JobPosition,
) -> Result<(), Failure> {
    let Some(route) = &position.route else { return Ok(()) };
    let [from, to] = [route.from, route.to].map(|id| Unrestricted::new(service, DatasourceId(id)));
    let hidden = hidden_source_path(job_id(job), position.item);
    let Some(source) = from.stat(hidden.clone()).await? else { return Ok(()) };
    let view = service.metadata().system(cluster_context("job-cleanup").deadline()).await?;
    let root = id_bytes(staged_root(job, position).0);
    let parameters = TransferParameters::from_json(&job.parameters_json).unwrap_or_default();
    let target = position.target.as_deref().and_then(|path| path.parse().ok());
    let journey = match parameters.home_move {
        Some(home) if home.is_spreading() => Journey::Spreading,
        Some(_) => Journey::HandOver,
        None => Journey::Item(target.unwrap_or_default()),
    };
    let waiting = Successors::new();
    let mut arrival = ArrivedItem { service, position, from, to, view, journey, waiting };
    arrival.follow(&Successors::from([(source.entry, root.clone())]), Vec::new()).await?;
    let mut after = Vec::new();
    while let Some(mut page) = from.walk(hidden.clone(), 0, &after).await? {
        let successors = arrival.successors(&root, &page, &after).await?;
        arrival.follow(&successors, bins_in(&page)).await?;
        let Some(last) = page.entries.pop().filter(|_| page.more) else { break };
        after = last.names;
    }
    for (entry, successor) in &arrival.waiting {
        arrival.redirect(entry, successor).await?;
    }
    Ok(())
}

/// Returns the ids of the recycle bins on a page, including those that were themselves deleted.
fn bins_in(page: &WalkPage) -> Vec<Bytes> {
    let entries = page.entries.iter().filter_map(|walked| walked.entry.as_ref());
    let bins = entries.filter(|it| it.is_bin() || it.bin_role() == BinRole::Bin);
    bins.map(|bin| bin.entry.clone()).collect()
}

struct ArrivedItem<'a> {
    service: &'a Service,
    position: &'a JobPosition,
    from: Unrestricted<'a>,
    to: Unrestricted<'a>,
    view: SystemView,
    journey: Journey,
    /// The entries of a home whose shares and grants follow last, when its bins hide what they did.
    waiting: Successors,
}

impl ArrivedItem<'_> {
    /// Pairs a page of the source with the copy as it was when it was linked. If the history no
    /// longer reaches back so far, the present paths must do.
    async fn successors(
        &self,
        root: &Bytes,
        page: &WalkPage,
        after: &[String],
    ) -> Result<Successors, Failure> {
        let linked = self.to.walk(by_id(root), self.position.copy_notes_at, after).await?;
        let mut linked = linked.unwrap_or_default().entries.into_iter().peekable();
        let mut successors = Successors::new();
        for walked in &page.entries {
            let copy = match linked.next_if(|copy| copy.names == walked.names) {
                Some(copy) => copy.entry,
                None => self.to.stat(EntryPath::new(root.clone(), walked.names.clone())).await?,
            };
            if let (Some(source), Some(copy)) = (&walked.entry, copy)
                && lineage::are_related(&source.entry, &copy.entry)
            {
                successors.insert(source.entry.clone(), copy.entry);
            }
        }
        Ok(successors)
    }

    async fn follow(&mut self, successors: &Successors, bins: Vec<Bytes>) -> Result<(), Failure> {
        for (entry, successor) in successors {
            let alone = || BTreeSet::from([entry.clone()]);
            if matches!(self.journey, Journey::Item(_)) {
                self.redirect(entry, successor).await?;
            } else if rights::opens_any(&self.view, self.from.datasource, &alone())? {
                self.waiting.insert(entry.clone(), successor.clone());
            }
        }
        // A bin has no rows, but its places tell what it held before it came into a share.
        let places = AttachmentsQuery { entries: bins, skip: 0, places_only: true };
        self.carry(successors, places).await?;
        let entries = successors.keys().cloned().collect();
        self.carry(successors, AttachmentsQuery { entries, ..AttachmentsQuery::default() }).await
    }

    async fn carry(
        &self,
        successors: &Successors,
        mut wanted: AttachmentsQuery,
    ) -> Result<(), Failure> {
        wanted.entries.retain(|entry| successors.contains_key(entry));
        while !wanted.entries.is_empty() {
            let mut page = self.from.attachments(wanted.clone()).await?;
            wanted.entries.drain(..wanted.entries.len().min(page.entries_done as usize));
            wanted.skip = page.skip;
            for found in &mut page.found {
                found.entry = successors.get(&found.entry).cloned().unwrap_or_default();
                // A command of level 4 cannot have this field.
                found.places_elsewhere = 0;
            }
            self.adopt(AdoptAttachments { entries: page.found, downloads: Vec::new() }).await?;
        }
        Ok(())
    }

    /// Points the shares of an entry, and the grants on it, at its successor.
    async fn redirect(&self, entry: &Bytes, successor: &Bytes) -> Result<(), Failure> {
        let id = EntryId::try_from(entry.as_ref()).unwrap_or_default();
        let mut shares = self.view.workspaces_at(self.from.datasource, id)?;
        // Restrictions follow the lineage anyway.
        let mut grants = rights::grants_opening(&self.view, entry)?;
        if shares.is_empty() && grants.is_empty() {
            return Ok(());
        }
        let locate = query::What::Locate(LocateQuery { entry: successor.clone() });
        let Some(answer::What::Locate(located)) = self.to.ask(locate).await? else { return Ok(()) };
        let moved = MovedEntry {
            id,
            past: self.from.past_of(entry).await?,
            datasource: self.to.datasource,
            successor: located,
            journey: &self.journey,
        };
        while !shares.is_empty() || !grants.is_empty() {
            let mut follow = FollowMove {
                entry: entry.clone(),
                successor: successor.clone(),
                datasource: self.to.datasource.0,
                shares: Vec::new(),
                grants: std::mem::take(&mut grants),
                leaves_lineage: !lineage::are_related(entry, successor),
            };
            for share in shares.split_off(shares.len().saturating_sub(SHARES_AT_ONCE)) {
                let share = self.view.workspace(share)?.unwrap_or_default();
                self.carry_downloads(&share).await?;
                follow.shares.extend(moved.root_in(self.service, &self.view, &share)?);
            }
            let what = WorkspaceCommand { what: Some(workspace_command::What::FollowMove(follow)) };
            let context = cluster_context("job-cleanup");
            let command = command_of(Actor::default(), 0, command::What::Workspace(what), &context);
            self.service.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await?;
        }
        Ok(())
    }

    /// Copies a link's counts before it works again, so that it serves no more than its limit.
    async fn carry_downloads(&self, share: &WorkspaceRecord) -> Result<(), Failure> {
        let Some(link) = &share.link else { return Ok(()) };
        let mut counted: Vec<Bytes> = link.recipients.iter().map(|it| it.id.clone()).collect();
        counted.push(share.id.clone());
        let mut downloads = Vec::new();
        for link in counted {
            let question = query::What::Downloads(DownloadsQuery { link: link.clone() });
            if let Some(answer::What::Downloads(count @ 1..)) = self.from.ask(question).await? {
                downloads.push(CarriedDownloads { link, count });
            }
        }
        self.adopt(AdoptAttachments { entries: Vec::new(), downloads }).await
    }

    async fn adopt(&self, attachments: AdoptAttachments) -> Result<(), Failure> {
        if attachments == AdoptAttachments::default() {
            return Ok(());
        }
        self.to.change(tree_command::What::AdoptAttachments(attachments)).await
    }
}
