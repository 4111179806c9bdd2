//! The `skep` command.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: skep_heap::Allocator = skep_heap::Allocator;

fn main() -> ExitCode {
    skep_heap::tune();
    skep::cli::run()
}
