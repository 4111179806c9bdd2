//! Judges the past of an entry that has moved: its older versions, its comments and activities, and
//! the members of the recycle bins that moved with it.
//!
//! Invariant: a move gives the past no new readers, and takes none away. Each piece of it belongs
//! to the stay in which it ended, and needs the right to read that place now, in any workspace.

use std::borrow::Cow;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::{Sight, Trail, in_force, rights_at};
use crate::keys::{ByIdKey, Descending, StampKey, VersionKey};
use crate::state::files::tree::bytes_of;
use crate::state::past::stays::{Itinerary, UNKNOWN_DATASOURCE};
use crate::state::rights::bits;
use crate::state::{limits, lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::{
    Actor, ByIdRecord, CurrentRecord, EntryKind, PastPeriod, PastPeriods, PastRoot, Reach, Stay,
    VersionRecord,
};

/// The past of one moved entry, as one caller may see it.
pub(crate) struct MovedPast<'a> {
    sight: Sight<'a>,
    reach: &'a Reach,
    /// The caller's id, or an empty one if it gives no rights to what they wrote.
    reader: &'a Bytes,
    entry: EntryId,
    places: Itinerary,
    /// Those of the caller's roots that the entry has been in.
    roots: Vec<&'a PastRoot>,
    /// The caller's shares that have held the entry, and the stamps up to which they hide its past.
    shares: Vec<(Cow<'a, Reach>, u64)>,
    /// The stamp up to which the caller's share hides the entry's past.
    since: u64,
}

impl<'a> Sight<'a> {
    /// Returns `None` if the entry has never moved, or if the reach does not judge former places.
    pub(crate) fn moved_past(&self, entry: EntryId) -> Result<Option<MovedPast<'a>>, StateError> {
        if self.reach.is_none_or(|reach| reach.past.is_none()) {
            return Ok(None);
        }
        self.past_along(entry, Itinerary::of(self.state, entry)?)
    }

    /// Returns true if the caller may see a draft that a save has brought from another folder.
    pub(super) fn shows_foreign_draft(
        &self,
        entry: EntryId,
        version: &VersionRecord,
        place: &Stay,
    ) -> Result<bool, StateError> {
        let places = Itinerary::of_draft(self.state, entry, place.clone())?;
        let Some(past) = self.past_along(entry, places)? else { return Ok(true) };
        let periods = past.periods_for(&past.record_of(EntryKind::File, version))?;
        Ok(periods.periods.first().is_some_and(|period| period.since == 0))
    }

    fn past_along(
        &self,
        entry: EntryId,
        places: Itinerary,
    ) -> Result<Option<MovedPast<'a>>, StateError> {
        let Some(reach) = self.reach else { return Ok(None) };
        let Some(readable) = &reach.past else { return Ok(None) };
        if places.stays.is_empty() {
            return Ok(None);
        }
        let folders = places.stays.iter().map(|stay| stay.folders.len()).sum::<usize>();
        self.state.charge(readable.roots.len() * folders / limits::COMPARISONS_PER_READ);
        let was_in = |root: &&PastRoot| {
            places.stays.iter().any(|stay| depth_in(stay, entry, &root.entry).is_some())
        };
        let roots: Vec<&PastRoot> = readable.roots.iter().filter(was_in).collect();
        let since = self.since_of(entry)?;
        let stamp = read::get(self.state, &StampKey {})?.unwrap_or(0);
        let mut shares = vec![(Cow::Borrowed(reach), since)];
        for root in roots.iter().copied() {
            if root.reach.as_ref().is_some_and(|it| !it.share_root.is_empty())
                && let Some(share) = in_force(self.state, root.reach.as_ref(), stamp)?
            {
                let mut since = Sight::new(self.state, Some(&*share)).since_of(entry)?;
                if depth_in(&places.present, entry, &root.entry).is_none() {
                    // `since_of` knows when an entry came into a share only while it is there.
                    // This one has left, so assume that it came with its last unrecorded move.
                    since = places.stays.iter().map(|stay| stay.arrived_at).fold(since, u64::max);
                }
                shares.push((share, since));
            }
        }
        let reader = &readable.reader;
        Ok(Some(MovedPast { sight: *self, reach, reader, entry, places, roots, shares, since }))
    }

    /// Returns the periods of an entry's past. There are none if it has never moved.
    pub(crate) fn periods_of(&self, entry: EntryId) -> Result<PastPeriods, StateError> {
        if let Some(past) = self.moved_past(entry)? {
            return past.periods(&read::expect(self.state, &ByIdKey { entry })?);
        }
        let has_moved = !Itinerary::of(self.state, entry)?.stays.is_empty();
        let whole = PastPeriod::last(self.since_of(entry)?);
        Ok(PastPeriods { periods: Vec::from_iter(has_moved.then_some(whole)), closed: Vec::new() })
    }

    /// Returns true if a member of a recycle bin was deleted where the caller could not see it:
    /// before their share showed the bin, while their cell had ended, or in a place that they
    /// cannot read and that the bin has left since.
    pub(super) fn hides_deletion(
        &self,
        bin: &Trail,
        entry: EntryId,
        record: &ByIdRecord,
    ) -> Result<bool, StateError> {
        // An entry that was moved into the bin may have been there since its creation.
        let deleted_at = if record.deleted_at == 0 { record.created_at } else { record.deleted_at };
        // The steps of a batch share a stamp, so one at that instant may have come before.
        let was_before_share = (1..=self.since_along(&bin.chain)?).contains(&deleted_at);
        let mut was_elsewhere = false;
        if self.reach.is_some_and(|reach| reach.past.is_some())
            && let Some(&bin) = bin.chain.last()
            && Itinerary::of(self.state, bin)?
                .stays
                .last()
                .is_some_and(|it| it.left_at >= deleted_at)
            && let Some(past) = self.moved_past(entry)?
        {
            was_elsewhere = !past.periods(record)?.shows(deleted_at);
        }
        Ok(was_before_share || self.was_closed(deleted_at) || was_elsewhere)
    }
}

