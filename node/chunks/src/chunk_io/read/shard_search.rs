//! Recovers a chunk whose shards pass their checksums but decode to the wrong hash. This means that
//! a shard was already corrupt when it was written.
//!
//! Reads all shards and tries combinations of k until one decodes to the BLAKE3 hash in the record.
//! Re-encoding that plaintext reveals which shards are wrong. They are deleted before they are
//! reported for repair, because a device refuses to overwrite a shard with different bytes.
//!
//! Invariants:
//! - A shard is deleted only after the chunk was decoded without it.
//! - Only shards of one instance are combined.
//! - A node runs one search at a time, because a search holds several copies of the chunk.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use skep_devices::device_store::ShardKey;
use skep_placement::checksum::block_count;
use skep_placement::chunk::ChunkChecksum;
use skep_placement::erasure::{decode, encode, shard_length};
use skep_placement::ids::DeviceId;
use skep_placement::profile::Code;

use super::chunk_reader::{ChunkReadError, ChunkSource};
use crate::chunk_io::limits::COMBINATIONS_MAX;
use crate::chunk_io::metrics::{DAMAGED_SHARDS, WRONG_CHUNKS};
use crate::chunk_io::write::encoded::run_cpu_bound;
use crate::chunk_io::{ChunkIoContext, Damage};

/// A shard as read from a device.
struct FetchedShard {
    shard: u8,
    device: DeviceId,
    bytes: Bytes,
}

/// Reads the chunk despite wrong shards, and schedules their repair.
///
/// # Errors
/// [`ChunkReadError::WrongChunk`] if no k readable shards decode to the chunk's hash.
pub(crate) async fn read_whole(
    shared: &Arc<ChunkIoContext>,
    source: &ChunkSource,
) -> Result<Bytes, ChunkReadError> {
    metrics::counter!(WRONG_CHUNKS).increment(1);
    let _one_at_a_time = shared.searches.lock().await;
    let fetched = read_all(shared, source).await;
    let (code, length, expected) = (source.code, source.length, source.blake3);
    let found =
        run_cpu_bound(length.max(1 << 20), move || search(code, length, expected, fetched)).await;
    let Some((plaintext, wrong)) = found else {
        tracing::error!(
            chunk = %source.chunk,
            instance = %source.instance,
            "the readable shards do not match the chunk's hash"
        );
        return Err(ChunkReadError::WrongChunk(source.chunk));
    };
    delete_and_report(shared, source, wrong);
    Ok(plaintext)
}

/// Reads every shard in full from the first device that has it.
async fn read_all(shared: &ChunkIoContext, source: &ChunkSource) -> Vec<FetchedShard> {
    let blocks = u32::try_from(block_count(shard_length(source.code, source.length)))
        .expect("a shard is at most 4 MiB");
    let instance = source.instance;
    let reads = (0..source.code.total()).zip(&source.order).map(|(shard, devices)| async move {
        for device in devices.iter().copied() {
            match shared.transport.read(device, ShardKey { instance, shard }, 0..blocks).await {
                Ok(read) if read.header.code == source.code => {
                    return Some(FetchedShard { shard, device, bytes: read.payload });
                }
                Ok(_other_code) => {}
                Err(error) => drop(shared.health.note(device, &error)),
            }
        }
        None
    });
    join_all(reads).await.into_iter().flatten().collect()
}

/// Returns the plaintext and the wrong shards, or `None` if no k shards decode to `expected`.
fn search(
    code: Code,
    length: usize,
    expected: ChunkChecksum,
    fetched: Vec<FetchedShard>,
) -> Option<(Bytes, Vec<(u8, DeviceId)>)> {
    let plaintext = combinations(fetched.len(), usize::from(code.data()))
        .take(COMBINATIONS_MAX)
        .find_map(|chosen| {
            let mut shards: Vec<Option<Vec<u8>>> = vec![None; usize::from(code.total())];
            for one in chosen.iter().filter_map(|place| fetched.get(*place)) {
                *shards.get_mut(usize::from(one.shard))? = Some(one.bytes.to_vec());
            }
            decode(code, length, shards).ok().filter(|plaintext| expected.matches(&[plaintext]))
        })?;
    let right = encode(code, &plaintext);
    let is_wrong = |one: &FetchedShard| {
        right.get(usize::from(one.shard)).is_none_or(|right| right.as_slice() != one.bytes.as_ref())
    };
    let spare = fetched.len() - usize::from(code.data());
    let mut wrong: Vec<_> =
        fetched.into_iter().filter(is_wrong).map(|one| (one.shard, one.device)).collect();
    // If more shards differ than were fetched beyond k, then one of the k shards used for decoding
    // differs too, although they gave the right hash. So the fault is in that shard's padding or in
    // this node's memory. Report no shard as wrong, because deleting that many would lose the
    // chunk.
    if wrong.len() > spare {
        wrong.clear();
    }
    Some((plaintext.into(), wrong))
}

