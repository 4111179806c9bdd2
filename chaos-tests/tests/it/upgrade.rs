//! The two promises to the users of each release: its interfaces keep working, and its data opens.

mod answers;
mod first_format;
mod interfaces;
mod locked_versions;
mod old_cluster;
pub(crate) mod release;
mod rolling;
mod stored_data;
mod zones;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::wait::wait_for;

const LIMIT: Duration = Duration::from_secs(180);

fn workspace() -> PathBuf {
    Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("..")
}

/// Builds a command of a `skep` binary for a node. It runs in the cluster's folder.
pub(crate) fn command(binary: &Path, cluster: &ManualCluster, index: usize, line: &str) -> Command {
    let mut command = Command::new(binary);
    command.args(line.split(' ')).arg("--config").arg(cluster.folder(index).join("skep.toml"));
    command.current_dir(cluster.root());
    command
}

/// Returns the standard output of a command, or its error output if it fails.
pub(crate) fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

fn skep(cluster: &ManualCluster, index: usize, line: &str) -> Result<String, String> {
    output(&mut command(&skep_binary(), cluster, index, line))
}

async fn succeeds(cluster: &ManualCluster, index: usize, line: &str) -> String {
    wait_for(line, LIMIT, async || skep(cluster, index, line)).await
}

/// Checks that a command fails, and retries while it does so for another reason than `why`.
async fn refused(cluster: &ManualCluster, index: usize, line: &str, why: &str) {
    wait_for(why, LIMIT, async || {
        let error = skep(cluster, index, line).expect_err(line);
        if error.contains(why) { Ok(()) } else { Err(error) }
    })
    .await;
}

async fn json(cluster: &ManualCluster, index: usize, line: &str) -> Value {
    serde_json::from_str(&succeeds(cluster, index, &format!("{line} --json")).await).unwrap()
}

fn edit(file: &Path, change: impl FnOnce(String) -> String) {
    fs::write(file, change(fs::read_to_string(file).unwrap())).unwrap();
}

/// Checks that all three replicas of each group are equal, and that nothing was found damaged.
async fn assert_intact(cluster: &ManualCluster) {
    wait_for("three equal replicas of each group", LIMIT, async || {
        skep(cluster, 0, "scrub --wait")?;
        let status = cluster.status(0)?;
        let scrubs = status["scrubs"].as_array().unwrap();
        assert!(scrubs.iter().all(|it| it["damaged_shards"] == 0), "{scrubs:?}");
        let are_equal = scrubs.len() >= 3 && scrubs.iter().all(|it| it["equal_replicas"] == 3);
        if are_equal { Ok(()) } else { Err(format!("{scrubs:?}")) }
    })
    .await;
    // A replica that differed would be equal again after its rebuild, but the log would show that.
    for index in 0..3 {
        let log = fs::read_to_string(cluster.log_file(index)).unwrap();
        assert!(!log.contains("a replica is damaged"), "{log}");
    }
}
