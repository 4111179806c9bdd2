//! Stages one item of a copy or move, entry by entry, in a hidden folder of the target datasource.
//! One command then *links* the finished copy, that is, moves it to the target path, where it
//! becomes visible.
//!
//! The ids of staged entries are derived from the job and the source entry, so a retry produces the
//! same entries and recognizes existing ones. A copy gets the version of each file that was current
//! at the source instant, and a move gets all of them.
//!
//! Invariant: a folder is copied as a snapshot of one instant: the one that the user named, or the
//! one at which work on it started. The folder is addressed by id and its history is immutable, so
//! despite any concurrent changes the copy is complete or the job fails.
//!
//! Invariant: copied bytes are linked only if their size and BLAKE3 hash match the source version.

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{
    BinRole, CopyEntry, CreateFolder, Entry, EntryPath, JobRecord, OpenHidden, Precondition,
    StatQuery, UseVersion, WalkEntry, query, tree_command,
};
use skep_placement::ids::{EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::endpoints::TransferEndpoints;
use super::{carried_notes, switch_over};
use crate::limits;
use crate::service::Service;
use crate::service::files::tree::{entry_id, is_folder};
use crate::service::history::new_readers::KeptLineages;
use crate::service::history::past_copy::check_downloadable;
use crate::service::id_bytes;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::homes::home_route::RouteChange;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::record::{JobKind, derived_id};
use crate::service::jobs::steps::{step, transfer_step};
use crate::service::jobs::unrestricted::Unrestricted;

mod catch_up;
mod completeness;
mod content;
mod deleted_notes;
mod link;
mod older_versions;
mod room;

/// The name of the item in the hidden folder.
const ITEM: &str = "item";
/// The maximum number of files whose bytes are copied concurrently.
const FILES_AT_ONCE: usize = 4;

/// Returns the path at which a job stages an item.
pub(in crate::service::jobs) fn staged_path(job: RecordId, item: usize) -> EntryPath {
    EntryPath::new(id_bytes(derived_id(job, item, "hidden", b"")), vec![ITEM.to_owned()])
}

/// Returns the id of an entry that is staged for `source`. For a move, the id keeps the source's
/// lineage (it stays recognisable as the same entry), so all access restrictions still apply. A
/// copy is a new entry, unless it restores its source.
fn staged_id(
    job: &JobRecord,
    position: &JobPosition,
    source: &[u8],
    derived: [u8; 16],
) -> [u8; 16] {
    if JobKind::of(job) == Some(JobKind::Copy) && !position.keeps_lineage {
        return derived;
    }
    lineage::successor(source, derived)
}

/// Returns the id of the staged copy of the item at `position`.
pub(in crate::service::jobs) fn staged_root(job: &JobRecord, position: &JobPosition) -> EntryId {
    let derived = derived_id(crate::service::jobs::job_id(job), position.item, "item", b"");
    if let Some(predecessor) = &position.predecessor {
        return EntryId(lineage::successor(predecessor, derived));
    }
    if position.keeps_restriction {
        return EntryId(lineage::successor(&position.source_bytes(), derived));
    }
    EntryId(staged_id(job, position, &position.source_bytes(), derived))
}

/// Stages and links one item.
pub(in crate::service::jobs) struct StagedCopy<'a> {
    running: &'a ClaimedJob,
    endpoints: &'a mut TransferEndpoints,
    source: &'a Entry,
    /// The path at which the source is read.
    source_root: EntryPath,
    /// The instant at which the source is read, or 0 for a single current file.
    source_instant: u64,
    /// True if contents can be shared instead of copied.
    same_datasource: bool,
    /// True if files keep all their versions, with their records.
    keeps_versions: bool,
    /// True if a page of the past has lacked something that the user could see then.
    is_incomplete: bool,
    /// The files that the last page has left out, because their contents are no longer kept.
    missing: Vec<String>,
    item: usize,
    planned: room::PlannedSize,
    /// The lineages that the item's members keep. They may differ after a retry, which recognizes
    /// staged members by their paths.
    kept: KeptLineages,
}

impl<'a> StagedCopy<'a> {
    pub(in crate::service::jobs) fn new(
        running: &'a ClaimedJob,
        endpoints: &'a mut TransferEndpoints,
        source: &'a Entry,
    ) -> Self {
        let same_datasource =
            endpoints.source.subject().datasource() == endpoints.target.subject().datasource();
        let (place, position) = (endpoints.source.subject(), running.position());
        let (source_root, source_instant) = match place.instant() {
            0 => (
                EntryPath::new(source.entry.clone(), Vec::new()),
                if is_folder(source) { position.at } else { 0 },
            ),
            // An instant in the future could still change, so it stands for the start of the work.
            instant if position.begun_at != 0 && instant > running.job.created_at => {
                (place.entry(), instant.min(position.begun_at))
            }
            instant => (place.entry(), instant),
        };
        Self {
            running,
            endpoints,
            source,
            source_root,
            source_instant,
            same_datasource,
            keeps_versions: position.route.is_some(),
            is_incomplete: false,
            missing: Vec::new(),
            item: position.item,
            planned: room::PlannedSize::default(),
            kept: KeptLineages::default(),
        }
    }

