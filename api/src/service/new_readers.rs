//! Refuses to bring an entry back to its old path if that would give it new readers by accident.
//!
//! Restores, restores from a recycle bin, and copies from the past to their own path all use these
//! checks. A *namesake* is a current entry that has the path of a former one of another lineage.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_metadata::state::{lineage, rights};
use skep_metadata::wire::meta::v1::{DiffQuery, Entry, EntryPath, answer, query};
use skep_placement::ids::EntryId;

use super::Service;
use super::place::Place;
use crate::auth::rights::{Authorized, ReadContent};
use crate::error_code::{ErrorCode, Failure};
use crate::request_context::RequestContext;

impl Service {
    /// Checks the folders above the target, if a copy from the past goes to its source's own path.
    pub(super) async fn check_return_of_copy(
        &self,
        from: &mut Authorized<ReadContent, Place>,
        to: &Place,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if !is_own_past(from.subject(), to) {
            return Ok(());
        }
        let (path, at) = (Some(to.entry()), from.subject().instant());
        let question = DiffQuery { path, at, limit: 1, shallow: true, ..DiffQuery::default() };
        let found = self.query(from, query::What::Diff(question), &context.continued()).await?;
        // Without a comparison, the path leads through a file, and the copy itself will fail.
        let Some(answer::What::Diff(page)) = found.what else { return Ok(()) };
        self.check_parents(to, &page.former_parents, context).await
    }

    /// Refuses a return to `place` if a namesake of a folder above it has other readers than that
    /// folder. `former` has the old id for each name that leads there, or an empty one if unknown.
    pub(super) async fn check_parents(
        &self,
        place: &Place,
        former: &[Bytes],
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let current = self.folders_above(place, former.len(), context).await?;
        let (replaced, namesakes): (Vec<Bytes>, BTreeSet<Bytes>) = former
            .iter()
            .zip(current)
            .filter_map(|(was, is)| Some((was.clone(), is?.entry)))
            .filter(|(was, is)| !was.is_empty() && !lineage::are_related(was, is))
            .unzip();
        self.refuse_exposure(place, &replaced, context).await?;
        self.refuse_publication(place, &namesakes, context).await
    }

    /// Returns the current entries at the first `count` names of the path to `place`.
    pub(super) async fn folders_above(
        &self,
        place: &Place,
        count: usize,
        context: &RequestContext,
    ) -> Result<Vec<Option<Entry>>, Failure> {
        let EntryPath { base, names } = place.entry();
        let paths: Vec<EntryPath> = (1..=count)
            .map(|depth| names.iter().take(depth).cloned().collect())
            .map(|names| EntryPath { base: base.clone(), names })
            .collect();
        self.entries_at(place, &paths, &context.continued()).await
    }

    /// Fails if one of the entries that namesakes have `replaced` has restricted access. Its old
    /// content would end up in an unrestricted entry.
    pub(super) async fn refuse_exposure(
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
    pub(super) async fn refuse_publication(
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

    /// Fails if one of the `receivers` of a restore was shared after the stamp `at`. The failure
    /// does not name the share, which may be hidden from the caller.
    pub(super) async fn refuse_later_shares(
        &self,
        place: &Place,
        receivers: &[Bytes],
        at: u64,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let view = self.metadata().system(context.continued().deadline()).await?;
        for receiver in receivers {
            let entry = EntryId::try_from(receiver.as_ref()).unwrap_or_default();
            let shares = view.workspaces_at(place.datasource(), entry)?;
            let mut roots = shares.iter().flat_map(|share| &share.roots);
            if roots.any(|root| root.entry == *receiver && root.shared_at > at) {
                let why = "the restore would put contents into a cell or link that was created \
                           after that time, and its users may never have seen them; to allow this, \
                           send intoShares, or use `skep restore --into-shares`";
                return Err(Failure::new(ErrorCode::IntoShares, why));
            }
        }
        Ok(())
    }
}

/// Returns true if `source` is the path of `target` at a past instant.
pub(super) fn is_own_past(source: &Place, target: &Place) -> bool {
    source.instant() != 0
        && source.datasource() == target.datasource()
        && source.entry() == target.entry()
}
