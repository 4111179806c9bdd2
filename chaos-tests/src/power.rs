//! Simulates power cuts, failing syncs and a lack of space on a loop-mounted ext4 file system.
//!
//! `EXT4_IOC_SHUTDOWN` with flag 2 (do not flush the journal) makes the file system reject all
//! further I/O, so unsynced data never reaches the image. Source: Linux `fs/ext4/ioctl.c`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::fs::{FallocateFlags, fallocate};

use crate::processes::run_tool;
use crate::skipped::skip;
use crate::wait::INTERVAL;

/// How long killed processes may keep a file system busy.
const UNMOUNT_LIMIT: Duration = Duration::from_secs(10);

/// A file system in an image file, mounted by a loop device.
#[derive(Debug)]
pub struct Disk {
    image: PathBuf,
    mount: PathBuf,
    is_mounted: bool,
}

/// Returns the reason why this machine cannot simulate power cuts, or `None` if it can.
pub fn unsupported_reason() -> Option<String> {
    if !rustix::process::geteuid().is_root() {
        return Some("mounting needs root".into());
    }
    for tool in ["mkfs.ext4", "mount", "umount", "python3"] {
        let found = Command::new("sh")
            .args(["-c", &format!("PATH=$PATH:/usr/sbin:/sbin command -v {tool}")])
            .output();
        if !found.is_ok_and(|output| output.status.success()) {
            return Some(format!("{tool} is not installed"));
        }
    }
    let folder = tempfile::tempdir().ok()?;
    let probe = Disk::create(folder.path(), "probe", 64).and_then(|disk| disk.cut());
    probe.err()
}

/// Returns true, and reports the test as skipped, if this machine cannot simulate power cuts.
pub fn is_skipped(test: &str) -> bool {
    let why = unsupported_reason();
    if let Some(why) = &why {
        skip(test, why);
    }
    why.is_some()
}

fn run(command: &mut Command) -> Result<(), String> {
    run_tool(command).map(drop)
}

impl Disk {
    /// Creates and mounts an image of the given size.
    ///
    /// # Errors
    /// Returns the error output of `mkfs.ext4` or `mount`.
    pub fn create(folder: &Path, name: &str, mebibytes: u64) -> Result<Self, String> {
        let image = folder.join(format!("{name}.img"));
        let mount = folder.join(name);
        fs::create_dir_all(&mount).map_err(|error| error.to_string())?;
        let file = fs::File::create(&image).map_err(|error| error.to_string())?;
        file.set_len(mebibytes << 20).map_err(|error| error.to_string())?;
        run(Command::new("mkfs.ext4")
            .args(["-q", "-F", "-E", "lazy_itable_init=0,lazy_journal_init=0"])
            .arg(&image))?;
        let mut disk = Self { image, mount, is_mounted: false };
        disk.mount()?;
        Ok(disk)
    }

    /// Mounts the image, which replays the journal.
    ///
    /// # Errors
    /// Returns the error output of `mount`.
    pub fn mount(&mut self) -> Result<(), String> {
        run(Command::new("mount").args(["-o", "loop"]).arg(&self.image).arg(&self.mount))?;
        self.is_mounted = true;
        Ok(())
    }

    /// Restores power: waits until the file system can be unmounted, then mounts it again.
    ///
    /// # Errors
    /// Returns the last error output of `umount` or `mount`.
    pub async fn remount(&mut self) -> Result<(), String> {
        let started = Instant::now();
        while let Err(why) = self.unmount() {
            if started.elapsed() > UNMOUNT_LIMIT {
                return Err(why);
            }
            tokio::time::sleep(INTERVAL).await;
        }
        self.mount()
    }

    /// Returns the mount point.
    pub fn folder(&self) -> &Path {
        &self.mount
    }

    /// Cuts the power, which discards all unsynced data.
    ///
    /// # Errors
    /// Fails if the ioctl fails.
    pub fn cut(&self) -> Result<(), String> {
        Self::cut_all(std::slice::from_ref(self))
    }

    /// Cuts the power of several disks as close to simultaneously as possible.
    ///
    /// # Errors
    /// Fails if the ioctl fails.
    pub fn cut_all<'a>(disks: impl IntoIterator<Item = &'a Self>) -> Result<(), String> {
        const SHUTDOWN: &str = "import fcntl,os,struct,sys\n\
            disks=[os.open(path, os.O_RDONLY) for path in sys.argv[1:]]\n\
            for disk in disks: fcntl.ioctl(disk, 0x8004587d, struct.pack('I', 2))";
        run(Command::new("python3")
            .args(["-c", SHUTDOWN])
            .args(disks.into_iter().map(|disk| &disk.mount)))
    }

    /// Makes every sync fail with `EIO` until the next mount, while writes still reach the cache.
    ///
    /// It shrinks the loop device under the file system. Source: `LOOP_SET_STATUS64` in loop(4).
    pub(crate) fn fail_syncs(&self) -> Result<(), String> {
        const SHRINK: &str = "import fcntl,os,struct,sys\n\
            device,status=os.open(sys.argv[1], os.O_RDONLY),bytearray(232)\n\
            fcntl.ioctl(device, 0x4c05, status)\n\
            struct.pack_into('Q', status, 32, 4096)\n\
            fcntl.ioctl(device, 0x4c04, status)";
        let device = run_tool(Command::new("findmnt").args(["-no", "SOURCE"]).arg(&self.mount))?;
        run(Command::new("python3").args(["-c", SHRINK, device.trim()]))
    }

    /// Gives all free blocks to a ballast file.
    pub(crate) fn fill(&self) -> Result<(), String> {
        let ballast =
            fs::File::options().append(true).create(true).open(self.mount.join("ballast"));
        let ballast = ballast.map_err(|error| error.to_string())?;
        let length = fs::metadata(&self.image).map_err(|error| error.to_string())?.len();
        // If ext4 runs out of space midway, the file keeps the blocks allocated so far.
        match fallocate(&ballast, FallocateFlags::empty(), 0, length) {
            Err(rustix::io::Errno::NOSPC) => Ok(()),
            other => Err(format!("the disk did not fill up: {other:?}")),
        }
    }

    /// Frees the blocks that [`Self::fill`] took.
    pub(crate) fn remove_ballast(&self) -> Result<(), String> {
        fs::remove_file(self.mount.join("ballast")).map_err(|error| error.to_string())
    }

    /// Unmounts the file system. No process may have files open on it.
    ///
    /// # Errors
    /// Returns the error output of `umount`.
    pub fn unmount(&mut self) -> Result<(), String> {
        run(Command::new("umount").arg(&self.mount))?;
        self.is_mounted = false;
        Ok(())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Files of a process that was just killed are closed a moment later.
        let started = Instant::now();
        while self.is_mounted && self.unmount().is_err() {
            if started.elapsed() > UNMOUNT_LIMIT {
                let _left_to_the_kernel =
                    run(Command::new("umount").arg("--lazy").arg(&self.mount));
                return;
            }
            std::thread::sleep(INTERVAL);
        }
    }
}
