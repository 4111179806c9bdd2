//! The command-line interface.

use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};

use crate::fault::Fault;
use crate::limit::LimitNodeOptions;

/// The default number of rounds.
pub(crate) const ROUNDS: u32 = 3;

/// Benchmarks Skep against the limits of this machine.
#[derive(Debug, Parser)]
#[command(
    name = "skep-bench",
    disable_help_subcommand = true,
    args_conflicts_with_subcommands = true
)]
pub struct BenchCli {
    /// An internal subcommand, used when the benchmark spawns itself.
    #[command(subcommand)]
    pub own: Option<InternalCommand>,
    /// The options of a benchmark run.
    #[command(flatten)]
    pub run: RunOptions,
}

/// The roles in which a run starts further copies of this binary.
#[derive(Debug, Subcommand)]
pub enum InternalCommand {
    /// Execute a program that exits with its parent
    #[command(hide = true)]
    Guard {
        /// PARENT PROGRAM ARGUMENTS
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
    /// Run a node of the limit program
    #[command(hide = true)]
    LimitNode(LimitNodeOptions),
}

/// Options of a run.
#[derive(Args, Clone, Debug)]
pub struct RunOptions {
    /// The `skep` binary to measure
    #[arg(long, value_name = "FILE", required_unless_present = "list")]
    pub skep: Option<PathBuf>,
    /// Run only rows whose names contain one of these comma-separated words
    #[arg(long, value_name = "FILTER")]
    pub rows: Option<String>,
    /// Length of a round in seconds; with --scale, by the nodes' slowed clock
    #[arg(long, value_name = "S", default_value_t = 1.5, value_parser = positive)]
    pub seconds: f64,
    /// Number of rounds per row and measured system
    #[arg(long, value_name = "N", default_value_t = ROUNDS)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100))]
    pub rounds: u32,
    /// Run all rows instead of the default selection
    #[arg(long, conflicts_with_all = ["StudyFlags", "rivals"])]
    pub long: bool,
    /// The study to run instead of the usual rows
    #[command(flatten)]
    pub study: StudyFlags,
    /// Compare with MinIO, SeaweedFS and Garage, whose programs are in this folder
    #[arg(long, value_name = "DIR")]
    pub rivals: Option<PathBuf>,
    /// With --large: the smaller number of files, rounded up to hundreds [default: 200000]
    #[arg(long, value_name = "N", requires = "large")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=9_000_000))]
    pub files: Option<u64>,
    /// With --large: the smaller number of people, rounded up to fives [default: 500]
    #[arg(long, value_name = "N", requires = "large")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub people: Option<u64>,
    /// With --scale: give each node one Nth of a core [default: the number of nodes, at least 15]
    #[arg(long, value_name = "N", requires = "scale")]
    #[arg(value_parser = clap::value_parser!(u32).range(2..=1_000))]
    pub slowdown: Option<u32>,
    /// List the selected rows and exit
    #[arg(long)]
    pub list: bool,
    /// Print the results as JSON instead of tables
    #[arg(long)]
    pub json: bool,
    /// Replace this run's part of RESULTS.md in this folder
    #[arg(long, value_name = "DIR")]
    pub results: Option<PathBuf>,
    /// Folder for cluster data, on the file system to measure
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub dir: PathBuf,
    /// Commit to show in the report's heading
    #[arg(long, value_name = "TEXT", default_value = "unknown")]
    pub commit: String,
    /// Another `skep` binary to compare with
    #[arg(long, value_name = "FILE", requires = "before_name")]
    pub before: Option<PathBuf>,
    /// Name of the `--before` binary in the results
    #[arg(long, value_name = "NAME")]
    pub before_name: Option<String>,
    /// Exit when this parent process exits
    #[arg(long, value_name = "PID", hide = true)]
    pub parent: Option<u32>,
    /// An external server to compare with
    #[command(flatten)]
    pub target: TargetOptions,
}

impl RunOptions {
    /// Returns the `skep` binary to measure.
    pub(crate) fn binary(&self) -> Result<&Path, Fault> {
        self.skep.as_deref().ok_or_else(|| Fault::new("--skep FILE is required"))
    }
}

/// The flags that each choose a study, and so exclude each other.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
#[group(multiple = false)]
pub struct StudyFlags {
    /// Measure what more nodes gain, with --rivals also in MinIO and Garage; needs cgroups
    #[arg(long)]
    pub scale: bool,
    /// Count the instructions and allocations of small requests with valgrind
    #[arg(long)]
    pub counts: bool,
    /// Add this round-trip time between the nodes, and count the round trips of each request
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..=100))]
    pub delay: Option<u64>,
    /// Compare a much used cluster with a new one
    #[arg(long)]
    pub ageing: bool,
    /// Compare clusters with ten times as many files or people, and keep them for the next run
    #[arg(long)]
    pub large: bool,
    /// Measure up to 10,000 event sockets on one node
    #[arg(long)]
    pub sockets: bool,
    /// Compare an encrypted cluster with a plain one
    #[arg(long)]
    pub encryption: bool,
    /// Compare downloads of files that clamd has scanned with plain ones
    #[arg(long)]
    pub scanning: bool,
    /// Compare a versioned bucket with a plain one
    #[arg(long)]
    pub versioning: bool,
    /// Compare a cluster that has ten webhooks with one that has none
    #[arg(long)]
    pub webhooks: bool,
    /// Compare small GETs beside a thousand refused uploads with small GETs alone
    #[arg(long)]
    pub refusals: bool,
    /// Measure backups to MinIO, whose program is in this folder, and restores from it
    #[arg(long, value_name = "DIR")]
    pub backup: Option<PathBuf>,
    /// Measure nothing, but run the load from which profile-guided optimisation learns
    #[arg(long, conflicts_with = "list")]
    pub train: bool,
}

