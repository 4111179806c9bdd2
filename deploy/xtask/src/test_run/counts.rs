//! Counts tests by parsing the test runner's output.

use std::fmt;
use std::ops::AddAssign;

/// The numbers of passed, failed and skipped tests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TestCounts {
    pub(crate) passed: usize,
    pub(crate) failed: usize,
    pub(crate) skipped: usize,
}

impl TestCounts {
    /// Parses `test result: ok. 3 passed; 0 failed; 1 ignored; …`. Returns `None` for other lines.
    pub(crate) fn of_line(line: &str) -> Option<Self> {
        let (_verdict, rest) = line.trim().strip_prefix("test result: ")?.split_once(". ")?;
        let count = |word: &str| {
            rest.split(';').find_map(|part| part.trim().strip_suffix(word)?.trim().parse().ok())
        };
        Some(TestCounts {
            passed: count("passed")?,
            failed: count("failed")?,
            skipped: count("ignored")?,
        })
    }
}

/// The counts of one step's tests, and the names of those that failed.
#[derive(Debug, Default)]
pub(crate) struct TestResults {
    pub(crate) counts: TestCounts,
    pub(crate) failed_names: Vec<String>,
}

impl TestResults {
    /// Adds what one line of a test runner's output says.
    pub(crate) fn read_line(&mut self, line: &str) {
        self.counts += TestCounts::of_line(line).unwrap_or_default();
        // A test's own output can split its line `test NAME ... FAILED`, but not this heading.
        let name = line.trim().strip_circumfix("---- ", " stdout ----");
        self.failed_names.extend(name.map(str::to_owned));
    }
}

impl AddAssign for TestCounts {
    fn add_assign(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

impl fmt::Display for TestCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed, {} skipped", self.passed, self.failed, self.skipped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_read() {
        let line = "test result: FAILED. 12 passed; 1 failed; 2 ignored; 0 measured; 5 filtered \
            out; finished in 0.05s";
        assert_eq!(
            TestCounts::of_line(line),
            Some(TestCounts { passed: 12, failed: 1, skipped: 2 })
        );
        for other in [
            "test result: ok",
            "running 3 tests",
            "test x ... ok",
            "test result: ok. many passed; 0 failed; 0 ignored",
        ] {
            assert_eq!(TestCounts::of_line(other), None, "{other}");
        }
    }

    #[test]
    fn each_failed_test_is_named_once() {
        let mut results = TestResults::default();
        for line in [
            "test dav::good ... ok\n",
            "test dav::bad ... FAILED\n",
            "---- dav::bad stdout ----\n",
            "    dav::bad\n",
            "test result: FAILED. 1 passed; 1 failed; 0 ignored; 0 measured\n",
        ] {
            results.read_line(line);
        }
        assert_eq!(results.failed_names, ["dav::bad"]);
        assert_eq!(results.counts, TestCounts { passed: 1, failed: 1, skipped: 0 });
    }
}
