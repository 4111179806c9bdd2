//! `cargo xtask bench`: builds Skep and the benchmark, then runs the benchmark.
//!
//! `--compare COMMIT` also builds that commit and measures both in alternating rounds. Comparing
//! with stored results would instead mix in the machine's day-to-day variation. `--micro` runs the
//! crates' microbenchmarks instead.

mod options;
mod rivals;

use crate::fault::Fault;
use crate::interrupt::Interrupt;
use crate::profile::Profile;
use crate::{build, output, packages, pgo, rocksdb, target};
use clap::CommandFactory;
use options::BenchOptions;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

/// Runs the command.
pub(crate) fn run(arguments: &[String]) -> Result<ExitCode, Fault> {
    let options = BenchOptions::among(arguments).unwrap_or_else(|mistake| mistake.exit());
    if let Some(filter) = &options.micro {
        return run_micro(filter);
    }
    let root = target::workspace_root();
    let folder = match &options.dir {
        Some(chosen) => std::path::absolute(chosen)
            .map_err(|cause| Fault::new(format!("--dir is not a valid path: {cause}")))?,
        None => target::cache_dir()?.join("bench"),
    };
    fs::create_dir_all(&folder).map_err(|cause| Fault::at("create", &folder, cause))?;
    let is_help = options.forwards("help") || options.forwarded.iter().any(|word| word == "-h");
    if is_help {
        output::line(&BenchOptions::command().render_help().to_string());
    }
    let only_prints = is_help || options.forwards("list");
    if !only_prints {
        packages::ensure(&packages::TO_BUILD)?;
    }
    let bench = build_bench()?;
    // Listing the rows finds a mistake in the options before Skep is built, and starts no rival.
    let mut listing = bench_command(&bench, &options, &folder);
    listing.args(options.compare.iter().flat_map(|name| ["--before", name, "--before-name", name]));
    if only_prints {
        return wait_for(&mut listing);
    }
    if wait_for(listing.arg("--list").stdout(Stdio::null()))? != ExitCode::SUCCESS {
        return Ok(ExitCode::FAILURE);
    }
    let programs =
        if options.rivals || options.backup { rivals::programs()? } else { root.clone() };
    let mut command = bench_command(&bench, &options, &programs);
    command.arg("--dir").arg(&folder).args(["--parent", &std::process::id().to_string()]);
    output::heading("Building");
    let built = if options.pgo { pgo::skep()? } else { build::skep_in(options.profile())? };
    // Use a copy, because another build may replace the binary while the benchmark runs.
    let ours = copy(&built, &folder.join("skep-measured"))?;
    command.arg("--skep").arg(ours).args(["--commit", &described(&root)?]);
    if let Some(commit) = &options.compare {
        let before = build_commit(&root, commit, options.profile(), &folder)?;
        command.arg("--before").arg(before).args(["--before-name", commit]);
    }
    output::heading("Measuring");
    if options.stores_results() {
        command.arg("--results").arg(root.join("bench"));
    }
    // The benchmark also receives Ctrl-C. Stay alive until it has stopped its processes.
    let _interrupt = Interrupt::install()?;
    wait_for(&mut command)
}

/// Returns the benchmark with the user's options. `programs` is the folder of the other stores.
fn bench_command(bench: &Path, options: &BenchOptions, programs: &Path) -> Command {
    let mut command = Command::new(bench);
    command.args(&options.forwarded);
    for (flag, is_given) in [("--rivals", options.rivals), ("--backup", options.backup)] {
        if is_given {
            command.arg(flag).arg(programs);
        }
    }
    command
}