impl StudyFlags {
    /// Returns whether any of the flags is given.
    pub(crate) fn is_any(&self) -> bool {
        *self != Self::default()
    }
}

/// Options for comparing with an external server, called the peer.
#[derive(Args, Clone, Debug)]
#[group(requires = "target", conflicts_with_all = ["StudyFlags", "rivals"])]
pub struct TargetOptions {
    /// URL of a running WebDAV folder or S3 endpoint to compare with; separate several nodes with
    /// commas
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    pub target: Vec<String>,
    /// Protocol of the target
    #[arg(long, value_name = "KIND", value_enum, default_value_t = TargetKind::Webdav)]
    pub target_kind: TargetKind,
    /// Login or access key for the target
    #[arg(long, value_name = "LOGIN", default_value = "")]
    pub target_login: String,
    /// File that contains the target's password or secret key
    #[arg(long, value_name = "FILE")]
    pub target_password_file: Option<PathBuf>,
    /// Name of the target in the results
    #[arg(long, value_name = "NAME", default_value = "peer")]
    pub target_name: String,
    /// S3: the bucket
    #[arg(long, value_name = "BUCKET", default_value = "bench")]
    pub target_bucket: String,
    /// S3: the region
    #[arg(long, value_name = "REGION", default_value = "us-east-1")]
    pub target_region: String,
    /// Local process ids of the target, to report its CPU time and memory
    #[arg(long, value_name = "PID", value_delimiter = ',')]
    pub target_pids: Vec<u32>,
    /// PEM file of the CA that signed the target's HTTPS certificate
    #[arg(long, value_name = "FILE")]
    pub target_ca: Option<PathBuf>,
}

/// Protocols of peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum TargetKind {
    /// WebDAV with Basic authentication.
    Webdav,
    /// S3, path style.
    S3,
}

fn positive(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds > 0.0 && seconds <= 3_600.0 => Ok(seconds),
        _other => Err("must be more than 0 and at most 3600 seconds".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::{BenchCli, InternalCommand};

    #[test]
    fn the_command_line_is_consistent() {
        BenchCli::command().debug_assert();
        assert!(BenchCli::try_parse_from(["skep-bench"]).is_err(), "a binary is needed");
        assert!(BenchCli::try_parse_from(["skep-bench", "--skep", "x", "--seconds", "0"]).is_err());
        let guard =
            BenchCli::try_parse_from(["skep-bench", "guard", "1", "skep", "dev", "--nodes", "3"])
                .unwrap()
                .own;
        assert!(matches!(guard, Some(InternalCommand::Guard { words }) if words.len() == 5));
    }
}
