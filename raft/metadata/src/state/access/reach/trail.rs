//! The places that decide a caller's rights on one entry. `sight` builds and judges them.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::state::rights::bits;
use crate::state::{limits, lineage, read};
use crate::store::{ReadState, StateError};

/// The path from the root of the tree to an entry, and the caller's rights on that entry.
#[derive(Clone, Debug)]
pub(crate) struct Trail {
    pub(crate) rights: u32,
    /// The ids, including the entry's own. Empty if no reach applies.
    pub(super) chain: Vec<EntryId>,
    /// For a recycled entry, `chain` plus the folders that the entry was deleted from.
    pub(super) with_origin: Option<Vec<EntryId>>,
    /// The points in `with_origin` at which one former place ends and another begins.
    pub(super) place_ends: Vec<PlaceEnd>,
    /// For a recycled entry, the path that it had when it was deleted.
    pub(super) deleted_path: Option<String>,
    /// For a recycled file, the ids and paths of the files that received its content.
    pub(super) saved_into: Vec<Bytes>,
    /// The instant at which the entry is viewed, or 0 for the present.
    pub(super) at: u64,
    pub(super) is_bin: bool,
    /// True if the entry and all below it are hidden, whatever rights its places give.
    pub(super) is_hidden: bool,
    /// For a past entry, its trails in the places that the base of its path has left since `at`.
    pub(super) former: Vec<Trail>,
}

/// The end of one of the former places in a [`Trail`].
#[derive(Clone, Copy, Debug)]
pub(super) struct PlaceEnd {
    /// The number of ids in `with_origin` up to the end of the place.
    above: usize,
    /// The position in `chain` of the entry that was there.
    entry: usize,
}

impl Trail {
    pub(super) const UNRESTRICTED: Self = Self {
        rights: bits::ALL,
        chain: Vec::new(),
        with_origin: None,
        place_ends: Vec::new(),
        deleted_path: None,
        saved_into: Vec::new(),
        at: 0,
        is_bin: false,
        is_hidden: false,
        former: Vec::new(),
    };

    /// Returns true if the caller has all of these rights.
    pub(crate) fn allows(&self, needs: u32) -> bool {
        self.rights & needs == needs
    }

    /// Returns true if the entry is `folder` or lies below it, or did so before it was recycled.
    pub(super) fn is_within(&self, folder: &[u8]) -> bool {
        is_within(self.judged_chain(), folder)
    }

    pub(super) fn judged_chain(&self) -> &[EntryId] {
        self.with_origin.as_ref().unwrap_or(&self.chain)
    }

    /// Intersects the results of `judge` for the present place and for each former one.
    pub(super) fn in_all_places(&self, judge: impl Fn(&[EntryId]) -> u32) -> u32 {
        let present = judge(&self.chain);
        let Some(with_origin) = &self.with_origin else { return present };
        self.place_ends.iter().fold(present & judge(with_origin), |rights, end| {
            let (above, below) = (with_origin.iter().take(end.above), self.chain.iter());
            rights & judge(&above.chain(below.skip(end.entry)).copied().collect::<Vec<_>>())
        })
    }

    /// Adds the origin of the entry that comes next in the chain. Nested bins can make an origin
    /// arbitrarily long. If it is too long to check in full, the entry is hidden.
    pub(super) fn add_origin(&mut self, folders: &[Bytes]) -> Result<(), StateError> {
        let is_nested = self.with_origin.as_ref().is_some_and(|it| it.len() > self.chain.len());
        let with_origin = self.with_origin.get_or_insert_with(|| self.chain.clone());
        let places = folders.split(Bytes::is_empty).filter(|place| !place.is_empty());
        for (number, place) in places.enumerate() {
            if with_origin.len() + place.len() > limits::JUDGED_FOLDERS_MAX
                || self.place_ends.len() >= limits::JUDGED_PLACES_MAX
            {
                self.is_hidden = true;
                break;
            }
            if number > 0 || is_nested {
                let end = PlaceEnd { above: with_origin.len(), entry: self.chain.len() };
                self.place_ends.push(end);
            }
            for folder in place {
                with_origin.push(read::stored_id(folder, "an entry id")?);
            }
        }
        Ok(())
    }

    /// Returns the number of reads that a copy of the trail's origin counts as.
    pub(super) fn origin_reads(&self) -> usize {
        let folders = self.with_origin.as_deref().map_or(0, size_of_val);
        (folders + self.deleted_path.as_deref().map_or(0, str::len)) / limits::ORIGIN_BYTES_PER_READ
    }

    /// Charges a command for keeping this trail while it visits a folder's other members.
    pub(crate) fn kept(mut self, state: &dyn ReadState) -> Self {
        self.chain.shrink_to_fit();
        state.charge(size_of_val(self.chain.as_slice()) / limits::ORIGIN_BYTES_PER_READ * 2);
        self
    }

    pub(super) fn is_bin(&self) -> bool {
        self.is_bin
    }

    pub(crate) fn is_recycled(&self) -> bool {
        self.with_origin.is_some()
    }
}

/// Returns true if a chain passes through the lineage of `folder`. An empty id stands for the root
/// of the tree.
pub(super) fn is_within(chain: &[EntryId], folder: &[u8]) -> bool {
    chain.iter().any(|entry| folder.is_empty() || lineage::are_related(&entry.0, folder))
}
