//! The `skep` command.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod processor_check;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: skep_heap::Allocator = skep_heap::Allocator;

fn main() -> ExitCode {
    skep_heap::tune();
    skep::cli::run()
}
