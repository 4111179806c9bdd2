//! The task that finishes an upgrade by itself, on the leader of the system group.
//!
//! Its timer is not stored. A new leader starts it again, which can only delay the upgrade.

use std::time::Duration;

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::Command;
use skep_placement::ids::GroupId;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{MemberLevels, Upgrade, UpgradeError, UpgradeStatus};

const INTERVAL: Duration = Duration::from_secs(5);
/// The time for which all members must have run the new release, without a restart.
const PROBATION: Duration = Duration::from_secs(300);

impl Upgrade {
    /// Runs until `stop` is cancelled.
    pub(crate) async fn run(self, stop: CancellationToken) {
        let mut probation = Probation::default();
        let work = async {
            loop {
                if let Err(error) = self.round(&mut probation).await {
                    tracing::info!(%error, "a step of the upgrade failed; will retry");
                }
                sleep(INTERVAL).await;
            }
        };
        stop.run_until_cancelled(work).await;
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
        // A folder at a level in between is left from an earlier upgrade, and closes no way back.
        let has_begun = status.nodes.iter().any(|it| it.folder_level == Some(status.newest_level));
        has_begun || now - since >= PROBATION
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::NodeRecord;

    use super::*;
    use crate::upgrade::version;

    fn status(version: String, boot: u64, folder: Option<Level>) -> UpgradeStatus {
        let node = NodeRecord { version, boot, ..NodeRecord::default() };
        UpgradeStatus::new(Level::ONE, vec![MemberLevels::new(node, folder)])
    }

    #[test]
    fn any_disturbance_starts_the_probation_again() {
        let ready = status(version(), 1, Some(Level::ONE));
        for disturbed in [
            status(version(), 2, Some(Level::ONE)),
            status(version(), 1, None),
            status("0.1.0".to_owned(), 1, Some(Level::ONE)),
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
        let earlier_finish = status(version(), 1, Some(Level::TWO));
        assert!(!Probation::default().is_over(&earlier_finish, Instant::now()));
    }
}
