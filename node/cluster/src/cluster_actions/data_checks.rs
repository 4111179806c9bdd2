//! The checks of an operator's action that need chunk records or the free space of devices. The
//! system group has neither, so it cannot make these checks itself.

use std::collections::BTreeSet;

use skep_chunks::cluster_map::ClusterMap;
use skep_chunks::workers::loss::is_unchecked;
use skep_metadata::wire::meta::v1::{self as meta, answer, query};
use skep_placement::cluster_view::{ClusterView, DeviceState};
use skep_placement::ids::{DatasourceId, DeviceId, GroupId};
use skep_ports::ActionMode;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::chunk_search::{ChunkSearch, SLICE, SearchOutcome, SearchPremises, UNFINISHED};
use super::{ActionRequest, ClusterActions, DEADLINE, conflict};

/// The number of chunk records per query.
const PAGE: u32 = 1_000;

/// The chunks of a datasource that a search covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChunkScope {
    /// Only the chunks in the repair queue.
    Queued,
    All,
}

/// One request's search for chunks that cannot be read without some devices.
pub(super) struct SurvivalCheck<'a> {
    actions: &'a ClusterActions,
    map: &'a ClusterMap,
    leaving: &'a [DeviceId],
    usable: BTreeSet<DeviceId>,
    gone: BTreeSet<DeviceId>,
    search: ChunkSearch,
    until: Instant,
}

impl<'a> SurvivalCheck<'a> {
    pub(super) async fn begin(
        actions: &'a ClusterActions,
        map: &'a ClusterMap,
        leaving: &'a [DeviceId],
    ) -> Self {
        actions.health.ping_all(&actions.maps, &*actions.transport).await;
        let known = map.view.devices().filter(|device| device.state != DeviceState::Lost);
        let (usable, gone) = known
            .map(|device| device.id)
            .partition(|id| actions.health.answers(*id) && !leaving.contains(id));
        let search = actions.searches.resume(leaving);
        Self { actions, map, leaving, usable, gone, search, until: Instant::now() + SLICE }
    }

    pub(super) async fn search(&mut self, of: DatasourceId) -> Result<SearchOutcome, Failure> {
        let Self { actions, map, leaving, until, .. } = *self;
        let totals = actions.totals(of).await?;
        let scope = endangered(map, of, &totals, &self.gone);
        let usable = &self.usable;
        let premises = SearchPremises {
            datasource: of,
            scope,
            usable: usable.clone(),
            topology: map.topology,
            unreadable_chunks: totals.unreadable_chunks,
        };
        let read_page = |after| actions.chunk_page(of, scope, after);
        let matches = |chunk: &meta::ChunkRecord| {
            is_doomed(chunk, leaving, usable) && !is_beyond_repair(chunk, &map.view)
        };
        self.search.advance(premises, until, read_page, matches).await
    }

    /// Keeps the progress for the next request, and describes it.
    pub(super) fn pause(self, datasource: &str, examined: u64) -> String {
        self.actions.searches.pause(self.leaving, self.search);
        format!(
            "{UNFINISHED}: {examined} chunks of datasource {datasource} are safe so far; it \
             continues if this node gets the same request within a minute"
        )
    }
}

