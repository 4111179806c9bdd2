//! Refuses to bring an entry back to its old path if that would give it new readers by accident.
//!
//! Restores, restores from a recycle bin, and copies from the past into their own folder all use
//! these checks. A *namesake* is a current entry that has the path of a former one of another
//! lineage.
//!
//! Invariant: the command carries the folders that were checked, and no other can take their place.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{self, bits};
use skep_metadata::wire::meta::v1::{
    DiffPage, DiffQuery, Entry, EntryPath, ParentsPin, Precondition, answer, query,
};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Authorized, ReadContent, WriteTree};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;

/// The folders above a place, as they were when a return to it was allowed.
#[derive(Default)]
#[must_use = "without it, the command misses a rename since the check"]
pub(in crate::service) struct CheckedParents(Option<Box<ParentsPin>>);

impl CheckedParents {
    /// Extends a condition, so that it fails if another folder has taken one of their names.
    pub(in crate::service) fn guard(
        &self,
        mut condition: Option<Precondition>,
    ) -> Option<Precondition> {
        if let Some(pin) = &self.0 {
            condition.get_or_insert_default().parents_pin = Some(pin.clone());
        }
        condition
    }
}

impl Service {
    /// Checks the folders above the target, if a copy from the past goes into its source's folder.
    pub(in crate::service) async fn check_return_of_copy(
        &self,
        from: &mut Authorized<ReadContent, Place>,
        to: &Place,
        context: &RequestContext,
    ) -> Result<CheckedParents, Failure> {
        if !returns_to_folder(from.subject(), to) {
            return Ok(CheckedParents::default());
        }
        let (path, at) = (Some(from.subject().entry()), from.subject().instant());
        let question = DiffQuery { path, at, limit: 1, shallow: true, ..DiffQuery::default() };
        let found = self.query(from, query::What::Diff(question), &context.continued()).await?;
        // Without a comparison, the path leads through a file, and the copy itself will fail.
        let Some(answer::What::Diff(page)) = found.what else {
            return Ok(CheckedParents::default());
        };
        refuse_bin_namesake(&page)?;
        self.check_parents(to, &page.former_parents, context).await
    }

    /// Refuses a return to `place` if a namesake of a folder above it has other readers than that
    /// folder. `former` has the old id for each name that leads there, or an empty one if unknown.
    pub(in crate::service) async fn check_parents(
        &self,
        place: &Place,
        former: &[Bytes],
        context: &RequestContext,
    ) -> Result<CheckedParents, Failure> {
        let current = self.folders_above(place, former.len(), context).await?;
        // A missing folder is recreated with its former lineage.
        let folders = former.iter().zip(&current);
        let folders = folders.map(|(was, is)| is.as_ref().map_or(was, |is| &is.entry).clone());
        let pin = ParentsPin { path: Some(place.entry()), folders: folders.collect() };
        let (replaced, namesakes): (Vec<Bytes>, BTreeSet<Bytes>) = former
            .iter()
            .zip(current)
            .filter_map(|(was, is)| Some((was.clone(), is?.entry)))
            .filter(|(was, is)| !was.is_empty() && !lineage::are_related(was, is))
            .unzip();
        self.refuse_exposure(place, &replaced, context).await?;
        self.refuse_publication(place, &namesakes, context).await?;
        let is_sent = !former.is_empty();
        Ok(CheckedParents(is_sent.then(|| Box::new(pin))))
    }

    /// Returns the current entries at the first `count` names of the path to `place`.
    pub(in crate::service) async fn folders_above(
        &self,
        place: &Place,
        count: usize,
        context: &RequestContext,
    ) -> Result<Vec<Option<Entry>>, Failure> {
        let EntryPath { base, names, .. } = place.entry();
        let paths: Vec<EntryPath> = (1..=count)
            .map(|depth| names.iter().take(depth).cloned().collect())
            .map(|names| EntryPath::new(base.clone(), names))
            .collect();
        self.entries_at(place, &paths, &context.continued()).await
    }

