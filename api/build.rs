//! Chooses the folder of the web page, and builds the page if a release would otherwise lack it.
//!
//! Invariants:
//! - A release leaves out the page only if [`SKIP`] allows it.
//! - The sources are never written to: under `cargo install`, they belong to Cargo's cache.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

/// The variable that stops this script from running npm.
const SKIP: &str = "SKEP_SKIP_PAGE_BUILD";
const SOURCES: &str = "ui";
/// The output of `cargo xtask web`.
const PREBUILT: &str = "ui/dist";
const NOT_SOURCES: [&str; 4] = ["dist", "node_modules", "tests", "test-results"];

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    let folder = page_folder(&out).inspect_err(explain)?;
    // The attribute takes only a literal, so the whole declaration is generated.
    let declaration = format!(
        "#[derive(rust_embed::Embed)]\n#[folder = {folder:?}]\n#[allow_missing = true]\n\
         struct BuiltPage;\n"
    );
    fs::write(out.join("built_page.rs"), declaration)
}

fn page_folder(out: &Path) -> io::Result<PathBuf> {
    let prebuilt = PathBuf::from(PREBUILT);
    // Debug builds read the page from disk at run time.
    if env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rerun-if-changed=build.rs");
        return Ok(prebuilt);
    }
    if prebuilt.join("index.html").is_file() {
        println!("cargo::rerun-if-changed={PREBUILT}");
        return Ok(prebuilt);
    }
    println!("cargo::rerun-if-changed={SOURCES}");
    println!("cargo::rerun-if-env-changed={SKIP}");
    if env::var(SKIP).is_ok_and(|value| value == "1") {
        println!("cargo::warning=this build has no web page, because {SKIP} is set");
        return Ok(prebuilt);
    }
    build_in(&out.join(SOURCES))
}

/// Builds a copy of the sources in `folder`, and returns the folder of the result.
fn build_in(folder: &Path) -> io::Result<PathBuf> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    copy(Path::new(SOURCES), folder, &NOT_SOURCES)?;
    npm(folder, &["ci", "--include=dev"])?;
    npm(folder, &["run", "build"])?;
    if !folder.join("dist/index.html").is_file() {
        return Err(io::Error::other("`npm run build` wrote no dist/index.html"));
    }
    Ok(folder.join("dist"))
}

fn copy(source: &Path, target: &Path, excluded: &[&str]) -> io::Result<()> {
    if source.is_file() {
        return fs::copy(source, target).map(drop);
    }
    fs::create_dir_all(target)?;
    for entry in fs::read_dir(source)? {
        let name = entry?.file_name();
        if !excluded.iter().any(|excluded| name == *excluded) {
            copy(&source.join(&name), &target.join(&name), &[])?;
        }
    }
    Ok(())
}

fn npm(folder: &Path, arguments: &[&str]) -> io::Result<()> {
    let status = Command::new("npm")
        .args(["--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier"])
        .args(arguments)
        .current_dir(folder)
        .env("NODE_ENV", "production")
        .stdin(Stdio::null())
        // Cargo reads standard output as instructions.
        .stdout(io::stderr())
        .status()
        .map_err(|cause| io::Error::other(format!("cannot run npm: {cause}")))?;
    if status.success() {
        return Ok(());
    }
    Err(io::Error::other(format!("`npm {}` failed ({status})", arguments.join(" "))))
}

fn explain(cause: &io::Error) {
    let node = Command::new("node").arg("--version").output().map_or_else(
        |_missing| "no Node".to_owned(),
        |output| format!("Node {}", String::from_utf8_lossy(&output.stdout).trim()),
    );
    println!("cargo::error=Skep's web page was not built: {cause}.");
    println!(
        "cargo::error=It needs npm, access to npm's registry, and Node 26 or newer. \
         This machine has {node}."
    );
    println!(
        "cargo::error=To go on without the page, repeat the command with {SKIP}=1. \
         REST, WebDAV and the basic pages under /web still work."
    );
}
