//! Counts and names the files that an undo leaves ruined, and finds the time for a second undo.
//!
//! Their losses form *bursts*, which a pause ends. The largest one is most likely the accident.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::UndoRuin;
use utoipa::ToSchema;

use super::limits::{BURST_PAUSE_MICROS, BURSTS, NAMED_RUINS_BYTES};
use crate::service::paths::instant;

/// A file that the author has created in the period, and that stays overwritten or deleted.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RuinedFile {
    path: String,
    /// Overwritten or Deleted. It is ChangedLater if a later change keeps every undo from it.
    reason: String,
    /// The time of its first loss.
    lost_at: String,
    message: String,
}

/// This is a stored format, so fields may only be added.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RuinTally {
    pub(super) count: u64,
    pub(super) named: Vec<RuinedFile>,
    named_bytes: usize,
    /// They are in the order of time, and a pause lies between any two.
    bursts: Vec<LossBurst>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct LossBurst {
    first: u64,
    last: u64,
    /// A file counts once, however often it is saved without a pause.
    files: u64,
}

impl RuinTally {
    /// Counts a ruin, unless `losses` is empty. Those are its first losses, which remain.
    pub(super) fn add(&mut self, ruin: &UndoRuin, losses: &[u64], path: Option<String>) {
        let Some(&first) = losses.first() else { return };
        self.count += 1;
        if !ruin.is_overtaken {
            for run in losses.chunk_by(|one, next| next.abs_diff(*one) < BURST_PAUSE_MICROS) {
                if let Some((&first, &last)) = run.first().zip(run.last()) {
                    self.add_burst(LossBurst { first, last, files: 1 });
                }
            }
        }
        let Some(path) = path.filter(|_| self.named_bytes < NAMED_RUINS_BYTES) else { return };
        let lost_at = instant::show(first);
        let (reason, message) = if ruin.is_overtaken {
            ("ChangedLater", "it was ruined, and a later change has removed it".to_owned())
        } else if ruin.is_deleted && losses.len() == ruin.losses.len() {
            ("Deleted", format!("it is deleted, and was last whole before {lost_at}"))
        } else {
            ("Overwritten", format!("it was first overwritten at {lost_at}"))
        };
        self.named_bytes += path.len() + reason.len() + lost_at.len() + message.len();
        self.named.push(RuinedFile { path, reason: reason.to_owned(), lost_at, message });
    }

    /// Returns the first loss of the largest burst, and of the latest among equals. It passes over
    /// the burst that begins at `tried`, because an undo from there has just failed to mend it.
    pub(super) fn largest_burst(&self, tried: Option<u64>) -> Option<u64> {
        let untried = self.bursts.iter().filter(|it| Some(it.first) != tried);
        untried.max_by_key(|it| it.files).map(|it| it.first)
    }

    fn add_burst(&mut self, mut added: LossBurst) {
        self.bursts.retain(|it| {
            let is_apart = it.first.saturating_sub(added.last) >= BURST_PAUSE_MICROS
                || added.first.saturating_sub(it.last) >= BURST_PAUSE_MICROS;
            if !is_apart {
                added.first = added.first.min(it.first);
                added.last = added.last.max(it.last);
                added.files += it.files;
            }
            is_apart
        });
        if self.bursts.len() >= BURSTS {
            // The feed is read backwards, so the latest of the smallest is least likely to grow.
            let smallest = self.bursts.iter().rev().min_by_key(|it| it.files).map(|it| it.first);
            self.bursts.retain(|it| Some(it.first) != smallest);
        }
        self.bursts.insert(self.bursts.partition_point(|it| it.first < added.first), added);
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::UndoRuin;

    use super::{BURST_PAUSE_MICROS, BURSTS, RuinTally};

    const MINUTE: u64 = BURST_PAUSE_MICROS / 10;

    /// Returns the offered minute for files that were lost at these minutes.
    fn offer(files: &[Vec<u64>], tried: Option<u64>) -> Option<u64> {
        let mut tally = RuinTally::default();
        for minutes in files {
            let losses = Vec::from_iter(minutes.iter().map(|it| it * MINUTE));
            tally.add(&UndoRuin::default(), &losses, None);
        }
        assert!(tally.bursts.len() <= BURSTS, "the checkpoint must stay small");
        tally.largest_burst(tried.map(|it| it * MINUTE)).map(|it| it / MINUTE)
    }

    #[test]
    fn the_offer_is_the_first_loss_of_the_burst_with_most_files() {
        let saved_often = vec![1, 2, 3, 4, 5];
        assert_eq!(offer(&[saved_often.clone(), vec![41], vec![40, 45]], None), Some(40));
        assert_eq!(offer(&[saved_often, vec![41], vec![40, 45]], Some(40)), Some(1));
        assert_eq!(offer(&[vec![58], vec![40], vec![49], vec![1], vec![2]], None), Some(40));
        assert_eq!(offer(&[vec![40], vec![50], vec![1], vec![2]], None), Some(1));
        assert_eq!(offer(&[vec![1, 40], vec![2, 41]], None), Some(40));
        assert_eq!(offer(&[], None), None);
    }

    #[test]
    fn a_large_burst_is_found_among_more_small_ones_than_are_kept() {
        let small = |hours: std::ops::Range<u64>| hours.rev().map(|hour| vec![60 * hour]);
        let large = [vec![60_002], vec![60_001], vec![60_000]];
        let files = Vec::from_iter(small(1_001..2_000).chain(large).chain(small(1..1_000)));
        assert_eq!(offer(&files, None), Some(60_000));
    }
}
