//! The system calls that a converter may make.
//!
//! Invariant: none of them changes anything outside the caller, given Landlock's rules for opening
//! files. A call that names a process may name only the caller.
//!
//! The lists hold what `strace` shows for the renderers and for `skep convert`, and what other
//! versions of the C library use instead. `clone3` is missing because a filter cannot read its
//! flags. The C library then uses `clone`.

use libc::{c_int, c_long};

/// A condition on the lower half of a call's argument. The kernel ignores the upper half of all
/// arguments that are tested here.
#[derive(Clone, Copy, Debug)]
pub(super) enum CallCondition {
    /// The first argument is the caller's process id.
    NamesCaller,
    /// These bits of an argument, which is counted from zero, have this value.
    Bits { argument: u32, mask: c_int, value: c_int },
}

/// The calls for one purpose.
#[derive(Debug)]
pub(super) struct AllowedCalls {
    pub(super) always: &'static [c_long],
    /// A call is allowed if any of its conditions holds.
    pub(super) only_if: &'static [(c_long, CallCondition)],
}

/// The calls with which a process computes, uses its open files, and ends.
pub(super) const COMPUTING: AllowedCalls = AllowedCalls {
    always: &[
        libc::SYS_read,
        libc::SYS_readv,
        libc::SYS_pread64,
        libc::SYS_write,
        libc::SYS_writev,
        libc::SYS_lseek,
        libc::SYS_close,
        libc::SYS_brk,
        libc::SYS_mmap,
        libc::SYS_mprotect,
        libc::SYS_mremap,
        libc::SYS_munmap,
        libc::SYS_futex,
        libc::SYS_sched_yield,
        libc::SYS_clock_gettime,
        libc::SYS_clock_nanosleep,
        libc::SYS_gettimeofday,
        libc::SYS_nanosleep,
        libc::SYS_getpid,
        libc::SYS_gettid,
        libc::SYS_getrandom,
        libc::SYS_getrusage,
        libc::SYS_restart_syscall,
        libc::SYS_rt_sigaction,
        libc::SYS_rt_sigprocmask,
        libc::SYS_rt_sigreturn,
        libc::SYS_sigaltstack,
        libc::SYS_exit,
        libc::SYS_exit_group,
    ],
    only_if: &[
        (libc::SYS_madvise, equals(2, libc::MADV_DONTNEED)),
        (libc::SYS_madvise, equals(2, libc::MADV_FREE)),
        (libc::SYS_tgkill, CallCondition::NamesCaller),
    ],
};

/// The further calls with which a program starts, reads libraries and fonts, and makes threads.
pub(super) const LOADING: AllowedCalls = AllowedCalls {
    always: &[
        libc::SYS_execve,
        libc::SYS_faccessat,
        libc::SYS_fstat,
        libc::SYS_fstatfs,
        libc::SYS_newfstatat,
        libc::SYS_statx,
        libc::SYS_getcwd,
        libc::SYS_getdents64,
        libc::SYS_readlinkat,
        libc::SYS_dup,
        libc::SYS_dup3,
        libc::SYS_ppoll,
        libc::SYS_getuid,
        libc::SYS_geteuid,
        libc::SYS_getgid,
        libc::SYS_getegid,
        libc::SYS_sysinfo,
        libc::SYS_uname,
        libc::SYS_mlock,
        libc::SYS_munlock,
        libc::SYS_rseq,
        libc::SYS_set_robust_list,
        libc::SYS_set_tid_address,
    ],
    only_if: &[
        // Before its third version, Landlock lets a file be truncated unless it is opened to write.
        (libc::SYS_openat, bits(2, libc::O_ACCMODE | libc::O_TRUNC, libc::O_RDONLY)),
        (libc::SYS_openat, bits(2, libc::O_ACCMODE, libc::O_WRONLY)),
        (libc::SYS_openat, bits(2, libc::O_ACCMODE, libc::O_RDWR)),
        // A new process would get limits of its own, and outlive the converter.
        (libc::SYS_clone, bits(0, libc::CLONE_THREAD, libc::CLONE_THREAD)),
        // Other commands lock files, or have signals sent to any process.
        (libc::SYS_fcntl, equals(1, libc::F_DUPFD)),
        (libc::SYS_fcntl, equals(1, libc::F_DUPFD_CLOEXEC)),
        (libc::SYS_fcntl, equals(1, libc::F_GETFD)),
        (libc::SYS_fcntl, equals(1, libc::F_SETFD)),
        (libc::SYS_fcntl, equals(1, libc::F_GETFL)),
        (libc::SYS_prlimit64, equals(0, 0)),
        (libc::SYS_sched_getaffinity, equals(0, 0)),
        (libc::SYS_sched_getaffinity, CallCondition::NamesCaller),
    ],
};

/// The older forms of [`LOADING`], which aarch64 lacks.
#[cfg(target_arch = "x86_64")]
pub(super) const OLDER_FORMS: AllowedCalls = AllowedCalls {
    always: &[
        libc::SYS_access,
        libc::SYS_arch_prctl,
        libc::SYS_dup2,
        libc::SYS_lstat,
        libc::SYS_poll,
        libc::SYS_readlink,
        libc::SYS_stat,
        libc::SYS_time,
    ],
    only_if: &[
        (libc::SYS_open, bits(1, libc::O_ACCMODE | libc::O_TRUNC, libc::O_RDONLY)),
        (libc::SYS_open, bits(1, libc::O_ACCMODE, libc::O_WRONLY)),
        (libc::SYS_open, bits(1, libc::O_ACCMODE, libc::O_RDWR)),
    ],
};

#[cfg(not(target_arch = "x86_64"))]
pub(super) const OLDER_FORMS: AllowedCalls = AllowedCalls { always: &[], only_if: &[] };

const fn equals(argument: u32, value: c_int) -> CallCondition {
    bits(argument, !0, value)
}

const fn bits(argument: u32, mask: c_int, value: c_int) -> CallCondition {
    CallCondition::Bits { argument, mask, value }
}
