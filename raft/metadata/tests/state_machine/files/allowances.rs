//! Tests the share that a part has of its datasource's quota.

use skep_metadata::wire::meta::v1::set_allowance::Step;
use skep_metadata::wire::meta::v1::{Allowance, RejectionCode, SetAllowance, tree_command};

use super::group::{Group, code};

fn set(step: fn(Allowance) -> Step, round: u64, entries: u64) -> tree_command::What {
    let step = Some(step(Allowance { round, stored_bytes: 0, entries }));
    tree_command::What::SetAllowance(SetAllowance { step })
}

#[test]
fn a_round_that_was_overtaken_raises_nothing() {
    let mut group = Group::datasource();
    group.tree(set(Step::Reset, 0, 10)).unwrap();
    assert!(group.mkdir("a").unwrap_err().exceeds_allowance());
    group.tree(set(Step::Lower, 2, 9)).unwrap();
    assert_eq!(code(group.tree(set(Step::Lower, 2, 9))), RejectionCode::Stale);
    group.tree(set(Step::Lower, 3, 1)).unwrap();
    assert_eq!(code(group.tree(set(Step::Raise, 2, 9))), RejectionCode::Stale);
    group.tree(set(Step::Raise, 3, 1)).unwrap();
    group.tree(set(Step::Reset, 0, 10)).unwrap();
    group.mkdir("a").unwrap();
    assert!(group.mkdir("b").unwrap_err().exceeds_allowance());
    assert_eq!(group.tree(set(Step::Lower, 4, 0)).unwrap().numbers, [0, 1], "usage still counts");
    group.tree(set(Step::Reset, 0, 5)).unwrap();
    assert_eq!(code(group.tree(set(Step::Raise, 4, 9))), RejectionCode::Stale);
    group.check();
}
