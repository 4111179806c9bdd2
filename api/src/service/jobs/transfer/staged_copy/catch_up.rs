//! Updates a staged folder with the changes made to its source since the snapshot, and a staged
//! file with its source's notes and modification time.
//!
//! It compares two immutable instants of the source and derives new ids from the later one. Every
//! step is therefore safe to repeat after a crash, on any node.

use skep_metadata::wire::meta::v1::{
    CurrentRecord, DeleteEntry, DiffPage, DiffQuery, Difference, Entry, EntryKind, Precondition,
    SetTimes, WalkEntry, answer, query, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::StagedCopy;
use crate::limits;
use crate::service::files::tree::{absent_or_fault, entry_id};
use crate::service::id_bytes;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::steps::step;
use crate::service::jobs::transfer::remove_source::source_changed;

/// The maximum number of catch-up rounds before the copy is linked.
const ROUNDS: usize = 4;

impl StagedCopy<'_> {
    /// Applies the source's recent changes to the staged folder. The copy may still be behind
    /// afterwards; removing the source performs the final check.
    pub(super) async fn catch_up(&mut self, position: &mut JobPosition) -> Result<(), Failure> {
        // One round is enough for a home that moves to another part, because the job closes that
        // home to writers before it copies the last changes.
        let is_spread = self.endpoints.home_move.is_some_and(|home| home.is_spreading());
        for _ in 0..if is_spread { 1 } else { ROUNDS } {
            if position.until == 0 {
                // Look the source up by path, because rights were checked for that path. A lookup
                // by id would still find the source after it was moved to a workspace that the
                // job's user may not read.
                let path = self.endpoints.source.subject().entry();
                let found = self.endpoints.stat_source(self.running, path).await?;
                let Some((source, stamp)) =
                    found.filter(|(source, _)| source.entry == position.source_bytes())
                else {
                    return Err(Failure::new(
                        ErrorCode::Conflict,
                        "somebody else moved or deleted it during the move",
                    ));
                };
                self.copy_time(&source).await?;
                if position.at == 0 {
                    return self.catch_up_file(&source, stamp, position).await;
                }
                if position.source_etag.as_ref() == Some(&source.etag) {
                    return Ok(());
                }
                (position.until, position.source_etag) = (stamp, Some(source.etag));
                self.running.set_position(position.clone());
                self.running.save().await?;
            }
            let page = self.changed(position).await?;
            self.source_instant = position.until;
            let mut files = Vec::new();
            for difference in &page.differences {
                if let Some(file) = self.follow(difference).await? {
                    let names = difference.names.clone();
                    files.push(WalkEntry { names, entry: Some(file), ..WalkEntry::default() });
                }
            }
            self.files(&files).await?;
            self.recopy_notes().await?;
            (position.at, position.until) = (position.until, 0);
            self.running.set_position(position.clone());
            self.renew().await?;
        }
        Ok(())
    }

    /// Gives a single staged file the notes of `source`, which was read at `stamp`. Its ETag
    /// covers neither those nor its time, so the removal of the source compares that stamp.
    async fn catch_up_file(
        &self,
        source: &Entry,
        stamp: u64,
        position: &mut JobPosition,
    ) -> Result<(), Failure> {
        // A single file has no snapshot from which its content could catch up.
        if position.source_etag.as_ref() != Some(&source.etag) {
            return Err(source_changed());
        }
        self.drop_deleted_notes_of_root().await?;
        self.notes([(&[][..], source)]).await?;
        position.source_notes_at = stamp;
        Ok(())
    }

    /// Gives the staged root the modification time of `source`.
    async fn copy_time(&self, source: &Entry) -> Result<(), Failure> {
        let path = self.built_path(&[]);
        if self
            .target_side()
            .stat(path.clone())
            .await?
            .is_some_and(|copy| copy.mtime != source.mtime)
        {
            let times = SetTimes { path: Some(path), mtime: source.mtime };
            step(self.running, &self.endpoints.target, tree_command::What::SetTimes(times)).await?;
        }
        Ok(())
    }

    /// Returns the source's differences between `position.at` and `position.until`.
    async fn changed(&mut self, position: &JobPosition) -> Result<DiffPage, Failure> {
        let limit = u32::try_from(limits::BATCH_STEPS).unwrap_or(u32::MAX);
        let (path, at, until) = (Some(self.source_root.clone()), position.at, position.until);
        let question = DiffQuery { path, at, until, limit, ..DiffQuery::default() };
        let context = self.running.context();
        let page = match self
            .running
            .service()
            .query(&mut self.endpoints.source, query::What::Diff(question), &context)
            .await?
            .what
        {
            Some(answer::What::Diff(page)) => page,
            other => return Err(absent_or_fault(self.endpoints.source.subject(), other)),
        };
        if page.total > u64::try_from(page.differences.len()).unwrap_or(u64::MAX) {
            let why = format!(
                "{} of its entries were changed during the move; it was left where it is, try \
                 again",
                page.total
            );
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        // If a source entry was replaced, its staged copy still has an id derived from the old
        // entry. The new entry's access restrictions would therefore not apply to the copy.
        if !page.replaced.is_empty() {
            return Err(source_changed());
        }

        Ok(page)
    }

    /// Copies all notes again, because changes to notes do not appear in a tree diff.
    async fn recopy_notes(&mut self) -> Result<(), Failure> {
        self.drop_deleted_notes_of_root().await?;
        self.drop_deleted_notes_of_members().await?;
        self.notes([(&[][..], self.source)]).await?;
        let mut after = Vec::new();
        loop {
            let (service, context) = (self.running.service(), self.running.context());
            let page = service
                .walk_page(
                    &mut self.endpoints.source,
                    self.source_root.clone(),
                    self.source_instant,
                    after,
                    &context,
                )
                .await?;
            self.notes(
                page.entries
                    .iter()
                    .filter_map(|walked| Some((walked.names.as_slice(), walked.entry.as_ref()?))),
            )
            .await?;
            match page.entries.into_iter().next_back() {
                Some(last) if page.more => after = last.names,
                Some(_) | None => return Ok(()),
            }
            self.renew().await?;
        }
    }

    /// Applies one difference to the staged copy, except that it returns a file instead of staging
    /// it. Parents must be applied before their members.
    async fn follow(&mut self, difference: &Difference) -> Result<Option<Entry>, Failure> {
        let names = difference.names.as_slice();
        let name = names.last().cloned().unwrap_or_default();
        let is = difference.is.as_ref().map(|record| Entry { name, ..shown(record) });
        let is_folder = |record: &CurrentRecord| record.kind == i32::from(EntryKind::Folder);
        let stays = difference.was.as_ref().is_some_and(is_folder)
            && difference.is.as_ref().is_some_and(is_folder);
        if let Some(is) = is.as_ref().filter(|_| stays) {
            let times = SetTimes { path: Some(self.built_path(names)), mtime: is.mtime };
            return step(self.running, &self.endpoints.target, tree_command::What::SetTimes(times))
                .await
                .map(|_done| None);
        }
        let wanted = is.as_ref().map(|is| self.id_for(names, is));
        match self.target_side().stat(self.built_path(names)).await?.as_ref().map(entry_id) {
            Some(there) if wanted == Some(there.0) => {}
            Some(older) => {
                // This node may have been paused while another resumed the job and staged a newer
                // entry here. Saving proves that `older` was read under the lease, and naming it
                // spares whatever is staged later.
                self.running.save().await?;
                let condition = Precondition { entry: id_bytes(older.0), ..Default::default() };
                let delete = DeleteEntry {
                    path: Some(self.built_path(names)),
                    permanently: true,
                    condition: Some(condition),
                    ..DeleteEntry::default()
                };
                step(self.running, &self.endpoints.target, tree_command::What::DeleteEntry(delete))
                    .await?;
            }
            None => {}
        }
        match is {
            Some(is) if is.kind() == EntryKind::Folder => {
                self.folder(names, &is, is.mtime).await?;
                self.notes([(names, &is)]).await?;
                let mut after = Vec::new();
                while self.members_after(names, &mut after).await?.1 {
                    self.renew().await?;
                }
                Ok(None)
            }
            file => Ok(file),
        }
    }
}

/// Converts a record into an entry with the fields that copying needs.
fn shown(record: &CurrentRecord) -> Entry {
    Entry {
        entry: record.entry.clone(),
        kind: record.kind,
        bin_role: record.bin_role,
        size: record.size,
        version: record.version.clone(),
        version_number: record.version_number,
        mtime: record.mtime,
        md5: record.md5.clone(),
        ..Entry::default()
    }
}
