//! Confines a program that parses users' files.
//!
//! Invariant: beside its standard streams, the program can read only itself and the system's
//! libraries and fonts. It can write no file and open no socket. If the kernel cannot enforce that,
//! the program does not start.
//!
//! Sources: `linux/landlock.h`, `linux/seccomp.h` and `linux/audit.h`.

#![expect(unsafe_code, reason = "rustix offers neither Landlock nor seccomp filters")]

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use libc::{c_long, c_ulong, sock_filter};
use rustix::process::{Signal, set_parent_process_death_signal};

const READABLE: [&str; 13] = [
    "/lib",
    "/lib64",
    "/usr/lib",
    "/usr/lib64",
    "/usr/local/lib",
    "/etc/ld.so.cache",
    "/etc/fonts",
    "/usr/share/color",
    "/usr/share/fontconfig",
    "/usr/share/fonts",
    "/usr/share/poppler",
    "/usr/local/share/fonts",
    "/var/cache/fontconfig",
];

/// The calls that reach beyond the process, and that not every version of Landlock covers.
const REFUSED_CALLS: [c_long; 5] = [
    libc::SYS_socket,
    libc::SYS_socketpair,
    libc::SYS_io_uring_setup,
    libc::SYS_truncate,
    libc::SYS_kill,
];

/// The value of `AUDIT_ARCH_*` under which the calls have these numbers.
const ARCHITECTURE: Option<u32> = if cfg!(target_arch = "x86_64") {
    Some(0xc000_003e)
} else if cfg!(target_arch = "aarch64") {
    Some(0xc000_00b7)
} else {
    None
};

const EXECUTE: u64 = 1;
const READ_FILE: u64 = 1 << 2;
const READ_FOLDER: u64 = 1 << 3;
const RIGHTS_OF_VERSION_1: u64 = (1 << 13) - 1;
const TRUNCATE: u64 = 1 << 14;
const UNUSED: c_ulong = 0;

#[repr(C, packed)]
struct PathRule {
    rights: u64,
    descriptor: i32,
}

/// Returns true if the kernel can confine programs.
#[must_use]
pub fn is_available() -> bool {
    ARCHITECTURE.is_some() && landlock_version() > 0
}

/// Returns a command that runs a program confined. The program dies with the calling thread.
///
/// # Errors
/// Fails if the kernel cannot confine programs.
pub fn command(program: &Path) -> io::Result<Command> {
    let rules = file_rules(program)?;
    let filter = call_filter()?;
    let mut command = Command::new(program);
    command.env_clear().current_dir("/");
    // SAFETY: `enter` makes only system calls. It neither allocates nor takes a lock.
    unsafe { command.pre_exec(move || enter(&rules, &filter)) };
    Ok(command)
}

fn landlock_version() -> c_long {
    const ASK_FOR_VERSION: c_ulong = 1;
    // SAFETY: this form of the call takes no pointer.
    unsafe { libc::syscall(libc::SYS_landlock_create_ruleset, UNUSED, UNUSED, ASK_FOR_VERSION) }
}

fn file_rules(program: &Path) -> io::Result<OwnedFd> {
    const PATH_BENEATH: c_ulong = 1;
    let denied = RIGHTS_OF_VERSION_1 | if landlock_version() >= 3 { TRUNCATE } else { 0 };
    let size = size_of_val(&denied);
    // SAFETY: the kernel reads `size` bytes, which are the first field of its structure.
    let number = checked(unsafe {
        libc::syscall(libc::SYS_landlock_create_ruleset, &raw const denied, size, UNUSED)
    })?;
    // SAFETY: the descriptor is new, so nothing else owns it.
    let rules = unsafe { OwnedFd::from_raw_fd(number.try_into().map_err(io::Error::other)?) };
    for file in READABLE.map(Path::new).into_iter().chain([program]).flat_map(File::open) {
        let listing = if file.metadata()?.is_dir() { READ_FOLDER } else { 0 };
        let rule = PathRule { rights: EXECUTE | READ_FILE | listing, descriptor: file.as_raw_fd() };
        // SAFETY: `rule` has the kernel's layout, and both descriptors are open.
        checked(unsafe {
            libc::syscall(
                libc::SYS_landlock_add_rule,
                number,
                PATH_BENEATH,
                &raw const rule,
                UNUSED,
            )
        })?;
    }
    Ok(rules)
}

/// Returns a BPF program that refuses [`REFUSED_CALLS`], and all calls of another architecture.
fn call_filter() -> io::Result<Vec<sock_filter>> {
    const LOAD: u16 = 0x20;
    const IF_EQUAL: u16 = 0x15;
    const IF_AT_LEAST: u16 = 0x35;
    const RETURN: u16 = 0x06;
    const OFFSET_OF_NUMBER: u32 = 0;
    const OFFSET_OF_ARCHITECTURE: u32 = 4;
    const FIRST_X32_CALL: u32 = 0x4000_0000;
    let step = |code, k| sock_filter { code, k, jt: 0, jf: 0 };
    let refuse = step(RETURN, libc::SECCOMP_RET_ERRNO | libc::EPERM.unsigned_abs());
    let refuse_if = |test, value| [sock_filter { jf: 1, ..step(test, value) }, refuse];
    let mut filter = vec![
        step(LOAD, OFFSET_OF_ARCHITECTURE),
        sock_filter { jt: 1, ..step(IF_EQUAL, ARCHITECTURE.ok_or(io::ErrorKind::Unsupported)?) },
        refuse,
        step(LOAD, OFFSET_OF_NUMBER),
    ];
    filter.extend(refuse_if(IF_AT_LEAST, FIRST_X32_CALL));
    for call in REFUSED_CALLS {
        filter.extend(refuse_if(IF_EQUAL, u32::try_from(call).map_err(io::Error::other)?));
    }
    filter.push(step(RETURN, libc::SECCOMP_RET_ALLOW));
    Ok(filter)
}

/// Runs between `fork` and `exec`.
fn enter(rules: &OwnedFd, filter: &[sock_filter]) -> io::Result<()> {
    const ON: c_ulong = 1;
    set_parent_process_death_signal(Some(Signal::KILL))?;
    // SAFETY: the call takes no pointer.
    checked(unsafe { libc::prctl(libc::PR_SET_NO_NEW_PRIVS, ON, UNUSED, UNUSED, UNUSED) }.into())?;
    let rules = c_long::from(rules.as_raw_fd());
    // SAFETY: the call takes no pointer.
    checked(unsafe { libc::syscall(libc::SYS_landlock_restrict_self, rules, UNUSED) })?;
    let len = u16::try_from(filter.len()).or(Err(io::ErrorKind::InvalidInput))?;
    let program = libc::sock_fprog { len, filter: filter.as_ptr().cast_mut() };
    let mode = c_ulong::from(libc::SECCOMP_MODE_FILTER);
    // SAFETY: the kernel only reads `program` and its `len` steps.
    checked(unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const program) }.into())?;
    Ok(())
}

fn checked(status: c_long) -> io::Result<c_long> {
    if status < 0 { Err(io::Error::last_os_error()) } else { Ok(status) }
}