fn wait_for(command: &mut Command) -> Result<ExitCode, Fault> {
    let status = command
        .stdin(Stdio::null())
        .status()
        .map_err(|cause| Fault::new(format!("the benchmark cannot be run: {cause}")))?;
    Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs the crates' bench targets. Criterion compares with the previous run in the same target
/// folder.
fn run_micro(filter: &str) -> Result<ExitCode, Fault> {
    packages::ensure(&packages::TO_BUILD)?;
    rocksdb::ensure(Profile::Release)?;
    let mut command = target::cargo_for(Profile::Release)?;
    command.args(["bench", "--workspace", "--bench", "micro"]);
    if !filter.is_empty() {
        command.args(["--", filter]);
    }
    succeed(&mut command, "the microbenchmarks have failed")?;
    Ok(ExitCode::SUCCESS)
}

/// Builds the load generator and the limit program, the minimal server that Skep is compared with.
pub(crate) fn build_bench() -> Result<PathBuf, Fault> {
    let mut command = target::cargo_for(Profile::Release)?;
    command.args(["build", "--release", "--quiet", "--package", "skep-bench"]);
    succeed(&mut command, "the benchmark cannot be built")?;
    Ok(target::target_dir()?.join("release/skep-bench"))
}

/// Builds `skep` at the given commit in a temporary worktree.
fn build_commit(
    root: &Path,
    commit: &str,
    profile: Profile,
    folder: &Path,
) -> Result<PathBuf, Fault> {
    let id = git(root, &["rev-parse", "--verify", "--quiet", &format!("{commit}^{{commit}}")])
        .map_err(|_unknown| Fault::new(format!("--compare {commit}: no such commit")))?;
    let tree = folder.join(format!("worktree-{}", std::process::id()));
    let tree_text = tree.display().to_string();
    git(root, &["worktree", "add", "--detach", "--force", &tree_text, &id])?;
    output::line(&format!("building {commit} ({}) in {tree_text}", id.get(..12).unwrap_or(&id)));
    rocksdb::ensure(profile)?;
    let mut command = target::cargo_for(profile)?;
    command.current_dir(&tree).args(["build", "--quiet", "--package", "skep"]);
    command.args(["--profile", profile.name()]);
    // In a shared folder, cargo would later take this commit's crates for up-to-date builds of the
    // working tree, whose files are older.
    let separate = target::target_dir()?.join("compared");
    command.env("CARGO_TARGET_DIR", &separate);
    let built = succeed(&mut command, &format!("{commit} cannot be built"));
    let binary = separate.join(profile.folder()).join("skep");
    let copied = built.and_then(|()| copy(&binary, &folder.join("skep-compared")));
    git(root, &["worktree", "remove", "--force", &tree_text])?;
    copied
}

pub(crate) fn copy(from: &Path, to: &Path) -> Result<PathBuf, Fault> {
    // Unlink first, because a running binary cannot be overwritten.
    fs::remove_file(to)
        .or_else(
            |cause| if cause.kind() == std::io::ErrorKind::NotFound { Ok(()) } else { Err(cause) },
        )
        .map_err(|cause| Fault::at("replace", to, cause))?;
    fs::copy(from, to).map_err(|cause| Fault::at("copy to", to, cause))?;
    Ok(to.to_path_buf())
}

/// Describes the current commit and notes any uncommitted changes, ignoring recorded results.
pub(crate) fn described(root: &Path) -> Result<String, Fault> {
    let commit = git(root, &["rev-parse", "--short=12", "HEAD"])?;
    let changed = git(
        root,
        &[
            "status",
            "--porcelain",
            "--",
            ".",
            ":!bench/RESULTS.md",
            ":!bench/results",
            ":!chaos-tests/RESULTS.md",
            ":!chaos-tests/runs.jsonl",
        ],
    )?;
    Ok(if changed.is_empty() { commit } else { format!("{commit} with changes") })
}

fn git(root: &Path, arguments: &[&str]) -> Result<String, Fault> {
    let output =
        Command::new("git").current_dir(root).args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|cause| Fault::new(format!("git cannot be run: {cause}")))?;
    if !output.status.success() {
        return Err(Fault::new(format!(
            "git {}: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        )));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

pub(crate) fn succeed(command: &mut Command, otherwise: &str) -> Result<(), Fault> {
    let status = command
        .stdin(Stdio::null())
        .status()
        .map_err(|cause| Fault::new(format!("cargo cannot be run: {cause}")))?;
    if status.success() {
        Ok(())
    } else {
        Err(Fault::new(format!("{otherwise}: see the output above")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_replaces_an_existing_file() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let (from, to) = (folder.path().join("a"), folder.path().join("b"));
        fs::write(&from, "new").expect("the folder is writable");
        fs::write(&to, "old").expect("the folder is writable");
        copy(&from, &to).expect("it can be copied");
        assert_eq!(fs::read_to_string(&to).expect("it is there"), "new");
    }

    #[test]
    fn the_error_names_an_unknown_commit() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let fault = build_commit(folder.path(), "no-such-commit", Profile::Release, folder.path())
            .expect_err("there is none")
            .to_string();
        assert!(fault.contains("no-such-commit"), "{fault}");
    }
}
