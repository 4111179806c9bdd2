//! Collects the cluster status from the local replica, the other nodes and the groups' leaders.
//!
//! Collection takes bounded time: a node or group that does not respond is shown as silent.

pub mod backup;
pub mod backup_writer;
pub mod causes;
mod connectors;
mod deleted;
pub mod details;
pub(crate) mod device_warning;
mod divergence;
mod expiry;
mod growth;
mod margin;
mod overlaps;
mod parts;
mod quotas;
mod room;
mod rows;
mod scrub;
mod stop_check;
pub mod verdict;
pub mod voters;
mod waiting;
mod webhooks;
pub mod workers;
pub mod working_voters;
mod zones;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use skep_chunks::cluster_map::{ClusterMap, ClusterMaps, PoolMap};
use skep_chunks::device_health::DeviceHealth;
use skep_chunks::measurements::{DeviceSizes, Measurements};
use skep_chunks::workers::due_steps::next_scheme;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{BootNumber, ClusterId, DatasourceId, GroupId, NodeId, PoolId};
use skep_placement::pool_layout::choose;
use skep_placement::profile::Profile;
use skep_ports::growth::StorageGrowth;
use skep_ports::{BucketFindings, ClusterStatus, GroupStatus, NodeStatus, Warning, WarningKind};
use skep_raft::consensus::VoterTargets;
use skep_raft::handle::Metadata;
use skep_raft::wire::raft::v1::metadata_client::MetadataClient;
use skep_raft::wire::raft::v1::{Envelope, GroupStatusRequest, ReplicaStatus};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::peers::NodePeers;
use crate::upgrade::old_peers;
pub use deleted::DeletedScans;
pub use details::DetailsSource;
use rows::{
    awaiting_collection, clock_warning, counted_row, datasource_row, device_row, group_row,
    is_below_profile, job_row, node_row, pool_row,
};

/// The timeout for a response from a node or group.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of repair queue entries scanned to count the chunks below their profile.
const QUEUE_SCAN_MAX: usize = 10_000;
/// The number of chunks per query.
const PAGE: u32 = 1_000;

/// Gathers the state of the cluster.
#[derive(Clone, Debug)]
pub struct StatusSource {
    /// The id of this node.
    pub node: NodeId,
    /// The boot number of this process.
    pub boot: BootNumber,
    /// The id of the cluster.
    pub cluster: ClusterId,
    /// The handle to the metadata groups.
    pub metadata: Metadata,
    /// The cluster map.
    pub maps: ClusterMaps,
    /// The local view of device health.
    pub health: DeviceHealth,
    /// The connections to other nodes.
    pub peers: NodePeers,
    /// The latest measurement of the growth of the stored data.
    pub growth: watch::Sender<Option<StorageGrowth>>,
    /// The facts that only this node knows.
    pub details: DetailsSource,
    /// The progress in counting permanently deleted files.
    pub deleted: DeletedScans,
    /// True if the cluster encrypts what it stores.
    pub is_encrypted: bool,
    /// Examines the buckets within a time. Only the API knows their rules.
    pub bucket_findings:
        for<'a> fn(&'a Metadata, &'a SystemView, Duration) -> BoxFuture<'a, BucketFindings>,
    /// Lists the rules on single files within a time.
    pub file_rule_warnings:
        for<'a> fn(&'a Metadata, &'a SystemView, Duration) -> BoxFuture<'a, Vec<Warning>>,
}

/// The counters of a datasource's group.
struct DatasourceCounters {
    totals: meta::GroupTotals,
    below_profile: BelowProfile,
}

impl DatasourceCounters {
    fn add_to(&self, status: &mut ClusterStatus) {
        let Self { totals, below_profile } = self;
        status.repair_queue += totals.repair_queue + totals.silent_chunks;
        status.harmless_chunks += totals.harmless_chunks;
        status.unreadable_chunks += totals.unreadable_chunks;
        status.below_profile += below_profile.chunks.max(totals.below_profile_chunks);
        status.below_profile_at_least |= below_profile.more;
        status.awaiting_collection_bytes += awaiting_collection(totals);
        status.unlinked_bytes = status.unlinked_bytes.saturating_add(totals.unlinked_bytes);
    }
}

