//! The TLS settings of a node's connections to other nodes, with a certificate that can be renewed
//! while the node runs.

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use rustls::client::{ResolvesClientCert, Resumption};
use rustls::server::{
    ClientHello, NoServerSessionStorage, ResolvesServerCert, WebPkiClientVerifier,
};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{ClientConfig, ServerConfig, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName};
use skep_placement::ids::ClusterId;

use super::client_verifier::DirectlySigned;
use super::verify::{Expected, NodeVerifier, roots};
use super::{NodeCredentials, PeerName, TlsError, provider};

/// The application protocol of a connection between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alpn {
    /// Control calls, as gRPC over HTTP/2.
    Control,
    /// Shard data, in length-prefixed frames.
    Shard,
    /// The small calls of consensus, in length-prefixed messages.
    Line,
}

impl Alpn {
    /// All protocols, in the order in which a server prefers them.
    const ALL: [Self; 3] = [Alpn::Line, Alpn::Control, Alpn::Shard];

    /// The protocol's name on the wire.
    pub const fn protocol(self) -> &'static [u8] {
        match self {
            Alpn::Control => b"h2",
            Alpn::Shard => b"skep-shard/1",
            Alpn::Line => b"skep-line/1",
        }
    }

    /// The protocol a handshake agreed on.
    pub fn agreed(protocol: Option<&[u8]>) -> Option<Self> {
        Self::ALL.into_iter().find(|alpn| protocol == Some(alpn.protocol()))
    }
}

/// A node's TLS state for all connections to and from other nodes.
pub struct NodeTls {
    name: PeerName,
    authority: CertificateDer<'static>,
    current: Arc<CurrentCertificate>,
}

impl fmt::Debug for NodeTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeTls({})", self.name)
    }
}

impl NodeTls {
    /// Creates the TLS state from a node's credentials.
    ///
    /// # Errors
    /// [`TlsError`] if the key does not match the certificate, or the certificate has no node name.
    pub fn new(credentials: &NodeCredentials) -> Result<Self, TlsError> {
        let current = Arc::new(CurrentCertificate(RwLock::new(certified(credentials)?)));
        Ok(Self { name: credentials.name()?, authority: credentials.authority.clone(), current })
    }

    /// Returns the name in this node's certificate.
    pub fn name(&self) -> PeerName {
        self.name
    }

    /// Returns the certificate that is currently presented to peers.
    ///
    /// # Panics
    /// Never: a certified key has a certificate.
    pub fn certificate(&self) -> CertificateDer<'static> {
        let certified = self.current.get();
        certified.cert.first().cloned().expect("a certified key has its certificate first")
    }

    /// Uses a renewed certificate for all new connections.
    ///
    /// # Errors
    /// [`TlsError::WrongName`] if it belongs to a different node.
    pub fn replace(&self, credentials: &NodeCredentials) -> Result<(), TlsError> {
        let name = credentials.name()?;
        if name != self.name {
            return Err(TlsError::WrongName(format!(
                "the renewed certificate belongs to {name}, but this node is {}",
                self.name
            )));
        }
        let renewed = certified(credentials)?;
        *self.current.0.write().unwrap_or_else(PoisonError::into_inner) = renewed;
        Ok(())
    }

    /// Returns the listener's configuration. A client without a certificate passes the handshake,
    /// and the RPC server restricts what it can do.
    ///
    /// # Errors
    /// [`TlsError`] if the CA certificate cannot be parsed.
    pub fn server_config(&self) -> Result<Arc<ServerConfig>, TlsError> {
        let verifier = WebPkiClientVerifier::builder_with_provider(
            Arc::new(roots(&self.authority)?),
            provider(),
        );
        let verifier = Arc::new(DirectlySigned(verifier.allow_unauthenticated().build()?));
        let builder =
            ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13])?;
        let mut config =
            builder.with_client_cert_verifier(verifier).with_cert_resolver(self.current.clone());
        config.alpn_protocols = Alpn::ALL.map(|alpn| alpn.protocol().to_vec()).into();
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    /// Returns the configuration for connecting to a node.
    ///
    /// # Errors
    /// [`TlsError`] if the CA certificate cannot be parsed.
    pub fn client_config(
        &self,
        expected: Expected,
        alpn: Alpn,
    ) -> Result<Arc<ClientConfig>, TlsError> {
        let verifier = NodeVerifier::by_authority(&self.authority, self.name.cluster, expected)?;
        let builder =
            ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13])?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        Ok(client(builder.with_client_cert_resolver(self.current.clone()), alpn))
    }
}

/// Returns the configuration for a joining node, which pins the CA and presents no certificate.
///
/// # Errors
/// [`TlsError::Setup`] if the provider lacks TLS 1.3, which cannot happen with `ring`.
pub fn joining_client_config(
    authority_sha256: [u8; 32],
    cluster: ClusterId,
) -> Result<Arc<ClientConfig>, TlsError> {
    let verifier = NodeVerifier::by_pin(authority_sha256, cluster);
    let builder =
        ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13])?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    Ok(client(builder.with_no_client_auth(), Alpn::Control))
}

/// Returns a placeholder server name for the handshake. Certificates, not names, identify nodes.
///
/// # Panics
/// Never: the name is a constant.
pub fn handshake_name() -> ServerName<'static> {
    ServerName::try_from("node.skep.internal").expect("a constant DNS name")
}

pub(super) fn client(mut config: ClientConfig, alpn: Alpn) -> Arc<ClientConfig> {
    config.alpn_protocols = vec![alpn.protocol().to_vec()];
    if alpn == Alpn::Line {
        // Release 0.1.0 would otherwise fail the handshake, and log that.
        config.alpn_protocols.push(Alpn::Control.protocol().to_vec());
    }
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Arc::new(config)
}

/// Builds the chain to present. It includes the CA certificate, so that a joining node can check
/// its pin.
fn certified(credentials: &NodeCredentials) -> Result<Arc<CertifiedKey>, TlsError> {
    let chain = vec![credentials.certificate.clone(), credentials.authority.clone()];
    let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(credentials.key.to_vec()));
    Ok(Arc::new(CertifiedKey::from_der(chain, key, &provider())?))
}

/// The certificate in use, for both sides of a connection.
#[derive(Debug)]
struct CurrentCertificate(RwLock<Arc<CertifiedKey>>);

impl CurrentCertificate {
    fn get(&self) -> Arc<CertifiedKey> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl ResolvesServerCert for CurrentCertificate {
    fn resolve(&self, _client_hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.get())
    }
}

impl ResolvesClientCert for CurrentCertificate {
    fn resolve(
        &self,
        _root_hint_subjects: &[&[u8]],
        _sigschemes: &[SignatureScheme],
    ) -> Option<Arc<CertifiedKey>> {
        Some(self.get())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
