//! The error type of xtask: a message for the user that includes the cause.

use std::fmt;
use std::path::Path;

/// An error that aborts the command. The message suggests a fix where possible.
#[derive(Debug)]
pub(crate) struct Fault(String);

impl Fault {
    /// Creates an error from a complete message.
    pub(crate) fn new(sentence: impl Into<String>) -> Self {
        Fault(sentence.into())
    }

    /// Creates an error for a failed action on a path.
    pub(crate) fn at(action: &str, path: &Path, cause: impl fmt::Display) -> Self {
        Fault(format!("cannot {action} {}: {cause}", path.display()))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Fault {}