/// The number of queued chunks that are stored with a smaller erasure code than their profile
/// requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct BelowProfile {
    chunks: u64,
    /// True if only part of the queue was scanned.
    more: bool,
}

fn warn_about_replicas(status: &mut ClusterStatus, replicas: &[ReplicaStatus]) {
    status.warnings.extend(replicas.iter().filter_map(scrub::damage_warning));
    status.warnings.extend(replicas.iter().flat_map(scrub::node_warnings));
    status.warnings.extend(divergence::diverged(replicas));
}

/// Returns true if both views have the same nodes, devices and datasources.
fn has_same_parts(current: &SystemView, local: &SystemView) -> bool {
    let parts = |view: &SystemView| (view.nodes(), view.devices(), view.datasources());
    parts(current) == parts(local)
}

impl StatusSource {
    fn now_seconds(&self) -> u64 {
        let micros = self.metadata.cluster_time();
        micros.unwrap_or_else(|| skep_chunks::clock::System.now_micros()) / 1_000_000
    }

    /// Collects the current status of the cluster.
    pub async fn gather(&self) -> ClusterStatus {
        let (mut status, old_nodes) =
            tokio::join!(self.findings(), old_peers::running(&self.metadata, &self.peers));
        if !old_nodes.is_empty() {
            // The refused calls of those nodes look like faults of the network.
            status.warnings.retain(|warning| warning.kind != WarningKind::NodeFaulty);
            status.warnings.splice(0..0, old_nodes);
        }
        if self.metadata.is_removed() {
            // A removed node never learns that the level has risen.
            status.warnings.retain(|warning| warning.kind != WarningKind::NotServed);
            status.warnings.insert(0, Warning::node_removed());
        }
        let warning_kinds = status.warnings.iter().map(|warning| warning.kind).collect();
        ClusterStatus { warning_kinds, encrypted: self.is_encrypted, ..status }
    }

    async fn findings(&self) -> ClusterStatus {
        let system = self.metadata.system_stale();
        let is_mapped = system.index().is_ok_and(|index| index <= self.maps.current().index)
            || self.maps.refresh(&self.metadata).is_ok();
        let map = self.maps.current();
        let (replicas, counted, quotas, reports, overlaps, buckets, files, latest) = tokio::join!(
            self.replicas(&map),
            self.counted(&map),
            self.quotas(&system),
            self.node_reports(&map),
            overlaps::warnings(&self.metadata, &system),
            (self.bucket_findings)(&self.metadata, &system, RESPONSE_TIMEOUT),
            (self.file_rule_warnings)(&self.metadata, &system, RESPONSE_TIMEOUT),
            self.metadata.system(Instant::now() + RESPONSE_TIMEOUT)
        );
        let is_fresh = latest.as_ref().is_ok_and(|it| has_same_parts(it, &system));
        let current = voters::current_replicas(&system.groups().unwrap_or_default(), &replicas);
        let mut status =
            self.local_status(&map, &system, &replicas, &current).unwrap_or_else(|error| {
                let warnings = vec![Warning::system_unreadable(error)];
                ClusterStatus { warnings, ..ClusterStatus::default() }
            });
        quotas.add_to(&mut status);
        buckets.add_to(&mut status);
        status.warnings.extend(overlaps.into_iter().chain(files));
        warn_about_replicas(&mut status, &replicas);
        let mut silent_chunks = 0;
        for (id, datasource) in &map.datasources {
            let mut row = datasource_row(&system, *id, datasource);
            match counted.get(&id.0) {
                Some(counters) => {
                    row = counted_row(row, &counters.totals);
                    let group = status.groups.iter().find(|group| group.id == id.0);
                    row.inlined.stored_bytes *= group.map_or(1, |it| it.voters.len() as u64);
                    silent_chunks += counters.totals.silent_chunks;
                    counters.add_to(&mut status);
                }
                None => status.warnings.push(self.silence_warning(&datasource.name, &replicas)),
            }
            status.datasources.push(row);
        }
        self.deleted.add_to(&mut status, &self.metadata).await;
        status.disk = rows::disk_usage(&status.devices, status.awaiting_collection_bytes);
        self.add_layout(&mut status, &map, &counted);
        backup::add_to(&mut status, &self.metadata);
        status.growth = *self.growth.borrow();
        status.removed_nodes = rows::removed_nodes(&system);
        workers::add_reports(&mut status, reports);
        expiry::add_to(&mut status, self.now_seconds());
        if !workers::is_parked(&status, &map) {
            warn_about_chunks(&mut status, silent_chunks);
        }
        waiting::add_to(&mut status, &map);
        workers::sum_up(&mut status, &map, &counted);
        voters::check(&mut status, &current, &VoterTargets::read(&system).unwrap_or_default());
        // Report full redundancy only if the view and the map are up to date. Otherwise, just after
        // an operator's change, the status would wrongly say that no work is left.
        status.full_redundancy &= is_fresh && is_mapped;
        if let Some(warning) = scrub::loss_warning(&current) {
            status.warnings.push(warning);
            status.full_redundancy = false;
        }
        status.settled &= status.full_redundancy;
        parts::advise(&mut status, &system);
        margin::add_to(&mut status, &current);
        margin::allow_for_stops(&mut status, &current);
        zones::add_to(&mut status, &map, &current);
        status
    }

