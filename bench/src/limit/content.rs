//! Chunk storage for the limit program. Chunks are hashed, encoded and spread over as many nodes as
//! in Skep. Reads prefer local shards, and verify a chunk once, with the cheapest checksum.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::future::try_join_all;
use skep_placement::chunk::hash;
use skep_placement::erasure::{
    data_shard, encode_parity, reconstruct_shards, shard_length, shard_ranges,
};
use skep_placement::limits::WHOLE_COPY_LENGTH_BYTES_MAX;
use skep_placement::profile::Code;

use super::node::LimitNode;
use super::peer::PeerCallKind;
use super::record::LimitChunk;

/// Larger chunks are hashed and encoded on a blocking thread, as in Skep.
const OWN_THREAD_BYTES: usize = 64 << 10;

/// Chooses a chunk's erasure code from the cluster size. Short chunks are replicated, and k shrinks
/// when nodes are dead.
fn code(length: usize, count: usize, alive: usize) -> io::Result<Code> {
    let (data, parity) = match count {
        1 => (1, 0),
        2 => (1, 1),
        3..=5 => (2, 1),
        _more => (4, 2),
    };
    let data = if length <= WHOLE_COPY_LENGTH_BYTES_MAX {
        1
    } else {
        alive.saturating_sub(parity).min(data).max(1)
    };
    let narrow = |number| u8::try_from(number).map_err(io::Error::other);
    Code::new(narrow(data)?, narrow(parity)?).map_err(io::Error::other)
}

fn code_of(chunk: &LimitChunk) -> io::Result<Code> {
    Code::new(chunk.data, chunk.parity).map_err(io::Error::other)
}

async fn heavy<T: Send + 'static>(
    length: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if length <= OWN_THREAD_BYTES {
        Ok(work())
    } else {
        tokio::task::spawn_blocking(work).await.map_err(io::Error::other)
    }
}

/// Stores a chunk and returns once all its shards are durable.
pub(super) async fn store(node: Arc<LimitNode>, bytes: Bytes) -> io::Result<LimitChunk> {
    let alive = node.alive();
    let code = code(bytes.len(), node.count(), alive.len())?;
    let length = bytes.len();
    let (hash, checksum, shards) =
        heavy(length, move || (hash(&bytes), crc32c::crc32c(&bytes), shards(code, &bytes))).await?;
    if alive.len() < shards.len() {
        return Err(io::Error::other("too few nodes"));
    }
    let first = usize::from(hash[0]);
    let homes = (0..shards.len()).map(|shard| alive[(first + shard) % alive.len()]);
    let node = &node;
    let puts = homes.zip(shards).map(|(home, shard)| async move {
        let place = match node.peer(home) {
            None => node.device.append(shard).await?,
            Some(peer) => {
                let answer = peer.call(PeerCallKind::PutShard, &shard).await?;
                u64::from_be_bytes(answer.as_ref().try_into().map_err(io::Error::other)?)
            }
        };
        Ok::<_, io::Error>((u8::try_from(home).map_err(io::Error::other)?, place))
    });
    let shards = try_join_all(puts).await?;
    let length = u32::try_from(length).map_err(io::Error::other)?;
    Ok(LimitChunk { length, hash, checksum, data: code.data(), parity: code.parity(), shards })
}

/// Encodes a chunk. Data shards are slices of the chunk unless they need padding.
fn shards(code: Code, bytes: &Bytes) -> Vec<Bytes> {
    let length = shard_length(code, bytes.len());
    let data = (0..code.data()).map(|index| {
        let begin = usize::from(index) * length;
        match begin + length <= bytes.len() {
            true => bytes.slice(begin..begin + length),
            false => Bytes::from(data_shard(code, bytes, index).into_owned()),
        }
    });
    data.chain(encode_parity(code, bytes).into_iter().map(Bytes::from)).collect()
}

