//! The list of this node's damaged replicas. A replica is added to the list by raising its *alarm*.
//!
//! The list is not stored. If the damage is still there after a restart, it is detected again.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Bound;

use bytes::Bytes;
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};
use tokio::sync::watch;

use crate::log::GroupKey;
use crate::metrics as names;

/// The effect of damage on a replica, from mild to severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    /// A read has failed. Rows that pass their checksums are still right, so the replica runs on.
    Unreadable,
    /// The replica cannot start, or cannot apply its log.
    Halted,
    /// The rows differ from those of the majority, so none of them may be served.
    Diverged,
}

/// The most severe damage that is known of a replica.
#[derive(Clone, Debug)]
pub(crate) struct ReplicaDamage {
    pub(crate) severity: Severity,
    pub(crate) cause: String,
}

/// The damaged replicas of a node.
pub(crate) type DamagedReplicas = watch::Sender<BTreeMap<GroupKey, ReplicaDamage>>;

/// One replica's entry in [`DamagedReplicas`].
#[derive(Clone, Debug)]
pub(crate) struct DamageAlarm {
    pub(crate) key: GroupKey,
    pub(crate) all: DamagedReplicas,
}

impl DamageAlarm {
    /// Records and logs damage, unless damage of at least this severity is already known.
    pub(crate) fn raise(&self, severity: Severity, cause: impl Display) {
        let is_new = self.all.send_if_modified(|all| {
            let is_new = all.get(&self.key).is_none_or(|known| known.severity < severity);
            if is_new {
                all.insert(self.key, ReplicaDamage { severity, cause: cause.to_string() });
            }
            is_new
        });
        if is_new {
            let GroupKey { group, raft } = self.key;
            tracing::error!(%group, id = %raft, ?severity, %cause, "a replica is damaged");
            metrics::counter!(names::REPLICAS_DAMAGED_TOTAL, "group" => group.to_string())
                .increment(1);
        }
    }

    /// Removes the replica from the list, unless its damage is more severe than `up_to`.
    pub(crate) fn clear(&self, up_to: Severity) {
        self.all.send_modify(|all| {
            all.retain(|key, damage| *key != self.key || damage.severity > up_to);
        });
    }

    pub(crate) fn damage(&self) -> Option<ReplicaDamage> {
        self.all.borrow().get(&self.key).cloned()
    }

    /// Returns true if the replica must not serve anything.
    pub(crate) fn is_halted(&self) -> bool {
        self.damage().is_some_and(|damage| damage.severity >= Severity::Halted)
    }

    /// Returns true if the replica's rows are known to differ from its group's.
    pub(crate) fn is_diverged(&self) -> bool {
        self.damage().is_some_and(|damage| damage.severity == Severity::Diverged)
    }

    /// Waits until [`Self::is_halted`].
    pub(crate) async fn halted(&self) {
        let mut all = self.all.subscribe();
        while !self.is_halted() && all.changed().await.is_ok() {}
    }

    /// Wraps a state that other crates read directly, so that their failed reads raise this alarm.
    pub(crate) fn watch(&self, state: Box<dyn ReadState>) -> Box<dyn ReadState> {
        Box::new(WatchedState { state, alarm: self.clone() })
    }
}

struct WatchedState {
    state: Box<dyn ReadState>,
    alarm: DamageAlarm,
}

impl WatchedState {
    fn checked<T>(&self, read: Result<T, StateError>) -> Result<T, StateError> {
        read.inspect_err(|error| self.alarm.raise(Severity::Unreadable, error))
    }
}

impl ReadState for WatchedState {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.checked(self.state.get(family, key))
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        Box::new(self.state.scan(family, start, end, direction).map(|row| self.checked(row)))
    }

    fn count(
        &self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
    ) -> Result<u64, StateError> {
        self.checked(self.state.count(family, start, end))
    }
}
