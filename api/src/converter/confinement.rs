//! Confines a program that parses users' files.
//!
//! Invariant: beside its standard streams, the program can read only itself and the system's
//! libraries and fonts. It can change no file, open no socket and reach no other process. If the
//! kernel cannot enforce that, the program does not start.
//!
//! Sources: `linux/landlock.h`, `linux/seccomp.h` and `linux/audit.h`.

#![expect(unsafe_code, reason = "rustix offers neither Landlock nor seccomp filters")]

mod allowed_calls;
mod call_filter;

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use libc::{c_long, c_ulong};
use rustix::process::{
    Resource, Rlimit, Signal, getrlimit, set_parent_process_death_signal, setrlimit,
};

use self::allowed_calls::{COMPUTING, LOADING, OLDER_FORMS};
use self::call_filter::{ARCHITECTURE, CallFilter};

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
    let mut filter = CallFilter::allowing(&[COMPUTING, LOADING, OLDER_FORMS])?;
    let mut command = Command::new(program);
    command.env_clear().current_dir("/");
    // SAFETY: `enter` makes only system calls. It neither allocates nor takes a lock.
    unsafe { command.pre_exec(move || enter(&rules, &mut filter)) };
    Ok(command)
}

/// Leaves the calling thread only the calls with which it computes and uses its open files.
///
/// # Errors
/// Fails if the kernel cannot filter calls.
pub fn seal() -> io::Result<()> {
    forbid_new_privileges()?;
    install(&mut CallFilter::allowing(&[COMPUTING])?)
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

/// Runs between `fork` and `exec`.
fn enter(rules: &OwnedFd, filter: &mut CallFilter) -> io::Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    stay_on_this_processor();
    // An output that is a file in memory does not count against the limit on memory.
    let most = getrlimit(Resource::Data).current.map(|bytes| bytes / 2);
    let _already_lower = setrlimit(Resource::Fsize, Rlimit { current: most, maximum: most });
    forbid_new_privileges()?;
    let rules = c_long::from(rules.as_raw_fd());
    // SAFETY: the call takes no pointer.
    checked(unsafe { libc::syscall(libc::SYS_landlock_restrict_self, rules, UNUSED) })?;
    install(filter)
}

/// Decoders start threads for each processor that they may use, and the stacks count against the
/// limit on memory. If the kernel refuses the binding, most files are still drawn.
fn stay_on_this_processor() {
    const CALLER: c_long = 0;
    let mut mask = [0_u64; 128];
    // SAFETY: the call takes no argument.
    let processor = unsafe { libc::sched_getcpu() };
    let Ok(processor) = usize::try_from(processor) else { return };
    let Some(word) = mask.get_mut(processor / 64) else { return };
    *word = 1 << (processor % 64);
    let size = size_of_val(&mask);
    // SAFETY: the kernel reads at most `size` bytes.
    unsafe { libc::syscall(libc::SYS_sched_setaffinity, CALLER, size, mask.as_ptr()) };
}

fn forbid_new_privileges() -> io::Result<()> {
    const ON: c_ulong = 1;
    // SAFETY: the call takes no pointer.
    checked(unsafe { libc::prctl(libc::PR_SET_NO_NEW_PRIVS, ON, UNUSED, UNUSED, UNUSED) }.into())?;
    Ok(())
}

fn install(filter: &mut CallFilter) -> io::Result<()> {
    let filter = filter.for_this_process();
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