impl MovedPast<'_> {
    /// Returns true if a version is current, or ended where the caller may see it. If the next one
    /// has been pruned, that must hold wherever it could have ended.
    pub(crate) fn shows_version(&self, version: &VersionRecord) -> Result<bool, StateError> {
        let key = VersionKey { entry: self.entry, number: Descending(version.number) };
        let next = read::rows_before(self.sight.state, &key).next().transpose()?;
        let Some((_, next)) = next.filter(|(key, _)| key.entry == self.entry) else {
            return Ok(true);
        };
        let latest = next.created_at;
        let is_exact = next.number == version.number + 1;
        let earliest = if is_exact { latest } else { latest.min(version.created_at + 1) };
        let mut periods = self.periods_for(&self.record_of(EntryKind::File, version))?;
        // A draft was never current in a share.
        for period in periods.periods.iter_mut().filter(|it| version.is_draft && it.since != 0) {
            period.since = u64::MAX;
        }
        let ends = periods.periods.iter().map(|period| period.until.saturating_add(1));
        let mut stamps = ends.filter(|it| (earliest..=latest).contains(it)).chain([earliest]);
        Ok(stamps.all(|stamp| periods.shows_from(stamp, version.author.as_ref())))
    }

    fn periods(&self, record: &ByIdRecord) -> Result<PastPeriods, StateError> {
        let last = VersionKey { entry: self.entry, number: Descending(record.last_version) };
        let version = read::get(self.sight.state, &last)?.unwrap_or_default();
        self.periods_for(&self.record_of(record.kind(), &version))
    }

    fn record_of(&self, kind: EntryKind, version: &VersionRecord) -> CurrentRecord {
        CurrentRecord {
            entry: bytes_of(self.entry),
            kind: kind.into(),
            size: version.size,
            mtime: version.mtime,
            ..CurrentRecord::default()
        }
    }

    /// Judges all stays. Rules on files test `record`.
    fn periods_for(&self, record: &CurrentRecord) -> Result<PastPeriods, StateError> {
        // A caller who could download the past from here must be allowed that there too.
        let here = self.rights_in(self.reach, &self.places.present, record)?;
        let needs = bits::READ | (here & bits::DOWNLOAD);
        let mut periods: Vec<PastPeriod> = Vec::new();
        for stay in &self.places.stays {
            let mut since = self.since_in(stay, record, needs)?;
            let mut author = Bytes::new();
            if since == u64::MAX && stay.datasource == UNKNOWN_DATASOURCE && !self.reader.is_empty()
            {
                since = self.since;
                author.clone_from(self.reader);
            }
            // In a recycle bin, the restrictions of the place before it still applied.
            if stay.is_in_bin() && periods.last().is_some_and(|before| before.since == u64::MAX) {
                since = u64::MAX;
            }
            if periods.last().is_none_or(|last| last.until < stay.left_at) {
                periods.push(PastPeriod { until: stay.left_at, ..PastPeriod::default() });
            }
            // An inferred stay may also have been the true place in any earlier period.
            let affected = if stay.is_inferred && !stay.is_in_bin() { usize::MAX } else { 1 };
            for period in periods.iter_mut().rev().take(affected) {
                period.since = period.since.max(since);
                if !author.is_empty() {
                    period.author.clone_from(&author);
                }
            }
        }
        periods.push(PastPeriod::last(self.since));
        Ok(PastPeriods { periods, closed: Vec::new() })
    }

    /// Returns the stamp after which the caller may see what ended during a stay.
    fn since_in(&self, stay: &Stay, record: &CurrentRecord, needs: u32) -> Result<u64, StateError> {
        let mut since = u64::MAX;
        for (share, hidden_until) in &self.shares {
            if let Some(place) = self.within_share(stay, &share.share_root)?
                && self.rights_in(share, &place, record)? & needs == needs
            {
                since = since.min(*hidden_until);
            }
        }
        let is_unknown = stay.datasource == UNKNOWN_DATASOURCE;
        for root in &self.roots {
            if let Some(depth) = depth_in(stay, self.entry, &root.entry)
                && (root.holds(stay, depth)
                    || is_unknown && self.places.proves_root(root, stay, depth))
                && let Some(reach) = &root.reach
                && !self.was_in_namesake(root, stay, depth)?
                && self.rights_in(reach, stay, record)? & needs == needs
            {
                // A share hides the time up to the last unrecorded move, as in `past_along`.
                let arrived_at = if reach.since == 0 { 0 } else { stay.arrived_at };
                since = since.min(reach.since.max(arrived_at));
            }
        }
        Ok(since)
    }

    /// Returns true if the folder at `depth` only has the lineage of a root, which existed too.
    fn was_in_namesake(
        &self,
        root: &PastRoot,
        stay: &Stay,
        depth: usize,
    ) -> Result<bool, StateError> {
        if stay.datasource != 0 || stay.folders.get(depth).is_none_or(|it| *it == root.entry) {
            return Ok(false);
        }
        let entry = EntryId::try_from(root.entry.as_ref()).unwrap_or_default();
        let record = read::get(self.sight.state, &ByIdKey { entry })?;
        Ok(record.is_some_and(|it| it.created_at <= stay.left_at))
    }

    /// Returns a place within a share as if its root had never moved. The moves of that root
    /// are judged by the share's `since`.
    fn within_share(&self, stay: &Stay, root: &Bytes) -> Result<Option<Stay>, StateError> {
        let Ok(id) = EntryId::try_from(root.as_ref()) else { return Ok(None) };
        let Some(depth) = depth_in(stay, self.entry, root) else { return Ok(None) };
        let named = PastRoot { entry: root.clone(), ..PastRoot::default() };
        if self.was_in_namesake(&named, stay, depth)? {
            return Ok(None);
        }
        let now = Itinerary::of(self.sight.state, id)?.present;
        Ok(Some(
            Stay { passed: stay.passed.clone(), is_inferred: stay.is_inferred, ..now }
                .with_rest(stay, depth),
        ))
    }

    /// Returns the rights to read and download that a reach gives at a place.
    fn rights_in(
        &self,
        reach: &Reach,
        place: &Stay,
        record: &CurrentRecord,
    ) -> Result<u32, StateError> {
        // In another part, the folders that grants and shares name had other ids.
        let successors = reach.layers.iter().map(|layer| &layer.within);
        let successors = successors.chain(&self.places.present.folders);
        let chain = place.folders.iter().map(|folder| {
            let id = successors.clone().find(|it| lineage::are_related(it, folder));
            EntryId::try_from(id.unwrap_or(folder).as_ref()).unwrap_or_default()
        });
        let chain: Vec<EntryId> = chain.chain([self.entry]).collect();
        let state = self.sight.state;
        state.charge(reach.layers.len() * chain.len() / limits::COMPARISONS_PER_READ);
        let mut rights = rights_at(reach, &chain) & bits::READING;
        if !place.passed.is_empty() {
            let rows = reach.layers.iter().flat_map(|layer| &layer.at);
            let rows = rows.filter(|row| place.may_have_passed(&row.entry)).map(|row| row.rights);
            let rules = reach.entry_rules.iter().map(|rule| !rule.denied);
            rights = rows.chain(rules).fold(rights, |all, left| all & left);
        }
        if place.is_inferred && place.names.iter().any(String::is_empty) {
            let rules = reach.entry_rules.iter().filter(|rule| rule.tests_path());
            rights = rules.fold(rights, |all, rule| all & !rule.denied);
        }
        if !reach.entry_rules.is_empty() {
            let path = format!("/{}", place.names.join("/"));
            let trail = Trail { chain, ..Trail::UNRESTRICTED };
            rights &= !Sight::new(state, Some(reach)).denied_at(&trail, &path, record)?;
        }
        Ok(rights)
    }
}

