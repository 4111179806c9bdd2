//! `cargo xtask freeze`: records the schema, log, interfaces, cluster and backups of a release.
//!
//! Invariants:
//! - Every record is computed by the release's binary or source, never by the working tree's.
//! - No frozen record is changed, and nothing enters the working tree until all is recorded.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Args;

use crate::bench::succeed;
use crate::fault::Fault;
use crate::releases::{self, Release, create_empty, output_of, read, write};
use crate::{output, packages, target, version};

/// The lists of interfaces, which are kept only for the last release.
const LISTS: [&str; 5] =
    ["api.txt", "calls.txt", "commands.txt", "configuration.txt", "metrics.txt"];
/// The stopped cluster, which is kept for every release.
const CLUSTER: &str = "cluster.tar.gz";
/// The intended breaks since the last release.
const BREAKS: &str = "breaks.txt";
/// The recorded fields of the state machine.
const SCHEMA: &str = "stored.txt";
const STATE_MACHINE_TESTS: &str = "raft/metadata/tests";
/// The test that turns the noted entries into the record.
const LOG_RECORDER: &str = "recorder::a_new_record_replays";

/// Options of `cargo xtask freeze`.
#[derive(Args, Clone, Debug)]
pub(crate) struct FreezeOptions {
    /// The number of the release
    #[arg(value_name = "VERSION")]
    name: String,
    /// The released binary, or any other build of the commit
    #[arg(long, value_name = "FILE")]
    binary: PathBuf,
    /// The released commit
    #[arg(long, default_value = "HEAD")]
    commit: String,
}

/// The inputs and the output folder of a recording.
struct Recording {
    binary: PathBuf,
    source: PathBuf,
    records: PathBuf,
}

/// Runs the command.
pub(crate) fn run(options: &FreezeOptions) -> Result<ExitCode, Fault> {
    let root = target::workspace_root();
    let binary = fs::canonicalize(&options.binary);
    let binary = binary.map_err(|cause| Fault::at("find", &options.binary, cause))?;
    let release = identify(options, &binary)?;
    refuse_frozen(&root, &release)?;
    let tools = ["curl", "jq", "faketime", "python3", "clamd"];
    if let Some(tool) = tools.into_iter().find(|tool| packages::on_path(tool).is_none()) {
        return Err(Fault::new(format!("the recorder needs {tool} on PATH: install its package")));
    }
    let folder = target::target_dir()?.join("freeze");
    let recording =
        Recording { binary, source: folder.join("source"), records: folder.join("records") };
    releases::unpack(&release.commit, &recording.source)?;
    create_empty(&recording.records.join("applied"))?;
    recording.interfaces()?;
    recording.log(&root)?;
    recording.cluster(&root)?;
    install(&root, &release, &recording.records)?;
    fs::remove_dir_all(&folder).map_err(|cause| Fault::at("remove", &folder, cause))?;
    output::good(&format!("{} is frozen, at level {}", release.name, release.level));
    Ok(ExitCode::SUCCESS)
}

/// Asks the binary for its version and level, and checks that the commit has the same version.
fn identify(options: &FreezeOptions, binary: &Path) -> Result<Release, Fault> {
    let git = |arguments: &[&str]| {
        output_of(Command::new("git").args(arguments).current_dir(target::workspace_root()))
    };
    let named = format!("{}^{{commit}}", options.commit);
    let commit = git(&["rev-parse", "--verify", "--short=8", "--end-of-options", &named])?;
    let described = output_of(Command::new(binary).arg("version"))?;
    let after = |start| described.lines().find_map(|line| line.strip_prefix(start));
    let level = after("level: ").and_then(|level| level.parse().ok());
    let (Some(number), Some(level)) = (after("skep "), level) else {
        return Err(Fault::at("freeze", binary, "it prints no version and level"));
    };
    let manifest = git(&["show", &format!("{commit}:Cargo.toml")])?;
    if !manifest.contains(&format!("\nversion = \"{number}\"\n")) {
        return Err(Fault::at(
            "freeze",
            binary,
            format!("commit {commit} is not version {number}"),
        ));
    }
    let version = format!("{number}+level.{level}");
    Ok(Release { name: options.name.clone(), level, commit, version })
}

