//! Builds the `skep` binary and shows a progress bar.
//!
//! Cargo reports started crates on stderr, and finished units as JSON on stdout. The total is
//! estimated from the dependency graph: one unit per crate, plus two per build script.

mod progress;

use crate::duration_text;
use crate::fault::Fault;
use crate::profile::Profile;
use crate::{heartbeat, jobs, output, rocksdb, target};
use indicatif::{ProgressBar, ProgressStyle};
use progress::{BuildProgress, UNIT};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

/// Builds `skep` and returns the binary's path.
pub(crate) fn skep() -> Result<PathBuf, Fault> {
    skep_in(Profile::Release)
}

/// Like [`skep`], with this Cargo profile.
pub(crate) fn skep_in(profile: Profile) -> Result<PathBuf, Fault> {
    skep_with(profile, &[])
}

/// Like [`skep_in`], with settings that override the profile, in the form of cargo's `--config`.
pub(crate) fn skep_with(profile: Profile, settings: &[&str]) -> Result<PathBuf, Fault> {
    let target = target::target_dir()?;
    rocksdb::ensure(profile)?;
    report_memory(profile);
    let start = Instant::now();
    let bar = ProgressBar::new(100);
    heartbeat::follow(&bar);
    bar.set_style(style("{spinner} building skep [{bar:30}] {pos} % {elapsed} {wide_msg}"));
    bar.enable_steady_tick(Duration::from_millis(200));
    let mut outcome = compile(profile, settings, &bar);
    let incremental = target.join(profile.folder()).join("incremental");
    if outcome.as_ref().is_err_and(|fault| is_compiler_crash(&fault.to_string()))
        && std::fs::remove_dir_all(&incremental).is_ok()
    {
        bar.suspend(|| output::warning("the compiler crashed; trying without its saved state"));
        outcome = compile(profile, settings, &bar);
    }
    bar.finish_and_clear();
    outcome?;
    let binary = target.join(profile.folder()).join("skep");
    if !binary.is_file() {
        return Err(Fault::new(format!("cargo built no {}", binary.display())));
    }
    output::good(&format!(
        "built {} in {}",
        binary.display(),
        duration_text::duration(start.elapsed())
    ));
    Ok(binary)
}

fn report_memory(profile: Profile) {
    let Some(free) = jobs::free_bytes() else { return };
    let needed = profile.peaks().largest_bytes();
    if free < needed {
        output::warning(&format!(
            "the compiler needs up to {}, but only {} are free; if it is killed, close other \
             programs or add swap space, and start again",
            duration_text::bytes(needed),
            duration_text::bytes(free)
        ));
    }
    let jobs = profile.peaks().jobs();
    output::good(&format!("compilers at once: {jobs}, with {} free", duration_text::bytes(free)));
}

/// Recognises a crash of rustc, which the incremental state of another commit can cause.
fn is_compiler_crash(diagnostics: &str) -> bool {
    ["internal compiler error", "the compiler unexpectedly panicked"]
        .iter()
        .any(|sign| diagnostics.contains(sign))
}

/// Creates a progress bar style from a constant template.
pub(crate) fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template)
        .expect("the templates are constants that tests parse")
        .progress_chars("=> ")
}

fn compile(profile: Profile, settings: &[&str], bar: &ProgressBar) -> Result<(), Fault> {
    let progress = Mutex::new(estimated_work(profile).unwrap_or_default());
    let start = Instant::now();
    let mut command = target::cargo_for(profile)?;
    command.args(["build", "--profile", profile.name()]).args(profile.binary_selection());
    command.args(settings.iter().flat_map(|setting| ["--config", setting]));
    command.arg("--message-format=json-render-diagnostics");
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|cause| Fault::new(format!("cannot run cargo: {cause}")))?;
    let stdout = child.stdout.take().expect("stdout is piped");
    let stderr = child.stderr.take().expect("stderr is piped");
    let compiling = Mutex::new(Compiling::default());
    let diagnostics = thread::scope(|scope| {
        let words = scope.spawn(|| follow_stderr(stderr, bar, &compiling));
        scope.spawn(|| follow_units(stdout, bar, &compiling, &progress, start));
        while !words.is_finished() {
            let percent =
                progress.lock().expect("the lock is not poisoned").percent(start.elapsed());
            bar.set_position(percent.max(bar.position()));
            thread::sleep(Duration::from_millis(100));
        }
        words.join().expect("reading cargo's stderr does not panic")
    });
    let status =
        child.wait().map_err(|cause| Fault::new(format!("failed to wait for cargo: {cause}")))?;
    if status.success() {
        Ok(())
    } else {
        Err(Fault::new(format!("the build failed:\n{}", diagnostics.join("\n"))))
    }
}

