//! The clock of a test node. It runs like the real one, and tests can set it forward.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use skep_metadata::wire::meta::v1::{
    AdvanceHorizon, Command, ContentCommand, ExpireTokens, IdentityCommand, PruneHistory, command,
    content_command, identity_command, tree_command,
};
use skep_placement::ids::GroupId;
use skep_ports::Clock;

use crate::harness::{Node, now_micros};

#[derive(Clone, Default)]
pub(crate) struct TestClock {
    ahead_seconds: Arc<AtomicU64>,
    /// True once the jumps are those of a wrong clock.
    is_wrong: Arc<AtomicBool>,
}

impl TestClock {
    pub(crate) fn micros(&self) -> u64 {
        now_micros() + self.ahead_seconds.load(Ordering::Relaxed) * 1_000_000
    }

    pub(crate) fn port(&self) -> Arc<dyn Clock> {
        Arc::new(self.clone())
    }
}

impl Clock for TestClock {
    fn now_micros(&self) -> u64 {
        self.micros()
    }

    fn skips_time(&self) -> bool {
        !self.is_wrong.load(Ordering::Relaxed)
    }
}

fn token_sweep() -> Command {
    let what = Some(identity_command::What::ExpireTokens(ExpireTokens { limit: 100 }));
    let what = Some(command::What::Identity(IdentityCommand { what }));
    Command { what, ..Command::default() }
}

impl Node {
    /// Sets the clock forward, and waits until stamps follow. The cluster ignores a jump at first.
    pub(crate) async fn skip_seconds(&self, seconds: u64) {
        self.clock.ahead_seconds.fetch_add(seconds, Ordering::Relaxed);
        let wanted = self.clock.micros();
        self.eventually("the cluster's time", async || {
            self.propose(GroupId::SYSTEM, token_sweep()).await;
            self.metadata.system_stale().stamp().expect("the state is readable") >= wanted
        })
        .await;
    }

    /// Prunes the whole history of the common files.
    pub(crate) async fn end_common_history(&self) {
        self.skip_seconds(2).await;
        let prune = PruneHistory { retention_seconds: 1, limit: 100 };
        self.propose_tree_command(tree_command::What::PruneHistory(prune)).await;
    }

    /// Leaves the stamps of one group an hour ahead, as a wrong clock does that is corrected.
    pub(crate) async fn date_ahead(&self, group: GroupId) {
        let what = Some(content_command::What::AdvanceHorizon(AdvanceHorizon { collection: 0 }));
        let what = Some(command::What::Content(ContentCommand { what }));
        let nothing = if group == GroupId::SYSTEM {
            token_sweep()
        } else {
            Command { what, ..Command::default() }
        };
        self.clock.is_wrong.store(true, Ordering::Relaxed);
        for seconds in [3_600, 0] {
            self.clock.ahead_seconds.store(seconds, Ordering::Relaxed);
            self.eventually("the cluster's time", async || {
                let time = self.metadata.cluster_time().unwrap_or(0);
                time.abs_diff(self.clock.micros()) < 60_000_000
            })
            .await;
            self.propose(group, nothing.clone()).await;
        }
    }
}