fn refuse_frozen(root: &Path, release: &Release) -> Result<(), Fault> {
    version::check_new(root, &release.name)?;
    for record in [releases::fixtures(root).join(&release.name), log_path(root, release)] {
        if record.exists() {
            return Err(Fault::at("replace", &record, "it is frozen"));
        }
    }
    Ok(())
}

impl Recording {
    fn interfaces(&self) -> Result<(), Fault> {
        output::heading("Recording the interfaces and the schema");
        let mut cargo = target::cargo()?;
        cargo.args(["test", "--package", "skep-chaos-tests", "--test", "it"]);
        cargo.args(["--", "upgrade::interfaces"]).env("SKEP_BIN", &self.binary);
        cargo.env("SKEP_RECORD_SOURCE", &self.source).env("SKEP_RECORD_INTERFACES", &self.records);
        succeed(&mut cargo, "the interfaces cannot be recorded")
    }

    /// Runs the release's tests of the state machine, and then the recorder, on the release's code.
    fn log(&self, root: &Path) -> Result<(), Fault> {
        output::heading("Recording the log");
        add_recorder(&root.join(STATE_MACHINE_TESTS), &self.source.join(STATE_MACHINE_TESTS))?;
        for filter in [["--skip", LOG_RECORDER], ["--exact", LOG_RECORDER]] {
            let mut cargo = target::cargo()?;
            cargo.current_dir(&self.source).env("SKEP_RECORD_LOGS", &self.records);
            cargo.args(["test", "--package", "skep-metadata", "--test", "state_machine"]);
            cargo.env("PROPTEST_CASES", "8").env("PROPTEST_RNG_SEED", "1");
            // A log is named after its thread, and a single thread would not be named after a test.
            cargo.args(["--", "--quiet", "--test-threads=2"]).args(filter);
            succeed(&mut cargo, "the log cannot be recorded")?;
        }
        Ok(())
    }

    fn cluster(&self, root: &Path) -> Result<(), Fault> {
        output::heading("Recording a cluster and its backups");
        let mut script = Command::new(releases::fixtures(root).join("record.sh"));
        script.arg(&self.binary).current_dir(&self.records);
        succeed(&mut script, "the cluster cannot be recorded")
    }
}

/// Copies today's recorder into the tests of a release, which may have an older one or none.
fn add_recorder(today: &Path, released: &Path) -> Result<(), Fault> {
    let mut copy = Command::new("cp");
    copy.args(["-R", "recorder.rs", "recorder"]).arg(released.join("state_machine"));
    output_of(copy.current_dir(today.join("state_machine")))?;
    let main = released.join("state_machine.rs");
    let modules = read(&main)?;
    if !modules.contains("mod recorder;") {
        write(&main, &(modules + "#[path = \"state_machine/recorder.rs\"]\nmod recorder;\n"))?;
    }
    let group = released.join("state_machine/group.rs");
    let text = read(&group)?;
    let import = "skep_metadata::apply::apply_batch";
    if !text.contains(import) {
        return Err(Fault::at("add the recorder to", &group, format!("it lacks {import}")));
    }
    write(&group, &text.replace(import, "super::recorder::apply_batch"))
}

