//! Infers stays for the moves of old logs, which recorded only the folders that an entry left.
//!
//! Those records lack names and datasources, and keep only the last departure from a folder.
//! Invariant: none of these gaps gives the past a reader. So what ended in an inferred stay also
//! needs all later ones, and only its author sees it if the place cannot be judged.

use skep_placement::ids::EntryId;

use super::{Itinerary, is_home_name};
use crate::keys::ByIdKey;
use crate::state::access::reach::former_places;
use crate::state::files::tree::bytes_of;
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, FormerPlace, PastRoot, Stay};

/// The datasource of a place that may have been in any.
pub(crate) const UNKNOWN_DATASOURCE: u64 = u64::MAX;

impl Itinerary {
    /// Returns the stays before the first recorded one, unless an earlier move has stored them.
    pub(super) fn inferred(
        &self,
        state: &dyn ReadState,
        entry: EntryId,
        own: &ByIdRecord,
    ) -> Result<Vec<Stay>, StateError> {
        let first = self.stays.first().unwrap_or(&self.present);
        let until = first.arrived_at;
        let began_at = if own.places().earlier().is_empty() { own.created_at } else { 1 };
        if until < began_at
            || self.stays.iter().any(|stay| stay.is_inferred)
            || !PastRule::OLD_MOVES_COUNT.holds_in(state)?
        {
            return Ok(Vec::new());
        }
        let id = |folder: &[u8]| EntryId::try_from(folder).unwrap_or_default();
        let chain: Vec<EntryId> = self.present.folders.iter().map(|it| id(it)).collect();
        let (earlier, here) = former_places::collect_all(state, entry, &chain)?;
        // A gateway also dates the arrival at a stay's end to hide that stay from shares.
        let oldest = earlier.first().or_else(|| here.first());
        if oldest.is_some_and(|oldest| (1..=until.min(oldest.left_at)).contains(&first.left_at)) {
            return Ok(Vec::new());
        }
        let mut stays = Vec::new();
        for (number, place) in earlier.iter().chain(&here).enumerate() {
            let mut stay = stay_in(state, place)?;
            if number >= earlier.len() && stay.depth_of(&EntryId::ROOT.0) == Some(0) {
                stay.datasource = 0;
            }
            stay.names.push(first.names.last().cloned().unwrap_or_default());
            // A later departure from a folder may have replaced an old one, except from a bin.
            if place.left_at <= until || !stay.is_in_bin() {
                stays.push(Stay { left_at: place.left_at.min(until), arrived_at: until, ..stay });
            }
        }
        Ok(stays)
    }

    /// Returns true if ids prove that a stay in an unknown datasource was in a root at `depth`.
    /// The top folder proves nothing, because it has the same id in all datasources.
    pub(crate) fn proves_root(&self, root: &PastRoot, stay: &Stay, depth: usize) -> bool {
        if root.home.is_empty() {
            let is_top = root.entry == EntryId::ROOT.0[..];
            return !is_top && stay.folders.get(depth) == Some(&root.entry);
        }
        let Some(home) = stay.folders.get(depth + 1) else { return false };
        self.stays.iter().chain([&self.present]).any(|known| {
            known.depth_of(&root.entry) == Some(depth)
                && known.depth_of(home) == Some(depth + 1)
                && root.holds(known, depth)
        })
    }
}

/// Looks up the names of a place. It was in this datasource if its last folder is known here.
fn stay_in(state: &dyn ReadState, place: &FormerPlace) -> Result<Stay, StateError> {
    let chain: Vec<EntryId> = former_places::ancestors(place).collect();
    let pairs = chain.iter().zip(chain.iter().skip(1));
    let names = pairs.map(|(parent, folder)| name_of(state, *folder, *parent));
    let names = names.collect::<Result<Vec<Option<String>>, StateError>>()?;
    let is_here = chain.first() == Some(&EntryId::ROOT) && matches!(names.last(), Some(Some(_)));
    Ok(Stay {
        datasource: if is_here { 0 } else { UNKNOWN_DATASOURCE },
        folders: chain.into_iter().map(bytes_of).collect(),
        names: names.into_iter().map(Option::unwrap_or_default).collect(),
        is_inferred: true,
        ..Stay::default()
    })
}

/// Returns the name of a folder that was in `parent`. A leaver's home counts as that of its heir.
fn name_of(
    state: &dyn ReadState,
    folder: EntryId,
    parent: EntryId,
) -> Result<Option<String>, StateError> {
    let is_in_parent = |record: &ByIdRecord| record.parent == parent.0[..];
    let mut record = read::get(state, &ByIdKey { entry: folder })?;
    if record.as_ref().is_some_and(|it| !is_in_parent(it)) {
        let mut above = bin_role::records_upward(state, folder)?.into_iter();
        record = above.find(|it| is_in_parent(it) && is_home_name(&it.name)).or(record);
    }
    Ok(record.map(|it| it.name))
}
