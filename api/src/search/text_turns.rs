//! Shares the time of the one reader of texts between the accounts that wrote the files.
//!
//! Invariant: the account that is charged least reads next. However many slow documents an account
//! stores, it therefore gets ahead of another waiting account by at most one turn.

use std::collections::BTreeSet;
use std::time::Duration;

use skep_admission::time_shares::TimeShares;
use skep_metadata::state::rights::Identity;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;

use super::limits;

/// The random half of an account's id, which fits a column of the index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TextAccount(pub(super) u64);

impl TextAccount {
    /// Returns the account of a version's author, which is a user or a link. Unknown authors share
    /// one account, so that nobody gains turns by deleting links or external users.
    pub(super) fn of(view: &SystemView, author: &[u8]) -> Self {
        let account = RecordId::try_from(author).ok().and_then(|author| {
            let link = view.user(author).ok()?.is_none();
            if link {
                view.workspace(author).ok()??;
            }
            view.account_of(&Identity { link, ..Identity::of_link(author, 0) }).ok()
        });
        Self(account.and_then(|id| id.0.last_chunk().copied()).map_or(0, u64::from_be_bytes))
    }
}

/// The time by which each account is ahead of the others.
#[derive(Debug, Default)]
pub(super) struct TextTurns {
    shares: TimeShares<TextAccount>,
}

impl TextTurns {
    /// Returns the waiting account whose turn it is, or `None` if none is waiting.
    pub(super) fn next(&mut self, waiting: &BTreeSet<TextAccount>) -> Option<TextAccount> {
        self.shares.level(waiting.iter().copied());
        waiting.iter().copied().min_by_key(|&account| self.shares.lead(account))
    }

    /// Charges an account for a turn. A short turn counts as a whole one, because its texts have
    /// yet to be indexed.
    pub(super) fn charge(&mut self, account: TextAccount, time: Duration) {
        self.shares.charge(account, time.max(limits::TEXT_BATCH_TIME));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: TextAccount = TextAccount(1);
    const QUICK: TextAccount = TextAccount(2);

    /// Plays turns, of which the slow account's take 20 times as long. Returns their number.
    fn slow_turns(turns: &mut TextTurns, waiting: &[TextAccount], count: usize) -> usize {
        let waiting = waiting.iter().copied().collect();
        let is_slow = |_: &usize| {
            let next = turns.next(&waiting).unwrap();
            turns.charge(next, limits::TEXT_BATCH_TIME * if next == SLOW { 20 } else { 0 });
            next == SLOW
        };
        (0..count).filter(is_slow).count()
    }

    #[test]
    fn waiting_accounts_get_equal_time() {
        assert_eq!(slow_turns(&mut TextTurns::default(), &[SLOW, QUICK], 63), 3);
    }

    #[test]
    fn only_the_last_turn_of_a_lone_account_is_held_against_it() {
        let mut turns = TextTurns::default();
        assert_eq!(slow_turns(&mut turns, &[SLOW], 100), 100);
        assert_eq!(turns.next(&BTreeSet::new()), None);
        assert_eq!(slow_turns(&mut turns, &[SLOW, QUICK], 20), 0);
        assert_eq!(slow_turns(&mut turns, &[SLOW, QUICK], 1), 1);
    }
}
