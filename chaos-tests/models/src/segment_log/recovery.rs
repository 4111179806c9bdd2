//! The scan with which a starting node decides which batches to accept.

use super::{Cell, Name, Segment, SegmentLog, Start, State};

impl SegmentLog {
    fn valid(&self, segment: &Segment, batch: &(u8, u8, u8, u8)) -> bool {
        let whole = |from: u8, to: u8| {
            (from..to).all(|cell| segment.cache[cell as usize] == Cell::Batch(batch.0))
        };
        if self.rules.twice {
            let half = batch.2 + batch.3 / 2;
            whole(batch.2, half) || whole(half, batch.2 + batch.3)
        } else {
            whole(batch.2, batch.2 + batch.3)
        }
    }

    /// Scans the log as on startup. Returns the accepted batches and whether the tail is bad, or
    /// `None` if the node refuses to start.
    pub(super) fn scan(&self, state: &State) -> Option<(Vec<u8>, bool)> {
        let named: Vec<&Segment> =
            state.segments.iter().filter(|segment| segment.name.0 == Name::Final).collect();
        let mut accepted: Vec<u8> = vec![];
        let mut tail = false;
        for (place, segment) in named.iter().enumerate() {
            let last = place + 1 == named.len();
            if segment.header.0 != Cell::Batch(0) {
                return None;
            }
            let end = if self.rules.start == Start::NewSegment && !last {
                named[place + 1].first
            } else {
                u8::MAX
            };
            accepted.retain(|id| {
                state.numbers[*id as usize] < segment.first || self.rules.start != Start::NewSegment
            });
            // The model remembers every batch that was written, but real recovery sees only stored
            // bytes. So ignore the batches of which no byte was stored.
            let seen: Vec<_> = segment
                .batches
                .iter()
                .filter(|batch| {
                    (batch.2..batch.2 + batch.3)
                        .any(|cell| segment.cache[cell as usize] != Cell::Zero)
                })
                .collect();
            for (at, batch) in seen.iter().enumerate() {
                if batch.1 >= end {
                    break;
                }
                if self.valid(segment, batch) {
                    let expected =
                        accepted.last().map_or(segment.first, |id| state.numbers[*id as usize] + 1);
                    if batch.1 != expected {
                        return None;
                    }
                    accepted.push(batch.0);
                    continue;
                }
                let proven = seen[at + 1..].iter().any(|later| self.valid(segment, later));
                if !last || (proven && !self.rules.no_look_behind) {
                    return None;
                }
                tail = true;
                break;
            }
            if !last && self.rules.start == Start::NewSegment {
                let reached =
                    accepted.last().map_or(segment.first, |id| state.numbers[*id as usize] + 1);
                if reached < end {
                    return None;
                }
            }
        }
        Some((accepted, tail))
    }

    pub(super) fn after_scan(&self, state: &mut State, accepted: Vec<u8>) {
        let missing: Vec<u8> =
            state.trusted.iter().copied().filter(|id| !accepted.contains(id)).collect();
        if !missing.is_empty() {
            let newest = state.trusted.last().copied();
            let excused =
                missing.len() == 1 && missing.first().copied() == newest && state.damaged == newest;
            state.lost |= !excused;
            state.lost_newest |= excused;
        }
        // The accepted batches are not relied on until the node is running again.
        state.recovered = accepted;
    }
}
