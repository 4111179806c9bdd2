//! The only place that writes to the terminal.

/// Prints a line of results.
#[expect(clippy::print_stdout, reason = "this module owns terminal output")]
pub(crate) fn line(text: &str) {
    println!("{text}");
}

/// Prints a progress message, for use when the progress bar is hidden.
#[expect(clippy::print_stderr, reason = "this module owns terminal output")]
pub(crate) fn progress(text: &str) {
    eprintln!("{text}");
}

/// Prints an error message.
#[expect(clippy::print_stderr, reason = "this module owns terminal output")]
pub(crate) fn error(text: &str) {
    eprintln!("error: {text}");
}
