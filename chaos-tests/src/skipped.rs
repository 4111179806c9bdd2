//! Reports skipped tests, so that they do not pass silently.

use std::io::Write;

/// The environment variable with the path of the file that lists skipped tests. The test command
/// counts that file's lines.
const LOG_VARIABLE: &str = "SKEP_SKIPPED_LOG";

/// Returns true under `cargo xtask test --long`.
pub fn is_long_run() -> bool {
    std::env::var_os("SKEP_LONG").is_some()
}

/// Returns the first number in an ordinary run, and the second under `--long`.
pub fn short_or_long<T>(short: T, long: T) -> T {
    if is_long_run() { long } else { short }
}

/// Returns true, and reports the test as skipped, if this run excludes slow tests.
pub fn is_short_run(test: &str) -> bool {
    let is_short = !is_long_run();
    if is_short {
        skip(test, "it is slow: `cargo xtask test --long`");
    }
    is_short
}

/// Reports that a test was skipped.
pub fn skip(test: &str, reason: &str) {
    let line = format!("SKIPPED: {test}: {reason}\n");
    let log = std::env::var_os(LOG_VARIABLE)
        .and_then(|file| std::fs::OpenOptions::new().append(true).create(true).open(file).ok());
    if let Some(mut log) = log
        && log.write_all(line.as_bytes()).is_ok()
    {
        return;
    }
    // Without a log file, fall back to the test runner's output.
    let _unwritable = std::io::stderr().write_all(line.as_bytes());
}
