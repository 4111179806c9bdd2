//! Describes the library crates of the release and of the working tree in rustdoc's JSON.
//!
//! Both sides use the usual target folder, and share the libraries that clippy has checked there.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{generated, succeeds};
use crate::fault::Fault;
use crate::releases::{self, create_empty};
use crate::{output, target};

/// JSON is an unstable output. If cargo itself had the variable, it would run build scripts again,
/// and rebuild nearly everything in the target folder.
const RUSTDOC_SCRIPT: &str = "#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc \"$@\"\n";
/// The checker needs private and hidden items to know which structs another crate can build.
const RUSTDOC_FLAGS: &str = "-Z unstable-options --output-format=json --document-private-items \
                             --document-hidden-items --cap-lints=allow";
/// There are no examples, but asking for them gives the libraries the same features as in tests.
const ARGUMENTS: &str = "doc --workspace --no-deps --lib --examples --features skep/failpoints";

/// Returns the folder with the release's descriptions. They are made once for each compiler.
pub(super) fn of_release(commit: &str) -> Result<PathBuf, Fault> {
    let folder = work_folder()?.join(format!("{commit}-{}", rustdoc_version()?));
    if !folder.exists() {
        output::line(&format!("describing the crates of {commit}"));
        let source = work_folder()?.join("source");
        releases::unpack(commit, &source)?;
        describe(&source, &folder)?;
        fs::remove_dir_all(&source).map_err(|cause| Fault::at("remove", &source, cause))?;
    }
    Ok(folder)
}

/// Returns the folder with new descriptions of the working tree.
pub(super) fn of_working_tree() -> Result<PathBuf, Fault> {
    output::line("describing the crates of the working tree");
    let folder = work_folder()?.join("current");
    describe(&target::workspace_root(), &folder)?;
    Ok(folder)
}

/// Returns the JSON files in a folder, sorted by name.
pub(super) fn files_in(folder: &Path) -> Result<Vec<PathBuf>, Fault> {
    let unreadable = |cause| Fault::at("read", folder, cause);
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        if path.extension().is_some_and(|extension| extension == "json") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

fn work_folder() -> Result<PathBuf, Fault> {
    Ok(target::target_dir()?.join("semver"))
}

fn rustdoc_version() -> Result<String, Fault> {
    let ran = Command::new("rustdoc").arg("-V").current_dir(target::workspace_root()).output();
    let ran = ran.map_err(|cause| Fault::new(format!("cannot run rustdoc: {cause}")))?;
    let text = String::from_utf8_lossy(&ran.stdout);
    let version = text.split_whitespace().nth(1).map(str::to_owned);
    version.ok_or_else(|| Fault::new("`rustdoc -V` printed no version"))
}

/// Replaces `folder` by the descriptions of a workspace. The folder appears only once it is whole.
fn describe(workspace: &Path, folder: &Path) -> Result<(), Fault> {
    // Cargo misses its HTML in the emptied folder, so it runs rustdoc for every crate.
    let written = target::target_dir()?.join("doc");
    create_empty(&written)?;
    let partial = work_folder()?.join("partial");
    create_empty(&partial)?;
    let script = work_folder()?.join("rustdoc");
    fs::write(&script, RUSTDOC_SCRIPT)
        .and_then(|()| fs::set_permissions(&script, fs::Permissions::from_mode(0o755)))
        .map_err(|cause| Fault::at("write", &script, cause))?;
    let mut cargo = target::cargo()?;
    cargo.args(ARGUMENTS.split(' ')).arg("--manifest-path").arg(workspace.join("Cargo.toml"));
    cargo.env("RUSTDOC", &script).env("RUSTDOCFLAGS", RUSTDOC_FLAGS);
    if !succeeds(&mut cargo) || files_in(&written)?.is_empty() {
        return Err(Fault::new(format!("cannot describe the crates in {}", workspace.display())));
    }
    for file in files_in(&written)? {
        let bytes = fs::read(&file).map_err(|cause| Fault::at("read", &file, cause))?;
        let mut description =
            serde_json::from_slice(&bytes).map_err(|cause| Fault::at("parse", &file, cause))?;
        generated::allow_growth(&mut description);
        let copy = partial.join(file.file_name().unwrap_or_default());
        fs::write(&copy, description.to_string())
            .map_err(|cause| Fault::at("write", &copy, cause))?;
    }
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(|cause| Fault::at("remove", folder, cause))?;
    }
    fs::rename(&partial, folder).map_err(|cause| Fault::at("create", folder, cause))
}
