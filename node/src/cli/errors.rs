//! Command-line errors: a message for the user and an exit code for scripts.

use std::fmt;

use skep_cluster::config::Faults;
use skep_cluster::encryption::UnlockError;
use skep_cluster::identity::IdentityError;
use skep_cluster::master_key::MasterKeyError;
use skep_cluster::tls::TlsError;
use skep_devices::durable_file::FileError;

use crate::backup::BackupError;
use crate::backup::offsite::errors::OffsiteError;

/// The exit code for a failed command.
const FAILED: u8 = 1;
/// The exit code for invalid usage or configuration.
pub(super) const USAGE: u8 = 2;
/// The exit code for an unreachable node.
const UNREACHABLE: u8 = 3;

/// The error of a failed command.
#[derive(Debug)]
pub(super) struct CliError {
    message: String,
    exit_code: u8,
    /// True if the node responded with "not found".
    is_not_found: bool,
    /// True if the configured or the contacted node was removed from the cluster.
    pub(super) is_removal: bool,
}

impl CliError {
    /// Creates the error for an operation that failed.
    pub(super) fn failed(message: impl Into<String>) -> Self {
        Self { message: message.into(), exit_code: FAILED, is_not_found: false, is_removal: false }
    }

    /// Creates the error for invalid usage or configuration.
    pub(super) fn usage(message: impl Into<String>) -> Self {
        Self { exit_code: USAGE, ..Self::failed(message) }
    }

    /// Creates the error for a node that could not be reached.
    pub(super) fn unreachable(message: impl Into<String>) -> Self {
        Self { exit_code: UNREACHABLE, ..Self::failed(message) }
    }

    /// Creates the error for a "not found" response.
    pub(super) fn not_found(message: impl Into<String>) -> Self {
        Self { is_not_found: true, ..Self::failed(message) }
    }

    /// Appends a further explanation to the message.
    pub(super) fn with_detail(self, more: &str) -> Self {
        Self { message: format!("{}; {more}", self.message), ..self }
    }

    pub(super) fn is_not_found(&self) -> bool {
        self.is_not_found
    }

    /// Returns false if the usage is invalid or the node is unreachable.
    pub(super) fn is_failed_operation(&self) -> bool {
        self.exit_code == FAILED
    }

    pub(super) fn exit_code(&self) -> u8 {
        self.exit_code
    }
}

impl fmt::Display for CliError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<Faults> for CliError {
    fn from(faults: Faults) -> Self {
        Self::usage(faults.to_string())
    }
}

macro_rules! failed_by {
    ($($error:ty),*) => {
        $(impl From<$error> for CliError {
            fn from(error: $error) -> Self {
                Self::failed(error.to_string())
            }
        })*
    };
}

failed_by!(
    BackupError,
    OffsiteError,
    IdentityError,
    MasterKeyError,
    TlsError,
    FileError,
    UnlockError
);
