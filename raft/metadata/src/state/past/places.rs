//! The only code that reads or writes the former places in a [`ByIdRecord`]. There are three kinds:
//!
//! - The *origin* of a recycled entry, whose restrictions still apply (`reach::origin`).
//! - The folders that it has left, which tell what a share may show (`reach::former_places`).
//! - Its *stays*, which decide who reads its past (`stays`, `reach::past_readers`).

use std::ops::RangeBounds;

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::EntryId;

use super::rule::PastRule;
use super::stays::{self, Itinerary};
use crate::state::access::reach::former_places;
use crate::state::files::path::Located;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{ByIdRecord, FormerPlace, Stay};

/// A view of the former places in a record, which is borrowed for reading or for writing.
pub(crate) struct Places<R>(R);

/// The origin in a record. It is empty unless the entry is or was last in a recycle bin.
pub(crate) struct StoredOrigin<'a> {
    pub(crate) folders: &'a [Bytes],
    pub(crate) path: &'a str,
    /// The id and path of each file that has received the entry's content.
    pub(crate) saved_into: &'a [Bytes],
}

impl ByIdRecord {
    pub(crate) fn places(&self) -> Places<&Self> {
        Places(self)
    }

    pub(crate) fn places_mut(&mut self) -> Places<&mut Self> {
        Places(self)
    }
}

impl<'a> Places<&'a ByIdRecord> {
    pub(crate) fn origin(&self) -> StoredOrigin<'a> {
        let ByIdRecord { recycled_from, recycled_as, saved_into, .. } = self.0;
        StoredOrigin { folders: recycled_from, path: recycled_as, saved_into }
    }

    pub(crate) fn name_before_bin(&self) -> Option<&'a str> {
        self.0.recycled_as.rsplit('/').next().filter(|name| !name.is_empty())
    }

    /// Returns the folders that the entry has left under its present id, oldest first.
    pub(crate) fn former(&self) -> &'a [FormerPlace] {
        &self.0.former_places
    }

    /// Returns those that it has left under earlier ids, mostly in other datasources.
    pub(crate) fn earlier(&self) -> &'a [FormerPlace] {
        &self.0.earlier_places
    }

    pub(crate) fn has_moved_since(&self, stamp: u64) -> bool {
        self.former().iter().any(|place| place.left_at > stamp)
    }

    pub(super) fn stays(&self) -> Result<Vec<Stay>, StateError> {
        self.0.stays.iter().map(decode).collect()
    }

    /// Returns the place that a leaver's home got in the home of its heir.
    pub(super) fn handed_to(&self) -> Option<&'a Stay> {
        self.0.handed_to.as_deref()
    }

    /// Returns the stamp of the entry's last move that no stay records, or 0.
    pub(super) fn last_unrecorded_move(&self) -> Result<u64, StateError> {
        let last = self.former().last().or_else(|| self.earlier().last());
        let unrecorded = last.map_or(0, |place| place.left_at);
        self.0.stays.first().map_or(Ok(unrecorded), |first| Ok(decode(first)?.arrived_at))
    }
}

impl Places<&mut ByIdRecord> {
    pub(crate) fn set_origin(&mut self, folders: Vec<Bytes>, path: String) {
        (self.0.recycled_from, self.0.recycled_as) = (folders, path);
    }

    pub(crate) fn set_saved_into(&mut self, files: Vec<Bytes>) {
        self.0.saved_into = files;
    }

    /// Records that the entry leaves the folder in which it is `located`.
    pub(crate) fn leave_folder(
        &mut self,
        transaction: &Transaction<'_>,
        located: &Located,
    ) -> Result<(), StateError> {
        self.0.former_places =
            former_places::after_move(transaction.state(), located, transaction.stamp())?;
        Ok(())
    }

    /// Records that the entry leaves its folder or its name.
    pub(crate) fn end_stay(
        &mut self,
        transaction: &Transaction<'_>,
        entry: EntryId,
    ) -> Result<(), StateError> {
        self.set_stays(&Itinerary::ending(transaction, entry)?);
        Ok(())
    }

    /// Forgets the moves at certain stamps, as if the entry had always been where it is.
    pub(crate) fn forget(&mut self, stamps: impl RangeBounds<u64>) -> Result<(), StateError> {
        self.0.former_places.retain(|place| !stamps.contains(&place.left_at));
        let mut stays = self.0.places().stays()?;
        stays.retain(|stay| !stamps.contains(&stay.left_at));
        self.set_stays(&stays);
        Ok(())
    }

    /// Lets the past of a leaver's home, which has just moved, count as spent at its new place.
    pub(crate) fn hand_over(
        &mut self,
        transaction: &Transaction<'_>,
        home: EntryId,
    ) -> Result<(), StateError> {
        if transaction.follows(PastRule::MOVES_RECORD_STAYS) {
            self.0.handed_to = Some(Box::new(Itinerary::of(transaction.state(), home)?.present));
        }
        self.forget(transaction.stamp()..=transaction.stamp())
    }

    /// Gives a new entry the places that it had under its former id in this datasource.
    pub(crate) fn take_over(&mut self, places: Vec<FormerPlace>, stays: &[Stay]) {
        self.0.earlier_places = former_places::bounded(places);
        self.set_stays(stays);
    }

    /// Gives an entry the places of its predecessor in another datasource, before any of its own.
    pub(crate) fn adopt(
        &mut self,
        places: &[FormerPlace],
        carried: &[Stay],
        stamp: u64,
    ) -> Result<(), StateError> {
        self.0.earlier_places = former_places::bounded(places.to_vec());
        self.0.earlier_places.iter_mut().for_each(|place| place.left_at = place.left_at.min(stamp));
        if carried.is_empty() {
            return Ok(());
        }
        let mut own = self.0.places().stays()?;
        own.retain(|stay| stay.datasource == 0 && stay.left_at > self.0.created_at);
        let end = own.first().map_or(stamp, |own| own.left_at - 1);
        let earlier = carried.iter().map(|it| Stay { left_at: it.left_at.min(end), ..it.clone() });
        self.set_stays(&stays::bounded(earlier.chain(own).collect()));
        Ok(())
    }

    fn set_stays(&mut self, stays: &[Stay]) {
        self.0.stays = stays.iter().map(|stay| stay.encode_to_vec().into()).collect();
    }
}

fn decode(stay: &Bytes) -> Result<Stay, StateError> {
    Stay::decode(stay.clone())
        .map_err(|error| StateError::corrupt(format!("a former place cannot be read: {error}")))
}
