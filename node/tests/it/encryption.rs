//! The commands that open the folders of an encrypted node, with the right key and without it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use skep_cluster::master_key::MasterKey;
use tempfile::TempDir;

use super::said;

const CONFIG: &str = "[node]\nname = \"n1\"\ndata_dir = \"@/node\"\nmaster_key_file = \"@/key\"\n\
    [api]\nlisten = \"127.0.0.1:0\"\n[rpc]\nlisten = \"127.0.0.1:0\"\n\
    [[device]]\npath = \"@/d1\"\n";

/// The folder of a node that has never run, with a backup in `rows` and its sheet in `printed`.
struct EncryptedNode(TempDir);

impl EncryptedNode {
    fn configured() -> Self {
        let node = Self(TempDir::new().unwrap());
        let config = CONFIG.replace('@', node.0.path().to_str().unwrap());
        fs::write(node.path("skep.toml"), config).unwrap();
        node
    }

    fn new() -> Self {
        let node = Self::configured();
        fs::write(node.path("printed"), node.run("init --encrypt --throwaway").unwrap()).unwrap();
        node.run("backup ./rows --offline").unwrap();
        node
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn run(&self, line: &str) -> Result<String, String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_skep"));
        command.args(line.split(' ')).args(["--config", "skep.toml"]).current_dir(&self.0);
        let output = command.output().unwrap();
        if output.status.success() { Ok(said(&output.stdout)) } else { Err(said(&output.stderr)) }
    }

    fn refuses_unchanged(&self, line: &str, why: &str) {
        let before = times_below(self.0.path());
        let error = self.run(line).unwrap_err();
        assert!(error.contains(why) && !error.contains("damage"), "{line}: {error}");
        assert_eq!(times_below(self.0.path()), before, "{line}");
    }
}

/// Returns the times at which a folder and everything in it were last changed.
fn times_below(path: &Path) -> BTreeMap<PathBuf, SystemTime> {
    let children = fs::read_dir(path).into_iter().flatten();
    let own = (path.to_owned(), path.metadata().unwrap().modified().unwrap());
    children.flat_map(|child| times_below(&child.unwrap().path())).chain([own]).collect()
}

#[test]
fn init_refuses_a_key_on_the_file_system_of_the_data_or_of_a_device() {
    let node = EncryptedNode::configured();
    let other = tempfile::tempdir_in("/dev/shm").unwrap();
    let elsewhere = |key: &str| format!("init --encrypt --set {key}={}/it", other.path().display());
    node.refuses_unchanged("init --encrypt", "/node, so that disk is enough");
    node.refuses_unchanged(&elsewhere("node.data_dir"), "/d1, so that disk is enough");
    node.run(&elsewhere("node.master_key_file")).unwrap();
}

#[test]
fn a_wrong_or_missing_key_is_named_and_changes_nothing() {
    let node = EncryptedNode::new();
    let refuse_all = |why| {
        for line in [
            "node",
            "status",
            "backup ./more",
            "backup ./more --offline",
            "backup run more",
            "restore-cluster rows --prepare",
            "restore-cluster rows --yes",
            "key export",
        ] {
            node.refuses_unchanged(line, why);
        }
    };
    let cluster = MasterKey::load(&node.path("key")).unwrap().cluster();
    fs::rename(node.path("key"), node.path("sheet")).unwrap();
    refuse_all("/key is missing");
    MasterKey::generate(cluster).unwrap().store(&node.path("key")).unwrap();
    refuse_all("encrypted with another master key");
    fs::rename(node.path("key"), node.path("wrong")).unwrap();
    node.refuses_unchanged("key import --sheet wrong", "encrypted with another master key");
    node.run("key import --sheet sheet").unwrap();
    node.run("backup ./more --offline").unwrap();
}

#[test]
fn the_saved_output_of_init_replaces_a_damaged_key_file() {
    let node = EncryptedNode::new();
    let key = fs::read(node.path("key")).unwrap();
    fs::write(node.path("key"), &key[..30]).unwrap();
    let error = node.run("key import --sheet printed").unwrap_err();
    assert!(error.contains("if it is damaged"), "{error}");
    fs::remove_file(node.path("key")).unwrap();
    node.run("key import --sheet printed").unwrap();
    assert_eq!(fs::read(node.path("key")).unwrap(), key);
}

#[test]
fn a_backup_shows_no_names_and_the_key_of_the_node_is_sealed() {
    let node = EncryptedNode::new();
    assert!(!node.path("node/tls/node.key.der").exists());
    for file in times_below(&node.path("rows")).keys().filter(|path| path.is_file()) {
        assert!(!said(&fs::read(file).unwrap()).contains("pydiods1"), "{}", file.display());
    }
}