    /// Fails if one of the entries that namesakes have `replaced` has restricted access. Its old
    /// content would end up in an unrestricted entry.
    pub(in crate::service) async fn refuse_exposure(
        &self,
        place: &Place,
        replaced: &[Bytes],
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if replaced.is_empty() {
            return Ok(());
        }
        let view = self.metadata().system(context.continued().deadline()).await?;
        if !rights::restricts_any(&view, replaced)? {
            return Ok(());
        }
        let why = format!(
            "{}: a file or folder with restricted access has been replaced by another one of the \
             same name; rename or delete the newer one first",
            place.path()
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Fails if one of the `namesakes` that would get the past of other entries has readers of its
    /// own.
    pub(in crate::service) async fn refuse_publication(
        &self,
        place: &Place,
        namesakes: &BTreeSet<Bytes>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if namesakes.is_empty() {
            return Ok(());
        }
        let view = self.metadata().system(context.continued().deadline()).await?;
        if !rights::opens_any(&view, place.datasource(), namesakes)? {
            return Ok(());
        }
        let why = "a shared file or folder has taken the name of another one, whose contents the \
                   restore would share too; rename the shared one, or stop sharing it";
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Returns the lineages that a copy keeps even under another name. One that would keep the
    /// caller from filling or removing the copy is left out, unless it also hides something.
    pub(in crate::service) fn kept_lineages(
        &self,
        source: &Place,
        target: &Authorized<WriteTree, Place>,
    ) -> Result<KeptLineages, Failure> {
        // The operator copies the past only in place of a restore.
        let is_restore = target.who().is_operator() && source.instant() != 0;
        if !is_restore && !returns_to_folder(source, target.subject()) {
            return Ok(KeptLineages::default());
        }
        // This view is at least as recent as the one that authorized the copy.
        let view = self.metadata().system_stale();
        let of = |named: &Bytes| lineage::of(named).to_vec();
        let mut kept: BTreeSet<_> = rights::restrictions(&view)?.entries.iter().map(of).collect();
        let layers = target.reach().into_iter().flat_map(|reach| &reach.layers);
        let (rows, mut is_narrowed) = (layers.flat_map(|layer| &layer.at), false);
        for row in rows.filter(|row| row.rights & bits::WRITING != bits::WRITING) {
            is_narrowed |= kept.remove(lineage::of(&row.entry));
        }
        if is_narrowed {
            kept.extend(rights::confidential_entries(&view)?.iter().map(of));
        }
        Ok(KeptLineages(kept))
    }
}

/// The restricted lineages, for a copy from the past into its source's folder. Its other entries
/// start new ones, so that a later restriction on the copy does not affect the original.
#[derive(Default)]
pub(in crate::service) struct KeptLineages(BTreeSet<Vec<u8>>);

impl KeptLineages {
    /// Returns true if the copy of this entry gets its lineage.
    pub(in crate::service) fn contains(&self, entry: &[u8]) -> bool {
        self.0.contains(lineage::of(entry))
    }
}

/// Returns true if `source` is in the past, and has the path of `target` except for the last name.
fn returns_to_folder(source: &Place, target: &Place) -> bool {
    let (mut from, mut to) = (source.entry(), target.entry());
    source.instant() != 0
        && source.datasource() == target.datasource()
        && from.names.pop().is_some() == to.names.pop().is_some()
        && from == to
}

/// Returns true if `source` is the path of `target` at a past instant.
pub(in crate::service) fn is_own_past(source: &Place, target: &Place) -> bool {
    source.instant() != 0
        && source.datasource() == target.datasource()
        && source.entry() == target.entry()
}

/// Fails if the past would go into another entry of a recycle bin, which has other restrictions.
fn refuse_bin_namesake(page: &DiffPage) -> Result<(), Failure> {
    if page.is_in_bin_namesake {
        let why = "another entry in the recycle bin has this name now; rename or delete it first";
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    Ok(())
}
