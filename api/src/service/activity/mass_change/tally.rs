//! Counts the files that each credential has deleted or overwritten within a sliding window.
//!
//! Invariant: memory is bounded, because a count stops growing once its notice is due.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::{Credential, Loss, NoticeKind, NoticeRecord};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use crate::limits;
use crate::service::id_bytes;
use crate::service::people::identity::record_id;

/// The recent losses, by user or link, and by credential.
#[derive(Default)]
pub(super) struct LossTally(BTreeMap<(RecordId, Option<Credential>), LossWindow>);

#[derive(Default)]
struct LossWindow {
    /// An entry counts once, however often it is saved.
    entries: BTreeMap<EntryId, CountedLoss>,
    /// The stamp before which nothing is counted.
    quiet_until: u64,
}

struct CountedLoss {
    datasource: DatasourceId,
    stamp: u64,
    files: u64,
    is_foreign: bool,
}

impl LossTally {
    pub(super) fn add(&mut self, datasource: DatasourceId, loss: &Loss) {
        let Ok(entry) = EntryId::try_from(loss.entry.as_ref()) else { return };
        let author = (record_id(&loss.actor), loss.credential);
        if self.0.len() >= limits::LOSS_AUTHORS_MAX && !self.0.contains_key(&author) {
            let least = self.0.iter().min_by_key(|(_, window)| window.entries.len());
            let least = least.map_or(author, |(least, _)| *least);
            self.0.remove(&least);
        }
        let window = self.0.entry(author).or_default();
        if loss.stamp >= window.quiet_until && !window.is_due() {
            let Loss { stamp, files, is_foreign, .. } = *loss;
            window.slide_to(stamp);
            // In a moved home, the second loss of a file replaces the actor's own version.
            let was_foreign = window.entries.get(&entry).is_some_and(|known| known.is_foreign);
            let is_foreign = is_foreign || was_foreign;
            window.entries.insert(entry, CountedLoss { datasource, stamp, files, is_foreign });
        }
    }

    /// Returns the notices to send, with the groups of their first losses. Each stays due until it
    /// is settled.
    pub(super) fn due(&self) -> Vec<(DatasourceId, NoticeRecord)> {
        let due = self.0.iter().filter(|(_, window)| window.is_due());
        due.filter_map(|((actor, credential), window)| {
            let first = window.entries.values().min_by_key(|loss| loss.stamp)?;
            let notice = NoticeRecord {
                kind: NoticeKind::MassChange.into(),
                actor: id_bytes(actor.0),
                credential: *credential,
                began_at: first.stamp,
                ..NoticeRecord::default()
            };
            Some((first.datasource, notice))
        })
        .collect()
    }

    /// Starts the count of a notice's credential again at the stamp `quiet_until`.
    pub(super) fn settle(&mut self, notice: &NoticeRecord, quiet_until: u64) {
        let window = LossWindow { entries: BTreeMap::new(), quiet_until };
        self.0.insert((record_id(&notice.actor), notice.credential), window);
    }

    pub(super) fn forget_idle(&mut self, now: u64) {
        self.0.retain(|_, window| {
            if !window.is_due() {
                window.slide_to(now);
            }
            !window.entries.is_empty() || window.quiet_until > now
        });
    }
}

impl LossWindow {
    fn slide_to(&mut self, now: u64) {
        self.entries.retain(|_, loss| now.saturating_sub(loss.stamp) < limits::LOSS_WINDOW_MICROS);
    }

    fn is_due(&self) -> bool {
        let foreign = self.entries.values().filter(|loss| loss.is_foreign);
        foreign.map(|loss| loss.files).sum::<u64>() >= limits::LOST_FOREIGN_FILES
            || self.entries.values().map(|loss| loss.files).sum::<u64>() >= limits::LOST_FILES
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Credential, Loss};
    use skep_placement::ids::DatasourceId;

    use super::LossTally;
    use crate::limits::{LOSS_WINDOW_MICROS, LOST_FILES, LOST_FOREIGN_FILES};

    const GROUP: DatasourceId = DatasourceId(1);

    fn half(entry: u8, stamp: u64) -> Loss {
        Loss { entry: vec![entry; 16].into(), stamp, files: LOST_FILES / 2, ..Loss::default() }
    }

    #[test]
    fn a_file_stays_foreign_when_it_is_lost_again() {
        let mut tally = LossTally::default();
        let files = LOST_FOREIGN_FILES / 2;
        for (entry, is_foreign) in [(1, true), (1, false), (2, true)] {
            tally.add(GROUP, &Loss { files, is_foreign, ..half(entry, 0) });
        }
        assert_eq!(tally.due().len(), 1);
    }

    #[test]
    fn only_distinct_entries_of_one_credential_within_the_window_add_up() {
        let mut tally = LossTally::default();
        tally.add(GROUP, &half(1, 0));
        tally.add(GROUP, &half(1, 0));
        tally.add(GROUP, &Loss { credential: Credential::parse("password"), ..half(2, 0) });
        tally.add(GROUP, &half(3, LOSS_WINDOW_MICROS));
        assert!(tally.due().is_empty());
        tally.add(GROUP, &half(4, LOSS_WINDOW_MICROS + 1));
        let later = 5 * LOSS_WINDOW_MICROS;
        tally.forget_idle(later);
        assert_eq!(tally.0.len(), 1, "only the unsent notice is kept");
        let (_, notice) = tally.due().remove(0);
        assert_eq!(notice.began_at, LOSS_WINDOW_MICROS);

        tally.settle(&notice, later);
        for (stamp, notices) in [(later - 1, 0), (later, 1)] {
            tally.add(GROUP, &half(5, stamp));
            tally.add(GROUP, &half(6, stamp));
            assert_eq!(tally.due().len(), notices);
        }
    }
}