/// Returns true for the reach of an unrestricted caller, who has one only for former places.
pub(super) fn judges_only_the_past(reach: &Reach) -> bool {
    reach.past.is_some()
        && reach.share_root.is_empty()
        && reach.entry_rules.is_empty()
        && matches!(&reach.layers[..], [layer] if layer.within.is_empty() && layer.at.is_empty())
}

/// Returns the position of a root in a place of `entry`, which may itself be that root.
fn depth_in(place: &Stay, entry: EntryId, root: &[u8]) -> Option<usize> {
    place
        .depth_of(root)
        .or_else(|| lineage::are_related(root, &entry.0).then_some(place.folders.len()))
}

impl PastRoot {
    /// Returns true if a stay was in this root, given that it has the root's folder at `depth`.
    pub(crate) fn holds(&self, stay: &Stay, depth: usize) -> bool {
        self.datasources.contains(&stay.datasource)
            && (self.home.is_empty() || stay.names.get(depth) == Some(&self.home))
    }
}

impl PastPeriod {
    fn last(since: u64) -> Self {
        Self { until: u64::MAX, since, author: Bytes::new() }
    }
}

impl PastPeriods {
    /// Returns true if the caller may see what ended, or was written, at a stamp.
    #[must_use]
    pub fn shows(&self, stamp: u64) -> bool {
        self.shows_from(stamp, None)
    }

    /// Like [`Self::shows`], for a version or comment that has an author.
    #[must_use]
    pub fn shows_from(&self, stamp: u64, author: Option<&Actor>) -> bool {
        let admits = |only: &Bytes| only.is_empty() || author.is_some_and(|it| it.user == *only);
        let period = self.periods.iter().find(|period| stamp <= period.until);
        period.is_none_or(|period| stamp > period.since && admits(&period.author))
            && !self.closed.iter().any(|closed| (closed.from..=closed.until).contains(&stamp))
    }
}
