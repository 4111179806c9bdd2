//! Locates the workspace, target and cache folders, and creates cargo commands.
//!
//! Builds use `$CARGO_TARGET_DIR` if it is set, and otherwise a folder in the user's cache that
//! outlives the checkout.

use crate::fault::Fault;
use crate::profile::Profile;
use crate::{jobs, output, rocksdb};
use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The root of the workspace.
pub(crate) fn workspace_root() -> PathBuf {
    let manifest = env::var_os("CARGO_MANIFEST_DIR")
        .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    root_above(&manifest).to_path_buf()
}

/// Finds the root from any crate's folder, because a test that runs this program passes on its own.
fn root_above(folder: &Path) -> &Path {
    folder.ancestors().find(|root| root.join("deploy/xtask/Cargo.toml").is_file()).unwrap_or(folder)
}

/// Returns `~/.cache/skep`.
pub(crate) fn cache_dir() -> Result<PathBuf, Fault> {
    let home = env::var_os("HOME").filter(|value| !value.is_empty());
    let home = home.ok_or_else(|| {
        Fault::new("HOME is not set: choose folders with CARGO_TARGET_DIR and --dir")
    })?;
    Ok(PathBuf::from(home).join(".cache/skep"))
}

/// Returns the folder for build output.
pub(crate) fn target_dir() -> Result<PathBuf, Fault> {
    match env::var_os("CARGO_TARGET_DIR").filter(|value| !value.is_empty()) {
        Some(chosen) => std::path::absolute(PathBuf::from(chosen))
            .map_err(|cause| Fault::new(format!("CARGO_TARGET_DIR is not a valid path: {cause}"))),
        None => Ok(cache_dir()?.join("target")),
    }
}

/// Creates a cargo command for the workspace that uses the target folder and the prebuilt RocksDB.
pub(crate) fn cargo() -> Result<Command, Fault> {
    cargo_for(Profile::Dev)
}

/// Like [`cargo`], with this profile's RocksDB and as many of its compilers as fit into memory.
pub(crate) fn cargo_for(profile: Profile) -> Result<Command, Fault> {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(workspace_root()).env("CARGO_TARGET_DIR", target_dir()?);
    profile.peaks().limit_jobs(&mut command);
    // The outer cargo sets these variables, and they describe only xtask.
    command.env_remove("CARGO_MANIFEST_DIR").env_remove("CARGO_MANIFEST_PATH");
    for (name, _value) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_")) {
            command.env_remove(name);
        }
    }
    // The tasks that need the web page build it themselves, and the others must work without Node.
    command.env("SKEP_SKIP_PAGE_BUILD", "1");
    rocksdb::configure_cargo(&mut command, profile);
    Ok(command)
}

/// Runs `cargo xtask env`.
pub(crate) fn print_variables() -> Result<ExitCode, Fault> {
    rocksdb::ensure(Profile::Dev)?;
    // A number of jobs would later pass for the user's choice, also in larger builds.
    for (name, value) in cargo()?.get_envs().filter(|(name, _)| *name != jobs::VARIABLE) {
        if let Some(value) = value {
            let value = value.to_string_lossy().replace('\'', r"'\''");
            output::line(&format!("export {}='{value}'", name.display()));
        }
    }
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn the_root_holds_the_workspace() {
        let manifest = fs::read_to_string(workspace_root().join("Cargo.toml"))
            .expect("the workspace has a manifest");
        assert!(manifest.contains("[workspace]"), "{manifest}");
    }

    #[test]
    fn every_crate_leads_to_the_same_root() {
        let root = workspace_root();
        for member in ["chaos-tests", "chaos-tests/models", "deploy/xtask"] {
            assert_eq!(root_above(&root.join(member)), root, "{member}");
        }
    }
}