    /// Returns the id of the current item's staged root entry.
    pub(in crate::service::jobs) fn root_entry(running: &ClaimedJob) -> EntryId {
        staged_root(&running.job, &running.position())
    }

    /// Stages the missing entries and links the item.
    ///
    /// After a failure, the staged entries must stay until the job is recorded as failed. Until
    /// then another node may resume it, and that node assumes that all entries up to the saved
    /// position are already staged.
    pub(in crate::service::jobs) async fn build(
        mut self,
        position: &mut JobPosition,
    ) -> Result<(), Failure> {
        let (source, target) = (self.endpoints.source.subject(), &self.endpoints.target);
        self.kept = self.running.service().kept_lineages(source, target)?;
        self.planned.count(self.source);
        self.check_room().await?;
        let hidden = OpenHidden { entry: id_bytes(self.hidden()) };
        step(self.running, &self.endpoints.target, tree_command::What::OpenHidden(hidden)).await?;
        if is_folder(self.source) {
            self.folder_with_members(position).await?;
        } else {
            self.file(&[], self.source).await?;
            // A move copies the file's notes when it catches up.
            if self.endpoints.removal.is_none() {
                self.notes([(&[][..], self.source)]).await?;
            }
        }
        // Once a move has begun to switch over, it is the backup that waits.
        if self.endpoints.removal.is_some() && !position.is_switching_over() {
            switch_over::wait_for_backup(self.running).await?;
        }
        self.renew().await?;
        // Read the target before the source. If a concurrent move of the same source has put its
        // copy at the target, that copy was then made from a state no newer than the one we read,
        // so we never replace a newer copy.
        let seen = self.target_as_seen().await?;
        if self.endpoints.removal.is_some() {
            // Linking may replace the target, so a move that cannot remove its source must fail
            // before linking.
            self.endpoints.check_removable(self.running).await?;
            self.catch_up(position).await?;
            if let Some(change) = RouteChange::of(self.running.service(), &self.running.job) {
                Box::pin(change.close_for_switch(self.running, position.source_bytes())).await?;
                Box::pin(self.catch_up(position)).await?;
            }
        } else if is_folder(self.source) {
            self.check_staged_count(position).await?;
        }
        // The folders above the target may have been replaced while the copy was staged.
        self.endpoints.check_return(self.running).await?;
        crate::service::jobs::recoveries::check(self.running).await?;
        self.link(position, seen).await
    }

    async fn folder_with_members(&mut self, position: &mut JobPosition) -> Result<(), Failure> {
        let keeps_time = self.is_past() || self.endpoints.removal.is_some();
        self.folder(&[], self.source, if keeps_time { self.source.mtime } else { 0 }).await?;
        self.notes([(&[][..], self.source)]).await?;
        self.members(position).await
    }

    async fn members(&mut self, position: &mut JobPosition) -> Result<(), Failure> {
        loop {
            let (entries, more) = self.members_after(&[], &mut position.after).await?;
            position.is_incomplete |= self.is_incomplete;
            position.note_missing(std::mem::take(&mut self.missing));
            position.built = position.built.saturating_add(entries);
            position.work_done = self.running.work().done();
            self.running.set_position(position.clone());
            if !more {
                return Ok(());
            }
            self.renew().await?;
        }
    }

