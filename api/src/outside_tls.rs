//! The authorities that Skep trusts at other servers.

use std::sync::LazyLock;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use skep_ports::tls::tls_provider;

/// Returns the usable authorities of the operating system. They are read once.
pub(crate) fn system_roots() -> &'static [CertificateDer<'static>] {
    static ROOTS: LazyLock<Vec<CertificateDer<'static>>> = LazyLock::new(|| {
        let mut found = rustls_native_certs::load_native_certs().certs;
        found.retain(|root| RootCertStore::empty().add(root.clone()).is_ok());
        found
    });
    ROOTS.as_slice()
}

/// Returns settings that trust the system's authorities and those in `authority_pem`.
pub(crate) fn client_config(authority_pem: &str) -> Result<ClientConfig, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(system_roots().iter().cloned());
    for authority in CertificateDer::pem_slice_iter(authority_pem.as_bytes()) {
        roots.add(authority.map_err(|error| rustls::Error::General(error.to_string()))?)?;
    }
    let provider = tls_provider();
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}
