//! Changes the settings of datasources and workers.

use skep_metadata::wire::meta::v1::{self as meta, operator_command::What};
use skep_placement::ids::DatasourceId;
use skep_ports::PreparedAction;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::workers::{WorkUnit, WorkerName};

use super::{ActionRequest, prepared, size};

impl ActionRequest<'_> {
    pub(super) async fn set_profile(
        &self,
        name: &str,
        text: &str,
    ) -> Result<PreparedAction, Failure> {
        let datasource = self.datasource(name)?;
        let profile = self.actions.parse_profile(text)?;
        let set = meta::SetProfile { datasource: datasource.id, profile: Some(profile) };
        self.check_command(What::SetProfile(set).into())?;
        let mut chunk_bytes = 0;
        for part in self.view.parts_of(datasource.whole())? {
            chunk_bytes += self.actions.totals(DatasourceId(part.id)).await?.chunk_bytes;
        }
        let bytes = size(chunk_bytes);
        let message =
            format!("datasource {name} has the profile {text}; up to {bytes} will be re-encoded");
        Ok(prepared(What::SetProfile(set), message))
    }

    pub(super) fn rebalance(&self) -> Result<PreparedAction, Failure> {
        let message = if self.view.pools()?.iter().all(|pool| pool.balanced) {
            "all pools are balanced already"
        } else {
            "the data is spread evenly over the devices"
        };
        Ok(prepared(What::Rebalance(meta::Rebalance { pool: None }), message.to_owned()))
    }

    pub(super) fn set_frozen(&self, name: &str, frozen: bool) -> Result<PreparedAction, Failure> {
        let set = meta::SetFrozen { datasource: self.datasource(name)?.id, frozen };
        let state = if frozen { "is read-only for everybody" } else { "accepts changes" };
        Ok(prepared(What::SetFrozen(set), format!("datasource {name} {state}")))
    }

    pub(super) fn spread(&self, name: &str) -> Result<PreparedAction, Failure> {
        let datasource = DatasourceId(self.datasource(name)?.id);
        let effect = if self.view.has_homes(datasource)? {
            "the homes of new users go to further Raft groups; `skep datasource spread-homes` \
             moves existing ones"
        } else {
            "it has no homes at its top, and only such homes and S3 buckets go to further groups"
        };
        let message = format!("datasource {name} is spread: {effect}");
        Ok(prepared(self.view.spread_command(datasource)?, message))
    }

    pub(super) fn datasource(&self, name: &str) -> Result<meta::DatasourceRecord, Failure> {
        self.view.datasource_by_name(name)?.ok_or_else(|| {
            let why = format!("there is no datasource {name}; `skep datasource list` lists them");
            Failure::new(ErrorCode::NotFound, why)
        })
    }
}

pub(super) fn pause(pause: meta::PauseWorker) -> Result<PreparedAction, Failure> {
    let state = if pause.paused { "is paused" } else { "may run" };
    let message = format!("the worker {} {state} on all nodes", parse(&pause.worker)?);
    Ok(prepared(What::PauseWorker(pause), message))
}

pub(super) fn throttle(
    worker: String,
    limit_per_second: Option<u64>,
) -> Result<PreparedAction, Failure> {
    let limit = match (limit_per_second, parse(&worker)?.unit()) {
        (None, _) => "its default limit".to_owned(),
        (Some(0), _) => "no limit".to_owned(),
        (Some(bytes), WorkUnit::Bytes) => format!("a limit of {} per second", size(bytes)),
        (Some(items), WorkUnit::Items) => format!("a limit of {items} items per second"),
    };
    let message = format!("the worker {worker} has {limit} on each node");
    Ok(prepared(What::ThrottleWorker(meta::ThrottleWorker { worker, limit_per_second }), message))
}

fn parse(worker: &str) -> Result<WorkerName, Failure> {
    let parsed = worker.parse::<WorkerName>();
    parsed.map_err(|unknown| Failure::new(ErrorCode::NotFound, unknown.to_string()))
}