    /// Stages one page of the descendants of a source folder. Returns the number of entries and
    /// whether more follow.
    async fn members_after(
        &mut self,
        folder: &[String],
        after: &mut Vec<String>,
    ) -> Result<(u64, bool), Failure> {
        let (service, context) = (self.running.service(), self.running.context());
        let path = self.source_path(folder);
        let mut page = service
            .walk_page(
                &mut self.endpoints.source,
                path,
                self.source_instant,
                after.clone(),
                &context,
            )
            .await?;
        // A move makes its own checks, which also cover hidden entries.
        if self.endpoints.removal.is_none() {
            check_downloadable(&page)?;
        }
        // A move catches up with such changes, and the past is copied as the user can see it.
        if page.is_incomplete && self.endpoints.removal.is_none() && !self.is_past() {
            let why = "something in it was replaced or moved out of your reach during the copy, \
                       so nothing was copied; try again";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        self.is_incomplete |= page.is_incomplete && self.is_past();
        self.missing = std::mem::take(&mut page.missing);
        // Count entries only when walking from the item's root. A subfolder is walked separately
        // only while catching up with changes to the source, and its entries may already have been
        // counted under its old name.
        if folder.is_empty() {
            self.planned.count_page(&page.entries);
            self.check_room().await?;
        }
        if let Some(last) = page.entries.last() {
            after.clone_from(&last.names);
        }
        let more = page.more && !page.entries.is_empty();
        let is_recycled = |walked: &WalkEntry| walked.is_of_bin() && !is_bin(walked);
        if self.endpoints.removal.is_some()
            && !self.carries_bins()
            && let Some(recycled) = page.entries.iter().find(|walked| is_recycled(walked))
        {
            return Err(bin_is_fixed(&[folder, recycled.names.as_slice()].concat()));
        }
        page.entries.retain(|walked| self.carries_bins() || !walked.is_of_bin());
        for walked in &mut page.entries {
            walked.names.splice(0..0, folder.iter().cloned());
        }
        for walked in &page.entries {
            let Some(folder) = walked.entry.as_ref().filter(|entry| is_folder(entry)) else {
                continue;
            };
            self.folder(&walked.names, folder, folder.mtime).await?;
            self.running.work().entry_done(0);
        }
        self.files(&page.entries).await?;
        self.notes(
            page.entries
                .iter()
                .filter_map(|walked| Some((walked.names.as_slice(), walked.entry.as_ref()?))),
        )
        .await?;
        Ok((u64::try_from(page.entries.len()).unwrap_or(0), more))
    }

    async fn files(&self, entries: &[WalkEntry]) -> Result<(), Failure> {
        let at_once = if self.same_datasource { limits::JOB_COMMANDS } else { FILES_AT_ONCE };
        let files = entries.iter().filter_map(|walked| {
            walked
                .entry
                .as_ref()
                .filter(|entry| !is_folder(entry))
                .map(|entry| (&walked.names, entry))
        });
        let mut begun: Vec<BoxFuture<'_, Result<(), Failure>>> = Vec::new();
        for (names, entry) in files {
            begun.push(Box::pin(self.file(names, entry)));
        }
        stream::iter(begun).buffer_unordered(at_once).try_collect::<()>().await
    }

    /// Copies the sources' notes to the staged entries. A single file that shares its content
    /// already has its notes. Notes have no history, so a copy from the past gets the current ones.
    async fn notes<'e>(
        &self,
        entries: impl IntoIterator<Item = (&'e [String], &'e Entry)>,
    ) -> Result<(), Failure> {
        let wanted =
            entries.into_iter().filter(|_| self.source_instant != 0 || !self.same_datasource);
        let wanted =
            wanted.map(|(names, entry)| (entry_id(entry), self.built_path(names))).collect();
        carried_notes::carry(self.running, self.endpoints, wanted).await
    }

    async fn folder(&self, names: &[String], source: &Entry, mtime: u64) -> Result<(), Failure> {
        if source.is_bin() && self.endpoints.removal.is_some() && !self.carries_bins() {
            return Err(bin_is_fixed(names));
        }
        let command = CreateFolder {
            path: Some(self.built_path(names)),
            entry: id_bytes(self.id_for(names, source)),
            existing_ok: true,
            mtime,
            is_carried_bin: self.carries_bins()
                && (source.is_bin() || source.bin_role() == BinRole::Bin),
            ..CreateFolder::default()
        };
        step(self.running, &self.endpoints.target, tree_command::What::CreateFolder(command))
            .await
            .map(|_done| ())
    }

    /// Stages one file, unless an earlier attempt already did.
    async fn file(&self, names: &[String], entry: &Entry) -> Result<(), Failure> {
        let built = if self.same_datasource {
            self.share(names, entry).await
        } else {
            self.copy_bytes(names, entry).await
        };
        match built {
            Err(failure) if failure.code == ErrorCode::AlreadyExists => {}
            other => other?,
        }
        // Copied bytes were already counted as they were streamed.
        self.running.work().entry_done(if self.same_datasource { entry.size } else { 0 });
        Ok(())
    }

    async fn share(&self, names: &[String], entry: &Entry) -> Result<(), Failure> {
        if self.source_instant != 0 {
            return self.share_version(names, entry).await;
        }
        let command = CopyEntry {
            // Address the source by path. A lookup by id would still find the file after it was
            // moved to a folder that the user may not read.
            from: Some(self.endpoints.source.subject().entry()),
            to: Some(self.built_path(names)),
            seed: id_bytes(self.derived("share", &entry.entry)),
            keeps_version_ids: self.running.keeps_version_ids(),
            ..CopyEntry::default()
        };
        let what = tree_command::What::CopyEntry(command);
        transfer_step(self.running, self.endpoints, what, &self.running.context())
            .await
            .map(|_done| ())
    }

