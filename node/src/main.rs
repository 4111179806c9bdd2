//! The `skep` command.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: skep::allocator::BySize = skep::allocator::BySize;

fn main() -> ExitCode {
    skep::allocator::tune();
    skep::cli::run()
}
