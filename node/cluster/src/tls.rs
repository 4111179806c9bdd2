//! Authentication between nodes: the cluster has its own certificate authority (CA), each node has
//! a certificate, and every connection uses mutual TLS.
//!
//! Invariants:
//! - Only TLS 1.3 is used, with `ring` as the provider.
//! - Sessions are never resumed, so every connection verifies both current certificates.
//! - A peer is identified by its certificate (`skep://<cluster>/node/<id>`), not by its address.
//!
//! The API port is separate and uses the operator's certificate (see [`api`]).

pub mod api;
pub mod authority;
pub mod authority_file;
mod client_verifier;
pub mod credentials;
pub mod peer_name;
pub mod renewal;
pub mod session;
pub mod socket;
pub mod unverified;
pub mod verify;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

pub use skep_ports::tls::tls_provider as provider;

pub use authority::Authority;
pub use credentials::NodeCredentials;
pub use peer_name::PeerName;
pub use session::{Alpn, NodeTls};

/// A failure of certificates or TLS settings.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file is missing or cannot be used.
    #[error(transparent)]
    File(#[from] skep_devices::durable_file::FileError),
    /// A file of the node's credentials is missing.
    #[error(
        "the node's credentials are incomplete: {} is missing; restore the data folder, or join \
         the cluster again",
        path.display()
    )]
    Missing {
        /// The path of the missing file.
        path: std::path::PathBuf,
    },
    /// A certificate that cannot be read.
    #[error("a certificate cannot be read: {0}")]
    Malformed(String),
    /// A certificate has no node name, or belongs to another cluster.
    #[error("a certificate does not identify a node of this cluster: {0}")]
    WrongName(String),
    /// A certificate request is malformed or not signed by its own key.
    #[error("a certificate request cannot be used: {0}")]
    Request(String),
    /// A key or certificate could not be created.
    #[error("a key or certificate cannot be created: {0}")]
    Make(#[from] rcgen::Error),
    /// The TLS library rejected the configuration.
    #[error("TLS cannot be set up: {0}")]
    Setup(#[from] rustls::Error),
    /// The verifier of client certificates could not be built.
    #[error("TLS cannot be set up: {0}")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
}

/// Generates the key of a node or of the authority.
///
/// `rcgen` defaults to P-384, which `ring` computes so much more slowly that the handshakes with a
/// returning node can stall a busy one.
fn generate_key() -> Result<rcgen::KeyPair, rcgen::Error> {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}
