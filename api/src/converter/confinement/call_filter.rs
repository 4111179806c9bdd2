//! Translates lists of allowed calls into a BPF program for seccomp.
//!
//! Every other call fails with `ENOSYS`, so that libraries fall back as they do on an old kernel.
//! That includes the calls of other architectures, and those of x32, whose numbers are in no list.

use std::io;

use libc::{c_long, sock_filter};

use super::allowed_calls::{AllowedCalls, CallCondition};

/// The value of `AUDIT_ARCH_*` under which the calls have their numbers. Both are little-endian.
pub(super) const ARCHITECTURE: Option<u32> = if cfg!(target_arch = "x86_64") {
    Some(0xc000_003e)
} else if cfg!(target_arch = "aarch64") {
    Some(0xc000_00b7)
} else {
    None
};

const LOAD: u16 = 0x20;
const AND: u16 = 0x54;
const IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;
const OFFSET_OF_NUMBER: u32 = 0;
const OFFSET_OF_ARCHITECTURE: u32 = 4;
const OFFSET_OF_ARGUMENTS: u32 = 16;
const ARGUMENT_BYTES: u32 = 8;
const ALLOW: sock_filter = step(RETURN, libc::SECCOMP_RET_ALLOW);
const REFUSE: sock_filter = step(RETURN, libc::SECCOMP_RET_ERRNO | libc::ENOSYS.unsigned_abs());

/// A filter for a process that may not exist yet.
pub(super) struct CallFilter {
    steps: Vec<sock_filter>,
    /// The indexes of the steps that compare with the process's id.
    naming_caller: Vec<usize>,
}

impl CallFilter {
    pub(super) fn allowing(lists: &[AllowedCalls]) -> io::Result<Self> {
        let architecture = ARCHITECTURE.ok_or(io::ErrorKind::Unsupported)?;
        let steps = vec![
            step(LOAD, OFFSET_OF_ARCHITECTURE),
            sock_filter { jt: 1, ..step(IF_EQUAL, architecture) },
            REFUSE,
            step(LOAD, OFFSET_OF_NUMBER),
        ];
        let mut filter = Self { steps, naming_caller: Vec::new() };
        for call in lists.iter().flat_map(|list| list.always) {
            filter.steps.extend([skip_unless(number(*call), 1), ALLOW]);
        }
        for (call, condition) in lists.iter().flat_map(|list| list.only_if) {
            filter.allow_if(*call, *condition);
        }
        filter.steps.push(REFUSE);
        Ok(filter)
    }

    /// Returns the program for the calling process, without allocating.
    pub(super) fn for_this_process(&mut self) -> &[sock_filter] {
        for index in &self.naming_caller {
            self.steps[*index].k = std::process::id();
        }
        &self.steps
    }

    fn allow_if(&mut self, call: c_long, condition: CallCondition) {
        self.steps.extend([step(LOAD, OFFSET_OF_NUMBER), skip_unless(number(call), 4)]);
        let (argument, mask, value) = match condition {
            CallCondition::Bits { argument, mask, value } => (argument, mask, value),
            CallCondition::NamesCaller => {
                self.naming_caller.push(self.steps.len() + 2);
                (0, !0, 0)
            }
        };
        self.steps.extend([
            step(LOAD, OFFSET_OF_ARGUMENTS + argument * ARGUMENT_BYTES),
            step(AND, mask.cast_unsigned()),
            skip_unless(value.cast_unsigned(), 1),
            ALLOW,
        ]);
    }
}

const fn step(code: u16, k: u32) -> sock_filter {
    sock_filter { code, k, jt: 0, jf: 0 }
}

fn skip_unless(value: u32, steps: u8) -> sock_filter {
    sock_filter { jf: steps, ..step(IF_EQUAL, value) }
}

fn number(call: c_long) -> u32 {
    u32::try_from(call).expect("the numbers of calls are small")
}
