//! Limits the memory that requests use for results that are not streamed. A limit on the number of
//! results is not enough, because an entry can have large notes and a long path.

use skep_admission::budget::{Budget, BudgetPermit};
use skep_admission::client_connection::ClientConnection;
use skep_metadata::query::{notes_bytes, path_bytes};
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;

/// The estimated size of the results that a request has collected so far. It holds a share of the
/// node's budget, so it must live as long as the results do.
#[derive(Debug)]
pub(crate) struct CollectedSize {
    bytes: usize,
    /// The number of bytes that may be collected without using the node's budget. Beyond that, the
    /// budget is taken in steps of this size.
    step: usize,
    budget: Budget<RecordId>,
    user: RecordId,
    permits: Vec<BudgetPermit<RecordId>>,
}

impl CollectedSize {
    pub(crate) fn new(budget: Budget<RecordId>, user: RecordId) -> Self {
        Self { bytes: 0, step: limits::COLLECTED_BYTES_FREE, budget, user, permits: Vec::new() }
    }

    /// Switches to the smaller free allowance for listings. Call this before anything is counted.
    pub(crate) fn for_listing(self) -> Self {
        Self { step: limits::LISTING_BYTES_FREE, ..self }
    }

    /// Moves the count and its share of the budget out, and starts again at zero.
    pub(crate) fn take(&mut self) -> Self {
        let empty = Self::new(self.budget.clone(), self.user);
        std::mem::replace(self, empty)
    }

    /// Lets other requests reclaim the memory by closing `connection`, if the response stalls.
    pub(crate) fn lend_to(&mut self, connection: Option<&ClientConnection>) {
        self.permits = self.permits.drain(..).map(|permit| permit.lent_to(connection)).collect();
    }

    /// Records that the response has made progress.
    pub(crate) fn renew(&self) {
        self.permits.iter().for_each(BudgetPermit::renew);
    }

    /// Returns the number of bytes that have been counted.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns true if the results have outgrown the free allowance.
    pub(crate) fn is_charged(&self) -> bool {
        !self.permits.is_empty()
    }

    /// Counts an entry with its notes and its path.
    pub(crate) fn add_entry(&mut self, entry: &Entry, path: &[String]) -> Result<(), Failure> {
        self.add(size_of::<Entry>() + entry.name.len() + path_bytes(path) + notes_bytes(entry))
    }

    /// Counts more bytes, and fails if the total exceeds the limit or the user's share.
    pub(crate) fn add(&mut self, bytes: usize) -> Result<(), Failure> {
        self.bytes += bytes;
        if self.bytes <= limits::COLLECTED_BYTES {
            return self.charge();
        }
        let why = format!(
            "the selected entries have more than {} bytes of metadata; select fewer at a time",
            limits::COLLECTED_BYTES
        );
        Err(Failure::new(ErrorCode::TooLarge, why))
    }

    /// Counts a path that one command repeats in `steps` steps. A short request could otherwise
    /// make a very large command, which the gateway also copies while it proposes it.
    pub(crate) fn add_repeated(&mut self, path: &[String], steps: usize) -> Result<(), Failure> {
        const COPIES: usize = 3;
        let bytes = steps * path_bytes(path);
        if steps > 1 && bytes > limits::REPEATED_PATH_BYTES {
            let why = "this path is too long for so many changes at once; send fewer at a time";
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        self.add(COPIES * bytes)
    }

    /// Raises the count to at least `bytes`, and fails like [`Self::add`].
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), Failure> {
        self.add(bytes.saturating_sub(self.bytes))
    }

    /// Reserves memory from the node's budget, in multiples of `step`. It never waits, because
    /// requests that already hold memory could deadlock waiting for each other.
    fn charge(&mut self) -> Result<(), Failure> {
        while self.bytes > (1 + self.permits.len()) * self.step {
            let Some(permit) = self.budget.try_take_or_reclaim(&self.user, self.step) else {
                let why = "too many requests with large results are in progress; try again";
                return Err(Failure::new(ErrorCode::TooBusy, why));
            };
            self.permits.push(permit);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{Budget, CollectedSize, ErrorCode, RecordId};
    use crate::limits::{COLLECTED_BYTES, COLLECTED_BYTES_FREE, COLLECTED_BYTES_PER_NODE};

    const EVE: RecordId = RecordId([1; 16]);
    const BOB: RecordId = RecordId([2; 16]);

    #[test]
    fn a_stalled_response_gives_way_to_a_user_who_has_nothing() {
        let budget = Budget::new(COLLECTED_BYTES_FREE, COLLECTED_BYTES_FREE);
        let request = |user| CollectedSize::new(budget.clone(), user);
        let (mut stalled, connection) = (request(EVE), super::ClientConnection::default());
        stalled.add(2 * COLLECTED_BYTES_FREE).expect("it fits");
        request(BOB).add(2 * COLLECTED_BYTES_FREE).expect_err("nothing is lent yet");
        stalled.lend_to(Some(&connection));
        request(BOB).add(2 * COLLECTED_BYTES_FREE).expect("the memory is reclaimed");
        assert!(connection.evicted().is_cancelled());
    }

    #[test]
    fn concurrent_requests_of_a_user_leave_room_for_others() {
        let budget = Budget::new(COLLECTED_BYTES_PER_NODE, 0);
        let request = |user| CollectedSize::new(budget.clone(), user);
        let (mut first, mut second) = (request(EVE), request(EVE));
        first.add(COLLECTED_BYTES).expect("one request fits");
        assert_eq!(second.add(COLLECTED_BYTES).expect_err("refused").code, ErrorCode::TooBusy);
        request(EVE).add(COLLECTED_BYTES_FREE).expect("small results are free");
        request(BOB).add(COLLECTED_BYTES / 4).expect("another user has room");
        drop((first, second));
        request(EVE).add(COLLECTED_BYTES).expect("the memory was returned");
    }
}
