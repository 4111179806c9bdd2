//! Deletes those shared notes from a staged copy that its source has lost since they were copied.
//!
//! It deletes only what the source lacks at that moment. A paused earlier owner of the job can
//! therefore not wipe the notes that a later one has copied.

use std::collections::BTreeSet;

use skep_metadata::wire::meta::v1::{
    EntryPath, FoundMeta, MetaQuery, SetMeta, StatQuery, WalkQuery, answer, query, tree_command,
};

use super::StagedCopy;
use crate::error_code::Failure;
use crate::service::id_bytes;
use crate::service::jobs::carried_notes::ENTRIES_PER_QUERY;
use crate::service::jobs::steps::step;
use crate::service::tree::absent_or_fault;

impl StagedCopy<'_> {
    /// Deletes the outdated notes of the staged root.
    pub(super) async fn drop_deleted_notes_of_root(&self) -> Result<(), Failure> {
        self.drop_deleted_notes(vec![id_bytes(Self::root_entry(self.running).0)]).await
    }

    /// Deletes the outdated notes of everything in the staged folder.
    pub(super) async fn drop_deleted_notes_of_members(&mut self) -> Result<(), Failure> {
        let mut after = Vec::new();
        loop {
            let (target, path) = (self.endpoints.target.subject(), Some(self.built_path(&[])));
            let walk = query::What::Walk(WalkQuery { path, after, ..WalkQuery::default() });
            let page = match self.ask_unrestricted(target, walk).await? {
                Some(answer::What::Walk(page)) => page,
                other => return Err(absent_or_fault(target, other)),
            };
            for some in page.entries.chunks(ENTRIES_PER_QUERY) {
                let entries = some.iter().filter_map(|walked| walked.entry.as_ref());
                self.drop_deleted_notes(entries.map(|entry| entry.entry.clone()).collect()).await?;
            }
            match page.entries.into_iter().next_back() {
                Some(last) if page.more => after = last.names,
                Some(_) | None => return Ok(()),
            }
            self.renew().await?;
        }
    }

    async fn drop_deleted_notes(&self, entries: Vec<bytes::Bytes>) -> Result<(), Failure> {
        let target = self.endpoints.target.subject();
        let within = Some(EntryPath { base: id_bytes(self.hidden()), names: Vec::new() });
        let question = query::What::Meta(MetaQuery { entries, within, ..MetaQuery::default() });
        let copied = match self.ask_unrestricted(target, question).await? {
            Some(answer::What::Meta(page)) => page.found,
            other => return Err(absent_or_fault(target, other)),
        };
        for notes in copied.chunk_by(|one, next| one.entry == next.entry) {
            self.drop_from_entry(notes).await?;
        }
        Ok(())
    }

    /// Compares the notes of one staged entry with those of its source.
    async fn drop_from_entry(&self, notes: &[FoundMeta]) -> Result<(), Failure> {
        // The first name is that of the staged root in the hidden folder.
        let Some(names) = notes.first().and_then(|note| note.names.get(1..)) else { return Ok(()) };
        let path = Some(self.source_path(names));
        let stat = query::What::Stat(StatQuery { path, with_meta: true, ..StatQuery::default() });
        // If the source is gone, the next round of catching up deletes the whole staged entry.
        let Some(answer::What::Entry(source)) =
            self.ask_unrestricted(self.endpoints.source.subject(), stat).await?
        else {
            return Ok(());
        };
        let kept: BTreeSet<String> = source.meta.into_iter().map(|note| note.namespace).collect();
        for note in notes.iter().filter(|note| !kept.contains(&note.namespace)) {
            let (path, namespace) = (Some(self.built_path(names)), note.namespace.clone());
            let delete = SetMeta { path, namespace, ..SetMeta::default() };
            step(self.running, &self.endpoints.target, tree_command::What::SetMeta(delete)).await?;
        }
        Ok(())
    }
}
