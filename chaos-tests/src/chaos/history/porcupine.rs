//! Checks a history with `porcupine-rs`.

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};

use super::KeyOperation;
use crate::chaos::WAIT_LIMIT;

pub(super) fn is_linearizable(history: &[KeyOperation]) -> Option<bool> {
    let convert = |operation: &KeyOperation| Operation::<KeyModel> {
        client_id: None,
        call_time: operation.called,
        return_time: operation.end(),
        op: operation.clone(),
        metadata: None,
    };
    match check_operations_timeout(&history.iter().map(convert).collect::<Vec<_>>(), WAIT_LIMIT) {
        CheckResult::Ok => Some(true),
        CheckResult::Illegal => Some(false),
        CheckResult::Unknown => None,
    }
}

#[derive(Clone, Debug)]
struct KeyModel;

impl Model for KeyModel {
    type State = Vec<u64>;
    type Op = KeyOperation;
    type Metadata = ();

    fn init() -> Self::State {
        Vec::new()
    }

    fn step(state: &Self::State, operation: &Self::Op) -> (bool, Self::State) {
        match operation.action.apply(state) {
            Some(after) => (true, after),
            // An unanswered operation may have been refused, so it need not have any effect.
            None => (operation.returned.is_none(), state.clone()),
        }
    }
}
