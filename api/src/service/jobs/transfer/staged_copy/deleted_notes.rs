//! Deletes those shared notes from a staged copy that its source has lost since they were copied.
//!
//! It deletes only what the source lacks at that moment. A paused earlier owner of the job can
//! therefore not wipe the notes that a later one has copied.
//!
//! Invariant: a staged file loses a note only while its source still has the staged content.

use std::collections::BTreeSet;

use skep_metadata::wire::meta::v1::{
    Entry, EntryPath, FoundMeta, MetaQuery, SetMeta, StatQuery, WalkQuery, answer, query,
    tree_command,
};
use skep_ports::error_code::Failure;

use super::StagedCopy;
use crate::service::files::tree::absent_or_fault;
use crate::service::id_bytes;
use crate::service::jobs::steps::step;
use crate::service::jobs::transfer::carried_notes::ENTRIES_PER_QUERY;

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
            let page = match self.target_side().ask(walk).await? {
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
        let within = Some(EntryPath::new(id_bytes(self.hidden()), Vec::new()));
        let question = query::What::Meta(MetaQuery { entries, within, ..MetaQuery::default() });
        let copied = match self.target_side().ask(question).await? {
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
        // If the source is gone or replaced, the next round of catching up deletes the whole staged
        // entry. There may be no next round, so the entry keeps its notes until then.
        let Some(source) = self.source_at(names, 0).await? else { return Ok(()) };
        let kept: BTreeSet<&str> = source.meta.iter().map(|note| note.namespace.as_str()).collect();
        let lost: Vec<_> = notes.iter().filter(|it| !kept.contains(&*it.namespace)).collect();
        let is_same = |then: Entry| then.entry == source.entry && then.version == source.version;
        if lost.is_empty()
            || !self.source_at(names, self.source_instant).await?.is_some_and(is_same)
        {
            return Ok(());
        }
        for note in lost {
            let (path, namespace) = (Some(self.built_path(names)), note.namespace.clone());
            let delete = SetMeta { path, namespace, ..SetMeta::default() };
            step(self.running, &self.endpoints.target, tree_command::What::SetMeta(delete)).await?;
        }
        Ok(())
    }

    /// Returns the source entry that has a path at an instant. For the present, it has its notes.
    async fn source_at(&self, names: &[String], at: u64) -> Result<Option<Entry>, Failure> {
        let path = Some(self.source_path(names));
        let stat = StatQuery { path, at, with_meta: at == 0, ..StatQuery::default() };
        Ok(match self.source_side().ask(query::What::Stat(stat)).await? {
            Some(answer::What::Entry(entry)) => Some(entry),
            _ => None,
        })
    }
}
