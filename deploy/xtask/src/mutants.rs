//! `cargo xtask mutants`: proves that the tests catch deliberate bugs.
//!
//! Each bug replaces a piece of source text, and is active only when an environment variable names
//! it. All bugs are applied to one copy of the workspace, so a single build is enough and the real
//! sources never contain a bug.
//!
//! Invariant: a bug counts as caught only if its test passes with every bug off, and fails with
//! only this bug on.

mod bug;
mod copy;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};
use std::{io, thread};

use clap::Args;
use serde_json::Value;

use self::bug::{Bug, SWITCH, TestTarget};
use crate::fault::Fault;
use crate::profile::Profile;
use crate::{bench, output, packages, rocksdb, target, test_run};

const RESULTS: &str = "chaos-tests/RESULTS.md";
/// The heading of the last section of the results. The chaos runner writes everything above it.
const HEADING: &str = "## Seeded bugs";
const TEST_TIME_MAX: Duration = Duration::from_secs(180);

/// Options of `cargo xtask mutants`.
#[derive(Args, Clone, Debug)]
pub(crate) struct MutantsOptions {
    /// Try only the bugs whose name contains one of these, and leave the results as they are
    #[arg(value_name = "FILTER")]
    filters: Vec<String>,
}

/// The way in which one run of a test ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TestEnd {
    Passed,
    Failed,
    /// The test is slow, or needs a program that is missing.
    Skipped,
    /// The test does not exist, crashed its process or ran out of time.
    Inconclusive,
}

