//! Fetches the shard blocks for one byte range of one instance (encoding of a chunk).
//!
//! The read starts with the data shards that overlap the range. If one is slow or fails, it tries
//! other devices and then reconstructs the range from any k shards (a degraded read).

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use skep_devices::device_store::{BlockCheck, ShardBlocks, ShardKey};
use skep_placement::erasure::{reconstruct_shards, shard_length, shard_ranges, whole_blocks};
use skep_placement::ids::DeviceId;
use skep_placement::limits::CHECKSUM_BLOCK_LENGTH_BYTES;
use tokio::time::{Instant, sleep_until};

use super::chunk_reader::{ChunkReadError, ChunkSource};
use crate::chunk_io::metrics::{
    AGAIN, ASKED, BLOCKS_READ, DAMAGED_SHARDS, DEGRADED_READS, FIRST, HEDGED_READS,
};
use crate::chunk_io::write::encoded::run_vector_pass;
use crate::chunk_io::{ChunkIoContext, Damage};
use crate::chunk_rpc::TransportError;

/// The reply to one shard read.
struct ShardReadResult {
    shard: u8,
    device: DeviceId,
    bytes: Range<usize>,
    requested_at: Instant,
    result: Result<ShardBlocks, TransportError>,
}

/// The state of one range read from one instance.
pub(crate) struct RangeRead<'a> {
    shared: &'a Arc<ChunkIoContext>,
    source: &'a ChunkSource,
    /// The byte range needed from each data shard.
    wanted: BTreeMap<u8, Range<usize>>,
    range: Range<usize>,
    /// The block-aligned shard range that covers all of `wanted`. A degraded read fetches this
    /// range from k shards.
    common: Range<usize>,
    shard_length: usize,
    /// The devices not yet tried for each shard. The next to try is last.
    untried: BTreeMap<u8, Vec<DeviceId>>,
    asked: FuturesUnordered<BoxFuture<'static, ShardReadResult>>,
    /// The shard index and byte range of each request in flight.
    in_flight: Vec<(u8, Range<usize>)>,
    /// The device last used for each shard, unless it failed. Further blocks of the shard are
    /// requested from the same device.
    asked_at: BTreeMap<u8, DeviceId>,
    /// The bytes received from each shard, with their offset in the shard.
    received: BTreeMap<u8, (usize, Bytes)>,
    check: BlockCheck,
    damaged: u32,
    /// A bit mask of the shards not found on their recorded device. They count as missing unless
    /// another device has them.
    not_found: u32,
    degraded: bool,
    /// True while a local parity shard is read instead of a healthy data shard on another node,
    /// only to save the network call.
    is_parity_by_choice: bool,
    /// The metric label for the next request: [`FIRST`] until the initial requests are sent.
    asking: &'static str,
    last_error: String,
}

impl<'a> RangeRead<'a> {
    pub(crate) fn new(
        shared: &'a Arc<ChunkIoContext>,
        source: &'a ChunkSource,
        range: Range<usize>,
        check: BlockCheck,
    ) -> Self {
        let shard_length = shard_length(source.code, source.length);
        let ranges = shard_ranges(source.code, source.length, range.clone());
        let start = ranges.iter().map(|part| part.range.start).min().unwrap_or(0);
        let end = ranges.iter().map(|part| part.range.end).max().unwrap_or(0);
        let wanted = ranges.into_iter().map(|part| (part.index, part.range)).collect();
        let untried = (0..source.code.total())
            .zip(&source.order)
            .map(|(shard, devices)| {
                let mut devices = devices.clone();
                // Try devices that are believed to be down last.
                devices.sort_by_key(|device| !shared.health.answers(*device));
                devices.reverse();
                (shard, devices)
            })
            .collect();
        Self {
            shared,
            source,
            wanted,
            range,
            common: whole_blocks(&(start..end), shard_length),
            shard_length,
            untried,
            asked: FuturesUnordered::new(),
            in_flight: Vec::new(),
            asked_at: BTreeMap::new(),
            received: BTreeMap::new(),
            check,
            damaged: 0,
            not_found: 0,
            degraded: false,
            is_parity_by_choice: false,
            asking: FIRST,
            last_error: "no device is known to have it".into(),
        }
    }

    fn is_whole_chunk(&self) -> bool {
        self.range == (0..self.source.length)
    }

