//! The command-line interface.

use crate::test_run::LongPart;
use clap::{Args, Parser, Subcommand};
use std::path::PathBuf;

/// Development tasks for Skep.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", disable_help_subcommand = true)]
pub(crate) struct XtaskCli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The available subcommands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Build Skep, start three local nodes, load real files and suggest things to try
    Demo(DemoOptions),
    /// Check formatting, lints and tidy rules, and run all tests (used by .ci/run)
    Test(TestOptions),
    /// Run real clusters under overlapping faults and write chaos-tests/RESULTS.md
    #[command(disable_help_flag = true)]
    Chaos {
        /// The options of the runner, which --help lists, and --tune for the profile `tune`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Build the web page, which the next build of Skep embeds
    Web(WebOptions),
    /// Print the variables with which plain cargo commands share the builds of these tasks
    Env,
    /// Check crate dependencies, licences, file names, comments, line widths and proofs of rights
    Tidy,
    /// Switch on deliberate bugs one at a time, and check that a test catches each
    Mutants(crate::mutants::MutantsOptions),
    /// Build a Debian package and a tarball
    Dist(crate::dist::DistOptions),
    /// Record the interfaces, log, cluster and backups of a release for the upgrade tests
    Freeze(crate::freeze::FreezeOptions),
    /// Set the version of the crates, the packages, the chart and the containers
    Version {
        /// The new version, such as 1.2.3
        number: String,
    },
    /// Benchmark clusters against this machine's limits and write bench/RESULTS.md
    #[command(disable_help_flag = true)]
    Bench {
        /// The options, which --help lists
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Count the instructions of the microbenchmarks and of whole requests with valgrind, and
    /// compare them with bench/instructions.toml
    Instructions(InstructionsOptions),
}

/// Options of `cargo xtask demo`.
#[derive(Args, Clone, Debug)]
pub(crate) struct DemoOptions {
    /// Load this folder instead of sources found on the machine
    #[arg(long, value_name = "DIR")]
    pub(crate) load: Option<PathBuf>,
    /// Leave the cluster running and return
    #[arg(long)]
    pub(crate) detach: bool,
    /// Delete the demo's folder first
    #[arg(long)]
    pub(crate) fresh: bool,
    /// Folder for the cluster's data [default: ~/.cache/skep/demo]
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// API port of the first node; the others take the next ones
    #[arg(long, value_name = "P", default_value_t = 7000)]
    pub(crate) port: u16,
    /// Load only a few hundred small files (the default)
    #[arg(long)]
    pub(crate) small: bool,
    /// Load gigabytes: up to 20,000 source files, 6,000 random files and one of 1 GiB
    #[arg(long, conflicts_with_all = ["small", "verify", "stop"])]
    pub(crate) large: bool,
    /// Build with all optimisations, which takes much longer. Use it to measure speed
    #[arg(long, conflicts_with_all = ["verify", "stop"])]
    pub(crate) release: bool,
    /// Read all loaded files through this node, verify their checksums, and exit
    #[arg(long, value_name = "NODE_URL")]
    #[arg(conflicts_with_all = ["load", "fresh", "detach", "stop", "small"])]
    pub(crate) verify: Option<String>,
    /// Stop a cluster that was left running, and return
    #[arg(long, conflicts_with_all = ["load", "fresh", "detach", "small"])]
    pub(crate) stop: bool,
}

/// Options of `cargo xtask test`.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct TestOptions {
    /// Also run the slow steps: all models, long cluster tests, documentation, instruction counts
    #[arg(long)]
    pub(crate) long: bool,
    /// Run only this part of the long run
    #[arg(long, value_name = "PART", requires = "long", conflicts_with = "filter")]
    pub(crate) part: Option<LongPart>,
    /// Run only tests whose name contains this, and no other step
    #[arg(value_name = "FILTER")]
    pub(crate) filter: Option<String>,
}

/// Options of `cargo xtask web`.
#[derive(Args, Clone, Debug)]
pub(crate) struct WebOptions {
    /// Also build Skep and run the page's checks and browser tests
    #[arg(long)]
    pub(crate) test: bool,
}

/// Options of `cargo xtask instructions`.
#[derive(Args, Clone, Debug)]
pub(crate) struct InstructionsOptions {
    /// Store the current counts and compiler version as the new baseline instead of comparing
    #[arg(long)]
    pub(crate) update: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        XtaskCli::command().debug_assert();
    }

    #[test]
    fn verify_and_load_exclude_each_other() {
        assert!(
            XtaskCli::try_parse_from([
                "xtask",
                "demo",
                "--verify",
                "http://127.0.0.1:7000",
                "--load",
                "/tmp"
            ])
            .is_err()
        );
        assert!(
            XtaskCli::try_parse_from([
                "xtask",
                "demo",
                "--verify",
                "http://127.0.0.1:7000",
                "--dir",
                "/tmp/x"
            ])
            .is_ok()
        );
    }
}