async fn shard(node: &LimitNode, home: u8, place: u64, length: usize) -> io::Result<Bytes> {
    let Some(peer) = node.peer(usize::from(home)) else {
        return node.device.read(place, length).await;
    };
    if !peer.is_alive() {
        return Err(io::ErrorKind::NotConnected.into());
    }
    let mut asked = BytesMut::with_capacity(16);
    asked.put_u64(place);
    asked.put_u64(u64::try_from(length).map_err(io::Error::other)?);
    peer.call(PeerCallKind::GetShard, &asked.freeze()).await
}

/// Reads a range of a chunk as pieces. The checksum is verified only if the range is the whole
/// chunk.
pub(super) async fn read(
    node: Arc<LimitNode>,
    chunk: LimitChunk,
    range: Range<usize>,
) -> io::Result<Vec<Bytes>> {
    let code = code_of(&chunk)?;
    let length = usize::try_from(chunk.length).map_err(io::Error::other)?;
    if range.len() == length {
        return match read_whole(&node, &chunk, code).await {
            Err(_a_node_has_just_died) => read_whole(&node, &chunk, code).await,
            read => read,
        };
    }
    let ranges = shard_ranges(code, length, range);
    let wanted = ranges.iter().map(|part| {
        let (home, place) = chunk.shards[usize::from(part.index)];
        let begin = u64::try_from(part.range.start).unwrap_or(u64::MAX);
        shard(&node, home, place.saturating_add(begin), part.range.len())
    });
    if let Ok(pieces) = try_join_all(wanted).await {
        return Ok(pieces);
    }
    let whole = read_whole(&node, &chunk, code).await?;
    Ok(ranges.into_iter().map(|part| whole[usize::from(part.index)].slice(part.range)).collect())
}

/// Reads the k cheapest shards and returns the chunk as one piece per data shard.
async fn read_whole(node: &LimitNode, chunk: &LimitChunk, code: Code) -> io::Result<Vec<Bytes>> {
    let length = usize::try_from(chunk.length).map_err(io::Error::other)?;
    let each = shard_length(code, length);
    let mut chosen: Vec<_> = chunk.shards.iter().enumerate().collect();
    // The local shard sorts first, and those of dead nodes last.
    chosen.sort_by_key(|(_, (home, _))| node.peer(usize::from(*home)).map(|peer| !peer.is_alive()));
    chosen.truncate(code.data().into());
    let reads: Vec<_> =
        chosen.iter().map(|(_, (home, place))| shard(node, *home, *place, each)).collect();
    let fetched = try_join_all(reads).await?;
    let mut shards = vec![None; chunk.shards.len()];
    for ((index, _), bytes) in chosen.iter().zip(fetched) {
        shards[*index] = Some(Vec::from(bytes));
    }
    let wanted: Vec<u8> = (0..code.data()).collect();
    let data = reconstruct_shards(code, &wanted, shards).map_err(io::Error::other)?;
    let parts = data.into_iter().zip(shard_ranges(code, length, 0..length));
    let pieces: Vec<_> = parts.map(|(bytes, part)| Bytes::from(bytes).slice(part.range)).collect();
    if pieces.iter().fold(0, |sum, piece| crc32c::crc32c_append(sum, piece)) != chunk.checksum {
        return Err(io::Error::other("a chunk does not match its checksum"));
    }
    Ok(pieces)
}

#[cfg(test)]
mod tests {
    use super::code;

    #[test]
    fn erasure_codes_match_those_of_skep() {
        let text = |length, count, alive| code(length, count, alive).unwrap().to_string();
        assert_eq!(
            [text(1 << 20, 1, 1), text(1 << 20, 3, 3), text(1 << 20, 6, 6)],
            ["1+0", "2+1", "4+2"]
        );
        assert_eq!([text(1 << 20, 3, 2), text(1 << 20, 6, 5)], ["1+1", "3+2"]);
        assert_eq!([text(16 << 10, 3, 3), text(16 << 10, 6, 6)], ["1+1", "1+2"]);
    }
}