    pub(crate) async fn run(mut self) -> Result<Vec<Bytes>, ChunkReadError> {
        if self.source.code.data() == 1 {
            self.begin_copies();
        } else if let Some(shards) = self.shards_with_local_parity() {
            (self.degraded, self.is_parity_by_choice) = (true, true);
            for shard in shards {
                self.request(shard);
            }
        } else {
            self.begin_data_shards();
        }
        self.asking = AGAIN;
        let mut hedge_at = Instant::now() + self.shared.read_times.hedge_after();
        loop {
            if let Some(bytes) = self.assemble().await {
                self.report();
                return Ok(bytes);
            }
            if self.asked.is_empty() && !self.request_another() {
                self.report();
                return Err(self.too_few());
            }
            tokio::select! {
                biased;
                Some(arrived) = self.asked.next() => self.take(arrived),
                () = sleep_until(hedge_at) => {
                    hedge_at = Instant::now() + self.shared.read_times.hedge_after();
                    if self.request_another() {
                        metrics::counter!(HEDGED_READS).increment(1);
                    }
                }
            }
        }
    }

    /// Starts reading a replicated chunk (k = 1). Any one copy suffices; a local one is preferred.
    fn begin_copies(&mut self) {
        let mut shards: Vec<u8> = (0..self.source.code.total()).collect();
        shards.sort_by_key(|shard| (!self.is_at_home(*shard), !self.is_local(*shard)));
        if let Some(first) = shards.first().copied() {
            self.request(first);
        }
    }

    /// Returns the data shards, with a remote one replaced by a parity shard on this node. Decoding
    /// the remote shard from parity costs less than fetching it over TLS.
    fn shards_with_local_parity(&self) -> Option<Vec<u8>> {
        let code = self.source.code;
        let data = 0..code.data();
        if !self.is_whole_chunk() || !data.clone().all(|shard| self.is_at_home(shard)) {
            return None;
        }
        let parity = (code.data()..code.total())
            .find(|shard| self.is_local(*shard) && self.is_at_home(*shard))?;
        let remote = data.clone().rfind(|shard| !self.is_local(*shard))?;
        Some(data.filter(|shard| *shard != remote).chain([parity]).collect())
    }

    /// Returns the device that most likely has the shard.
    fn home(&self, shard: u8) -> Option<DeviceId> {
        self.source.order.get(usize::from(shard))?.first().copied()
    }

    /// Returns whether the shard is believed to be readable on its most likely device.
    fn is_at_home(&self, shard: u8) -> bool {
        self.home(shard).is_some_and(|device| self.shared.health.answers(device))
            && self.source.missing & (1 << shard) == 0
    }

    fn is_local(&self, shard: u8) -> bool {
        let map = self.shared.maps.current();
        let device = self.home(shard).and_then(|device| map.view.device(device));
        device.is_some_and(|device| device.node == self.shared.node)
    }

    fn begin_data_shards(&mut self) {
        let wanted: Vec<u8> = self.wanted.keys().copied().collect();
        for shard in wanted {
            let next = self.untried.get(&shard).and_then(|devices| devices.last());
            let is_available = next.is_some_and(|device| self.shared.health.answers(*device))
                && self.source.missing & (1 << shard) == 0;
            match is_available {
                true if self.is_in_flight(shard) => {}
                true => drop(self.request(shard)),
                false => self.degrade(),
            }
        }
    }

    /// Switches to a degraded read, which needs the common range of any k shards.
    fn degrade(&mut self) {
        if !self.degraded {
            self.degraded = true;
            self.fill_up();
        }
    }

    /// Requests shards until the common range of k of them is received or in flight.
    fn fill_up(&mut self) {
        let needed = usize::from(self.source.code.data());
        while self.complete().count() + self.complete_in_flight().count() < needed {
            let useful = |shard: &u8| {
                !self.complete().any(|received| received == *shard)
                    && !self.complete_in_flight().any(|way| way == *shard)
            };
            let candidates: Vec<u8> = (0..self.source.code.total())
                .filter(useful)
                .filter(|shard| self.next_place(*shard).is_some())
                .collect();
            let answers = |shard: &&u8| {
                self.next_place(**shard).is_some_and(|device| self.shared.health.answers(device))
            };
            let is_durable = |shard: &&u8| self.source.missing & (1 << **shard) == 0;
            // Shards recorded as missing may exist anyway, so try them last.
            let best = candidates.iter().filter(answers).find(is_durable);
            let Some(shard) = best
                .or_else(|| candidates.iter().find(answers))
                .or_else(|| candidates.first())
                .copied()
            else {
                return;
            };
            if !self.request(shard) {
                return;
            }
        }
    }

