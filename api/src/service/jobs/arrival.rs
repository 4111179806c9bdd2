//! Lets the shares, grants, comments, bookmarks and watches of a moved item follow it into its new
//! datasource. No ETag shows their changes, so they are read only once the source is hidden and
//! nobody can change them any more.
//!
//! Invariant: the hidden source is deleted only after this has succeeded, even if the job was
//! stopped. Every step is idempotent.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Actor, AdoptAttachments, AttachmentsQuery, CarriedDownloads, DownloadsQuery, EntryPath,
    FollowMove, JobRecord, LocateQuery, WalkPage, WorkspaceCommand, WorkspaceRecord, answer,
    command, query, tree_command, workspace_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId};

use super::duplicates::by_id;
use super::job_id;
use super::position::JobPosition;
use super::remove_source::hidden_source_path;
use super::staged_copy::staged_root;
use super::unrestricted::Unrestricted;
use super::worker::cluster_context;
use crate::error_code::Failure;
use crate::service::sharing::moved_root::MovedEntry;
use crate::service::{Service, command_of, id_bytes};

/// The number of shares that one command changes.
const SHARES_AT_ONCE: usize = 64;

/// The ids of successors, by the ids of their predecessors.
type Successors = BTreeMap<Bytes, Bytes>;

/// Completes the move of the item at `position`, if its source is hidden.
pub(super) async fn complete(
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
    let arrival = ArrivedItem { service, position, from, to, view };
    arrival.follow(&Successors::from([(source.entry, root.clone())])).await?;
    let mut after = Vec::new();
    while let Some(mut page) = from.walk(hidden.clone(), 0, &after).await? {
        arrival.follow(&arrival.successors(&root, &page, &after).await?).await?;
        let Some(last) = page.entries.pop().filter(|_| page.more) else { break };
        after = last.names;
    }
    Ok(())
}

struct ArrivedItem<'a> {
    service: &'a Service,
    position: &'a JobPosition,
    from: Unrestricted<'a>,
    to: Unrestricted<'a>,
    view: SystemView,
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

    async fn follow(&self, successors: &Successors) -> Result<(), Failure> {
        for (entry, successor) in successors {
            self.redirect(entry, successor).await?;
        }
        let entries = successors.keys().cloned().collect();
        let mut wanted = AttachmentsQuery { entries, ..AttachmentsQuery::default() };
        while !wanted.entries.is_empty() {
            let mut page = self.from.attachments(wanted.clone()).await?;
            wanted.entries.drain(..wanted.entries.len().min(page.entries_done as usize));
            wanted.skip = page.skip;
            for found in &mut page.found {
                found.entry = successors.get(&found.entry).cloned().unwrap_or_default();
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
            target: self.position.target.as_deref().unwrap_or_default().parse()?,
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
