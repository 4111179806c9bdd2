//! The table of releases, which the upgrade tests also read, and the source of a release.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use toml::Table;

use crate::fault::Fault;
use crate::target;

/// A row of the table.
#[derive(Clone, Debug)]
pub(crate) struct Release {
    pub(crate) name: String,
    pub(crate) level: u32,
    pub(crate) commit: String,
    /// The version text of its nodes.
    pub(crate) version: String,
}

/// Returns the folder with the table and with the records of each release.
pub(crate) fn fixtures(root: &Path) -> PathBuf {
    root.join("chaos-tests/fixtures")
}

/// Returns all releases, the oldest first.
pub(crate) fn all(root: &Path) -> Result<Vec<Release>, Fault> {
    let path = table(root);
    let parse = |line: &str| {
        let [name, level, commit, version] = line.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Release {
            name: name.to_owned(),
            level: level.parse().ok()?,
            commit: commit.to_owned(),
            version: version.to_owned(),
        })
    };
    let text = read(&path)?;
    let rows = text.lines().filter(|line| !line.starts_with('#'));
    rows.map(|line| parse(line).ok_or_else(|| Fault::at("parse", &path, line))).collect()
}

/// Adds a release to the end of the table.
pub(crate) fn append(root: &Path, release: &Release) -> Result<(), Fault> {
    let Release { name, level, commit, version } = release;
    let path = table(root);
    write(&path, &format!("{}{name} {level} {commit} {version}\n", read(&path)?))
}

/// Replaces a folder by the source of a commit. Its crates get a version of their own, so that
/// cargo can share a target folder without mistaking them for those of the working tree.
pub(crate) fn unpack(commit: &str, source: &Path) -> Result<(), Fault> {
    create_empty(source)?;
    let archive = source.join("source.tar");
    let mut git = Command::new("git");
    git.args(["archive", commit, "--output"]).arg(&archive).current_dir(target::workspace_root());
    output_of(&mut git)?;
    output_of(Command::new("tar").arg("-xf").arg(&archive).current_dir(source))?;
    let path = source.join("Cargo.toml");
    let manifest = read(&path)?.parse::<Table>();
    let mut manifest = manifest.map_err(|cause| Fault::at("parse", &path, cause))?;
    manifest["workspace"]["package"]["version"] = format!("0.0.0-commit-{commit}").into();
    write(&path, &manifest.to_string())
}

/// Runs a command, and returns its standard output.
pub(crate) fn output_of(command: &mut Command) -> Result<String, Fault> {
    let program = PathBuf::from(command.get_program());
    let ran = command.output().map_err(|cause| Fault::at("run", &program, cause))?;
    if !ran.status.success() {
        return Err(Fault::at("run", &program, String::from_utf8_lossy(&ran.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&ran.stdout).trim().to_owned())
}

/// Creates a folder, and deletes what it held before.
pub(crate) fn create_empty(folder: &Path) -> Result<(), Fault> {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(|cause| Fault::at("remove", folder, cause))?;
    }
    fs::create_dir_all(folder).map_err(|cause| Fault::at("create", folder, cause))
}

/// Reads a text file.
pub(crate) fn read(path: &Path) -> Result<String, Fault> {
    fs::read_to_string(path).map_err(|cause| Fault::at("read", path, cause))
}

/// Writes a text file.
pub(crate) fn write(path: &Path, text: &str) -> Result<(), Fault> {
    fs::write(path, text).map_err(|cause| Fault::at("write", path, cause))
}

fn table(root: &Path) -> PathBuf {
    fixtures(root).join("releases.txt")
}
