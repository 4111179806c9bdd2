//! The cryptography of all TLS: with clients, between nodes and with outside servers.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

/// Returns the cryptography provider for all TLS connections.
#[expect(deprecated, reason = "ring is deprecated only for lacking post-quantum algorithms")]
pub fn tls_provider() -> Arc<CryptoProvider> {
    let mut provider = rustls::crypto::ring::default_provider();
    // `rustls` offers P-384 first, which then takes most of a handshake's time.
    provider.kx_groups.sort_by_key(|group| group.name() != rustls::NamedGroup::X25519);
    Arc::new(provider)
}
