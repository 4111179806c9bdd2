//! The parts into which `cargo xtask test --long` can be divided.
//!
//! Invariant: every test is in a part, because `rest` has all that no other part names.

use clap::ValueEnum;

/// A part of the long run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LongPart {
    /// Hostile clients on nodes that are killed and paused
    Hostile,
    /// Overlapping faults, and the checkers of histories
    Chaos,
    /// Killed and hung nodes, power cuts and full disks
    Faults,
    /// Damaged shards, logs and states, and recoveries
    Repair,
    /// Hardware that is added, drained and removed
    Moving,
    /// Backups and restores
    Backups,
    /// Real clients, S3, proxies and deployments
    Programs,
    /// Upgrades from each release
    Upgrades,
    /// The web page in a browser
    Browser,
    /// The API with spread homes
    Interfaces,
    /// The models, lints and documentation of the source
    Source,
    /// Instruction counts, which need release builds
    Counts,
    /// All other tests
    Rest,
}

impl LongPart {
    /// Returns the arguments that make the test runner choose this part's tests, if it has any.
    pub(super) fn test_filters(self) -> Vec<String> {
        let filter = |module: &&str| format!("{module}::");
        if self != Self::Rest {
            return self.modules().iter().map(filter).collect();
        }
        let named = Self::value_variants().iter().flat_map(|part| part.modules());
        named.flat_map(|module| ["--skip".to_owned(), filter(module)]).collect()
    }

    /// Returns the part's modules of `chaos-tests`. Other crates' modules of the same names come
    /// with them.
    fn modules(self) -> &'static [&'static str] {
        match self {
            Self::Hostile => &["hostile"],
            Self::Chaos => &["chaos"],
            Self::Faults => &["failpoints", "full", "hung", "kill", "lost", "power", "voters"],
            Self::Repair => &["devices", "recovery", "refusals", "self_repair"],
            Self::Moving => &[
                "balance",
                "collection",
                "growth",
                "layouts",
                "moving",
                "operator",
                "racks",
                "spread_homes",
            ],
            Self::Backups => &["backup", "offsite"],
            Self::Programs => &["clients", "deployment", "documents", "s3", "surroundings"],
            Self::Upgrades => &["upgrade"],
            Self::Browser | Self::Interfaces | Self::Source | Self::Counts | Self::Rest => &[],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(part: LongPart, test: &str) -> bool {
        let filters = part.test_filters();
        let is_named = filters.iter().any(|filter| test.contains(filter.as_str()));
        if filters.first().is_some_and(|first| first == "--skip") { !is_named } else { is_named }
    }

    #[test]
    fn each_module_of_the_cluster_tests_is_in_one_part() {
        let folder = crate::target::workspace_root().join("chaos-tests/tests/it");
        let mut modules = Vec::new();
        for entry in std::fs::read_dir(folder).unwrap() {
            modules.push(entry.unwrap().path().file_stem().unwrap().to_str().unwrap().to_owned());
        }
        for module in &modules {
            let test = format!("{module}::a_test");
            let parts = LongPart::value_variants().iter().filter(|part| runs(**part, &test));
            assert_eq!(parts.count(), 1, "{module}");
        }
        for named in LongPart::value_variants().iter().flat_map(|part| part.modules()) {
            assert!(modules.iter().any(|module| module == named), "there is no module {named}");
        }
    }
}
