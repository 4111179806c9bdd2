//! `cargo xtask semver`: checks that the public Rust items of the last release keep working.
//!
//! `cargo-semver-checks` compares the two sides of each library crate. Left to itself, it would
//! describe every crate in a project of its own, with unlocked dependencies and a new build of
//! RocksDB. It therefore gets finished descriptions (rustdoc's JSON).

mod descriptions;
mod generated;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use crate::fault::Fault;
use crate::profile::Profile;
use crate::{output, packages, releases, rocksdb, target};

/// The version of `cargo-semver-checks`. Each version reads the JSON of only a few compilers.
const CHECKER_VERSION: &str = "0.51.0";

/// The result of the check.
#[derive(Debug)]
pub(crate) enum SemverCheck {
    /// The numbers of crates that keep and that break the promise.
    Compared { held: usize, broken: usize },
    /// The check cannot run on this machine, for the given reason.
    Skipped(String),
}

/// Runs the command.
pub(crate) fn run() -> Result<ExitCode, Fault> {
    packages::ensure(&packages::TO_BUILD)?;
    rocksdb::ensure(Profile::Dev)?;
    match check()? {
        SemverCheck::Compared { broken: 0, .. } => Ok(ExitCode::SUCCESS),
        SemverCheck::Compared { .. } => Ok(ExitCode::FAILURE),
        SemverCheck::Skipped(why) => Err(Fault::new(why)),
    }
}

/// Compares every library crate of the release with the working tree, and prints the findings.
pub(crate) fn check() -> Result<SemverCheck, Fault> {
    let root = target::workspace_root();
    let release = releases::all(&root)?.pop();
    let commit = release.ok_or_else(|| Fault::new("the table of releases is empty"))?.commit;
    if !succeeds(Command::new("git").args(["cat-file", "-e", &commit]).current_dir(&root)) {
        return Ok(SemverCheck::Skipped(format!("the Git history lacks commit {commit}")));
    }
    let Some(checker) = install_checker()? else {
        let why = format!("cargo-semver-checks {CHECKER_VERSION} could not be installed");
        return Ok(SemverCheck::Skipped(why));
    };
    let released = descriptions::of_release(&commit)?;
    let current = descriptions::of_working_tree()?;
    let mut held = 0;
    let mut broken = 0;
    for before in descriptions::files_in(&released)? {
        let after = current.join(before.file_name().unwrap_or_default());
        let name = before.file_stem().unwrap_or_default().display();
        if !after.exists() {
            broken += 1;
            output::bad(&format!("the library {name} has gone"));
        } else if succeeds(&mut comparison(&checker, &before, &after)) {
            held += 1;
            output::good(&format!("{name} keeps the items of {commit}"));
        } else {
            broken += 1;
            output::bad(&format!("{name} fails the check: see docs/reference/compatibility.md"));
        }
    }
    Ok(SemverCheck::Compared { held, broken })
}

fn comparison(checker: &Path, before: &Path, after: &Path) -> Command {
    let mut command = Command::new(checker);
    // By their numbers, 0.1 and 0.2 would be allowed to differ in everything.
    command.args(["semver-checks", "--release-type", "minor"]);
    command.arg("--baseline-rustdoc").arg(before).arg("--current-rustdoc").arg(after);
    command
}

/// Returns the checker's path, or `None` if it is missing and cannot be installed.
fn install_checker() -> Result<Option<PathBuf>, Fault> {
    let folder = target::target_dir()?.join(format!("tools/cargo-semver-checks-{CHECKER_VERSION}"));
    let checker = folder.join("bin/cargo-semver-checks");
    if !checker.exists() {
        output::line(&format!("installing cargo-semver-checks into {}", folder.display()));
        let build = folder.join("build");
        let mut cargo = target::cargo()?;
        cargo.args(["install", "--locked", "cargo-semver-checks", "--version", CHECKER_VERSION]);
        cargo.arg("--root").arg(&folder).env("CARGO_TARGET_DIR", &build);
        // Optimising the checker would take far longer than it saves.
        cargo.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0");
        cargo.env("CARGO_PROFILE_RELEASE_LTO", "off");
        cargo.env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16");
        if !succeeds(&mut cargo) {
            return Ok(None);
        }
        fs::remove_dir_all(&build).map_err(|cause| Fault::at("remove", &build, cause))?;
    }
    Ok(Some(checker))
}

fn succeeds(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).status().is_ok_and(|status| status.success())
}
