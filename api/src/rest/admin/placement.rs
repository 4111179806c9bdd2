//! `/a/skep/cluster/placement`: the placement groups of a pool, for the administrators' page.

use std::collections::BTreeMap;

use axum::extract::Path;
use serde::Serialize;
use skep_placement::ids::{PgId, PoolId};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::cluster::placement_group::PlacementContents;

/// The placement groups of a pool.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PoolPlacement {
    groups: Vec<PlacementRow>,
}

/// One placement group.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PlacementRow {
    id: usize,
    state: PlacementHealth,
    epoch: u64,
    /// The devices on which the group's shards belong, by shard index.
    acting: Vec<u64>,
}

/// The state of a group's devices. Chunks that have yet to move to them are in the repair queue.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PlacementHealth {
    /// Every shard has an active device.
    Clean,
    /// A device is being emptied.
    Moving,
    /// A device is missing or does not respond.
    Short,
    /// Fewer devices respond than there are data shards.
    Unreadable,
}

/// Lists the placement groups of a pool with their devices. For administrators only.
#[utoipa::path(
    get, path = "/a/skep/cluster/placement/{pool}", tag = "cluster",
    params(("pool" = u64, Path, description = "the pool's id")),
    responses(
        (status = 200, body = PoolPlacement),
        (status = 403, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn placement(Path(pool): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _proof = caller.administer()?;
    let missing = || Failure::not_found(&format!("the pool {pool}"));
    let id = PoolId(pool.parse().map_err(|_no_number| missing())?);
    let record = caller.view().pool(id).map_err(Failure::from)?.ok_or_else(missing)?;
    let code = record.profile.and_then(|profile| profile.code).unwrap_or_default();
    let devices = caller.service().node().recent_status().await.devices;
    let states: BTreeMap<u64, &str> =
        devices.iter().map(|device| (device.id, device.state.as_str())).collect();
    let groups = caller.view().pgs(id).map_err(Failure::from)?.into_iter().enumerate();
    let groups = groups.map(|(id, group)| {
        let count = |wanted: &[&str]| -> u32 {
            let known = group.acting.iter().filter_map(|device| states.get(device));
            known.map(|state| u32::from(wanted.contains(state))).sum()
        };
        let emptied = count(&["draining", "leaving"]);
        let state = match count(&["active"]) + emptied {
            responding if responding < code.data => PlacementHealth::Unreadable,
            responding if responding < code.data + code.parity => PlacementHealth::Short,
            _ if emptied > 0 => PlacementHealth::Moving,
            _ => PlacementHealth::Clean,
        };
        PlacementRow { id, state, epoch: group.epoch, acting: group.acting }
    });
    Ok(answer(PoolPlacement { groups: groups.collect() }))
}

/// Returns the size, the queue and the earlier devices of one placement group. For administrators
/// only.
#[utoipa::path(
    get, path = "/a/skep/cluster/placement/{pool}/{group}", tag = "cluster",
    params(
        ("pool" = u64, Path, description = "the pool's id"),
        ("group" = u32, Path, description = "the group's index in the pool")
    ),
    responses(
        (status = 200, body = PlacementContents),
        (status = 403, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn placement_contents(
    Path((pool, group)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let (Ok(pool), Ok(index)) = (pool.parse(), group.parse()) else {
        return Err(Failure::not_found("the placement group").into());
    };
    let group = PgId { pool: PoolId(pool), index };
    Ok(answer(caller.service().placement_contents(proof, caller.view(), group).await?))
}