    /// Adds the profiles that pools are about to take, and the room.
    fn add_layout(
        &self,
        status: &mut ClusterStatus,
        map: &ClusterMap,
        counted: &BTreeMap<u64, DatasourceCounters>,
    ) {
        let measured = Measurements {
            devices: DeviceSizes::new(&map.view, &self.health.usage()),
            totals: counted.iter().map(|(id, it)| (DatasourceId(*id), it.totals)).collect(),
        };
        for (id, pool) in map.used_pools() {
            let next = next_scheme(map, &self.health, id, &measured.of_pool(map, id));
            if let Some(row) = status.pools.iter_mut().find(|row| row.id == id.0) {
                row.survives_zone = zones::has_safe_chunks(map, id, pool, &measured);
                row.next_profile = next.map(|scheme| scheme.profile.to_string());
            }
        }
        room::add_to(status, map, &measured);
    }

    /// Explains a datasource that does not answer. A faulty node cannot tell if it has a quorum.
    fn silence_warning(&self, datasource: &str, replicas: &[ReplicaStatus]) -> Warning {
        match voters::fault_of(self.node.0, replicas) {
            Some(_) => Warning::asked_node_faulty(datasource),
            None => Warning::no_quorum(datasource),
        }
    }

    fn local_status(
        &self,
        map: &ClusterMap,
        system: &SystemView,
        replicas: &[ReplicaStatus],
        current: &[ReplicaStatus],
    ) -> Result<ClusterStatus, StateError> {
        let alive = self.health.alive();
        let mut status = ClusterStatus {
            cluster: self.cluster.to_string(),
            answered_by: self.node.0,
            ..ClusterStatus::default()
        };
        for node in
            system.nodes()?.into_iter().filter(|node| node.state() != meta::NodeState::Removed)
        {
            let is_alive = node.id == self.node.0 || alive.get(&NodeId(node.id)) == Some(&true);
            if !is_alive {
                status.warnings.push(Warning::node_silent(node.id, &node.name));
            }
            let silence = self.health.silent_for(NodeId(node.id)).filter(|_silence| !is_alive);
            let row = NodeStatus {
                silent_seconds: silence.map(|silence| silence.as_secs()),
                clock_offset_ms: self.clock_offset_ms(NodeId(node.id)),
                ..node_row(node, is_alive)
            };
            status.warnings.extend(clock_warning(&row));
            status.nodes.push(row);
        }
        let usage = self.health.usage();
        for record in
            system.devices()?.into_iter().filter(|device| device.state() != meta::DeviceState::Lost)
        {
            let is_alive =
                record.node == self.node.0 || alive.get(&NodeId(record.node)) == Some(&true);
            let usage = usage.get(&skep_placement::ids::DeviceId(record.id));
            status.warnings.extend(usage.filter(|_usage| is_alive).and_then(device_warning::of));
            status.devices.push(device_row(&record, usage, is_alive));
        }
        for group in system.groups()? {
            let row = group_row(&group, replicas, map);
            warn_about_group(&mut status, &row);
            status.scrubs.push(scrub::row(row.id, current));
            status.groups.push(row);
        }
        status.pools = map.pools.iter().map(|(id, pool)| pool_row(id.0, pool)).collect();
        let unprotected = status.pools.iter().filter(|pool| pool.code.ends_with("+0"));
        status.warnings.extend(unprotected.map(|pool| Warning::one_copy(pool.id)));
        let open = vec![meta::JobState::Queued, meta::JobState::Running];
        let filter = skep_metadata::system_view::JobFilter {
            states: open,
            limit: 100,
            ..Default::default()
        };
        status.jobs = system.jobs(&filter)?.into_iter().map(job_row).collect();
        status.warnings.extend(crate::upgrade::warning(system)?);
        status.warnings.extend(connectors::warnings(system));
        status.warnings.extend(webhooks::warnings(system));
        Ok(status)
    }

