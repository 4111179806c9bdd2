//! Ends a restore in steps that gets nowhere, without bounding the size of one that does.

use crate::limits;

#[derive(Debug, Default)]
pub(in crate::service) struct RestoreHeadway {
    fewest_left: Option<u64>,
    idle_steps: usize,
}

impl RestoreHeadway {
    /// Records the number of differences that a step has left.
    pub(in crate::service) fn record(&mut self, left: u64) {
        if self.fewest_left.is_some_and(|fewest| fewest <= left) {
            self.idle_steps += 1;
        } else {
            self.fewest_left = Some(left);
        }
    }

    pub(in crate::service) fn is_stuck(&self) -> bool {
        self.idle_steps >= limits::RESTORE_STEPS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_steps_without_headway_count() {
        let mut headway = RestoreHeadway::default();
        (5..100_000).rev().for_each(|left| headway.record(left));
        for left in [6, 5].into_iter().cycle().take(limits::RESTORE_STEPS) {
            assert!(!headway.is_stuck());
            headway.record(left);
        }
        assert!(headway.is_stuck());
    }
}
