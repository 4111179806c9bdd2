//! Example and property tests for versioning policies.

use super::*;
use proptest::prelude::*;

const DAY: u64 = 86_400 * 1_000_000;
const NOW: u64 = 1_000 * DAY;

fn rules(uuid: &str) -> Rules {
    let policy = built_in().into_iter().find(|policy| policy.uuid == uuid).expect("it is built in");
    Rules::of(&policy).expect("the policy is valid")
}

/// Builds versions with the given ages in days. The newest is the current one.
fn versions(ages: &[u64]) -> Vec<PolicyVersion> {
    let mut ages = ages.to_vec();
    ages.sort_unstable_by(|a, b| b.cmp(a));
    let at: Vec<u64> = ages.iter().map(|age| NOW - age * DAY).collect();
    let policy_versions = |place: usize| PolicyVersion {
        number: place as u64 + 1,
        created_at: at[place],
        superseded_at: at.get(place + 1).copied(),
        size: 10,
    };
    (0..at.len()).map(policy_versions).collect()
}

#[test]
fn parses_ages() {
    let read = ["0", "10m", "3h", "1d", "15d", "2w", "1M", "1y", "7s"].map(seconds_of);
    let seconds =
        [0, 600, 10_800, 86_400, 1_296_000, 1_209_600, 2_592_000, 31_536_000, 7].map(Some);
    assert_eq!(read, seconds);
    assert_eq!(["", "x", "5", "-1d", "1q", "99999999999999999999d"].map(seconds_of), [None; 6]);
}

#[test]
fn the_built_in_policies_do_what_their_names_say() {
    let ages: Vec<u64> = (0..40).collect();
    let all = versions(&ages);
    assert_eq!(rules("keep-all").plan(&all, NOW), PrunePlan::default(), "nothing is dropped");
    let plan = rules("default-policy").plan(&all, NOW);
    let kept: Vec<u64> = all
        .iter()
        .filter(|version| !plan.dropped.contains(&version.number))
        .map(|v| (NOW - v.created_at) / DAY)
        .collect();
    assert!(kept.iter().all(|age| *age < 30), "30 days at most: {kept:?}");
    assert_eq!(kept.iter().filter(|age| **age < 15).count(), 15, "all recent versions");
    assert_eq!(kept.iter().filter(|age| **age >= 15).count(), 10, "ten older versions");
    assert!(kept.contains(&29) && kept.contains(&15), "spread over the period: {kept:?}");
    assert!(plan.look_again.is_some_and(|at| at > NOW && at <= NOW + DAY), "{:?}", plan.look_again);
}

#[test]
fn without_a_policy_the_current_version_alone_stays() {
    let rules = Rules::of(&current_only()).expect("the policy is valid");
    let all = versions(&[9, 5, 3, 2]);
    assert_eq!(rules.plan(&all, NOW).dropped, [1, 2, 3]);
    assert_eq!(rules.dropped_on_reap(&all), [1, 2, 3, 4]);
}

#[test]
fn recently_superseded_versions_are_kept() {
    // The first version was created 100 days ago and superseded an hour ago.
    let versions = [
        PolicyVersion {
            number: 1,
            created_at: NOW - 100 * DAY,
            superseded_at: Some(NOW - DAY / 24),
            size: 10,
        },
        PolicyVersion { number: 2, created_at: NOW - DAY / 24, superseded_at: None, size: 10 },
    ];
    let plan = rules("default-policy").plan(&versions, NOW);
    assert_eq!(plan.dropped, Vec::<u64>::new());
    assert_eq!(plan.look_again, Some(NOW - DAY / 24 + DAY));
    assert_eq!(rules("default-policy").plan(&versions, NOW + DAY).dropped, [1]);
}

#[test]
fn sizes_are_limited_oldest_first() {
    let policy = VersioningPolicyRecord { max_size_per_file: 25, ..built_in().remove(0) };
    let plan =
        Rules::of(&policy).expect("the policy is valid").plan(&versions(&[9, 8, 7, 6, 5]), NOW);
    assert_eq!(plan.dropped, [1, 2], "four old versions of ten bytes, two of which fit");
    let policy = VersioningPolicyRecord { ignore_files_greater_than: 9, ..built_in().remove(0) };
    let plan = Rules::of(&policy).expect("the policy is valid").plan(&versions(&[9, 8, 0]), NOW);
    assert_eq!(plan.dropped, [1], "the second was current until today");
}

#[test]
fn all_versions_of_a_file_are_limited_together() {
    let of = |policy: VersioningPolicyRecord| Rules::of(&policy).expect("the policy is valid");
    let limited =
        |most| of(VersioningPolicyRecord { max_total_size: most, ..built_in().remove(0) });
    let all = versions(&[9, 8, 7, 6, 5]);
    assert_eq!(
        limited(25).plan(&all, NOW).dropped,
        [1, 2, 3],
        "the current one counts: one old one fits beside it"
    );
    assert_eq!(
        limited(50).plan(&all, NOW).dropped,
        Vec::<u64>::new(),
        "just as much as is allowed"
    );
    assert_eq!(
        limited(1).plan(&all, NOW).dropped,
        [1, 2, 3, 4],
        "the current version is kept even if it exceeds the limit"
    );
    assert_eq!(limited(0).plan(&all, NOW), limited(-1).plan(&all, NOW), "no limit");
    // A version superseded today counts but is kept, and is re-evaluated when its protection
    // expires.
    let fresh = versions(&[9, 8, 0]);
    assert_eq!(
        limited(10).plan(&fresh, NOW),
        PrunePlan { dropped: vec![1], look_again: Some(NOW + DAY) }
    );
    assert_eq!(limited(10).plan(&fresh[1..], NOW + DAY).dropped, [2]);
    let both = of(VersioningPolicyRecord {
        max_total_size: 35,
        max_size_per_file: 10,
        ..built_in().remove(0)
    });
    assert_eq!(both.plan(&all, NOW).dropped, [1, 2, 3], "the stricter limit applies");
    // A deleted file has no current version, so only its retained versions count.
    let ended: Vec<PolicyVersion> = all
        .iter()
        .map(|v| PolicyVersion { superseded_at: v.superseded_at.or(Some(NOW - 2 * DAY)), ..*v })
        .collect();
    assert_eq!(limited(25).plan(&ended, NOW).dropped, [1, 2, 3]);
    assert_eq!(limited(5).plan(&ended, NOW).dropped, [1, 2, 3, 4, 5]);
}