/// Yields all subsets of `0..count` with `size` elements, in lexicographic order.
fn combinations(count: usize, size: usize) -> impl Iterator<Item = Vec<usize>> {
    let first = (size > 0 && size <= count).then(|| (0..size).collect::<Vec<usize>>());
    std::iter::successors(first, move |last| {
        // Increment the rightmost index that has room, and reset the later ones to follow it.
        let moving = (0..size)
            .rev()
            .find(|place| last.get(*place).is_some_and(|at| *at < count - size + place))?;
        let mut next = last.clone();
        let begin = last.get(moving)? + 1;
        for (step, place) in next.iter_mut().skip(moving).enumerate() {
            *place = begin + step;
        }
        Some(next)
    })
}

/// Deletes wrong shards, then reports them to the repair queue as missing.
fn delete_and_report(
    shared: &Arc<ChunkIoContext>,
    source: &ChunkSource,
    wrong: Vec<(u8, DeviceId)>,
) {
    let instance = source.instance;
    let missing = wrong.iter().fold(0, |missing, (shard, _)| missing | 1 << shard);
    if missing == 0 {
        return;
    }
    tracing::error!(
        %instance,
        ?wrong,
        "shards pass their checksums but do not match the chunk; deleting them for repair"
    );
    metrics::counter!(DAMAGED_SHARDS).increment(u64::try_from(wrong.len()).unwrap_or(u64::MAX));
    let damage = Damage {
        datasource: source.datasource,
        chunk: source.chunk,
        instance,
        missing,
        revision: None,
    };
    let background = Arc::clone(shared);
    shared.background.spawn(async move {
        for (shard, device) in wrong {
            if let Err(error) =
                background.transport.delete(device, ShardKey { instance, shard }).await
            {
                tracing::warn!(
                    %device,
                    %instance,
                    shard,
                    %error,
                    "failed to delete a wrong shard; the next read will retry"
                );
            }
        }
        // Report only after deleting, or the repair would find the wrong shard and accept it.
        if background.damages.try_send(damage).is_err() {
            tracing::debug!(%instance, "damage report queue is full; the next read will retry");
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plaintext() -> Vec<u8> {
        (0..300_001_u32)
            .map(|place| (place.wrapping_mul(2_654_435_761) >> 24).to_le_bytes()[0])
            .collect()
    }

    fn stored(code: Code, plaintext: &[u8]) -> Vec<FetchedShard> {
        let device = |shard: u8| DeviceId(100 + u64::from(shard));
        (0..)
            .zip(encode(code, plaintext))
            .map(|(shard, bytes)| FetchedShard {
                shard,
                device: device(shard),
                bytes: bytes.into(),
            })
            .collect()
    }

    #[test]
    fn combinations_are_complete_and_unique() {
        let all: Vec<Vec<usize>> = combinations(4, 2).collect();
        assert_eq!(all, [[0, 1], [0, 2], [0, 3], [1, 2], [1, 3], [2, 3]]);
        assert_eq!(combinations(11, 8).count(), 165);
        assert_eq!(
            (combinations(3, 3).count(), combinations(2, 3).count(), combinations(3, 0).count()),
            (1, 0, 0)
        );
    }

    #[test]
    fn up_to_m_wrong_shards_are_identified() {
        let plaintext = plaintext();
        for text in ["1+2", "2+1", "4+2", "8+3"] {
            let code: Code = text.parse().unwrap();
            let mut fetched = stored(code, &plaintext);
            let wrong: Vec<u8> = (0..code.parity()).map(|nth| nth * 2 % code.total()).collect();
            for shard in &wrong {
                fetched[usize::from(*shard)].bytes = vec![9; fetched[0].bytes.len()].into();
            }
            let (found, told) =
                search(code, plaintext.len(), ChunkChecksum::of(&plaintext), fetched).unwrap();
            assert!(found == plaintext, "{text}: the chunk");
            assert_eq!(
                told.iter().map(|(shard, _)| *shard).collect::<Vec<_>>(),
                wrong,
                "{text}: and no other shard is blamed"
            );
            assert_eq!(told[0].1, DeviceId(100), "{text}: with its device");
        }
    }

    #[test]
    fn a_shard_that_the_chunk_needs_is_never_blamed() {
        let code: Code = "2+1".parse().unwrap();
        let mut fetched = stored(code, b"odd");
        fetched.truncate(2);
        fetched[1].bytes = Bytes::from_static(b"d!");
        let (_, wrong) = search(code, 3, ChunkChecksum::of(b"odd"), fetched).unwrap();
        assert!(wrong.is_empty(), "only the padding differs: {wrong:?}");
    }

    #[test]
    fn search_fails_with_too_few_correct_shards() {
        let plaintext = plaintext();
        let code: Code = "2+1".parse().unwrap();
        let mut fetched = stored(code, &plaintext);
        fetched[0].bytes = vec![0; fetched[0].bytes.len()].into();
        fetched[2].bytes = vec![0; fetched[0].bytes.len()].into();
        assert!(search(code, plaintext.len(), ChunkChecksum::of(&plaintext), fetched).is_none());
    }
}
