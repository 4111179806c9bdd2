//! Passes a node's one reader of texts between its indexes.
//!
//! Invariant: one index has the turn, until it next offers its waiting accounts. The turn goes to
//! an index of the account that has had least time in all of them together.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_placement::ids::DatasourceId;
use tokio::sync::watch;

use super::text_turns::{TextAccount, TextTurns};

#[derive(Clone, Debug, Default)]
pub(super) struct TextQueue(watch::Sender<WaitingTexts>);

#[derive(Debug, Default)]
struct WaitingTexts {
    turns: TextTurns,
    waiting: BTreeMap<DatasourceId, BTreeSet<TextAccount>>,
    reader: Option<DatasourceId>,
}

impl TextQueue {
    /// Replaces the accounts that wait in an index, which must not be reading. Returns the account
    /// whose texts that index may read now.
    pub(super) fn offer(
        &self,
        datasource: DatasourceId,
        accounts: BTreeSet<TextAccount>,
    ) -> Option<TextAccount> {
        let mut granted = None;
        self.0.send_if_modified(|WaitingTexts { turns, waiting, reader }| {
            waiting.insert(datasource, accounts);
            waiting.retain(|_, accounts| !accounts.is_empty());
            if reader.is_some_and(|reader| reader != datasource) {
                return false;
            }
            let next = turns.next(&waiting.values().flatten().copied().collect());
            let index = next.and_then(|next| waiting.iter().find(|(_, all)| all.contains(&next)));
            *reader = index.map(|(id, _)| *id);
            granted = next.filter(|_| *reader == Some(datasource));
            granted != next
        });
        granted
    }

    /// Waits until an index has the turn.
    pub(super) async fn turn_of(&self, datasource: DatasourceId) {
        let mut queue = self.0.subscribe();
        let _never_closed = queue.wait_for(|queue| queue.reader == Some(datasource)).await.is_ok();
    }

    pub(super) fn charge(&self, account: TextAccount, time: Duration) {
        self.0.send_modify(|queue| queue.turns.charge(account, time));
    }

    /// Forgets all indexes, after their tasks have ended.
    pub(super) fn clear(&self) {
        self.0.send_replace(WaitingTexts::default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_account_yields_to_one_in_another_index() {
        let queue = TextQueue::default();
        let may_read =
            |number| queue.offer(DatasourceId(number), [TextAccount(number)].into()).is_some();
        assert!(may_read(1) && !may_read(2));
        queue.charge(TextAccount(1), Duration::from_secs(20));
        for _ in 0..10 {
            assert!(!may_read(1) && may_read(2));
            queue.charge(TextAccount(2), Duration::from_secs(1));
        }
        assert_eq!(queue.offer(DatasourceId(2), BTreeSet::new()), None);
        assert!(may_read(1));
    }
}