    /// Creates a file that shares the version which was current at the source instant.
    async fn share_version(&self, names: &[String], entry: &Entry) -> Result<(), Failure> {
        let command = UseVersion {
            path: Some(self.built_path(names)),
            entry: id_bytes(self.id_for(names, entry)),
            version: self.version_for(names, entry),
            of_entry: entry.entry.clone(),
            of_version: entry.version.clone(),
            condition: Some(Precondition { must_not_exist: true, ..Precondition::default() }),
            keep_mtime: true,
            with_hidden: Service::reads_hidden(&self.endpoints.source),
            mtime: entry.mtime,
            ..UseVersion::default()
        };
        let what = tree_command::What::UseVersion(command);
        match transfer_step(self.running, self.endpoints, what, &self.running.context()).await {
            Err(failure) if failure.code == ErrorCode::PreconditionFailed => Ok(()),
            Err(failure) if failure.code == ErrorCode::VersionNotFound => {
                Err(self.running.service().pruned(self.endpoints.source.subject()))
            }
            other => other.map(|_done| ()),
        }
    }

    /// Renews the source and target proofs. Called between pages.
    async fn renew(&mut self) -> Result<(), Failure> {
        let service = self.running.service();
        let deadline = self.running.context().deadline();
        self.endpoints
            .source
            .renew_in_place(service.metadata(), service.now_micros(), deadline)
            .await?;
        self.endpoints
            .target
            .renew_in_place(service.metadata(), service.now_micros(), deadline)
            .await?;
        if self.endpoints.source.reach().is_none() {
            return Ok(());
        }
        // Only the source's Raft group can tell whether the user's rights still cover the source.
        let (path, at) = (Some(self.source_root.clone()), self.source_instant);
        let stat = query::What::Stat(StatQuery { path, at, ..StatQuery::default() });
        service.ask(&mut self.endpoints.source, stat, &self.running.context()).await?;
        self.endpoints.check_removable(self.running).await
    }

    fn source_side(&self) -> Unrestricted<'a> {
        Unrestricted::new(self.running.service(), self.endpoints.source.subject().datasource())
    }

    fn target_side(&self) -> Unrestricted<'a> {
        Unrestricted::new(self.running.service(), self.endpoints.target.subject().datasource())
    }

    /// Returns true if recycle bins move along. Only the cluster itself can see all that they hold.
    fn carries_bins(&self) -> bool {
        self.endpoints.home_move.is_some()
    }

    /// Returns true if the user asked for a past instant.
    fn is_past(&self) -> bool {
        self.endpoints.source.subject().instant() != 0
    }

    fn id_for(&self, names: &[String], source: &Entry) -> [u8; 16] {
        if names.is_empty() {
            return Self::root_entry(self.running).0;
        }
        let purpose = if is_folder(source) { "folder" } else { "file" };
        let derived = self.derived(purpose, names.join("/").as_bytes());
        if self.kept.contains(&source.entry) {
            return lineage::successor(&source.entry, derived);
        }
        staged_id(&self.running.job, &self.running.position(), &source.entry, derived)
    }

    /// Returns the id of the version that is staged for the file `source`.
    fn version_for(&self, names: &[String], source: &Entry) -> bytes::Bytes {
        if self.running.keeps_version_ids() {
            return source.version.clone();
        }
        id_bytes(self.derived("version", names.join("/").as_bytes()))
    }

    fn hidden(&self) -> [u8; 16] {
        derived_id(self.running.id(), self.item, "hidden", b"")
    }

    /// Derives an id from a name and the source instant.
    fn derived(&self, purpose: &str, about: &[u8]) -> [u8; 16] {
        // NUL is a safe separator, because names cannot contain it.
        let about = [b"\0", about, b"\0", &self.source_instant.to_be_bytes()].concat();
        derived_id(self.running.id(), self.item, purpose, &about)
    }

    fn built_path(&self, names: &[String]) -> EntryPath {
        let mut path = staged_path(self.running.id(), self.item);
        path.names.extend_from_slice(names);
        path
    }

    fn source_path(&self, names: &[String]) -> EntryPath {
        let mut path = self.source_root.clone();
        path.names.extend_from_slice(names);
        path
    }
}

fn is_bin(walked: &WalkEntry) -> bool {
    walked.entry.as_ref().is_some_and(Entry::is_bin)
}

/// Refuses to move recycled entries, which would lose the restrictions of their former folders.
fn bin_is_fixed(names: &[String]) -> Failure {
    let path = names.join("/");
    let why = format!("a recycle bin cannot move there; empty it first ({path})");
    Failure::new(ErrorCode::Conflict, why)
}