impl ActionRequest<'_> {
    pub(super) fn begin_removal(&self, id: u64) -> meta::Removal {
        let step = meta::RemovalStep::Begin.into();
        meta::Removal { id, step, force: self.force, ..meta::Removal::default() }
    }

    /// Returns the command that removes a dead node or device, provided that no data would be lost
    /// with `devices`.
    pub(super) async fn abandon(
        &self,
        id: u64,
        devices: &[DeviceId],
    ) -> Result<meta::Removal, Failure> {
        let map = self.map()?;
        let is_lost = |id: &DeviceId| map.view.state(*id) == DeviceState::Lost;
        if !self.force && !devices.iter().all(is_lost) {
            self.check_survival(&map, devices).await?;
        }
        let lost = map.view.devices().filter(|device| is_lost(&device.id)).count();
        let step = meta::RemovalStep::Abandon.into();
        Ok(meta::Removal { step, lost_devices_was: lost as u64, ..self.begin_removal(id) })
    }

    /// Describes the loss that a forced removal of dead devices accepts. Only a dry run looks for
    /// it, so that the removal itself never waits.
    pub(super) async fn forced_loss(
        &self,
        devices: &[DeviceId],
    ) -> Result<Option<String>, Failure> {
        let map = self.map()?;
        if !self.force || devices.iter().all(|id| map.view.state(*id) == DeviceState::Lost) {
            return Ok(None);
        }
        if self.mode == ActionMode::Apply {
            return Ok(Some("files with too few shards elsewhere are lost".to_owned()));
        }
        let refusal = self.check_survival(&map, devices).await.err();
        Ok(refusal.map(|refusal| format!("--force overrides this refusal: {}", refusal.detail)))
    }

    /// Checks that each chunk on the `abandoned` devices has enough shards on responding ones.
    async fn check_survival(
        &self,
        map: &ClusterMap,
        abandoned: &[DeviceId],
    ) -> Result<(), Failure> {
        let mut check = SurvivalCheck::begin(self.actions, map, abandoned).await;
        let scrub = self.actions.metadata.scrub_record(GroupId::SYSTEM);
        let loss_at = scrub.unwrap_or_default().loss_at;
        for (id, datasource) in &map.datasources {
            if loss_at != 0 && self.actions.has_unchecked_loss(*id, loss_at).await? {
                let why = "another device has lost records, so files could be lost; wait until \
                           the scrub has finished, or use --force to accept the risk";
                return Err(conflict(why.to_owned()));
            }
            let name = &datasource.name;
            let why = match check.search(*id).await {
                Ok(SearchOutcome::NotFound) => continue,
                Ok(SearchOutcome::Unfinished { examined }) => check.pause(name, examined),
                Ok(SearchOutcome::Found) => format!(
                    "files of datasource {name} would be lost, because too few of their shards \
                     are on devices that answer; bring back a missing node or disk and wait for \
                     the repair, or use --force to accept the loss; `skep backup fill` then \
                     restores only what an off-site backup holds"
                ),
                Err(failure) => format!(
                    "the files of datasource {name} cannot be checked ({}); if it has lost its \
                     quorum for good, first run `skep recover --group {name}`",
                    failure.detail
                ),
            };
            return Err(conflict(why));
        }
        Ok(())
    }

    /// Returns the bytes that are stored on these devices.
    pub(super) fn stored_on(&self, devices: &[DeviceId]) -> u64 {
        let usage = self.actions.health.usage();
        devices.iter().filter_map(|id| usage.get(id)).map(|usage| usage.live_bytes).sum()
    }

    pub(super) fn map(&self) -> Result<ClusterMap, Failure> {
        let map = ClusterMap::build(self.view);
        map.map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))
    }
}

impl ClusterActions {
    /// Returns the counters of a datasource.
    pub async fn totals(&self, of: DatasourceId) -> Result<meta::GroupTotals, Failure> {
        match self.ask(of, query::What::Totals(meta::TotalsQuery {})).await? {
            Some(answer::What::Totals(totals)) => Ok(totals),
            _ => Err(unexpected_answer()),
        }
    }

    /// Returns true if a device reported lost records at `loss_at`, and the datasource's scrub has
    /// not read all its shards since.
    pub(super) async fn has_unchecked_loss(
        &self,
        of: DatasourceId,
        loss_at: u64,
    ) -> Result<bool, Failure> {
        match self.ask(of, query::What::Scrub(meta::ScrubQuery {})).await? {
            Some(answer::What::Scrub(record)) => Ok(is_unchecked(loss_at, &record)),
            _ => Err(unexpected_answer()),
        }
    }

    /// Returns true if a datasource has a chunk whose record `matches`.
    pub(crate) async fn has_chunk(
        &self,
        datasource: DatasourceId,
        scope: ChunkScope,
        matches: impl Fn(&meta::ChunkRecord) -> bool,
    ) -> Result<bool, Failure> {
        let mut after = None;
        loop {
            let page = self.chunk_page(datasource, scope, after).await?;
            if page.chunks.iter().filter_map(|placed| placed.record.as_ref()).any(&matches) {
                return Ok(true);
            }
            after = page.chunks.last().and_then(|placed| placed.chunk);
            if !page.more || after.is_none() {
                return Ok(false);
            }
        }
    }

    async fn chunk_page(
        &self,
        datasource: DatasourceId,
        scope: ChunkScope,
        after: Option<meta::InstanceId>,
    ) -> Result<meta::RepairPage, Failure> {
        let what = match scope {
            ChunkScope::Queued => query::What::Repair(meta::RepairQuery { after, limit: PAGE }),
            ChunkScope::All => query::What::Placed(meta::PlacedQuery { after, limit: PAGE }),
        };
        match self.ask(datasource, what).await? {
            Some(answer::What::Repair(page) | answer::What::Placed(page)) => Ok(page),
            _ => Err(unexpected_answer()),
        }
    }