/// Copies the records into the working tree. The schema may be there already, because the next
/// level does not compile without it.
fn install(root: &Path, release: &Release, records: &Path) -> Result<(), Fault> {
    refuse_frozen(root, release)?;
    let log = read(&records.join(format!("level-{}.log", release.level)))?;
    let schema = read(&records.join(SCHEMA))?;
    let frozen = root.join(format!("raft/metadata/proto/level-{}.txt", release.level));
    if !frozen.exists() {
        write(&frozen, &schema)?;
    } else if read(&frozen)? != schema {
        return Err(Fault::at(
            "replace",
            &frozen,
            "it is frozen, and the release has other fields",
        ));
    }
    write(&log_path(root, release), &log)?;
    let folder = releases::fixtures(root).join(&release.name);
    fs::create_dir(&folder).map_err(|cause| Fault::at("create", &folder, cause))?;
    for name in LISTS.into_iter().chain([CLUSTER]) {
        let record = records.join(name);
        fs::copy(&record, folder.join(name)).map_err(|cause| Fault::at("copy", &record, cause))?;
    }
    let previous = releases::all(root)?.pop();
    releases::append(root, release)?;
    previous.map_or(Ok(()), |previous| drop_lists(root, &previous))
}

/// Removes the lists of a release that is no longer the last one, and the breaks of them.
fn drop_lists(root: &Path, release: &Release) -> Result<(), Fault> {
    let fixtures = releases::fixtures(root);
    for name in LISTS {
        let list = fixtures.join(&release.name).join(name);
        fs::remove_file(&list).map_err(|cause| Fault::at("remove", &list, cause))?;
    }
    let breaks = read(&fixtures.join(BREAKS))?;
    let comments: String =
        breaks.split_inclusive('\n').filter(|row| row.starts_with('#')).collect();
    write(&fixtures.join(BREAKS), &comments)
}

fn log_path(root: &Path, release: &Release) -> PathBuf {
    root.join(format!("raft/metadata/testscripts/level-{}.log", release.level))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_installed_once_and_never_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        let records = root.join("records");
        for name in ["records", "chaos-tests/fixtures", "raft/metadata/proto"] {
            create_empty(&root.join(name)).unwrap();
        }
        create_empty(&root.join("raft/metadata/testscripts")).unwrap();
        write(&releases::fixtures(root).join("releases.txt"), "# A comment.\n").unwrap();
        let install_with = |name: &str, level, text: &str| {
            for file in LISTS.into_iter().chain([CLUSTER, SCHEMA, "level-7.log", "level-8.log"]) {
                write(&records.join(file), text).unwrap();
            }
            let release =
                Release { name: name.into(), level, commit: "c".into(), version: "v".into() };
            install(root, &release, &records).map_err(|fault| fault.to_string())
        };
        install_with("1.0.0", 7, "first").unwrap();
        write(&root.join("raft/metadata/proto/level-8.txt"), "first").unwrap();
        for (name, level) in [("1.0.0", 8), ("1.1.0", 7), ("1.1.0", 8)] {
            let refusal = install_with(name, level, "second").unwrap_err();
            assert!(refusal.contains("is frozen"), "{refusal}");
        }
        for file in [
            "chaos-tests/fixtures/1.0.0/api.txt",
            "raft/metadata/testscripts/level-7.log",
            "raft/metadata/proto/level-7.txt",
            "raft/metadata/proto/level-8.txt",
        ] {
            assert_eq!(read(&root.join(file)).unwrap(), "first", "{file}");
        }
        let fixtures = releases::fixtures(root);
        write(&fixtures.join(BREAKS), "# A comment.\napi.txt | a | b\n").unwrap();
        install_with("1.1.0", 8, "first").unwrap();
        assert_eq!(read(&fixtures.join(BREAKS)).unwrap(), "# A comment.\n");
        let files = |name| fs::read_dir(fixtures.join(name)).unwrap().count();
        assert_eq!((files("1.0.0"), files("1.1.0")), (1, 6));
        assert!(fixtures.join("1.0.0").join(CLUSTER).exists());
        let levels: Vec<u32> = releases::all(root).unwrap().iter().map(|it| it.level).collect();
        assert_eq!(levels, [7, 8]);
    }
}
