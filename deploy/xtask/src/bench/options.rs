//! The options of `cargo xtask bench`. Most are forwarded to `skep-bench` unchanged.

use crate::profile::Profile;
use clap::Args;
use std::path::PathBuf;

/// Options of `cargo xtask bench`.
#[derive(Args, Clone, Debug)]
pub(crate) struct BenchOptions {
    /// Run only rows whose names contain one of these comma-separated words; does not update
    /// bench/RESULTS.md
    #[arg(long, value_name = "FILTER")]
    pub(crate) rows: Option<String>,
    /// Length of a round in seconds
    #[arg(long, value_name = "S", default_value_t = 1.5)]
    pub(crate) seconds: f64,
    /// Number of rounds per row and measured system
    #[arg(long, value_name = "N", default_value_t = 3)]
    pub(crate) rounds: u32,
    /// Run all rows, with every size, client count and cluster; takes hours
    #[arg(long)]
    pub(crate) long: bool,
    /// Measure 3, 6 and 12 nodes and the idle costs instead, with --rivals also MinIO and Garage;
    /// needs cgroups and writes bench/SCALING.md
    #[arg(long, conflicts_with_all = ["compare", "target", "long"])]
    pub(crate) scale: bool,
    /// Add this round-trip time between the nodes, and count the round trips of each request
    /// instead; writes bench/DELAY.md
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..=100))]
    #[arg(conflicts_with_all = ["scale", "rivals", "counts", "target", "long"])]
    pub(crate) delay: Option<u64>,
    /// Compare a much used cluster with a new one instead; writes bench/AGEING.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "counts", "delay", "compare", "target"])]
    pub(crate) ageing: bool,
    /// Compare clusters with ten times as many files or people instead, and keep them for the
    /// next run; writes bench/SIZE.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "counts", "delay", "compare", "target"])]
    #[arg(conflicts_with_all = ["ageing", "sockets", "encryption", "versioning", "backup", "long"])]
    pub(crate) large: bool,
    /// With --large: the smaller number of files, rounded up to hundreds [default: 200000]
    #[arg(long, value_name = "N", requires = "large")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=9_000_000))]
    pub(crate) files: Option<u64>,
    /// With --large: the smaller number of people, rounded up to fives [default: 500]
    #[arg(long, value_name = "N", requires = "large")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub(crate) people: Option<u64>,
    /// Measure up to 10,000 event sockets on one node instead; writes bench/SOCKETS.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "counts", "delay", "compare", "target"])]
    #[arg(conflicts_with = "ageing")]
    pub(crate) sockets: bool,
    /// Compare an encrypted cluster with a plain one instead; writes bench/ENCRYPTION.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "counts", "delay", "compare", "target"])]
    pub(crate) encryption: bool,
    /// Compare a versioned bucket with a plain one instead; writes bench/VERSIONING.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "counts", "delay", "compare", "target"])]
    #[arg(conflicts_with_all = ["ageing", "sockets", "encryption", "backup"])]
    pub(crate) versioning: bool,
    /// Compare a cluster that has ten webhooks with a plain one instead; writes bench/WEBHOOKS.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "counts", "delay", "compare", "target"])]
    #[arg(conflicts_with_all = ["ageing", "large", "sockets", "encryption", "versioning"])]
    #[arg(conflicts_with = "backup")]
    pub(crate) webhooks: bool,
    /// Measure backups to MinIO and restores instead; needs micromamba and writes bench/BACKUP.md
    #[arg(long, conflicts_with_all = ["compare", "target", "long"])]
    #[arg(conflicts_with_all = ["scale", "rivals", "counts", "delay", "encryption"])]
    pub(crate) backup: bool,
    /// Start MinIO, SeaweedFS and Garage, and measure them beside Skep instead; needs micromamba
    /// and writes bench/RIVALS.md
    #[arg(long, conflicts_with_all = ["compare", "target", "long"])]
    pub(crate) rivals: bool,
    /// Count the instructions and allocations of small requests instead; needs valgrind and writes
    /// bench/COUNTS.md
    #[arg(long, conflicts_with_all = ["scale", "rivals", "target", "long"])]
    pub(crate) counts: bool,
    /// Run the microbenchmarks (codec, checksums, keys, state machine, log, shard frames) instead,
    /// or only those that match FILTER
    #[arg(long, value_name = "FILTER", num_args = 0..=1, default_missing_value = "")]
    #[arg(exclusive = true)]
    pub(crate) micro: Option<String>,
    /// Build with the profile `tune`, which is quicker after an edit; stores no results
    #[arg(long)]
    pub(crate) tune: bool,
    /// Measure the build of `cargo xtask dist --pgo`; --compare still builds a plain release
    #[arg(long, conflicts_with_all = ["tune", "counts"])]
    pub(crate) pgo: bool,
    /// List the rows and exit
    #[arg(long)]
    pub(crate) list: bool,
    /// Print JSON instead of tables
    #[arg(long)]
    pub(crate) json: bool,
    /// Build this commit in a temporary worktree and compare it with the working tree
    #[arg(long, value_name = "COMMIT")]
    pub(crate) compare: Option<String>,
    /// Folder for cluster data, on the file system to measure [default: ~/.cache/skep/bench]
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) peer: PeerOptions,
}

