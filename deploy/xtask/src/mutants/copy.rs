//! The copy of the workspace that contains the bugs.
//!
//! It is built into the usual target folder, to share the builds of the dependencies. Invariant:
//! **no ordinary build can pick up a bug.** The copy has a different version number, so cargo never
//! confuses its crates with the real ones. Its only program has a name of its own, so it cannot
//! overwrite `debug/skep`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

use super::bug::{self, Bug};
use crate::fault::Fault;
use crate::target::target_dir;
use crate::tidy::SKIPPED;

/// The folder of the crate `skep`.
const PROGRAM_MEMBER: &str = "node";
/// The name of the copy's `skep`.
const PROGRAM: &str = "skep-with-bugs";

/// Returns the path at which the copy's `skep` is built.
pub(super) fn program() -> Result<PathBuf, Fault> {
    Ok(target_dir()?.join("debug").join(PROGRAM))
}

/// Links the copy's program into `folder` as `skep`, which is the name that scripts call.
pub(super) fn link_program(folder: &Path) -> Result<PathBuf, Fault> {
    let link = folder.join("skep");
    match symlink(program()?, &link) {
        Err(cause) if cause.kind() != io::ErrorKind::AlreadyExists => {
            Err(Fault::at("create", &link, cause))
        }
        _ => Ok(link),
    }
}

/// Creates or updates the copy of `root` in `folder`.
pub(super) fn write(root: &Path, folder: &Path, bugs: &[Bug]) -> Result<(), Fault> {
    let mut texts = bug::apply(root, bugs)?;
    let mut workspace = manifest(root)?;
    for member in workspace["workspace"]["members"].as_array().into_iter().flatten() {
        let member = member.as_str().unwrap_or_default();
        let targets = bugs.iter().filter(|bug| bug.target.0 == member);
        let targets = targets.map(|bug| bug.target.1.as_str()).collect();
        let member = root.join(member);
        texts.insert(member.join("Cargo.toml"), with_tests(&member, targets)?.to_string());
    }
    workspace["workspace"]["package"]["version"] = "0.0.0-mutants".into();
    // The chosen tests are short, so optimising them would take longer than it saves.
    let profiles = workspace["profile"]["dev"]["package"].as_table_mut().into_iter().flatten();
    for (_name, profile) in profiles.filter(|(name, _)| name.starts_with("skep")) {
        *profile = table([("opt-level", 0.into()), ("debug-assertions", true.into())]);
    }
    texts.insert(root.join("Cargo.toml"), workspace.to_string());
    copy_folder(root, folder, &texts).map_err(|cause| Fault::at("write", folder, cause))
}

fn manifest(folder: &Path) -> Result<Table, Fault> {
    let path = folder.join("Cargo.toml");
    bug::read(&path)?.parse::<Table>().map_err(|cause| Fault::at("parse", &path, cause))
}

/// Returns a manifest for which cargo builds only `targets`, and [`PROGRAM`].
fn with_tests(member: &Path, mut targets: BTreeSet<&str>) -> Result<Table, Fault> {
    let mut manifest = manifest(member)?;
    if let Some(package) = manifest["package"].as_table_mut() {
        package.extend(["autobins", "autotests"].map(|key| (key.to_owned(), false.into())));
    }
    manifest.remove("bin");
    if member.ends_with(PROGRAM_MEMBER) {
        let program =
            [("name", PROGRAM.into()), ("path", "src/main.rs".into()), ("test", false.into())];
        manifest.insert("bin".to_owned(), Value::Array(vec![table(program)]));
    }
    // Cargo wants each package to have a target, even one that is never built.
    let path = if member.join("src/lib.rs").exists() { "src/lib.rs" } else { "src/main.rs" };
    let library = table([("path", path.into()), ("test", targets.remove("lib").into())]);
    manifest.insert("lib".to_owned(), library);
    let tests = targets.into_iter().map(|name| table([("name", name.into())]));
    manifest.insert("test".to_owned(), Value::Array(tests.collect()));
    Ok(manifest)
}

fn table<const N: usize>(pairs: [(&str, Value); N]) -> Value {
    Value::Table(pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
}

/// Copies a folder. A file that is listed in `texts` gets the text from there instead. Cargo
/// rebuilds by modification time, so an unchanged file is left alone, and a file that is copied for
/// the first time keeps the time of its source.
fn copy_folder(from: &Path, to: &Path, texts: &BTreeMap<PathBuf, String>) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, copy, found) = (entry.path(), to.join(entry.file_name()), entry.metadata()?);
        if SKIPPED.iter().any(|name| source.ends_with(name)) || to.starts_with(&source) {
            continue;
        }
        if found.is_dir() {
            copy_folder(&source, &copy, texts)?;
        } else if found.is_file() {
            let text = texts.get(&source);
            let bytes = text.map_or_else(|| fs::read(&source), |text| Ok(text.clone().into()))?;
            let earlier = fs::read(&copy).ok();
            if earlier.as_ref() != Some(&bytes) {
                fs::write(&copy, bytes)?;
            }
            // Some tests run scripts.
            fs::set_permissions(&copy, found.permissions())?;
            if earlier.is_none() && text.is_none() {
                File::open(&copy)?.set_modified(found.modified()?)?;
            }
        }
    }
    Ok(())
}
