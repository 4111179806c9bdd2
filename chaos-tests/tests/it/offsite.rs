//! Off-site backups, made and restored with the real commands.

mod bucket;
mod drill;
mod encrypted;
mod faults;
mod faulty_bucket;
mod format;
mod kept_versions;
mod locked;
mod markers;
mod memory;
mod mistakes;
mod new_key;
mod outages;
mod side_by_side;
mod stand_in;
mod unmounted;
mod writer;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::wait::wait_for;

const LIMIT: Duration = Duration::from_secs(180);

/// A cluster, and a shell in its folder that is configured for the node `first`.
struct BackupSite {
    cluster: ManualCluster,
    first: usize,
}

impl BackupSite {
    /// Starts one node, and saves the recovery sheet as `sheet`.
    async fn start() -> Self {
        let mut site = Self { cluster: ManualCluster::new(8).await, first: 0 };
        site.configure();
        site.cluster.init(0).into_stdout().unwrap();
        site.cluster.start(0).await;
        fs::write(site.path("sheet"), site.run("key export")).unwrap();
        site
    }

    fn configure(&mut self) -> usize {
        let index = self.cluster.configure(false);
        let config = self.cluster.folder(index).join("skep.toml");
        let quick = "[collection]\ngrace_seconds = 1\n[raft]\nprune_seconds = 1\n";
        fs::write(&config, fs::read_to_string(&config).unwrap() + quick).unwrap();
        index
    }

    async fn add_nodes(&mut self, count: usize) {
        for _ in 0..count {
            let index = self.configure();
            let token = wait_for("a token", LIMIT, async || self.attempt("join-token")).await;
            self.cluster.join(index, &token).into_stdout().unwrap();
            self.cluster.start(index).await;
        }
    }

    /// Deletes every node with its disks and keys, and configures a new first node.
    fn lose_everything(&mut self) {
        let next = self.configure();
        (self.first..next).for_each(|index| self.cluster.destroy(index));
        self.first = next;
    }

    /// Declares a restored cluster to be no drill.
    fn resume(&self) {
        for worker in ["mail", "webhooks", "backup"] {
            self.run(&format!("worker resume {worker}"));
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.cluster.root().join(name)
    }

    /// The command inherits neither credentials nor a proxy.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(skep_binary());
        command.args(line.split(' ')).current_dir(self.cluster.root()).stdin(Stdio::null());
        let is_kept = |name: &str| ["LD_LIBRARY_PATH", "SKEP_MUTANT"].contains(&name);
        command.env_clear().envs(std::env::vars().filter(|(name, _)| is_kept(name)));
        command.env("SKEP_CONFIG", self.cluster.folder(self.first).join("skep.toml"));
        command.env("TMPDIR", self.cluster.root()).stdout(Stdio::piped());
        command
    }

    fn attempt(&self, line: &str) -> Result<String, String> {
        let ended = self.command(line).output().unwrap();
        let [out, err] = [ended.stdout, ended.stderr].map(|it| String::from_utf8(it).unwrap());
        if ended.status.success() { Ok(out) } else { Err(out + &err) }
    }

    fn run(&self, line: &str) -> String {
        self.attempt(line).unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} --json"))).unwrap()
    }

    fn refuses(&self, line: &str, why: &str) {
        let answer = self.attempt(line);
        assert!(answer.as_ref().is_err_and(|error| error.contains(why)), "{line}: {answer:?}");
    }

    /// Stores a file whose bytes follow from its length.
    async fn put(&self, path: &str, length: usize) {
        let client = self.cluster.client(self.first);
        wait_for(path, LIMIT, async || match client.put(path, contents(length).into()).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
    }

    fn assert_extracted(&self, name: &str, length: usize) {
        assert!(fs::read(self.path(name)).ok() == Some(contents(length)), "{name} differs");
    }

    async fn await_status(&self, what: &str, holds: impl Fn(&Value) -> bool) {
        wait_for(what, LIMIT, async || {
            let status = self.cluster.status(self.first)?;
            if holds(&status) { Ok(()) } else { Err(status.to_string()) }
        })
        .await;
    }
}

fn contents(length: usize) -> Vec<u8> {
    random_bytes(length as u64, length).to_vec()
}

/// Returns the files in and below a folder, the smallest first.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = paths
        .flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] })
        .collect();
    files.sort_by_cached_key(|file| fs::metadata(file).map_or(0, |found| found.len()));
    files
}