    fn clock_offset_ms(&self, node: NodeId) -> Option<i64> {
        self.metadata.clock_offset_micros_of(node).map(|micros| micros / 1_000)
    }

    /// Collects the replica status from every reachable member of the cluster.
    async fn replicas(&self, map: &ClusterMap) -> Vec<ReplicaStatus> {
        let members = map.nodes.values().filter(|node| node.state() != meta::NodeState::Removed);
        let others = members.map(|node| NodeId(node.id)).filter(|node| *node != self.node);
        let asked = join_all(others.map(|node| timeout(RESPONSE_TIMEOUT, self.ask_replicas(node))));
        let (own, others) = tokio::join!(self.metadata.replicas(), asked);
        own.into_iter().chain(others.into_iter().flatten().flatten()).collect()
    }

    async fn ask_replicas(&self, node: NodeId) -> Vec<ReplicaStatus> {
        let Ok(channel) = self.peers.channel(node) else { return Vec::new() };
        let envelope = Envelope {
            cluster: self.cluster.0.to_vec().into(),
            from_node: self.node.0,
            from_boot: self.boot.0,
            ..Envelope::default()
        };
        let request = GroupStatusRequest { envelope: Some(envelope), all: true };
        let reply = MetadataClient::new(channel).group_status(request).await;
        reply.map(|reply| reply.into_inner().replicas).unwrap_or_default()
    }