/// The crates being compiled, in the order they started.
#[derive(Debug, Default)]
struct Compiling(Vec<String>);

impl Compiling {
    fn message(&self) -> String {
        self.0.last().cloned().unwrap_or_default()
    }
}

fn follow_stderr(
    stderr: impl Read,
    bar: &ProgressBar,
    compiling: &Mutex<Compiling>,
) -> Vec<String> {
    let mut rest = Vec::new();
    for line in BufReader::new(stderr).lines().map_while(Result::ok) {
        match line
            .trim_start()
            .strip_prefix("Compiling ")
            .and_then(|crate_name| crate_name.split(' ').next())
        {
            Some(name) => {
                let mut compiling = compiling.lock().expect("the lock is not poisoned");
                compiling.0.push(name.to_owned());
                bar.set_message(compiling.message());
            }
            None => rest.push(line),
        }
    }
    rest
}

#[derive(Deserialize)]
struct CargoMessage {
    reason: String,
    #[serde(default)]
    package_id: String,
    #[serde(default)]
    target: Option<MessageTarget>,
    /// True if the unit was up to date. The run of a build script does not say so.
    fresh: Option<bool>,
}

#[derive(Deserialize)]
struct MessageTarget {
    #[serde(default)]
    kind: Vec<String>,
}

fn follow_units(
    stdout: impl Read,
    bar: &ProgressBar,
    compiling: &Mutex<Compiling>,
    progress: &Mutex<BuildProgress>,
    start: Instant,
) {
    for line in BufReader::new(stdout).lines().map_while(Result::ok) {
        let Ok(message) = serde_json::from_str::<CargoMessage>(&line) else {
            continue;
        };
        if !matches!(message.reason.as_str(), "compiler-artifact" | "build-script-executed") {
            continue;
        }
        let is_crate_itself = message
            .target
            .is_some_and(|target| !target.kind.iter().any(|kind| kind == "custom-build"));
        let package = is_crate_itself.then_some(message.package_id.as_str());
        let was_fresh = message.fresh.unwrap_or(true);
        progress.lock().expect("the lock is not poisoned").finish(
            package,
            was_fresh,
            start.elapsed(),
        );
        if is_crate_itself {
            let mut compiling = compiling.lock().expect("the lock is not poisoned");
            let name = package_name(&message.package_id);
            compiling.0.retain(|running| running != name);
            bar.set_message(compiling.message());
        }
    }
}

/// Extracts the name from a package id. The id is `registry+…#name@1.2.3`, or `path+…/folder#1.2.3`
/// if the folder is named after the crate.
fn package_name(id: &str) -> &str {
    let (place, fragment) = id.rsplit_once('#').unwrap_or(("", id));
    match fragment.split_once('@') {
        Some((name, _version)) => name,
        None => place.rsplit('/').next().unwrap_or(place),
    }
}

#[derive(Deserialize)]
struct CargoMetadata {
    packages: Vec<MetadataPackage>,
    resolve: Resolve,
}

#[derive(Deserialize)]
struct MetadataPackage {
    id: String,
    name: String,
    /// The registry, which our own crates do not have.
    source: Option<String>,
    #[serde(default)]
    manifest_path: PathBuf,
    targets: Vec<MessageTarget>,
}

#[derive(Deserialize)]
struct Resolve {
    nodes: Vec<ResolveNode>,
}

#[derive(Deserialize)]
struct ResolveNode {
    id: String,
    deps: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    pkg: String,
    dep_kinds: Vec<DependencyKind>,
}

#[derive(Deserialize)]
struct DependencyKind {
    kind: Option<String>,
}

fn estimated_work(profile: Profile) -> Option<BuildProgress> {
    let host = host_triple()?;
    let output = target::cargo()
        .ok()?
        .args(["metadata", "--format-version", "1", "--filter-platform", &host])
        .stderr(Stdio::null())
        .output()
        .ok()?;
    work_of(&serde_json::from_slice(&output.stdout).ok()?, profile)
}