/// Options for comparing with an external server.
#[derive(Args, Clone, Debug)]
pub(crate) struct PeerOptions {
    /// URL of a running WebDAV folder or S3 endpoint to compare with; separate several nodes with
    /// commas
    #[arg(long, value_name = "URL")]
    pub(crate) target: Option<String>,
    /// Protocol of the target: webdav or s3 [default: webdav]
    #[arg(long, value_name = "KIND", requires = "target")]
    pub(crate) target_kind: Option<String>,
    /// Login or access key for the target
    #[arg(long, value_name = "LOGIN", requires = "target")]
    pub(crate) target_login: Option<String>,
    /// File that contains the target's password or secret key
    #[arg(long, value_name = "FILE", requires = "target")]
    pub(crate) target_password_file: Option<PathBuf>,
    /// Name of the target in the results [default: peer]
    #[arg(long, value_name = "NAME", requires = "target")]
    pub(crate) target_name: Option<String>,
    /// S3: the bucket [default: bench]
    #[arg(long, value_name = "BUCKET", requires = "target")]
    pub(crate) target_bucket: Option<String>,
    /// S3: the region [default: us-east-1]
    #[arg(long, value_name = "REGION", requires = "target")]
    pub(crate) target_region: Option<String>,
    /// Comma-separated local process ids of the target, to report its CPU time and memory
    #[arg(long, value_name = "PIDS", requires = "target")]
    pub(crate) target_pids: Option<String>,
    /// PEM file of the CA that signed the target's HTTPS certificate
    #[arg(long, value_name = "FILE", requires = "target")]
    pub(crate) target_ca: Option<PathBuf>,
}

