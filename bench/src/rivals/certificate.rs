//! The certificate with which every store serves TLS on loopback.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair,
};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use tempfile::TempDir;
use tokio_rustls::TlsConnector;

use crate::fault::Fault;
use crate::http_client::Address;
use crate::work_folder::cluster_folder;

/// A certificate, its key and its authority, in the files that MinIO expects.
#[derive(Debug)]
pub(crate) struct LoopbackCertificate {
    folder: TempDir,
    client: Arc<ClientConfig>,
}

impl LoopbackCertificate {
    pub(crate) fn create(below: &Path) -> Result<Self, Fault> {
        Self::create_in(cluster_folder(below)?)
            .map_err(|error| Fault::io("create", "a certificate", error))
    }

    fn create_in(folder: TempDir) -> Result<Self, Box<dyn std::error::Error>> {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "the benchmark");
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
        let key = KeyPair::generate()?;
        let mut server = CertificateParams::new(["127.0.0.1", "localhost"].map(str::to_owned))?;
        server.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        fs::create_dir(folder.path().join("CAs"))?;
        fs::write(folder.path().join("CAs/ca.crt"), authority.pem())?;
        fs::write(folder.path().join("public.crt"), server.signed_by(&key, &authority)?.pem())?;
        fs::write(folder.path().join("private.key"), key.serialize_pem())?;
        let mut roots = RootCertStore::empty();
        roots.add(authority.der().clone())?;
        #[expect(deprecated, reason = "all TLS uses ring")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Self { folder, client: Arc::new(client) })
    }

    pub(super) fn folder(&self) -> String {
        self.folder.path().display().to_string()
    }

    pub(crate) fn certificate_file(&self) -> String {
        format!("{}/public.crt", self.folder())
    }

    pub(crate) fn key_file(&self) -> String {
        format!("{}/private.key", self.folder())
    }

    pub(super) fn authority_file(&self) -> String {
        format!("{}/CAs/ca.crt", self.folder())
    }

    /// Returns the address of the same server once it has this certificate.
    pub(crate) fn secured(&self, plain: &Address) -> Arc<Address> {
        let name = ServerName::from(plain.socket.ip());
        let tls = Some((TlsConnector::from(Arc::clone(&self.client)), name));
        Arc::new(Address { tls, ..plain.clone() })
    }
}