/// Returns the host's target triple.
pub(crate) fn host_triple() -> Option<String> {
    let output = target::cargo().ok()?.arg("-vV").output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    text.lines().find_map(|line| line.strip_prefix("host: ")).map(str::to_owned)
}

fn work_of(metadata: &CargoMetadata, profile: Profile) -> Option<BuildProgress> {
    let nodes: BTreeMap<&str, &ResolveNode> =
        metadata.resolve.nodes.iter().map(|node| (node.id.as_str(), node)).collect();
    let root = metadata.packages.iter().find(|package| package.name == "skep")?;
    let mut reached = BTreeSet::new();
    let mut waiting = vec![root.id.as_str()];
    while let Some(id) = waiting.pop() {
        if reached.insert(id) {
            let built = |dependency: &&Dependency| {
                dependency.dep_kinds.iter().any(|kind| kind.kind.as_deref() != Some("dev"))
            };
            waiting.extend(
                nodes.get(id)?.deps.iter().filter(built).map(|dependency| dependency.pkg.as_str()),
            );
        }
    }
    let mut work = BuildProgress::default();
    for package in metadata.packages.iter().filter(|it| reached.contains(it.id.as_str())) {
        let mut kinds = package.targets.iter().flat_map(|target| &target.kind);
        work.units_left += if kinds.any(|kind| kind == "custom-build") { 3 * UNIT } else { UNIT };
        if package.source.is_none() {
            let bytes = bytes_below(&package.manifest_path.with_file_name("src"));
            work.own.insert(package.id.clone(), UNIT * bytes / profile.source_bytes_per_unit());
        }
    }
    Some(work)
}

fn bytes_below(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_no_folder) => path.metadata().map_or(0, |file| file.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_extracted_from_package_ids() {
        assert_eq!(
            package_name("registry+https://example.org/index#librocksdb-sys@0.20.0+11.1"),
            "librocksdb-sys"
        );
        assert_eq!(
            package_name("path+file:///src/placement#skep-placement@0.1.0"),
            "skep-placement"
        );
        assert_eq!(package_name("path+file:///src/xtask#0.1.0"), "xtask");
    }

    #[test]
    fn work_counts_our_source_and_leaves_out_dev_dependencies() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(folder.path().join("src/a")).unwrap();
        std::fs::write(folder.path().join("src/a/b.rs"), " ".repeat(60_000)).unwrap();
        let manifest = folder.path().join("Cargo.toml");
        let metadata = serde_json::json!({
            "packages": [
                {"id": "s", "name": "skep", "manifest_path": manifest, "targets": []},
                {"id": "a", "name": "a", "source": "registry", "targets": [
                    {"kind": ["lib"]},
                    {"kind": ["custom-build"]},
                ]},
                {"id": "t", "name": "t", "targets": [{"kind": ["lib"]}]},
            ],
            "resolve": {"nodes": [
                {"id": "s", "deps": [
                    {"pkg": "a", "dep_kinds": [{"kind": null}]},
                    {"pkg": "t", "dep_kinds": [{"kind": "dev"}]},
                ]},
                {"id": "a", "deps": []},
                {"id": "t", "deps": []},
            ]},
        });
        let metadata: CargoMetadata = serde_json::from_value(metadata).expect("the shape is right");
        let work = work_of(&metadata, Profile::Dev).unwrap();
        assert_eq!(work.units_left, 4 * UNIT);
        assert_eq!(work.own, BTreeMap::from([("s".to_owned(), 2 * UNIT)]));
    }

    #[test]
    fn finished_units_advance_the_progress() {
        let bar = ProgressBar::hidden();
        let progress = Mutex::new(BuildProgress::default());
        progress.lock().unwrap().units_left = 3 * UNIT;
        let compiling = Mutex::new(Compiling(vec!["a".into()]));
        let lines = "{\"reason\":\"compiler-artifact\",\"package_id\":\"x#a@1.0.0\",\
            \"fresh\":false,\"target\":{\"kind\":[\"lib\"]}}\nnot json\n\
            {\"reason\":\"build-script-executed\",\"package_id\":\"x#b@1.0.0\"}\n\
            {\"reason\":\"build-finished\",\"success\":true}\n";
        follow_units(lines.as_bytes(), &bar, &compiling, &progress, Instant::now());
        assert_eq!(progress.into_inner().unwrap().percent(Duration::ZERO), 50);
        assert!(compiling.into_inner().expect("nobody panicked").0.is_empty());
    }
}