    async fn counted(&self, map: &ClusterMap) -> BTreeMap<u64, DatasourceCounters> {
        // Count against the profile that a pool gets after a change, unless it is too full.
        let sizes = DeviceSizes::new(&map.view, &self.health.usage());
        let empty = Measurements::without_contents(map, sizes);
        let profile_of = |(id, pool): (PoolId, &PoolMap)| {
            let next = || choose(&map.view, pool.state(), &empty.of_pool(map, id)).scheme;
            (id, if pool.topology == map.topology { pool.scheme } else { next() }.profile)
        };
        let profiles: &BTreeMap<_, _> = &map.used_pools().map(profile_of).collect();
        let asked = map.datasources.iter().map(|(id, datasource)| async move {
            let profile = profiles.get(&datasource.pool).copied();
            let counted = timeout(RESPONSE_TIMEOUT, self.count(map, GroupId::from(*id), profile))
                .await
                .ok()
                .flatten();
            counted.map(|counted| (id.0, counted))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    async fn count(
        &self,
        map: &ClusterMap,
        group: GroupId,
        profile: Option<Profile>,
    ) -> Option<DatasourceCounters> {
        let what = meta::query::What::Totals(meta::TotalsQuery {});
        let answer = self
            .metadata
            .query(
                group,
                meta::Query { what: Some(what), reach: None },
                Instant::now() + RESPONSE_TIMEOUT,
            )
            .await
            .ok()?;
        let Some(meta::answer::What::Totals(totals)) = answer.what else { return None };
        let below_profile = match profile {
            // Until the scan has filled the repair queue, any chunk may be below the profile.
            Some(profile) if !map.is_scanned(&totals) => {
                let all =
                    |after| meta::query::What::Placed(meta::PlacedQuery { after, limit: PAGE });
                let found = self.below_profile(group, profile, all).await?;
                BelowProfile { more: found.more && found.chunks > 0, ..found }
            }
            Some(profile) if totals.repair_queue > 0 => {
                let queued =
                    |after| meta::query::What::Repair(meta::RepairQuery { after, limit: PAGE });
                self.below_profile(group, profile, queued).await?
            }
            Some(_) | None => BelowProfile::default(),
        };
        Some(DatasourceCounters { totals, below_profile })
    }

    async fn below_profile(
        &self,
        group: GroupId,
        profile: Profile,
        page_after: impl Fn(Option<meta::InstanceId>) -> meta::query::What,
    ) -> Option<BelowProfile> {
        let (mut chunks, mut looked_at, mut after) = (0, 0, None);
        loop {
            let what = page_after(after);
            let answer = self
                .metadata
                .query(
                    group,
                    meta::Query { what: Some(what), reach: None },
                    Instant::now() + RESPONSE_TIMEOUT,
                )
                .await
                .ok()?;
            let (meta::answer::What::Repair(page) | meta::answer::What::Placed(page)) =
                answer.what?
            else {
                return None;
            };
            let is_below = |placed: &&meta::PlacedChunk| is_below_profile(placed, profile);
            chunks +=
                u64::try_from(page.chunks.iter().filter(is_below).count()).unwrap_or(u64::MAX);
            looked_at += page.chunks.len();
            match page.chunks.last() {
                Some(last) if page.more && looked_at < QUEUE_SCAN_MAX => after = last.chunk,
                Some(_) | None => return Some(BelowProfile { chunks, more: page.more }),
            }
        }
    }
}

/// Adds the warnings about the repair queues. Unreadable chunks come before all other warnings.
fn warn_about_chunks(status: &mut ClusterStatus, silent_chunks: u64) {
    if status.unreadable_chunks > 0 {
        status.warnings.insert(0, Warning::chunks_unreadable(status.unreadable_chunks));
    }
    if status.repair_queue > 0 {
        let chunks = if status.repair_queue == 1 {
            "1 chunk waits"
        } else {
            &format!("{} chunks wait", status.repair_queue)
        };
        status.warnings.push(Warning::repair_queued(chunks));
    }
    // The count lags behind the removal or the return of a device.
    let is_silent = |state: &str| matches!(state, "silent" | "failed");
    if silent_chunks > 0 && status.devices.iter().any(|device| is_silent(&device.state)) {
        status.warnings.push(Warning::shards_silent(silent_chunks));
    }
}

fn warn_about_group(status: &mut ClusterStatus, row: &GroupStatus) {
    if row.leader.is_none() {
        status.warnings.push(Warning::no_leader(row.id, &row.name));
    }
    if row.voters.len() == 2 {
        status.warnings.push(Warning::two_voters(row.id, &row.name));
    }
}

#[cfg(test)]
mod tests {
    use skep_ports::DeviceStatus;

    use super::*;

    #[test]
    fn a_removal_is_advised_only_while_a_silent_device_is_listed() {
        for (state, count) in [("silent", 1), ("failed", 1), ("active", 0)] {
            let device = DeviceStatus { state: state.into(), ..DeviceStatus::default() };
            let mut status = ClusterStatus { devices: vec![device], ..ClusterStatus::default() };
            warn_about_chunks(&mut status, 5);
            assert_eq!(status.warnings.len(), count, "{state}");
        }
    }
}
