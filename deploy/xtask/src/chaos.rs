//! `cargo xtask chaos`: builds Skep and the chaos runner, and hands the command line to the runner.

use crate::bench::{copy, described, succeed};
use crate::fault::Fault;
use crate::interrupt::Interrupt;
use crate::profile::Profile;
use crate::{build, packages, rocksdb, target};
use std::process::{Command, ExitCode};

/// Runs the command.
pub(crate) fn run(arguments: &[String]) -> Result<ExitCode, Fault> {
    let (tune, arguments): (Vec<_>, Vec<_>) = arguments.iter().partition(|word| *word == "--tune");
    let profile = if tune.is_empty() { Profile::Release } else { Profile::Tune };
    let (root, target) = (target::workspace_root(), target::target_dir()?);
    packages::ensure(&packages::TO_BUILD)?;
    rocksdb::ensure(Profile::Dev)?;
    let mut cargo = target::cargo()?;
    // These flags enable the same dependency features as a test build, so that cargo can reuse that
    // build.
    cargo.args(["build", "--workspace", "--examples", "--bin", "skep-chaos"]);
    cargo.args(["--features", "skep/failpoints,skep-chaos-tests/porcupine"]);
    succeed(&mut cargo, "the chaos runner cannot be built")?;
    let mut runner = Command::new(target.join("debug/skep-chaos"));
    let mut commit = described(&root).unwrap_or_else(|_no_repository| "unknown".to_owned());
    if !arguments.iter().any(|word| *word == "--help" || *word == "-h") {
        packages::ensure_if_possible(&packages::TO_TEST);
        if std::env::var_os("SKEP_BIN").is_some() {
            commit += ", binary from SKEP_BIN";
        } else {
            if profile == Profile::Tune {
                commit += ", profile tune";
            }
            let binary = build::skep_in(profile)?;
            // Use a copy, because another build may replace the binary while nodes restart.
            runner.env("SKEP_BIN", copy(&binary, &target.join("skep-under-chaos"))?);
        }
    }
    runner.arg("--results").arg(root.join("chaos-tests")).args(["--commit", &commit]);
    // The runner also receives Ctrl-C. Stay alive until it has cleaned up.
    let _interrupt = Interrupt::install()?;
    let status = runner.args(arguments).status();
    let status = status.map_err(|cause| Fault::new(format!("the runner cannot start: {cause}")))?;
    Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
