//! Tests that a budget conserves its units and shares them fairly.

use std::time::Duration;

use proptest::prelude::*;

use super::{ALLOWANCES, Budget, BudgetPermit, GREED, network_of};

const LONG: Duration = Duration::from_secs(20);

fn take_all(budget: &Budget<u8>, holder: u8) -> Vec<BudgetPermit<u8>> {
    std::iter::from_fn(|| budget.try_take(&holder, 1)).collect()
}

#[test]
fn greedy_holders_leave_something_for_the_next() {
    let budget = Budget::new(1_000, 1);
    let first = take_all(&budget, 1);
    assert_eq!(first.len(), 1_000 * GREED / (GREED + 1));
    let others: Vec<_> = (2..6).map(|holder| take_all(&budget, holder)).collect();
    assert!(others.iter().all(|held| !held.is_empty()), "every later holder found room");
    drop(first);
    assert!(budget.try_take(&9, 300).is_some());
}

#[test]
fn a_lone_holder_gets_exactly_what_is_promised() {
    for (total, modest, allowance) in [(1_001, 1, 0), (100, 90, 2), (100, 200, 2), (4, 0, 9)] {
        let budget = Budget::new(total, modest).with_allowance(allowance);
        assert_eq!(take_all(&budget, 1).len(), budget.most_for_one(), "{total}, {modest}");
    }
}

#[test]
fn a_holder_leaves_a_quarter_of_each_ceiling_and_of_the_whole() {
    let parts = Budget::in_parts(200, 0, [0; 3]).map(|part| part.at_most(100));
    let take = |part: &Budget<u8>, holder| {
        std::iter::from_fn(|| part.try_take(&holder, 1)).collect::<Vec<_>>()
    };
    let greedy = parts.each_ref().map(|part| take(part, 1));
    assert_eq!(greedy.each_ref().map(Vec::len), [75, 75, 0]);
    assert_eq!(parts.each_ref().map(|part| take(part, 2).len()), [18, 18, 37]);
}

#[tokio::test]
async fn greedy_holders_cannot_take_the_allowances_of_others() {
    let budget = Budget::new(1_000, 1).with_allowance(4);
    let greedy: Vec<_> = (0..2).map(|holder| take_all(&budget, holder)).collect();
    assert_eq!(greedy[0].len(), 1_000 * GREED / (GREED + 1), "the allowances are extra");
    let others: Vec<_> = (2..).take(ALLOWANCES).map(|holder| take_all(&budget, holder)).collect();
    assert!(others.iter().all(|held| held.len() >= 4));
    drop((greedy, others));
    budget.emptied().await;
}

#[test]
fn reserved_units_stay_available_to_their_part() {
    let [small, large] = Budget::in_parts(100, 100, [20, 0]);
    let held = take_all(&large, 1);
    assert_eq!(held.len(), 80);
    assert_eq!(take_all(&small, 1).len(), 20);
}

#[tokio::test]
async fn small_requests_do_not_starve_a_waiter() {
    let budget = Budget::new(10, 10);
    let first = budget.try_take(&1, 8).expect("free");
    let waiting = tokio::spawn({
        let budget = budget.clone();
        async move { budget.take(&2, 6, LONG).await }
    });
    while !budget.ledger().has_blocked_waiter(0) {
        tokio::task::yield_now().await;
    }
    assert!(budget.try_take(&3, 1).is_none(), "somebody waits for more");
    drop(first);
    assert!(waiting.await.expect("no panic").is_some());
    budget.emptied().await;
    assert!(budget.try_take(&3, 10).is_some());
}

#[tokio::test]
async fn a_waiter_that_times_out_takes_no_units() {
    let budget = Budget::new(10, 10);
    let held = budget.try_take(&1, 10).expect("free");
    assert!(budget.take(&2, 1, Duration::from_millis(1)).await.is_none());
    drop(held);
    assert!(budget.try_take(&3, 10).is_some(), "an expired waiter does not block others");
}

#[test]
fn an_ipv6_prefix_counts_as_one_holder() {
    let network = |text: &str| network_of(text.parse().expect("an address")).to_string();
    assert_eq!(network("2001:db8:1:2:3:4:5:6"), "2001:db8:1::");
    assert_eq!(network("2001:db8:1:ffff::1"), "2001:db8:1::");
    assert_eq!(
        (network("::ffff:192.0.2.1"), network("192.0.2.1")),
        ("192.0.2.1".to_owned(), "192.0.2.1".to_owned())
    );
}

proptest! {
    #[test]
    fn units_are_conserved(
        steps in prop::collection::vec(
            (0..2_usize, 0..4_u8, 0..40_usize, any::<bool>()),
            0..200,
        )
    ) {
        let parts = Budget::in_parts(100, 10, [30, 20]);
        let mut held: Vec<(usize, usize, BudgetPermit<u8>)> = Vec::new();
        for (part, holder, units, gives) in steps {
            if gives && !held.is_empty() {
                held.swap_remove(units % held.len());
            } else if let Some(taken) = parts[part].try_take(&holder, units) {
                held.push((part, units, taken));
            }
            let used = |part: usize| {
                let permits = held.iter().filter(|(of, ..)| *of == part);
                permits.map(|(_, units, _)| *units).sum::<usize>()
            };
            prop_assert_eq!(parts[0].ledger().free, 100 - used(0) - used(1));
            prop_assert!(used(0) <= 80 && used(1) <= 70, "a part used another's reserve");
        }
        held.clear();
        prop_assert_eq!(parts[0].ledger().free, 100);
        prop_assert!(parts[0].ledger().parts.iter().all(|part| part.held.is_empty()));
    }
}