impl BenchOptions {
    /// Returns the arguments to forward to `skep-bench`.
    pub(super) fn forwarded_arguments(&self) -> Vec<String> {
        let peer = &self.peer;
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let pairs = [
            ("--rows", self.rows.clone()),
            ("--seconds", Some(self.seconds.to_string())),
            ("--rounds", Some(self.rounds.to_string())),
            ("--delay", self.delay.map(|millis| millis.to_string())),
            ("--files", self.files.map(|files| files.to_string())),
            ("--people", self.people.map(|people| people.to_string())),
            ("--target", peer.target.clone()),
            ("--target-kind", peer.target_kind.clone()),
            ("--target-login", peer.target_login.clone()),
            ("--target-password-file", path(&peer.target_password_file)),
            ("--target-name", peer.target_name.clone()),
            ("--target-bucket", peer.target_bucket.clone()),
            ("--target-region", peer.target_region.clone()),
            ("--target-pids", peer.target_pids.clone()),
            ("--target-ca", path(&peer.target_ca)),
        ];
        let mut words: Vec<String> = Vec::new();
        for (name, value) in pairs {
            words.extend(value.map(|value| [name.to_owned(), value]).into_iter().flatten());
        }
        let flags = [
            ("--long", self.long),
            ("--list", self.list),
            ("--json", self.json),
            ("--scale", self.scale),
            ("--ageing", self.ageing),
            ("--large", self.large),
            ("--sockets", self.sockets),
            ("--counts", self.counts),
            ("--encryption", self.encryption),
            ("--versioning", self.versioning),
            ("--webhooks", self.webhooks),
        ];
        words.extend(flags.iter().filter(|(_, given)| *given).map(|(name, _)| (*name).to_owned()));
        words
    }

    /// Returns whether this is an unfiltered run of Skep alone, which replaces the stored results.
    /// Counts and round trips are stored with their comparison.
    pub(super) fn is_full_run(&self) -> bool {
        let is_alone = self.compare.is_none() && self.peer.target.is_none();
        self.rows.is_none()
            && (is_alone || self.counts || self.delay.is_some())
            && !self.list
            && !self.tune
    }

    /// Returns the profile of the measured binaries.
    pub(super) fn profile(&self) -> Profile {
        if self.tune { Profile::Tune } else { Profile::Release }
    }
}

#[cfg(test)]
mod tests {
    use crate::cli::{Command, XtaskCli};
    use clap::Parser;

    fn options(words: &[&str]) -> super::BenchOptions {
        let all = ["xtask", "bench"].iter().chain(words);
        match XtaskCli::try_parse_from(all).expect("these are options of it").command {
            Command::Bench(options) => *options,
            other => panic!("this is {other:?}"),
        }
    }

    #[test]
    fn options_are_forwarded() {
        let parsed = options(&["--rows", "3n/put", "--long", "--target", "http://127.0.0.1:1/dav"]);
        let words = parsed.forwarded_arguments().join(" ");
        assert_eq!(
            words,
            "--rows 3n/put --seconds 1.5 --rounds 3 --target http://127.0.0.1:1/dav --long"
        );
        assert!(!parsed.is_full_run());
    }

    #[test]
    fn sizes_are_forwarded_with_large_only() {
        let words = options(&["--large", "--files", "300", "--people", "5"]).forwarded_arguments();
        assert!(words.join(" ").ends_with("--files 300 --people 5 --large"), "{words:?}");
        assert!(XtaskCli::try_parse_from(["xtask", "bench", "--files", "300"]).is_err());
    }

    #[test]
    fn micro_excludes_other_options() {
        assert_eq!(options(&["--micro"]).micro.as_deref(), Some(""));
        assert_eq!(options(&["--micro", "codec"]).micro.as_deref(), Some("codec"));
        assert_eq!(options(&[]).micro, None);
        assert!(
            XtaskCli::try_parse_from(["xtask", "bench", "--micro", "--long"]).is_err(),
            "--micro excludes cluster options"
        );
    }

    #[test]
    fn only_a_whole_run_of_skep_alone_is_stored() {
        assert!(options(&[]).is_full_run() && options(&["--long", "--seconds", "5"]).is_full_run());
        assert!(!options(&["--compare", "HEAD~1"]).is_full_run());
        assert!(
            XtaskCli::try_parse_from(["xtask", "bench", "--target-login", "x"]).is_err(),
            "--target-login requires --target"
        );
    }

    #[test]
    fn only_a_release_replaces_the_stored_results() {
        assert!(options(&["--counts"]).is_full_run());
        assert!(!options(&["--counts", "--tune"]).is_full_run());
        assert!(!options(&["--tune"]).is_full_run());
    }
}
