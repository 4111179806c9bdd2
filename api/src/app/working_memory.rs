//! The *working memory*: one budget for the large things that requests and sockets declare.
//!
//! Invariant: it is smaller than [`AppOptions::held_bytes`]. A request is therefore refused here,
//! mostly before it has had an effect, sooner than the node has to end one.

use skep_admission::Limit;
use skep_admission::budget::Budget;
use skep_placement::ids::RecordId;

use super::AppOptions;
use crate::limits;

/// The parts of the working memory, in bytes per account.
#[derive(Debug)]
pub(super) struct WorkingMemory {
    pub(super) proofs: Budget<RecordId>,
    pub(super) results: Budget<RecordId>,
    pub(super) responses: Budget<RecordId>,
    pub(super) socket_messages: Budget<RecordId>,
    pub(super) socket_shares: Budget<RecordId>,
}

impl WorkingMemory {
    pub(super) fn new(options: &AppOptions) -> Self {
        let total =
            options.held_bytes.max(skep_ports::limits::HELD_BYTES) / 4 * limits::WORKING_QUARTERS;
        let [proofs, results, responses, messages, shares] = Budget::in_parts(total, 0, [0; 5]);
        let for_results = |part: Budget<_>, bytes: usize| {
            part.at_most(bytes).with_allowance(limits::RESULTS_BYTES_ALLOWANCE)
        };
        let for_sockets = |part: Budget<_>, bytes: usize| {
            part.at_most(bytes).with_allowance(bytes / limits::SOCKET_MESSAGES_ALLOWANCE_DIVISOR)
        };
        results.reclaim_after(limits::ARCHIVE_STALL);
        Self {
            proofs: proofs
                .at_most(options.proofs_bytes)
                .with_allowance(options.proofs_bytes / limits::PROOFS_ALLOWANCE_DIVISOR)
                .named(Limit::Proofs),
            results: for_results(results, limits::COLLECTED_BYTES_PER_NODE).named(Limit::Results),
            responses: for_results(responses, limits::RESPONSES_BYTES).named(Limit::Responses),
            socket_messages: for_sockets(messages, options.socket_messages_bytes)
                .named(Limit::SocketMessages),
            socket_shares: for_sockets(shares, options.socket_shares_bytes)
                .named(Limit::SocketShares),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{AppOptions, RecordId, WorkingMemory, limits};

    const MIB: usize = 1 << 20;

    #[test]
    fn greedy_accounts_are_refused_before_the_node_ends_requests() {
        for budget_mib in [32, 192, 1_024] {
            let held_bytes = skep_ports::limits::HELD_BYTES + budget_mib * MIB;
            let WorkingMemory { proofs, results, responses, socket_messages, socket_shares } =
                WorkingMemory::new(&AppOptions { held_bytes, ..AppOptions::default() });
            let newcomer = RecordId([99; 16]);
            let largest = [&results, &responses]
                .map(|part| part.try_take(&newcomer, limits::COLLECTED_BYTES));
            assert!(largest.into_iter().all(|it| it.is_some()), "the largest answer fits");
            let parts = [proofs, results, responses, socket_messages, socket_shares];
            let mut taken = Vec::new();
            for account in (0..8).map(|id| RecordId([id; 16])) {
                for part in &parts {
                    taken.extend(std::iter::from_fn(|| part.try_take(&account, MIB)));
                }
            }
            let bytes = taken.len() * MIB;
            assert!((held_bytes / 2..held_bytes).contains(&bytes), "{bytes} of {held_bytes}");
            assert!(parts.iter().all(|part| part.try_take(&newcomer, MIB).is_some()));
        }
    }
}
