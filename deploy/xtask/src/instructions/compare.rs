//! Compares current instruction counts with the baseline, case by case.

use std::collections::{BTreeMap, BTreeSet};

/// A count above this percentage of the baseline fails. As far below it, the baseline is too loose.
pub(crate) const PERCENT_MAX: u128 = 105;
/// The same in another environment than the baseline's.
pub(crate) const PERCENT_MAX_ELSEWHERE: u128 = 125;

/// The result of comparing one case with the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CountVerdict {
    /// The count is within bounds.
    WithinBounds,
    /// The count is well above the baseline.
    Grew,
    /// The count is well below the baseline.
    Shrank,
    /// The case is not in the baseline.
    New,
    /// The case no longer exists.
    Gone,
}

impl CountVerdict {
    fn of(stored: Option<u64>, counted: Option<u64>, percent_max: u128) -> Self {
        let (stored, counted) = match (stored, counted) {
            (Some(stored), Some(counted)) => (u128::from(stored), u128::from(counted)),
            (None, _) => return CountVerdict::New,
            (Some(_), None) => return CountVerdict::Gone,
        };
        if counted * 100 > stored * percent_max {
            CountVerdict::Grew
        } else if counted * percent_max < stored * 100 {
            CountVerdict::Shrank
        } else {
            CountVerdict::WithinBounds
        }
    }

    /// Returns whether this fails the check. New and missing cases fail, so that none is silently
    /// left unchecked.
    pub(crate) fn is_broken(self) -> bool {
        match self {
            CountVerdict::Grew | CountVerdict::New | CountVerdict::Gone => true,
            CountVerdict::WithinBounds | CountVerdict::Shrank => false,
        }
    }

    pub(crate) fn word(self) -> &'static str {
        match self {
            CountVerdict::WithinBounds => "",
            CountVerdict::Grew => "GREW",
            CountVerdict::Shrank => "shrank",
            CountVerdict::New => "NEW",
            CountVerdict::Gone => "GONE",
        }
    }

    /// Returns the suggested action, if any.
    pub(crate) fn advice(self) -> Option<&'static str> {
        match self {
            CountVerdict::WithinBounds => None,
            CountVerdict::Grew => {
                Some("above the baseline; if intended, run `cargo xtask instructions --update`")
            }
            CountVerdict::Shrank => {
                Some("below the baseline; record this with `cargo xtask instructions --update`")
            }
            CountVerdict::New => {
                Some("not in the baseline; run `cargo xtask instructions --update`")
            }
            CountVerdict::Gone => {
                Some("this case no longer exists; run `cargo xtask instructions --update`")
            }
        }
    }
}

/// A case's baseline count and current count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Comparison {
    pub(crate) case: String,
    pub(crate) stored: Option<u64>,
    pub(crate) counted: Option<u64>,
    pub(crate) verdict: CountVerdict,
}

impl Comparison {
    /// Returns the current count divided by the baseline, for display.
    #[expect(clippy::cast_precision_loss, reason = "three digits are shown")]
    pub(crate) fn ratio(&self) -> Option<f64> {
        let stored = self.stored.filter(|stored| *stored > 0)?;
        Some(self.counted? as f64 / stored as f64)
    }
}

/// Compares every case that is in the baseline or in the current counts, in name order.
pub(crate) fn compare(
    stored: &BTreeMap<String, u64>,
    counted: &BTreeMap<String, u64>,
    percent_max: u128,
) -> Vec<Comparison> {
    let cases: BTreeSet<&String> = stored.keys().chain(counted.keys()).collect();
    let comparison = |case: &String| {
        let (stored, counted) = (stored.get(case).copied(), counted.get(case).copied());
        Comparison {
            case: case.clone(),
            stored,
            counted,
            verdict: CountVerdict::of(stored, counted, percent_max),
        }
    };
    cases.into_iter().map(comparison).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(pairs: &[(&str, u64)]) -> BTreeMap<String, u64> {
        pairs.iter().map(|(case, count)| ((*case).to_owned(), *count)).collect()
    }

    #[test]
    fn bounds_are_inclusive() {
        let verdicts = [
            (953, CountVerdict::WithinBounds),
            (952, CountVerdict::Shrank),
            (1_000, CountVerdict::WithinBounds),
            (1_050, CountVerdict::WithinBounds),
            (1_051, CountVerdict::Grew),
        ];
        for (counted, verdict) in verdicts {
            let found = CountVerdict::of(Some(1_000), Some(counted), PERCENT_MAX);
            assert_eq!(found, verdict, "{counted}");
        }
        let elsewhere = CountVerdict::of(Some(1_000), Some(1_250), PERCENT_MAX_ELSEWHERE);
        assert_eq!(elsewhere, CountVerdict::WithinBounds);
    }

    #[test]
    fn large_counts_do_not_overflow() {
        let most = Some(u64::MAX);
        assert_eq!(CountVerdict::of(most, most, PERCENT_MAX), CountVerdict::WithinBounds);
        assert_eq!(CountVerdict::of(Some(0), Some(1), PERCENT_MAX), CountVerdict::Grew);
    }

    #[test]
    fn new_and_missing_cases_fail() {
        let found = compare(
            &counts(&[("a/gone", 5), ("b/same", 7)]),
            &counts(&[("b/same", 7), ("c/new", 9)]),
            PERCENT_MAX,
        );
        let verdicts: Vec<(&str, CountVerdict)> =
            found.iter().map(|found| (found.case.as_str(), found.verdict)).collect();
        assert_eq!(
            verdicts,
            [
                ("a/gone", CountVerdict::Gone),
                ("b/same", CountVerdict::WithinBounds),
                ("c/new", CountVerdict::New)
            ]
        );
        assert_eq!(found.iter().filter(|found| found.verdict.is_broken()).count(), 2);
    }

    #[test]
    fn growth_fails_and_shrinkage_passes() {
        assert!(
            CountVerdict::Grew.is_broken()
                && !CountVerdict::Shrank.is_broken()
                && !CountVerdict::WithinBounds.is_broken()
        );
        for verdict in
            [CountVerdict::Grew, CountVerdict::Shrank, CountVerdict::New, CountVerdict::Gone]
        {
            assert!(
                verdict.advice().is_some_and(|advice| advice.contains("--update")),
                "{verdict:?} says what to do"
            );
        }
    }

    #[test]
    fn a_ratio_needs_both_a_baseline_and_a_current_count() {
        let found = compare(
            &counts(&[("a", 200), ("b", 1), ("z", 0)]),
            &counts(&[("a", 300), ("c", 1), ("z", 1)]),
            PERCENT_MAX,
        );
        let ratios: Vec<Option<f64>> = found.iter().map(Comparison::ratio).collect();
        assert_eq!(ratios, [Some(1.5), None, None, None]);
    }
}
