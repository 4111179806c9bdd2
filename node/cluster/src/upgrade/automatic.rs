//! The task that finishes an upgrade by itself, on the leader of the system group.
//!
//! A cluster that is too old to be served rises as soon as it can. Any other waits for a probation.
//! That timer is not stored. A new leader starts it again, which can only delay the upgrade.

use std::time::Duration;

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::Command;
use skep_placement::ids::GroupId;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{MemberLevels, Upgrade, UpgradeError, UpgradeStatus};

const INTERVAL: Duration = Duration::from_secs(5);
/// The interval while clients wait for the level to rise.
const UNSERVED_INTERVAL: Duration = Duration::from_millis(500);
/// The time for which all members must have run the new release, without a restart.
const PROBATION: Duration = Duration::from_secs(300);

const NO_QUORUM: &str = "too few nodes answer: start the others with this release, or run `skep \
                         recover` if they are gone for good";

impl Upgrade {
    /// Runs until `stop` is cancelled.
    pub async fn run(self, stop: CancellationToken) {
        let mut probation = Probation::default();
        let work = async {
            let mut logged = Vec::new();
            loop {
                if let Err(error) = self.round(&mut probation).await {
                    tracing::info!(%error, "a step of the upgrade failed; will retry");
                }
                if self.metadata.level().check_served().is_ok() {
                    sleep(INTERVAL).await;
                } else {
                    self.explain_wait(&mut logged).await;
                    sleep(UNSERVED_INTERVAL).await;
                }
            }
        };
        stop.run_until_cancelled(work).await;
    }

    /// Logs what keeps an old cluster from rising, unless that is what was `logged` last.
    async fn explain_wait(&self, logged: &mut Vec<String>) {
        let obstacles = match self.status().await {
            Ok(status) if status.held => {
                let held = "the level is held: run `skep upgrade finish`".to_owned();
                status.obstacles.into_iter().chain([held]).collect()
            }
            Ok(status) => status.obstacles,
            Err(UpgradeError::NotReady(old_nodes)) => old_nodes,
            Err(_no_quorum) => vec![NO_QUORUM.to_owned()],
        };
        let level = self.metadata.level();
        if !obstacles.is_empty() && obstacles != *logged && level.check_served().is_err() {
            let obstacles = obstacles.join("; ");
            tracing::warn!(%level, obstacles, "no clients are served until the level has risen");
        }
        *logged = obstacles;
    }

    async fn round(&self, probation: &mut Probation) -> Result<(), UpgradeError> {
        let level = self.metadata.level();
        // A folder is behind the cluster if it was put back to a copy from before the upgrade.
        if self.own_folder_level(None).await? < level {
            self.own_folder_level(Some(level)).await?;
        }
        if level == Level::NEWEST || !self.metadata.is_leader(GroupId::SYSTEM).await {
            *probation = Probation::default();
            return Ok(());
        }
        let status = self.status().await?;
        if probation.is_over(&status, Instant::now()) {
            self.raise(&Command::default(), &status).await?;
        }
        Ok(())
    }
}

/// The members as they were last seen ready, and the time since which they have been so.
#[derive(Default)]
struct Probation(Option<(Vec<MemberLevels>, Instant)>);

impl Probation {
    /// Returns true if the level should rise now. An interrupted `finish` does not wait again.
    fn is_over(&mut self, status: &UpgradeStatus, now: Instant) -> bool {
        let unchanged = self.0.take().filter(|(members, _)| *members == status.nodes);
        if status.finished || status.held || !status.obstacles.is_empty() {
            return false;
        }
        let since = unchanged.map_or(now, |(_, since)| since);
        self.0 = Some((status.nodes.clone(), since));
        let has_begun = status.nodes.iter().any(|it| it.folder_level == Some(status.newest_level));
        let is_unserved = Level(status.level).check_served().is_err();
        is_unserved || has_begun || now - since >= PROBATION
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::NodeRecord;

    use super::*;
    use crate::upgrade::version;

    fn status(version: String, boot: u64, folder: Option<Level>) -> UpgradeStatus {
        let node = NodeRecord { version, boot, ..NodeRecord::default() };
        UpgradeStatus::new(Level::OLDEST_SERVED, vec![MemberLevels::new(node, folder)])
    }

    #[test]
    fn any_disturbance_starts_the_probation_again() {
        let ready = status(version(), 1, Some(Level::OLDEST_SERVED));
        for disturbed in [
            status(version(), 2, Some(Level::OLDEST_SERVED)),
            status(version(), 1, None),
            status("0.1.0".to_owned(), 1, Some(Level::OLDEST_SERVED)),
            UpgradeStatus { held: true, ..ready.clone() },
        ] {
            let (mut probation, start) = (Probation::default(), Instant::now());
            assert!(!probation.is_over(&ready, start));
            assert!(!probation.is_over(&disturbed, start + PROBATION), "{disturbed:?}");
            assert!(!probation.is_over(&ready, start + PROBATION * 2));
            assert!(!probation.is_over(&ready, start + PROBATION * 3 - INTERVAL));
            assert!(probation.is_over(&ready, start + PROBATION * 3));
        }
    }

    #[test]
    fn an_interrupted_finish_continues_at_once_unless_it_is_held() {
        for held in [false, true] {
            let status = UpgradeStatus { held, ..status(version(), 1, Some(Level::NEWEST)) };
            assert_eq!(Probation::default().is_over(&status, Instant::now()), !held);
        }
    }

    #[test]
    fn a_cluster_that_is_not_served_rises_at_once_unless_it_is_held_or_a_node_is_missing() {
        let old = |folder| UpgradeStatus { level: 1, ..status(version(), 1, folder) };
        let rises = |status| Probation::default().is_over(&status, Instant::now());
        assert!(rises(old(Some(Level::ONE))));
        assert!(!rises(UpgradeStatus { held: true, ..old(Some(Level::ONE)) }));
        assert!(!rises(old(None)));
    }
}
