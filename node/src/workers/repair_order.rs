//! Orders repairs so that the chunks closest to being lost come first.

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::profile::Code;

use crate::cluster_map::code;

/// A sort key: the number of further shard losses a chunk can survive, then the negated number of
/// missing shards. Lower is more urgent.
pub(super) type Urgency = (i32, i32);

/// Returns a chunk's urgency. Malformed records sort last; the repair reports their error.
pub(super) fn urgency(placed: &meta::PlacedChunk) -> Urgency {
    let record = placed.record.as_ref();
    let known =
        record.and_then(|record| Some((record.code.as_ref().and_then(code)?, record.missing)));
    known.map_or((i32::MAX, 0), |(code, missing)| of(code, missing))
}

fn of(code: Code, missing: u32) -> Urgency {
    let missing = i32::try_from(missing.count_ones()).unwrap_or(i32::MAX);
    (i32::from(code.parity()) - missing, -missing)
}

/// Sorts the most endangered chunks first. The sort is stable.
pub(super) fn most_endangered_first(chunks: &mut [meta::PlacedChunk]) {
    chunks.sort_by_key(urgency);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunk(name: u64, code: &str, missing: u32) -> meta::PlacedChunk {
        let code: Code = code.parse().unwrap();
        let record = meta::ChunkRecord {
            code: Some(crate::cluster_map::code_record(code)),
            missing,
            ..meta::ChunkRecord::default()
        };
        meta::PlacedChunk {
            chunk: Some(meta::InstanceId { counter: name, ..meta::InstanceId::default() }),
            record: Some(record),
        }
    }

    #[test]
    fn chunks_with_the_least_redundancy_come_first() {
        let mut chunks = vec![
            chunk(1, "4+2", 0),
            chunk(2, "4+2", 0b1),
            chunk(3, "2+1", 0b1),
            chunk(4, "8+3", 0b110),
            chunk(5, "4+2", 0b11),
            chunk(6, "2+1", 0b10),
            meta::PlacedChunk::default(),
            chunk(7, "2+1", 0),
        ];
        most_endangered_first(&mut chunks);
        let names: Vec<u64> =
            chunks.iter().map(|placed| placed.chunk.map_or(0, |chunk| chunk.counter)).collect();
        assert_eq!(names, [5, 3, 6, 4, 2, 7, 1, 0]);
    }
}
