//! The options of `cargo xtask bench`. Only those that affect the build are declared here, and
//! `skep-bench` gets all others.

use crate::profile::Profile;
use clap::{CommandFactory, Parser};
use std::path::PathBuf;

/// Builds Skep and the benchmark, and runs it. bench/README.md describes the studies
#[derive(Clone, Debug, Parser)]
#[command(name = "cargo xtask bench", disable_help_flag = true)]
pub(super) struct BenchOptions {
    /// Install MinIO, SeaweedFS, Garage and nginx with micromamba, and measure them beside Skep
    #[arg(long)]
    pub(super) rivals: bool,
    /// Install MinIO with micromamba, and measure backups to it and restores
    #[arg(long)]
    pub(super) backup: bool,
    /// Run the microbenchmarks (codec, checksums, keys, state machine, log, shard frames) instead,
    /// or only those that match FILTER
    #[arg(long, value_name = "FILTER", num_args = 0..=1, default_missing_value = "")]
    #[arg(exclusive = true)]
    pub(super) micro: Option<String>,
    /// Build with the profile `tune`, which is quicker after an edit; stores no results
    #[arg(long)]
    pub(super) tune: bool,
    /// Measure the build that is published, that of `cargo xtask dist --pgo`; --compare still
    /// builds a plain release
    #[arg(long, conflicts_with = "tune")]
    pub(super) pgo: bool,
    /// Build this commit in a temporary worktree and compare it with the working tree
    #[arg(long, value_name = "COMMIT")]
    pub(super) compare: Option<String>,
    /// Folder for cluster data, on the file system to measure [default: ~/.cache/skep/bench]
    #[arg(long, value_name = "DIR")]
    pub(super) dir: Option<PathBuf>,
    /// The options of skep-bench, which --help builds and then lists below
    #[arg(last = true, value_name = "OTHERS")]
    pub(super) forwarded: Vec<String>,
}

impl BenchOptions {
    /// Parses the options that are declared here, wherever they stand among the others.
    pub(super) fn among(words: &[String]) -> Result<Self, clap::Error> {
        let mut command = Self::command();
        command.build();
        let mut own = vec![command.get_name()];
        let mut others = vec!["--"];
        let mut words = words.iter().map(String::as_str).peekable();
        while let Some(word) = words.next() {
            let is_named = |arg: &&clap::Arg| arg.get_long().is_some_and(|long| names(word, long));
            let Some(arg) = command.get_arguments().find(is_named) else {
                others.push(word);
                continue;
            };
            own.push(word);
            if arg.get_action().takes_values() && !word.contains('=') {
                own.extend(words.next_if(|value| !value.starts_with('-')));
            }
        }
        let options = Self::try_parse_from(own.into_iter().chain(others))?;
        if options.pgo && options.forwards("counts") {
            let conflict = clap::error::ErrorKind::ArgumentConflict;
            return Err(command.error(conflict, "--pgo cannot be used with --counts"));
        }
        Ok(options)
    }

    /// Returns whether `skep-bench` gets the option with this long name.
    pub(super) fn forwards(&self, long: &str) -> bool {
        self.forwarded.iter().any(|word| names(word, long))
    }

    /// Returns whether this is a run of Skep alone, which replaces the stored results. Counts and
    /// round trips may have a comparison. Only the rivals and the scaling store single rows.
    pub(super) fn stores_results(&self) -> bool {
        let is_alone = self.compare.is_none() && !self.forwards("target");
        (!self.forwards("rows") || self.rivals || self.forwards("scale"))
            && (is_alone || self.forwards("counts") || self.forwards("delay"))
            && !self.tune
    }

    /// Returns the profile of the measured binaries.
    pub(super) fn profile(&self) -> Profile {
        if self.tune { Profile::Tune } else { Profile::Release }
    }
}

fn names(word: &str, long: &str) -> bool {
    word.strip_prefix("--").and_then(|rest| rest.split('=').next()) == Some(long)
}

#[cfg(test)]
mod tests {
    use super::BenchOptions;

    fn parsed(line: &str) -> Result<BenchOptions, clap::Error> {
        BenchOptions::among(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn all_other_options_are_forwarded() {
        let options = parsed("--scanning --dir=d --rows 3n/get --compare HEAD --tune -h").unwrap();
        assert_eq!(options.forwarded, ["--scanning", "--rows", "3n/get", "-h"]);
        assert_eq!(options.compare.as_deref(), Some("HEAD"));
        assert_eq!(options.dir, Some("d".into()));
        assert!(options.tune);
    }

    #[test]
    fn micro_excludes_other_options() {
        assert_eq!(parsed("--micro").unwrap().micro.as_deref(), Some(""));
        assert_eq!(parsed("--micro codec").unwrap().micro.as_deref(), Some("codec"));
        assert!(parsed("--micro --long").is_err());
    }

    #[test]
    fn only_a_run_that_can_replace_its_results_is_stored() {
        for line in ["--rivals --rows tls", "--scale --rows 3n"] {
            assert!(parsed(line).unwrap().stores_results(), "{line}");
        }
        for line in ["", "--long --seconds 5", "--scanning", "--counts --compare HEAD"] {
            assert!(parsed(line).unwrap().stores_results(), "{line}");
        }
        for line in ["--rows=3n", "--compare HEAD", "--target x", "--tune", "--counts --tune"] {
            assert!(!parsed(line).unwrap().stores_results(), "{line}");
        }
    }
}
