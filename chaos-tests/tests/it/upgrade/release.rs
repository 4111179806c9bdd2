//! The table of releases, with the records and the real binary of each.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::skip;

use super::{output, workspace};

/// The libraries that touch every byte, allocation or password. Optimising the others too would
/// take longer than the tests.
const OPTIMISED: [&str; 7] =
    ["argon2", "blake2", "blake3", "crc32c", "libmimalloc-sys", "reed-solomon-erasure", "ring"];

/// A row of `fixtures/releases.txt`.
#[derive(Debug)]
pub(crate) struct Release {
    pub(super) name: String,
    pub(super) level: u64,
    commit: String,
    /// The version text of its nodes.
    pub(super) version: String,
}

impl Release {
    /// Returns all releases, the oldest first.
    pub(super) fn all() -> Vec<Self> {
        let table = fs::read_to_string(workspace().join("chaos-tests/fixtures/releases.txt"));
        let parse = |line: &str| {
            let [name, level, commit, version] = line.split(' ').collect::<Vec<_>>()[..] else {
                panic!("malformed line: {line}");
            };
            Self {
                name: name.to_owned(),
                level: level.parse().unwrap(),
                commit: commit.to_owned(),
                version: version.to_owned(),
            }
        };
        table.unwrap().lines().filter(|line| !line.starts_with('#')).map(parse).collect()
    }

    /// Returns the releases whose binaries a test should run: that of `SKEP_OLD_BIN`, or else all
    /// below the newest level.
    pub(crate) fn to_run(test: &str) -> Vec<Self> {
        let newest = newest_level();
        let earlier = Self::all().into_iter().filter(|release| release.level < newest);
        let Some(level) = named_binary().map(|binary| level_of(&binary)) else {
            return earlier.collect();
        };
        let (named, others): (Vec<_>, Vec<_>) = earlier.partition(|release| release.level == level);
        assert!(!named.is_empty(), "SKEP_OLD_BIN has level {level}, which no earlier release has");
        for Self { name, .. } in others {
            skip(&format!("{test} from {name}"), "SKEP_OLD_BIN names another release");
        }
        named
    }

    /// Returns true if the binary under test serves at this release's level, as it must at the
    /// newest two.
    pub(super) fn is_served(&self) -> bool {
        self.level + 1 >= newest_level()
    }

    pub(super) fn fixture(&self, name: &str) -> PathBuf {
        workspace().join("chaos-tests/fixtures").join(&self.name).join(name)
    }

    /// Returns the binary that `SKEP_OLD_BIN` names, or else builds it once from the history. Call
    /// it after creating the cluster, so that no other test builds or checks deadlines meanwhile.
    pub(crate) fn binary(&self) -> PathBuf {
        if let Some(named) = named_binary() {
            return named;
        }
        let commit = &self.commit;
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(commit);
        let (source, binary) = (folder.join("source"), folder.join("skep"));
        if binary.exists() {
            return binary;
        }
        let run = |command: &mut Command| {
            if let Err(why) = output(command) {
                panic!("cannot build commit {commit}; set SKEP_OLD_BIN to a binary of it: {why}");
            }
        };
        fs::create_dir_all(&source).unwrap();
        let archive = source.join("source.tar");
        let mut git = Command::new("git");
        run(git.args(["archive", commit, "-o"]).arg(&archive).current_dir(workspace()));
        // With the commit's times, cargo would take another release's crates for this one's.
        run(Command::new("tar").arg("--touch").arg("-xf").arg(&archive).current_dir(&source));
        // In the usual target folder, this build would replace the binary under test.
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("releases");
        run(build_into(&target).current_dir(&source));
        fs::rename(target.join("debug/skep"), &binary).unwrap();
        fs::remove_dir_all(&source).unwrap();
        binary
    }
}

fn build_into(target: &Path) -> Command {
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--locked", "--package", "skep", "--target-dir"]).arg(target);
    cargo.env("CARGO_INCREMENTAL", "0").args(["--config", "profile.dev.opt-level=0"]);
    for library in OPTIMISED {
        cargo.arg("--config").arg(format!("profile.dev.package.{library}.opt-level=2"));
    }
    cargo
}

/// Returns the level of the binary under test.
pub(super) fn newest_level() -> u64 {
    level_of(&skep_binary())
}

/// Returns the format of a data folder or a backup at a level.
pub(super) fn format_at(level: u64) -> u64 {
    if level == 1 { 4 } else { 100 + level }
}

fn named_binary() -> Option<PathBuf> {
    let named = std::env::var_os("SKEP_OLD_BIN")?;
    Some(fs::canonicalize(named).expect("SKEP_OLD_BIN names a file"))
}

/// Release 0.1.0 prints no level.
fn level_of(binary: &Path) -> u64 {
    let text = output(Command::new(binary).arg("version")).unwrap();
    let level = text.lines().find_map(|line| line.strip_prefix("level: "));
    level.map_or(1, |level| level.parse().unwrap())
}
