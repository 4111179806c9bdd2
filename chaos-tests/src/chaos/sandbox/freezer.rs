//! Freezes a node's file system, and thaws it however the runner ends.
//!
//! Not even SIGKILL ends a process that waits for a frozen file system, so the kernel could not
//! clean up the sandbox. A guard therefore waits outside its process namespace, and thaws what the
//! runner has left frozen.
//!
//! Invariant: while a disk is frozen, a link named `frozen` beside its mount point leads to it.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::chaos::text;
use crate::power::Disk;
use crate::processes::run_tool;

/// A named pipe, which only the runner holds open for writing.
const PIPE: &str = "runner-lives";
/// Opening the pipe waits until the sandbox exists, and reading it waits until the runner is gone.
const GUARD: &str = r#"exec <"$PIPE"
exec nsenter --mount --target "$SANDBOX" sh -c '
    read -r nothing
    for link in "$FOLDER"/*/*/frozen; do
        test -L "$link" && fsfreeze --unfreeze "$link"
    done'"#;

/// A file system on which every write hangs. Dropping it thaws it.
#[derive(Debug)]
pub(crate) struct FrozenDisk {
    link: PathBuf,
}

/// Creates the pipe, before the runner or the guard starts.
pub(super) fn prepare(folder: &Path) -> Result<(), String> {
    run_tool(Command::new("mkfifo").arg(folder.join(PIPE))).map(drop)
}

/// Starts the guard, in a process group of its own, for the mounts that process `sandbox` sees.
pub(super) fn start_guard(folder: &Path, sandbox: u32) -> Result<tokio::process::Child, String> {
    let mut command = tokio::process::Command::new("sh");
    command.args(["-c", GUARD]).env("PATH", "/usr/sbin:/sbin:/usr/bin:/bin");
    command.env("PIPE", folder.join(PIPE)).env("FOLDER", folder);
    command.env("SANDBOX", sandbox.to_string());
    command.process_group(0).kill_on_drop(true).spawn().map_err(text)
}

/// Waits for the guard, and keeps its pipe open until this process ends.
pub(super) fn attach_guard(folder: &Path) {
    let pipe = File::options().write(true).open(folder.join(PIPE));
    std::mem::forget(pipe.expect("the sandbox has its pipe"));
}

impl FrozenDisk {
    pub(crate) fn freeze(disk: &Disk) -> Result<Self, String> {
        let frozen = Self { link: disk.folder().with_file_name("frozen") };
        symlink(disk.folder(), &frozen.link).map_err(text)?;
        run_tool(Command::new("fsfreeze").arg("--freeze").arg(&frozen.link))?;
        Ok(frozen)
    }
}

impl Drop for FrozenDisk {
    fn drop(&mut self) {
        let _never_frozen = run_tool(Command::new("fsfreeze").arg("--unfreeze").arg(&self.link));
        let _absent = fs::remove_file(&self.link);
    }
}
