//! Finds entries by id for comments and activities, which need to know how much of an entry's
//! history the caller may see.

use skep_metadata::wire::meta::v1::{Entry, PastPeriods, answer, query};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;

use super::{VisibleRoot, below_root, place_of_uuid, roots};
use crate::app::Caller;
use crate::auth::rights::{ReadTree, if_allowed};
use crate::limits;
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::Place;

/// An entry that the caller may read.
#[derive(Clone, Debug)]
pub(crate) struct ReadableEntry {
    pub id: EntryId,
    pub entry: Entry,
    /// Its place in the workspace that shows the most of its past.
    pub place: Place,
    /// True if nothing in that workspace can be hidden from the caller.
    pub hides_nothing: bool,
    /// The times of its past that the caller may see, if it has moved or its cell was reopened.
    pub periods: PastPeriods,
}

impl ReadableEntry {
    /// Finds the entry that a client names by its id, or by that of a workspace with one root.
    pub(crate) async fn named(caller: &Caller, uuid: EntryId) -> Result<Self, Failure> {
        let missing = || Failure::not_found(&uuid.to_string());
        let place = place_of_uuid(caller, uuid).await?;
        place.refuse_top_level()?;
        let (datasource, mut id) = (place.datasource(), uuid);
        if place.id().0 == uuid.0 {
            id = Self::at(caller, place).await?.ok_or_else(missing)?.id;
        }
        EntryFinder::new(caller)?.find(datasource, id).await?.ok_or_else(missing)
    }

    /// Returns the stamp before which everything about the entry is hidden from the caller.
    pub(crate) fn since(&self) -> u64 {
        let of_share = self.place.root_record().first_shared_at().max(self.entry.visible_since);
        if self.periods.periods.is_empty() { of_share } else { 0 }
    }

    /// Returns true if the caller may see an activity. A move counts at the place that it led to.
    pub(crate) fn shows_activity(&self, stamp: u64) -> bool {
        stamp >= self.since() && self.periods.shows(stamp.saturating_add(1))
    }

    async fn at(caller: &Caller, place: Place) -> Result<Option<Self>, Failure> {
        let proof = caller.authorize::<ReadTree, _>(place.clone())?;
        let (hides_nothing, context) = (proof.reach().is_none(), caller.context().continued());
        let found = caller.service().stat(proof, StatRequest::default(), &context).await;
        let Some(entry) = if_allowed(found)? else { return Ok(None) };
        let Ok(id) = EntryId::try_from(entry.entry.as_ref()) else { return Ok(None) };
        let periods = if_allowed(Box::pin(periods(caller, &place, &entry)).await)?;
        let closed = place.root_record().closed_periods();
        let periods = periods.map(|periods| PastPeriods { closed, ..periods });
        Ok(periods.map(|periods| Self { id, entry, place, hides_nothing, periods }))
    }
}

/// Reads the periods of an entry's past. Most entries have never moved, which is cheaper to learn
/// without the caller's workspaces.
async fn periods(caller: &Caller, place: &Place, entry: &Entry) -> Result<PastPeriods, Failure> {
    let service = caller.service();
    let what = query::What::Periods(entry.entry.clone());
    let mut found = service.query_as_cluster(place.datasource(), what.clone()).await?.what;
    if matches!(&found, Some(answer::What::Periods(it)) if !it.periods.is_empty()) {
        let mut proof = caller.authorize::<ReadTree, _>(place.clone())?;
        found = service.query(&mut proof, what, &caller.context().continued()).await?.what;
    }
    match found {
        Some(answer::What::Periods(periods)) => Ok(periods),
        _ => Err(Failure::not_found(&place.path().to_string())),
    }
}

/// The roots of one caller, read once for many look-ups.
pub(crate) struct EntryFinder {
    caller: Caller,
    roots: Vec<VisibleRoot>,
}

/// Public: a finder holds its caller, and finds only what they may see.
impl EntryFinder {
    pub(crate) fn new(caller: &Caller) -> Result<Self, Failure> {
        let caller = caller.charged();
        let mut roots = roots(&caller)?;
        roots.sort_by_key(|root| root.place.root_record().shared_at);
        Ok(Self { caller, roots })
    }

    /// Returns `None` if the entry does not exist, is hidden, or has too long a path.
    pub(crate) async fn find(
        &self,
        datasource: DatasourceId,
        id: EntryId,
    ) -> Result<Option<ReadableEntry>, Failure> {
        let context = self.caller.context().continued();
        let mut tried = None;
        // A concurrent rename makes the lookup by path fail, so retry until the path is stable.
        loop {
            let located = self.caller.service().locate(datasource, id, &context).await?;
            let Some((names, ancestors)) = located.as_ref().filter(|_| located != tried) else {
                return Ok(None);
            };

            for root in &self.roots {
                if root.place.datasource() == datasource
                    && let Some(below) = below_root(&root.place, root.base, id, names, ancestors)
                    && below.iter().map(String::len).sum::<usize>() <= limits::PATH_BYTES
                {
                    let place = root.place.with_path(root.place.path().descendant(below)?);
                    let found = ReadableEntry::at(&self.caller, place).await?;
                    if found.as_ref().is_some_and(|found| found.id == id) {
                        return Ok(found);
                    }
                }
            }
            tried = located;
        }
    }
}
