//! The history of one key, and the check that it is linearizable.
//!
//! One model serves all workloads: a key holds a list of numbers, which starts empty. A register or
//! a file holds one number, and a set is a sorted list.
//!
//! An operation without an answer may take effect at any later time, or never.
//!
//! Source: Herlihy and Wing, "Linearizability", 1990.

#[cfg(feature = "porcupine")]
mod porcupine;

use std::collections::BTreeSet;

/// The number of states after which the search gives up.
const STATES_MAX: usize = 2_000_000;

/// An operation together with the result that its client saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyAction {
    /// The key held exactly these numbers.
    Read(Vec<u64>),
    /// The key's content was replaced by this number.
    Write(u64),
    /// The key was emptied.
    Clear,
    /// The key held the first number, which was replaced by the second: a compare-and-set or a
    /// rename.
    Replace(u64, u64),
    /// A change was refused because this number was not there.
    Lacks(u64),
    /// The number was added to a set.
    Insert(u64),
    /// The number was in a set and was removed.
    Remove(u64),
    /// The number was added to the end of a list.
    Append(u64),
}

/// An action and the interval in which it took effect.
#[derive(Clone, Debug)]
pub struct KeyOperation {
    /// The index of the node that was asked.
    pub node: usize,
    /// A time before the request was sent.
    pub called: i64,
    /// A time after the answer had arrived, or `None` if the outcome is unknown.
    pub returned: Option<i64>,
    /// The request and its result.
    pub action: KeyAction,
}

/// Returns whether one order of the operations explains all results, or `None` if the search for
/// that order is too long. With the feature `porcupine`, that checker must find an order too.
pub fn is_linearizable(history: &[KeyOperation]) -> Option<bool> {
    #[cfg(feature = "porcupine")]
    if !porcupine::is_linearizable(history)? {
        return Some(false);
    }
    search(history)
}

/// Searches for a valid order, taking the operations by the time of their answers. An operation
/// must have taken effect by the time it was answered. Any operations that were in flight at that
/// time may have taken effect before it.
///
/// Source: Lowe, "Testing for linearizability", 2017.
fn search(history: &[KeyOperation]) -> Option<bool> {
    let mut operations: Vec<&KeyOperation> = history.iter().collect();
    operations.sort_by_key(|operation| operation.end());
    let mut in_flight = vec![Vec::new(); operations.len()];
    for (index, operation) in operations.iter().enumerate() {
        let first = operations.partition_point(|other| other.end() < operation.called);
        in_flight[first..=index].iter_mut().for_each(|indexes| indexes.push(index));
    }
    let mut seen = BTreeSet::new();
    let mut open = vec![(0, Vec::new(), BTreeSet::new())];
    while let Some((mut next, state, mut applied)) = open.pop() {
        while applied.remove(&next) {
            next += 1;
        }
        if operations.get(next).is_none_or(|operation| operation.returned.is_none()) {
            return Some(true);
        }
        if seen.len() == STATES_MAX {
            return None;
        }
        if seen.insert((next, state.clone(), applied.clone())) {
            for index in in_flight[next].iter().rev().filter(|index| !applied.contains(*index)) {
                if let Some(after) = operations[*index].action.apply(&state) {
                    open.push((next, after, &applied | &BTreeSet::from([*index])));
                }
            }
        }
    }
    Some(false)
}

impl KeyOperation {
    fn end(&self) -> i64 {
        self.returned.unwrap_or(i64::MAX)
    }
}

impl KeyAction {
    /// Returns the state after this action, or `None` if the state cannot give its result.
    fn apply(&self, state: &[u64]) -> Option<Vec<u64>> {
        let mut after = state.to_vec();
        match self {
            Self::Read(seen) => return (seen == state).then_some(after),
            Self::Lacks(number) => return (!state.contains(number)).then_some(after),
            Self::Replace(old, new) => {
                return Self::Insert(*new).apply(&Self::Remove(*old).apply(state)?);
            }
            Self::Write(number) => after = vec![*number],
            Self::Clear => after.clear(),
            Self::Insert(number) => after.insert(state.binary_search(number).err()?, *number),
            Self::Remove(number) => {
                after.remove(state.binary_search(number).ok()?);
            }
            Self::Append(number) => after.push(*number),
        }
        Some(after)
    }
}
