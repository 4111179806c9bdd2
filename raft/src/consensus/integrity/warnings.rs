//! Findings that stop no replica, but that an operator must see in the status. They are not stored.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use skep_placement::ids::{GroupId, NodeId};
use tokio::time::Instant;

/// The subject of a warning. A node has at most one warning on each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WarningTopic {
    /// The scrub has found the log damaged.
    Log,
    /// A sole voter has no current spare.
    Spare(GroupId),
    /// A follower has lost entries that it had acknowledged.
    Reverted(NodeId),
    /// A group has nearly reached some of its limits.
    Ceilings(GroupId),
    /// Diverged states have been set aside.
    SetAside,
    /// The syncs of the log come close to the time for a vote.
    SlowSyncs,
}

impl WarningTopic {
    /// Returns the name that the kind has in `api/ports/src/warning_kind.rs`.
    fn kind(self) -> &'static str {
        match self {
            Self::Log => "log_damaged",
            Self::Spare(_) => "spare_missing",
            Self::Reverted(_) => "log_reverted",
            Self::Ceilings(_) => "limits_near",
            Self::SetAside => "state_set_aside",
            Self::SlowSyncs => "syncs_slow",
        }
    }
}

/// The warnings of a node, each with the time at which it expires.
#[derive(Debug, Default)]
pub(crate) struct Warnings(Mutex<BTreeMap<WarningTopic, (String, Instant)>>);

impl Warnings {
    /// Shows a warning for some time, and logs it if it is new. Returns the time since it was last
    /// raised with the same lifetime, or `None` if it is new.
    pub(crate) fn raise(
        &self,
        topic: WarningTopic,
        text: String,
        lifetime: Duration,
    ) -> Option<Duration> {
        let (mut all, expiry) = (self.current(), Instant::now() + lifetime);
        if !all.contains_key(&topic) {
            tracing::warn!("{text}");
        }
        all.insert(topic, (text, expiry)).map(|(_, earlier)| expiry - earlier)
    }

    pub(crate) fn clear(&self, topic: WarningTopic) {
        self.current().remove(&topic);
    }

    pub(crate) fn texts_and_kinds(&self) -> (Vec<String>, Vec<String>) {
        self.current().iter().map(|(topic, (text, _))| (text.clone(), topic.kind().into())).unzip()
    }

    fn current(&self) -> MutexGuard<'_, BTreeMap<WarningTopic, (String, Instant)>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, (_, expiry)| *expiry > Instant::now());
        all
    }
}