#[test]
fn an_invalid_policy_reports_the_field() {
    let period =
        |start: &str, most| KeepPeriod { interval_start: start.to_owned(), max_number: most };
    let fault = |periods: Vec<KeepPeriod>| {
        Rules::of(&VersioningPolicyRecord { keep_periods: periods, ..built_in().remove(0) })
            .expect_err("refused")
            .field
    };
    assert_eq!(fault(vec![period("soon", 1)]), "KeepPeriods.IntervalStart");
    assert_eq!(fault(vec![period("1d", -2)]), "KeepPeriods.MaxNumber");
    assert_eq!(fault(vec![period("1d", 1), period("3h", 1)]), "KeepPeriods");
}

#[test]
fn deleted_files_keep_what_the_strategy_says() {
    let all = versions(&[3, 2, 1]);
    let of = |deleted: DeletedStrategy| {
        let policy =
            VersioningPolicyRecord { node_deleted: deleted.into(), ..built_in().remove(0) };
        Rules::of(&policy).expect("the policy is valid").dropped_on_reap(&all)
    };
    assert_eq!(of(DeletedStrategy::KeepAll), Vec::<u64>::new());
    assert_eq!(of(DeletedStrategy::KeepLast), [1, 2]);
    assert_eq!(of(DeletedStrategy::KeepNone), [1, 2, 3]);
}

/// Generates policies with arbitrary combinations of limits.
fn any_rules() -> impl Strategy<Value = VersioningPolicyRecord> {
    let limit = || prop_oneof![Just(-1_i64), 1_i64..400];
    (0_usize..3, limit(), limit(), prop_oneof![Just(-1_i64), 1_i64..60]).prop_map(
        |(which, total, per_file, greatest)| VersioningPolicyRecord {
            max_total_size: total,
            max_size_per_file: per_file,
            ignore_files_greater_than: greatest,
            ..built_in().remove(which)
        },
    )
}

proptest! {
    #[test]
    fn plans_satisfy_the_invariants(
        made in prop::collection::vec((0_u64..60, 0_u64..60), 1..60),
        later in 0_u64..40,
        policy in any_rules(),
    ) {
        let rules = Rules::of(&policy).expect("the policy is valid");
        let ages: Vec<u64> = made.iter().map(|(age, _)| *age).collect();
        let mut all = versions(&ages);
        for (version, (_, size)) in all.iter_mut().zip(&made) {
            version.size = *size;
        }
        let now = NOW + later * DAY;
        let plan = rules.plan(&all, now);
        let is_safe = |version: &PolicyVersion, at: u64| {
            version.superseded_at.is_none_or(|ended| ended + DAY > at)
        };
        for version in &all {
            prop_assert!(
                !(is_safe(version, now) && plan.dropped.contains(&version.number)),
                "{version:?} is safe"
            );
        }
        all.retain(|version| !plan.dropped.contains(&version.number));
        let total: u64 = all.iter().map(|version| version.size).sum();
        let fits = u64::try_from(policy.max_total_size).map_or(true, |most| total <= most);
        prop_assert!(
            fits || all.iter().all(|version| is_safe(version, now)),
            "{total} bytes stay, and not all of them have to"
        );
        let again = rules.plan(&all, now);
        prop_assert_eq!(again.dropped, Vec::<u64>::new(), "pruning is idempotent");
        // Nothing becomes prunable before the next scheduled evaluation.
        if let Some(at) = plan.look_again {
            prop_assert!(at > now);
            prop_assert_eq!(rules.plan(&all, at - 1).dropped, Vec::<u64>::new());
        } else {
            prop_assert_eq!(rules.plan(&all, now + 1_000 * DAY).dropped, Vec::<u64>::new());
        }
    }

    #[test]
    fn the_size_limit_is_monotonic_and_drops_oldest_first(
        made in prop::collection::vec((0_u64..60, 0_u64..60), 1..60),
        (less, more) in (1_i64..400, 0_i64..400),
    ) {
        let ages: Vec<u64> = made.iter().map(|(age, _)| *age).collect();
        let mut all = versions(&ages);
        for (version, (_, size)) in all.iter_mut().zip(&made) {
            version.size = *size;
        }
        let dropped = |most| {
            let policy = VersioningPolicyRecord { max_total_size: most, ..built_in().remove(0) };
            Rules::of(&policy).expect("the policy is valid").plan(&all, NOW).dropped
        };
        let (of_less, of_more) = (dropped(less), dropped(less + more));
        prop_assert!(of_less.starts_with(&of_more), "{of_more:?} is a prefix of {of_less:?}");
        let free = all
            .iter()
            .filter(|version| version.superseded_at.is_some_and(|at| at + DAY <= NOW))
            .map(|version| version.number);
        prop_assert_eq!(
            &of_less,
            &free.take(of_less.len()).collect::<Vec<_>>(),
            "the oldest unprotected versions are dropped"
        );
    }
}
