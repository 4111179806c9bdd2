//! Provides the real binary of release 0.1.0.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{output, workspace};

const COMMIT: &str = "e6f5959b";

/// Returns the binary that `SKEP_OLD_BIN` names, or else builds it once from the history.
pub(super) fn old_binary() -> PathBuf {
    if let Some(named) = std::env::var_os("SKEP_OLD_BIN") {
        return fs::canonicalize(named).expect("SKEP_OLD_BIN names a file");
    }
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(COMMIT);
    let (source, binary) = (folder.join("source"), folder.join("skep"));
    if binary.exists() {
        return binary;
    }
    let run = |command: &mut Command| {
        if let Err(why) = output(command) {
            panic!("cannot build commit {COMMIT}; set SKEP_OLD_BIN to a binary of it: {why}");
        }
    };
    fs::create_dir_all(&source).unwrap();
    let archive = source.join("source.tar");
    run(Command::new("git").args(["archive", COMMIT, "-o"]).arg(&archive).current_dir(workspace()));
    run(Command::new("tar").arg("-xf").arg(&archive).current_dir(&source));
    // In a shared target folder, this build would replace the binary under test.
    let build = ["build", "--locked", "--package", "skep", "--target-dir", "target"];
    run(Command::new("cargo").args(build).current_dir(&source));
    fs::rename(source.join("target/debug/skep"), &binary).unwrap();
    fs::remove_dir_all(&source).unwrap();
    binary
}
