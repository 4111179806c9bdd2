//! Lets a folder that returns from the recycle bin replace its *stand-in*: the folder that was
//! recreated at its path when one of its members was restored before it.
//!
//! Invariants:
//! - The folder's shares open again, so it takes only entries that were deleted from it.
//! - Only empty folders are removed, and none with a share, a grant, a note or a comment.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::{lineage, rights};
use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{
    AttachmentsPage, AttachmentsQuery, DeleteEntry, Entry, EntryPath, FormerPlace, HoldsStill,
    LocateAnswer, MoveEntry, Precondition, StatQuery, answer, attachment, query,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::request::context::RequestContext;
use crate::service::files::subtree::Subtree;
use crate::service::files::tree::{DeleteRequest, is_folder};
use crate::service::paths::place::Place;
use crate::service::{Service, required};

/// The most entries below a stand-in. Each may need a step of one batch.
const MEMBERS_MAX: usize = 5_000;

/// An entry with its path below the stand-in.
struct Member {
    names: Vec<String>,
    entry: Entry,
}

/// The restore of a folder to a place that has a stand-in.
struct Reunion<'a> {
    service: &'a Service,
    place: &'a Place,
    context: &'a RequestContext,
    /// The folder in the recycle bin.
    folder: &'a Entry,
    recycled_at: u64,
}

/// Returns the steps that do the work of `restore` in place of a stand-in, or `None` if there is
/// none that may be replaced. The last step returns the folder.
pub(super) async fn replacing_steps(
    service: &Service,
    place: &Place,
    restore: &MoveEntry,
    context: &RequestContext,
) -> Result<Option<Vec<What>>, Failure> {
    let there = stat(service, place, place.entry()).await?;
    let Some(stand_in) =
        there.filter(|it| is_folder(it) && lineage::are_related(&it.entry, &restore.expected))
    else {
        return Ok(None);
    };
    let id = EntryId::try_from(restore.expected.as_ref()).unwrap_or_default();
    let located = service.located(place.datasource(), id, context).await?;
    let Some(LocateAnswer { entry: Some(folder), recycled_at, .. }) = located else {
        return Ok(None);
    };
    let reunion = Reunion { service, place, context, folder: &folder, recycled_at };
    let Some(members) = reunion.members_of(&stand_in).await? else { return Ok(None) };
    if !reunion.all_came_from_folder(&members).await? {
        return Ok(None);
    }
    let unchanged = Precondition { etags_any: vec![stand_in.etag.clone()], ..having_id(&stand_in) };
    let Some(emptying) = reunion.dissolve(stand_in, members).await? else { return Ok(None) };

    // The folder waits under another name, which no read sees, until its own is free.
    let mut aside = place.entry();
    aside.names.pop();
    aside.names.push(format!(".restoring-{id}"));
    let mut steps = vec![
        What::HoldsStill(HoldsStill {
            path: Some(place.entry()),
            condition: Some(unchanged),
            ..HoldsStill::default()
        }),
        What::MoveEntry(MoveEntry { to: Some(aside.clone()), ..restore.clone() }),
    ];
    steps.extend(emptying);
    steps.push(What::MoveEntry(MoveEntry {
        from: Some(aside),
        to: Some(place.entry()),
        ..MoveEntry::default()
    }));
    Ok(Some(steps))
}

/// Reports refused steps as a taken name, because their own reason may name a hidden entry.
pub(super) fn as_taken_name(failure: Failure, place: &Place) -> Failure {
    use ErrorCode::{Forbidden, NotFound, ParentNotFound, PreconditionFailed, TooLarge};
    if !matches!(
        failure.code,
        Forbidden | NotFound | ParentNotFound | PreconditionFailed | TooLarge
    ) {
        return failure;
    }
    let why = format!("{}: an entry with this name exists already", place.path());
    Failure::new(ErrorCode::AlreadyExists, why)
}