    /// Sends a query to a datasource, without restrictions of rights.
    pub async fn ask(
        &self,
        datasource: DatasourceId,
        what: query::What,
    ) -> Result<Option<answer::What>, Failure> {
        let query = meta::Query { what: Some(what), reach: None };
        Ok(self.metadata.query(datasource.into(), query, Instant::now() + DEADLINE).await?.what)
    }
}

/// Returns the chunks that must be checked before the devices in `gone` are given up.
///
/// Once the datasource has been scanned for misplaced chunks, every chunk outside the repair queue
/// survives the loss of m failure domains (m is the profile's number of parity shards). So if
/// `gone` spans at most m domains, checking the queued chunks is enough. Otherwise all chunks must
/// be checked.
fn endangered(
    map: &ClusterMap,
    datasource: DatasourceId,
    totals: &meta::GroupTotals,
    gone: &BTreeSet<DeviceId>,
) -> ChunkScope {
    let pool = map.datasources.get(&datasource).and_then(|found| map.pools.get(&found.pool));
    let is_covered = pool.is_some_and(|pool| {
        let domains =
            gone.iter().map(|device| map.view.domain_of(*device, pool.scheme.profile.domain));
        domains.collect::<BTreeSet<_>>().len() <= usize::from(pool.scheme.profile.code.parity())
    });
    if is_covered && map.is_scanned(totals) { ChunkScope::Queued } else { ChunkScope::All }
}

/// Returns true if a chunk has a shard on an abandoned device and too few on usable ones.
fn is_doomed(
    chunk: &meta::ChunkRecord,
    abandoned: &[DeviceId],
    usable: &BTreeSet<DeviceId>,
) -> bool {
    let devices = chunk.device_ids();
    let stored = (0..u32::BITS).zip(&devices).filter(|(shard, _)| chunk.missing >> shard & 1 == 0);
    let left = stored.filter(|(_, device)| usable.contains(*device)).count();
    let needed = chunk.code.unwrap_or_default().data as usize;
    left < needed && devices.iter().any(|device| abandoned.contains(device))
}

/// Returns true if a chunk would stay unreadable even if every silent device returned, so that no
/// removal can make it worse.
///
/// A shard that is marked as missing may well be intact. The mark is also set when its device has
/// been silent beyond the grace period, and it stays after the device returns, until a repair finds
/// the shard.
pub(crate) fn is_beyond_repair(chunk: &meta::ChunkRecord, view: &ClusterView) -> bool {
    let is_destroyed = |(shard, device): &(u32, DeviceId)| match view.state(*device) {
        DeviceState::Lost => true,
        DeviceState::Out => false,
        _ => chunk.damage_reports > 0 && chunk.missing >> shard & 1 == 1,
    };
    let destroyed = (0..u32::BITS).zip(chunk.device_ids()).filter(is_destroyed).count();
    destroyed > chunk.code.unwrap_or_default().parity as usize
}

fn unexpected_answer() -> Failure {
    Failure::new(ErrorCode::Internal, "the group returned an unexpected reply type")
}

#[cfg(test)]
mod tests {
    use skep_placement::cluster_view::Device;
    use skep_placement::ids::NodeId;

    use super::*;

    #[test]
    fn a_chunk_is_beyond_repair_only_if_no_returning_device_can_help() {
        use DeviceState::{Draining, Lost, Out, Up};
        for (states, missing, damage_reports, is_beyond) in [
            ([Up, Draining, Up], 0b011, 1, true),
            ([Lost, Lost, Up], 0b011, 0, true),
            ([Lost, Up, Up], 0b011, 1, true),
            ([Up, Up, Up], 0b001, 1, false),
            ([Up, Out, Up], 0b011, 1, false),
            ([Lost, Out, Up], 0b011, 0, false),
            ([Up, Up, Up], 0b011, 0, false),
        ] {
            let view = ClusterView::new((1..).zip(states).map(|(id, state)| Device {
                id: DeviceId(id),
                node: NodeId(id),
                zone: "z".into(),
                weight: 1,
                state,
            }));
            let (code, devices) = (Some(meta::Code { data: 2, parity: 1 }), vec![1, 2, 3]);
            let chunk = meta::ChunkRecord {
                code,
                devices,
                missing,
                damage_reports,
                ..meta::ChunkRecord::default()
            };
            assert_eq!(is_beyond_repair(&chunk, &view), is_beyond, "{states:?} {missing:#b}");
        }
    }
}
