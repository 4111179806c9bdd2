//! Errors that prevent a node from starting or force it to stop.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;

use skep_devices::device_store::OpenError;
use skep_devices::durable_file::FileError;
use skep_placement::ids::NodeId;

use crate::device_folders::DeviceFoldersError;
use crate::identity::IdentityError;
use crate::master_key::MasterKeyError;
use crate::tls::TlsError;

fn listen_hint(error: &std::io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::AddrInUse => "; is another process using it?",
        ErrorKind::AddrNotAvailable => "; use one of this machine's addresses, or 0.0.0.0",
        ErrorKind::PermissionDenied => "; a port below 1024 needs CAP_NET_BIND_SERVICE",
        _ => "",
    }
}

/// An error during start-up. Its message explains what failed, where, and what to do.
#[derive(Debug, thiserror::Error)]
pub enum NodeStartError {
    /// The data folder cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The master key cannot be used.
    #[error(transparent)]
    MasterKey(#[from] MasterKeyError),
    /// A certificate or key cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A file cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// The list of devices cannot be used.
    #[error(transparent)]
    DeviceFolders(#[from] DeviceFoldersError),
    /// The metadata groups cannot be started.
    #[error(transparent)]
    Metadata(#[from] skep_raft::errors::StartError),
    /// A device cannot be opened.
    #[error(transparent)]
    Device(#[from] OpenError),
    /// The process may not open enough files.
    #[error(
        "this process may open only {limit} files, and a node needs at least {needed}; raise the \
         hard limit with `ulimit -n`, or with LimitNOFILE in a systemd unit"
    )]
    TooFewOpenFiles {
        /// The limit after the node has tried to raise it.
        limit: u64,
        /// The lowest limit with which a node starts.
        needed: u64,
    },
    /// A port cannot be bound.
    #[error("cannot listen on {address} ({key}): {source}{}", listen_hint(source))]
    Listen {
        /// The configuration key that sets the address.
        key: &'static str,
        /// The address that could not be bound.
        address: SocketAddr,
        /// The underlying error.
        source: std::io::Error,
    },
    /// Another process was found running as this node.
    #[error(
        "this data folder is a copy of node {node}, which was found running at {address}. To add a \
         node, empty this data folder and its devices, and run `skep join`. To move the node, stop \
         it and copy all its folders again, into empty ones. The file {} records this \
         refusal. If this folder is the original, empty nothing: it may hold data that the running \
         copy lacks",
        mark.display()
    )]
    Copied {
        /// The node that the folder belongs to.
        node: NodeId,
        /// The RPC address of the other process.
        address: String,
        /// The file that keeps the folder from starting later.
        mark: PathBuf,
    },
    /// Any other failure, with a message for the user.
    #[error("{0}")]
    Refused(String),
}

/// An error that stopped a running node.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The signal handlers cannot be installed.
    #[error("cannot install signal handlers: {0}")]
    Signals(std::io::Error),
    /// The named background task panicked. The log has the details.
    #[error("the task `{0}` has failed; see the log for details")]
    Task(&'static str),
    /// Another process has already used this boot number, for example because the data folder was
    /// restored from a backup. A restart takes a higher number.
    #[error("another process of this node has used the same boot number: restart the node")]
    Superseded,
}