impl Reunion<'_> {
    /// Returns everything below the stand-in, parents first, or `None` if it is too much.
    async fn members_of(&self, stand_in: &Entry) -> Result<Option<Vec<Member>>, Failure> {
        let mut subtree = Subtree::of(self.place.datasource(), stand_in);
        let mut members = Vec::new();
        let mut memory = self.service.collected_size();
        while let Some(page) = subtree.next_page(self.service).await? {
            for found in page {
                let path_bytes: usize =
                    found.names.iter().map(|name| name.len() + size_of::<String>()).sum();
                memory.add(size_of::<Member>() + path_bytes)?;
                members.push(Member { names: found.names, entry: required(found.entry, "entry")? });
            }
            if members.len() > MEMBERS_MAX {
                return Ok(None);
            }
        }
        Ok(Some(members))
    }

    /// Returns true if each member went from the folder to its bin, or stands in for a subfolder
    /// from which another one did.
    async fn all_came_from_folder(&self, members: &[Member]) -> Result<bool, Failure> {
        let mut returned = BTreeSet::new();
        let mut former_parents: BTreeSet<Vec<u8>> = BTreeSet::new();
        let mut unread = members;
        while !unread.is_empty() {
            let entries = unread.iter().take(PAGE_MAX).map(|it| it.entry.entry.clone()).collect();
            let wanted = AttachmentsQuery { entries, places_only: true, ..Default::default() };
            let page = self.attachments(wanted).await?;
            unread = unread.get(page.entries_done.max(1) as usize..).unwrap_or_default();
            for found in page.found {
                let deletion = found.places.windows(2).find(|pair| {
                    is_within(&pair[0], &self.folder.entry)
                        && is_within(&pair[1], &self.folder.parent)
                });
                if let Some([left, _bin]) = deletion {
                    former_parents.extend(folders_of(left).map(|id| lineage::of(id).to_vec()));
                    returned.insert(found.entry);
                }
            }
        }
        Ok(members.iter().all(|Member { entry, .. }| {
            returned.contains(&entry.entry)
                || (is_folder(entry) && former_parents.contains(lineage::of(&entry.entry)))
        }))
    }

    /// Returns the steps that hand the members over and remove the emptied folders, or `None` if
    /// something would be lost. A subfolder that the folder still has replaces its stand-in too.
    async fn dissolve(
        &self,
        stand_in: Entry,
        members: Vec<Member>,
    ) -> Result<Option<Vec<What>>, Failure> {
        let paths: Vec<EntryPath> =
            members.iter().map(|it| exact_path(&self.folder.entry, it.names.clone())).collect();
        let namesakes =
            self.service.entries_at(self.place, &paths, &self.context.continued()).await?;
        let mut originals = BTreeMap::from([(stand_in.entry.clone(), self.folder.entry.clone())]);
        let mut emptied = vec![Member { names: Vec::new(), entry: stand_in }];
        let mut steps = Vec::new();
        for (member, namesake) in members.into_iter().zip(namesakes) {
            let entry = &member.entry;
            let Some(new_parent) = originals.get(&entry.parent) else { continue };
            match namesake {
                None => steps.push(What::MoveEntry(MoveEntry {
                    from: Some(exact_path(&entry.parent, vec![entry.name.clone()])),
                    to: Some(exact_path(new_parent, vec![entry.name.clone()])),
                    expected: entry.entry.clone(),
                    ..MoveEntry::default()
                })),
                Some(it) if is_folder(entry) && lineage::are_related(&it.entry, &entry.entry) => {
                    originals.insert(entry.entry.clone(), it.entry);
                    emptied.push(member);
                }
                Some(_) => return Ok(None),
            }
        }
        for Member { names, entry } in emptied.into_iter().rev() {
            if !self.is_disposable(&entry.entry).await? {
                return Ok(None);
            }
            let place = self.place.with_path(self.place.path().descendant(&names)?);
            let request = DeleteRequest {
                permanently: !place.is_share(),
                condition: Some(having_id(&entry)),
            };
            let delete = self.service.delete_command(&place, request);
            steps.push(What::DeleteEntry(DeleteEntry { recursive_forbidden: true, ..delete }));
        }
        Ok(Some(steps))
    }

    /// Returns true if a folder was made after the deletion, and has been given nothing of its own.
    /// Its restrictions belong to its lineage, and so remain.
    async fn is_disposable(&self, folder: &Bytes) -> Result<bool, Failure> {
        let path = EntryPath::new(folder.clone(), Vec::new());
        let entry = stat(self.service, self.place, path).await?;
        let wanted = AttachmentsQuery { entries: vec![folder.clone()], ..Default::default() };
        let attached = self.attachments(wanted).await?;
        // Its closed names go to its parent.
        let mut rows = attached.found.iter().flat_map(|it| &it.rows);
        let is_bare = attached.entries_done == 1
            && rows.all(|row| matches!(row.what, Some(attachment::What::ClosedName(_))));
        let view = self.service.metadata().system(self.context.continued().deadline()).await?;
        Ok(entry.is_some_and(|it| it.created_at > self.recycled_at && it.meta.is_empty())
            && is_bare
            && !rights::opens_any(
                &view,
                self.place.datasource(),
                &BTreeSet::from([folder.clone()]),
            )?)
    }

    async fn attachments(&self, wanted: AttachmentsQuery) -> Result<AttachmentsPage, Failure> {
        let question = query::What::Attachments(wanted);
        match self.service.query_as_cluster(self.place.datasource(), question).await?.what {
            Some(answer::What::Attachments(page)) => Ok(page),
            _ => required(None, "attachments"),
        }
    }
}

async fn stat(service: &Service, place: &Place, path: EntryPath) -> Result<Option<Entry>, Failure> {
    let wanted = StatQuery { path: Some(path), with_meta: true, ..StatQuery::default() };
    match service.query_as_cluster(place.datasource(), query::What::Stat(wanted)).await?.what {
        Some(answer::What::Entry(entry)) => Ok(Some(entry)),
        _ => Ok(None),
    }
}

fn exact_path(base: &Bytes, names: Vec<String>) -> EntryPath {
    EntryPath::new(base.clone(), names).exact()
}

fn having_id(entry: &Entry) -> Precondition {
    Precondition { entry: entry.entry.clone(), ..Precondition::default() }
}

fn folders_of(place: &FormerPlace) -> impl Iterator<Item = &[u8]> {
    place.ancestors.chunks(size_of::<EntryId>())
}

fn is_within(place: &FormerPlace, folder: &[u8]) -> bool {
    folders_of(place).any(|id| id == folder)
}
