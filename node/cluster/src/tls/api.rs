//! TLS of the API port: the operator's certificate chain and key, PEM files named in the
//! configuration.

use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use time::OffsetDateTime;

use super::{TlsError, provider, renewal};

/// Builds the API listener's TLS configuration (TLS 1.2 and 1.3, HTTP/2 and HTTP/1.1).
///
/// # Errors
/// [`TlsError`] with the path of the unusable file.
pub fn server_config(
    certificate_file: &Path,
    key_file: &Path,
) -> Result<Arc<ServerConfig>, TlsError> {
    ServedCertificate::load(certificate_file, key_file)?.server_config()
}

/// The certificate that new connections get. It always matches its key.
#[derive(Debug)]
pub struct ServedCertificate {
    certificate_file: PathBuf,
    key_file: PathBuf,
    pair: RwLock<Arc<CertifiedKey>>,
}

impl ServedCertificate {
    /// Reads the certificate and its key.
    pub fn load(certificate_file: &Path, key_file: &Path) -> Result<Arc<Self>, TlsError> {
        let pair = RwLock::new(read_pair(certificate_file, key_file)?);
        let (certificate_file, key_file) = (certificate_file.to_owned(), key_file.to_owned());
        Ok(Arc::new(Self { certificate_file, key_file, pair }))
    }

    /// Reads the files again, and returns true if the certificate has changed. Blocks.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let new = read_pair(&self.certificate_file, &self.key_file)?;
        let has_changed = new.cert != self.current().cert;
        *self.pair.write().unwrap_or_else(PoisonError::into_inner) = new;
        Ok(has_changed)
    }

    /// Returns the end of the certificate's validity.
    pub fn ends_at(&self) -> Option<OffsetDateTime> {
        renewal::ends_at(self.current().cert.first()?).ok()
    }

    /// Returns the settings of a server that always presents the current certificate.
    pub fn server_config(self: Arc<Self>) -> Result<Arc<ServerConfig>, TlsError> {
        let builder = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()?;
        let mut config = builder.with_no_client_auth().with_cert_resolver(self);
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }

    fn current(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.pair.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl ResolvesServerCert for ServedCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }
}

fn read_pair(certificate_file: &Path, key_file: &Path) -> Result<Arc<CertifiedKey>, TlsError> {
    let at = |path: &Path, why: &dyn std::fmt::Display| {
        TlsError::Malformed(format!("{}: {why}", path.display()))
    };
    let chain = CertificateDer::pem_file_iter(certificate_file)
        .map_err(|error| at(certificate_file, &error))?;
    let chain: Vec<_> =
        chain.collect::<Result<_, _>>().map_err(|error| at(certificate_file, &error))?;
    if chain.is_empty() {
        return Err(at(certificate_file, &"it holds no certificate"));
    }
    let key = PrivateKeyDer::from_pem_file(key_file).map_err(|error| at(key_file, &error))?;
    CertifiedKey::from_der(chain, key, &provider()).map(Arc::new).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            at(key_file, &format!("it is not the key of {}", certificate_file.display()))
        }
        other => at(certificate_file, &other),
    })
}

/// Returns the expiry of the first certificate in a PEM file, or `None` if it cannot be read.
pub fn ends_at(certificate_file: &Path) -> Option<OffsetDateTime> {
    renewal::ends_at(&CertificateDer::from_pem_file(certificate_file).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;
    use crate::tls::testing::{CLUSTER, authority, credentials, now};

    #[test]
    fn a_chain_expires_with_its_first_certificate() {
        let own = credentials(&authority(), CLUSTER, 4, now());
        let pem = [&own.certificate, &own.authority].map(|der| {
            let text = STANDARD.encode(der);
            format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n")
        });
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, pem.concat()).unwrap();
        assert_eq!(ends_at(file.path()), Some(renewal::ends_at(&own.certificate).unwrap()));
    }
}