/// Runs the command.
pub(crate) fn run(options: &MutantsOptions) -> Result<ExitCode, Fault> {
    let root = target::workspace_root();
    let bugs = bug::load(&root)?;
    let commit = bench::described(&root)?;
    let filters = &options.filters;
    if let Some(filter) = filters.iter().find(|it| !bugs.iter().any(|bug| bug.name.contains(*it))) {
        return Err(Fault::new(format!("no bug has {filter:?} in its name")));
    }
    let is_chosen =
        |bug: &&Bug| filters.is_empty() || filters.iter().any(|it| bug.name.contains(it));
    let chosen: Vec<&Bug> = bugs.iter().filter(is_chosen).collect();
    output::heading(&format!("Building the tests with {} bugs", bugs.len()));
    packages::ensure(&packages::TO_BUILD)?;
    rocksdb::ensure(Profile::Dev)?;
    let folder = target::cache_dir()?.join("mutants");
    copy::write(&root, &folder, &bugs)?;
    let tests = MutatedTests::build(&folder)?;

    output::heading("Running the tests with every bug switched off");
    let mut checked = BTreeSet::new();
    for bug in chosen.iter().filter(|bug| checked.insert((&bug.target, &bug.test))) {
        if tests.run(bug, "")? != TestEnd::Passed {
            let (test, log) = (&bug.test, tests.log(bug));
            return Err(Fault::new(format!("{test} does not pass; see {}", log.display())));
        }
        output::good(&bug.test);
    }

    output::heading("Switching on one bug at a time");
    let mut results = Vec::new();
    for bug in chosen {
        let end = tests.run(bug, &bug.name)?;
        if end == TestEnd::Failed {
            output::good(&format!("{}: caught by {}", bug.name, bug.test));
        } else {
            let log = tests.log(bug);
            output::bad(&format!("{}: {}; see {}", bug.name, verdict(end), log.display()));
        }
        results.push((bug, end));
    }
    if filters.is_empty() {
        let path = root.join(RESULTS);
        write_summary(&path, &commit, &results)
            .map_err(|cause| Fault::at("update", &path, cause))?;
    }
    let caught = results.iter().filter(|(_, end)| *end == TestEnd::Failed).count();
    output::line(&format!("\n{caught} of {} bugs were caught", results.len()));
    Ok(if caught == results.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The test binaries of the copy.
struct MutatedTests {
    folder: PathBuf,
    binaries: BTreeMap<TestTarget, PathBuf>,
}

impl MutatedTests {
    fn build(folder: &Path) -> Result<Self, Fault> {
        let folder = folder.canonicalize().map_err(|cause| Fault::at("find", folder, cause))?;
        // Use the same packages and features as `cargo xtask test`, so that cargo reuses its builds
        // of the dependencies.
        let built = target::cargo()?
            .current_dir(&folder)
            .args(["build", "--tests", "--bins", "--workspace", "--features", "skep/failpoints"])
            .env("CARGO_BIN_EXE_skep", copy::program()?)
            // The tests of clusters name the chaos runner, which the copy lacks.
            .env("CARGO_BIN_EXE_skep-chaos", "false")
            .arg("--message-format=json-render-diagnostics")
            .stdin(Stdio::null())
            .stderr(Stdio::inherit())
            .output()
            .map_err(|cause| Fault::new(format!("cannot run cargo: {cause}")))?;
        if !built.status.success() {
            return Err(Fault::at("build", &folder, "see cargo's output above"));
        }
        let binary_in = |line: &str| {
            let message: Value = serde_json::from_str(line).ok()?;
            let manifest = Path::new(message["manifest_path"].as_str()?);
            let member = manifest.parent()?.strip_prefix(&folder).ok()?.to_str()?;
            let target = &message["target"];
            let name = if target["kind"][0] == "lib" { "lib" } else { target["name"].as_str()? };
            let binary = PathBuf::from(message["executable"].as_str()?);
            Some(((member.to_owned(), name.to_owned()), binary))
        };
        let messages = String::from_utf8_lossy(&built.stdout);
        let binaries = messages.lines().filter_map(binary_in).collect();
        Ok(Self { folder, binaries })
    }

    fn log(&self, bug: &Bug) -> PathBuf {
        self.folder.join(format!("{}.log", bug.name))
    }

    /// Runs the test of `bug`, with the bug named `switched_on` active.
    fn run(&self, bug: &Bug, switched_on: &str) -> Result<TestEnd, Fault> {
        let missing = || Fault::new(format!("cargo built no test target {:?}", bug.target));
        let binary = self.binaries.get(&bug.target).ok_or_else(missing)?;
        let member = self.folder.join(&bug.target.0);
        let mut command = Command::new(binary);
        command.args(["--exact", &bug.test]).env(SWITCH, switched_on);
        command.env("SKEP_BIN", copy::link_program(&self.folder)?);
        command.env("SKEP_TOOLS_PATH", test_run::search_path()?);
        // Shortening a random test's failure can take longer than a test may.
        command.env("SKEP_RANDOM_SHRINK", "0");
        command.current_dir(&member).env("CARGO_MANIFEST_DIR", &member);
        let run = |command: &mut Command| {
            run_test(command, &self.log(bug)).map_err(|cause| Fault::at("run", binary, cause))
        };
        match run(&mut command)? {
            TestEnd::Skipped => run(command.env("SKEP_LONG", "1")),
            end => Ok(end),
        }
    }
}

fn run_test(command: &mut Command, log: &Path) -> io::Result<TestEnd> {
    File::create(log)?;
    // A skipped test may open the log again, and later output must not overwrite its line.
    let file = File::options().append(true).open(log)?;
    let mut child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
    let started = Instant::now();
    while child.try_wait()?.is_none() {
        if started.elapsed() > TEST_TIME_MAX {
            child.kill()?;
        }
        thread::sleep(Duration::from_millis(20));
    }
    Ok(end_in(&String::from_utf8_lossy(&fs::read(log)?)))
}

fn end_in(log: &str) -> TestEnd {
    if log.contains("test result: ok. 1 passed;") {
        if log.contains("SKIPPED: ") { TestEnd::Skipped } else { TestEnd::Passed }
    } else if log.contains("test result: FAILED. 0 passed; 1 failed;") {
        TestEnd::Failed
    } else {
        TestEnd::Inconclusive
    }
}

fn verdict(end: TestEnd) -> &'static str {
    match end {
        TestEnd::Failed => "caught",
        TestEnd::Passed => "SURVIVED",
        TestEnd::Skipped | TestEnd::Inconclusive => "INCONCLUSIVE",
    }
}

/// Writes how many bugs were caught at `commit`, and lists the others.
fn write_summary(path: &Path, commit: &str, results: &[(&Bug, TestEnd)]) -> io::Result<()> {
    let mut text = if path.exists() { fs::read_to_string(path)? } else { "# Results".to_owned() };
    text.truncate(text.find(HEADING).unwrap_or(text.len()));
    let missed: Vec<_> = results.iter().filter(|(_, end)| *end != TestEnd::Failed).collect();
    let mut text = format!(
        "{}\n\n{HEADING}\n\nAt commit {commit}, the tests caught **{} of the {} bugs** in \
         [mutants.toml](mutants.toml)\n(`cargo xtask mutants`). Every test passed while no bug \
         was switched on.\n",
        text.trim_end(),
        results.len() - missed.len(),
        results.len()
    );
    for (Bug { description, test, .. }, end) in missed {
        text += &format!("\n- {}: {description} (`{test}`)\n", verdict(*end));
    }
    fs::write(path, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_that_did_not_run_neither_passes_nor_fails() {
        assert_eq!(end_in("test result: ok. 1 passed; 0 failed;"), TestEnd::Passed);
        assert_eq!(end_in("test result: FAILED. 0 passed; 1 failed;"), TestEnd::Failed);
        assert_eq!(end_in("test result: ok. 0 passed; 0 failed;"), TestEnd::Inconclusive);
        assert_eq!(end_in("running 1 test"), TestEnd::Inconclusive);
        assert_eq!(end_in("SKIPPED: a: it is slow\ntest result: ok. 1 passed;"), TestEnd::Skipped);
    }

    #[test]
    fn the_summary_replaces_only_its_own_section() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), "# Faults\n").unwrap();
        let bugs = bug::load(&target::workspace_root()).unwrap();
        let [missed, text] = [TestEnd::Passed, TestEnd::Failed].map(|end| {
            write_summary(file.path(), "abc", &[(&bugs[0], end)]).unwrap();
            fs::read_to_string(file.path()).unwrap()
        });
        assert!(
            missed.contains("**0 of the 1 bugs**") && missed.contains("- SURVIVED: "),
            "{missed}"
        );
        assert!(text.starts_with("# Faults\n\n## Seeded bugs\n"), "{text}");
        assert!(text.contains("**1 of the 1 bugs**") && !text.contains("SURVIVED"), "{text}");
    }
}
