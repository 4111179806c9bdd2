//! Finds an entry by the start of its id.
//!
//! Invariant: entries that the caller may not read have no effect on the result.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::{Entry, LocateAnswer, answer, query};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;

use super::{Preference, VisibleRoot, best, roots};
use crate::app::Caller;
use crate::limits;
use crate::service::paths::place::Place;

/// The length of the prefixes that a datasource looks up.
const ASKED_BYTES: usize = 6;

/// The readable entries that have the prefix.
#[derive(Default)]
struct Matches {
    live: Vec<Place>,
    /// Those in recycle bins, by the stamp of their deletion.
    recycled: BTreeMap<u64, Place>,
}

/// Returns the only readable match outside the recycle bins, and nothing if there are several.
/// Without any, it returns the one that was deleted last. A workspace's id stands for its top.
pub(crate) async fn place_of_prefix(
    caller: &Caller,
    prefix: &[u8],
    preference: Preference<'_>,
) -> Result<Option<Place>, Failure> {
    let caller = &caller.charged();
    let mut by_datasource: BTreeMap<DatasourceId, Vec<VisibleRoot>> = BTreeMap::new();
    for root in roots(caller)? {
        if root.place.id().0.starts_with(prefix) {
            return caller.place(root.place.path().prefix(1)).map(Some);
        }
        by_datasource.entry(root.place.datasource()).or_default().push(root);
    }
    let datasources = Vec::from_iter(by_datasource);
    let asked = Bytes::copy_from_slice(prefix.get(..ASKED_BYTES).unwrap_or(prefix));
    let mut matches = Matches::default();
    let mut silent = None;
    for some in datasources.chunks(limits::DATASOURCE_LOOKUPS) {
        let mut questions = Vec::new();
        for (datasource, _) in some {
            let question = query::What::LocateByPrefix(asked.clone());
            questions.push(caller.service().query_as_cluster(*datasource, question));
        }
        for (answered, (_, roots)) in join_all(questions).await.into_iter().zip(some) {
            match answered.map(|it| it.what) {
                Ok(Some(answer::What::LocateMany(mut all))) => {
                    let has_prefix = |entry: &Entry| entry.entry.starts_with(prefix);
                    all.found.retain(|it| it.entry.as_ref().is_some_and(has_prefix));
                    matches.add(&caller.continued(), roots, all.found, preference).await?;
                }
                Ok(_) => {}
                Err(failure) => silent = Some(failure),
            }
        }
    }
    match (matches.live.pop(), silent) {
        (Some(place), _) => Ok(matches.live.is_empty().then_some(place)),
        (None, Some(failure)) => Err(failure),
        (None, None) => Ok(matches.recycled.into_values().next_back()),
    }
}

impl Matches {
    async fn add(
        &mut self,
        caller: &Caller,
        roots: &[VisibleRoot],
        found: Vec<LocateAnswer>,
        preference: Preference<'_>,
    ) -> Result<(), Failure> {
        for located in found {
            let Some(id) = located.entry.as_ref().map(|it| id_of(&it.entry)) else { continue };
            let ancestors: Vec<EntryId> = located.ancestors.iter().map(id_of).collect();
            let place = best(caller, roots, id, &located.names, &ancestors, preference).await?;
            let Some(place) = place else { continue };
            if located.is_of_bin() {
                self.recycled.insert(located.recycled_at, place);
            } else {
                self.live.push(place);
            }
        }
        Ok(())
    }
}

fn id_of(id: &Bytes) -> EntryId {
    EntryId::try_from(id.as_ref()).unwrap_or_default()
}
