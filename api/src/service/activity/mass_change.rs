//! Notices when one credential deletes or overwrites many files. It blocks nothing.
//!
//! A node counts in memory, across the datasources that it leads. A new leader reads the end of the
//! feed again, and the inboxes show whether people have been told already.

pub(super) mod announce;
mod tally;

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{FeedPosition, Loss, people_query};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_raft::workers::WorkerName;
use tokio::time::sleep;

use crate::limits;
use crate::request::account::run_blocking;
use crate::service::Service;
use crate::service::cluster::led_groups::led_datasources;
use crate::service::objects::buckets::is_bucket;
use skep_ports::error_code::Failure;
use tally::LossTally;

/// Runs until the future is dropped.
pub(super) async fn run(service: &Service) {
    let mut tally = LossTally::default();
    let mut positions: BTreeMap<DatasourceId, FeedPosition> = BTreeMap::new();
    let mut is_behind = false;
    loop {
        sleep(if is_behind { limits::SIGNAL_PAUSE } else { limits::LOSS_INTERVAL }).await;
        is_behind = false;
        let led = led_datasources(service).await;
        positions.retain(|datasource, _| led.contains(datasource));
        for datasource in led {
            match count(service, datasource, &mut positions, &mut tally).await {
                Ok(more) => is_behind |= more,
                Err(failure) => tracing::debug!(%failure, "deletions will be counted later"),
            }
        }
        for (datasource, notice) in tally.due() {
            match Box::pin(announce::tell(service, datasource, &notice)).await {
                Ok(quiet_until) => tally.settle(&notice, quiet_until),
                Err(failure) => {
                    tracing::debug!(%failure, "a mass change will be announced later");
                    service.metadata().worker(WorkerName::Activity).failed(failure);
                }
            }
        }
        if !is_behind {
            tally.forget_idle(service.now_micros());
        }
    }
}

/// Counts the next page of a feed. Returns true if more changes are waiting.
async fn count(
    service: &Service,
    datasource: DatasourceId,
    positions: &mut BTreeMap<DatasourceId, FeedPosition>,
    tally: &mut LossTally,
) -> Result<bool, Failure> {
    let applied = service.metadata().watch_applied(datasource.into());
    let Some(applied) = applied.map(|index| *index.borrow()) else { return Ok(false) };
    let end = FeedPosition { index: applied, sub: u32::MAX };
    let start = FeedPosition { index: applied.saturating_sub(limits::LOSS_ENTRIES_REREAD), sub: 0 };
    let position = positions.entry(datasource).or_insert(start);
    if *position == end {
        return Ok(false);
    }
    let page = service.query_people(datasource, people_query::What::LossesAfter(*position)).await?;
    let oldest = service.now_micros().saturating_sub(limits::LOSS_AGE_MICROS_MAX);
    let mut losses = page.losses;
    losses.retain(|loss| loss.stamp > oldest);
    if !losses.is_empty() {
        let view = service.metadata().system_stale();
        for loss in run_blocking(move || outside_buckets(&view, datasource, losses)).await? {
            tally.add(datasource, &loss);
        }
    }
    let more = page.more;
    *position = page.examined_until.filter(|last| more || last.index > applied).unwrap_or(end);
    Ok(more)
}

/// Leaves out buckets, in which programs prune their data as a matter of routine.
fn outside_buckets(
    view: &SystemView,
    datasource: DatasourceId,
    mut losses: Vec<Loss>,
) -> Result<Vec<Loss>, Failure> {
    let folders: BTreeSet<_> = losses.iter().flat_map(|loss| &loss.chain).cloned().collect();
    for folder in folders {
        let Ok(entry) = EntryId::try_from(folder.as_ref()) else { continue };
        for id in view.workspaces_at(datasource, entry)? {
            if view.workspace(id)?.as_ref().is_some_and(is_bucket) {
                losses.retain(|loss| !loss.chain.contains(&folder));
            }
        }
    }
    Ok(losses)
}