    fn is_in_flight(&self, shard: u8) -> bool {
        self.in_flight.iter().any(|(other, _)| *other == shard)
    }

    /// Returns the device that the next request for `shard` would go to.
    fn next_place(&self, shard: u8) -> Option<DeviceId> {
        self.asked_at
            .get(&shard)
            .or_else(|| self.untried.get(&shard).and_then(|devices| devices.last()))
            .copied()
    }

    /// Returns the shards whose whole common range has been received.
    fn complete(&self) -> impl Iterator<Item = u8> + '_ {
        let covers = |begin: usize, bytes: &Bytes| {
            begin <= self.common.start && begin + bytes.len() >= self.common.end
        };
        self.received
            .iter()
            .filter(move |(_, (begin, bytes))| covers(*begin, bytes))
            .map(|(shard, _)| *shard)
    }

    fn complete_in_flight(&self) -> impl Iterator<Item = u8> + '_ {
        let covers =
            |range: &Range<usize>| range.start <= self.common.start && range.end >= self.common.end;
        self.in_flight.iter().filter(move |(_, range)| covers(range)).map(|(shard, _)| *shard)
    }

    /// Requests a shard from its current device, or else from the next untried one. Returns `false`
    /// if no device is left.
    fn request(&mut self, shard: u8) -> bool {
        let again = self.asked_at.get(&shard).copied();
        let Some(device) = again.or_else(|| self.untried.get_mut(&shard).and_then(Vec::pop)) else {
            return false;
        };
        self.asked_at.insert(shard, device);
        let copies = self.source.code.data() == 1;
        let bytes = match self.wanted.get(&shard) {
            Some(range) if !self.degraded && !copies => whole_blocks(range, self.shard_length),
            Some(_) | None => self.common.clone(),
        };
        let block = |at: usize| {
            u32::try_from(at / CHECKSUM_BLOCK_LENGTH_BYTES).expect("a shard is at most 4 MiB")
        };
        let blocks = block(bytes.start)..block(bytes.end + CHECKSUM_BLOCK_LENGTH_BYTES - 1);
        metrics::counter!(BLOCKS_READ, ASKED => self.asking)
            .increment(u64::from(blocks.end - blocks.start));
        self.in_flight.push((shard, bytes.clone()));
        let transport = Arc::clone(&self.shared.transport);
        let key = ShardKey { instance: self.source.instance, shard };
        let check = self.check;
        let requested_at = Instant::now();
        self.asked.push(Box::pin(async move {
            let result = match check {
                BlockCheck::Skip => transport.read_unchecked(device, key, blocks).await,
                BlockCheck::Verify => transport.read(device, key, blocks).await,
            };
            ShardReadResult { shard, device, bytes, requested_at, result }
        }));
        true
    }

    /// Requests additional shards after a slow or failed read. Returns `false` if there is nothing
    /// left to try.
    fn request_another(&mut self) -> bool {
        self.is_parity_by_choice = false;
        let before = self.asked.len();
        if self.source.code.data() == 1 {
            let next = (0..self.source.code.total()).find(|shard| {
                !self.is_in_flight(*shard)
                    && self.untried.get(shard).is_some_and(|devices| !devices.is_empty())
            });
            return next.is_some_and(|shard| self.request(shard));
        }
        self.degraded = true;
        self.fill_up();
        if self.asked.len() == before {
            // Enough shards are already in flight. Request one more to hedge the slowest.
            let spare = (0..self.source.code.total()).find(|shard| {
                !self.received.contains_key(shard)
                    && !self.is_in_flight(*shard)
                    && self.untried.get(shard).is_some_and(|devices| !devices.is_empty())
            });
            return spare.is_some_and(|shard| self.request(shard));
        }
        true
    }

    fn take(&mut self, arrived: ShardReadResult) {
        let ShardReadResult { shard, device, bytes, requested_at, result } = arrived;
        if let Some(place) =
            self.in_flight.iter().position(|(other, asked)| *other == shard && *asked == bytes)
        {
            self.in_flight.swap_remove(place);
        }
        match result {
            Ok(blocks) if blocks.payload.len() < bytes.len() => {
                self.last_error = format!("device {device} returned too few bytes");
            }
            Ok(blocks) if blocks.header.code == self.source.code => {
                self.shared.read_times.note(requested_at.elapsed());
                let begin = usize::try_from(blocks.first_block)
                    .expect("usize has at least 32 bits")
                    * CHECKSUM_BLOCK_LENGTH_BYTES;
                // Keep an earlier response if it covers more of the shard.
                if self
                    .received
                    .get(&shard)
                    .is_none_or(|(_, fetched)| fetched.len() < blocks.payload.len())
                {
                    self.received.insert(shard, (begin, blocks.payload));
                }
                return;
            }
            Ok(_other_code) => {
                self.last_error = format!("device {device} has the shard with a different code");
            }
            Err(error) => {
                self.shared.health.note(device, &error);
                self.last_error = error.to_string();
                match error {
                    TransportError::Corrupt { .. } => self.damaged |= 1 << shard,
                    TransportError::NotFound(_) if self.home(shard) == Some(device) => {
                        self.not_found |= 1 << shard;
                    }
                    _elsewhere_or_unreachable => {}
                }
            }
        }
        self.asked_at.remove(&shard);
        // Prefer the same shard's next device if it is believed to be up. Otherwise use other
        // shards.
        let is_available = self
            .untried
            .get(&shard)
            .and_then(|devices| devices.last())
            .is_some_and(|device| self.shared.health.answers(*device));
        if !(is_available && self.request(shard)) {
            self.request_another();
        }
    }

    /// Returns the requested range, or `None` if the received shards are not yet enough.
    async fn assemble(&mut self) -> Option<Vec<Bytes>> {
        if self.source.code.data() == 1 {
            let (begin, bytes) = self.received.values().next()?;
            return Some(vec![bytes.slice(self.range.start - begin..self.range.end - begin)]);
        }
        let part = |(shard, range): (&u8, &Range<usize>)| {
            let (begin, bytes) = self.received.get(shard)?;
            (*begin <= range.start && begin + bytes.len() >= range.end)
                .then(|| bytes.slice(range.start - begin..range.end - begin))
        };
        if let Some(parts) = self.wanted.iter().map(part).collect::<Option<Vec<Bytes>>>() {
            return Some(parts);
        }
        let complete: Vec<u8> = self.complete().collect();
        if complete.len() < usize::from(self.source.code.data()) {
            return None;
        }
        if !self.is_parity_by_choice {
            metrics::counter!(DEGRADED_READS).increment(1);
        }
        let (code, common, wanted) = (self.source.code, self.common.clone(), self.wanted.clone());
        let shards: Vec<Option<Vec<u8>>> = (0..code.total())
            .map(|shard| {
                let (begin, bytes) =
                    self.received.get_mut(&shard).filter(|_| complete.contains(&shard))?;
                // If this is the only reference to the buffer, the conversion below reuses it
                // instead of copying.
                let part = std::mem::take(bytes).slice(common.start - *begin..common.end - *begin);
                Some(Vec::from(part))
            })
            .collect();
        let rebuilt = run_vector_pass(self.range.len(), move || {
            let indexes: Vec<u8> = wanted.keys().copied().collect();
            let rebuilt = reconstruct_shards(code, &indexes, shards).ok()?;
            let parts = rebuilt.into_iter().zip(wanted.values()).map(|(bytes, range)| {
                Bytes::from(bytes).slice(range.start - common.start..range.end - common.start)
            });
            Some(parts.collect())
        });
        rebuilt.await
    }

    /// Reports damaged and missing shards to the repair queue.
    fn report(&self) {
        // Do not report shards whose read is still in flight, because they may yet arrive. If one
        // is really missing, a later read reports it.
        let unsettled =
            self.received.keys().copied().chain(self.in_flight.iter().map(|(shard, _)| *shard));
        let not_found =
            unsettled.fold(self.not_found, |not_found, shard| not_found & !(1 << shard));
        let missing = (self.damaged | not_found) & !self.source.missing;
        if missing == 0 {
            return;
        }
        metrics::counter!(DAMAGED_SHARDS).increment(u64::from(missing.count_ones()));
        let ChunkSource { datasource, chunk, instance, revision, .. } = *self.source;
        let damage = Damage { datasource, chunk, instance, missing, revision: Some(revision) };
        tracing::warn!(%instance, shards = missing, "shards are damaged or absent");
        if self.shared.damages.try_send(damage).is_err() {
            tracing::debug!(%instance, "damage report queue is full; the next read will retry");
        }
    }

    fn too_few(&self) -> ChunkReadError {
        ChunkReadError::TooFewShards {
            chunk: self.source.chunk,
            found: self.received.len(),
            needed: usize::from(self.source.code.data()),
            why: self.last_error.clone(),
        }
    }
}
