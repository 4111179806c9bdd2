//! The `skep` command.

use std::process::ExitCode;

fn main() -> ExitCode {
    skep::allocator::tune();
    skep::cli::run()
}
