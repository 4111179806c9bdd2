//! An HTTPS client that uses a fixed HTTP version and trusts a single certificate.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::redirect::Policy;
use reqwest::{ClientBuilder, Method, StatusCode, Version};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};

use crate::cluster::PASSWORD;

const LIMIT: Duration = Duration::from_secs(30);

/// An admin client for one node.
#[derive(Debug)]
pub struct HttpsClient {
    address: String,
    http: reqwest::Client,
    version: Version,
}

/// A fully buffered response.
#[derive(Clone, Debug)]
pub struct HttpsResponse {
    /// The HTTP status code.
    pub status: StatusCode,
    /// The HTTP version of the response.
    pub version: Version,
    /// The complete response body.
    pub body: Bytes,
}

impl HttpsResponse {
    /// Returns the body as text, replacing invalid UTF-8.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

/// Begins a client for plain HTTP, which uses neither a proxy nor the machine's certificates.
pub fn plain_client() -> ClientBuilder {
    client_trusting(RootCertStore::empty(), Version::HTTP_11)
}

fn client_trusting(roots: RootCertStore, version: Version) -> ClientBuilder {
    #[expect(deprecated, reason = "all TLS uses ring")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default TLS versions");
    let mut config = builder.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols =
        vec![if version == Version::HTTP_2 { b"h2".to_vec() } else { b"http/1.1".to_vec() }];
    reqwest::Client::builder().tls_backend_preconfigured(config).no_proxy()
}

impl HttpsClient {
    /// Creates a client that trusts the given PEM certificate.
    ///
    /// # Panics
    /// If the certificate is invalid.
    pub fn new(address: &str, certificate: &str, version: Version) -> Self {
        let mut roots = RootCertStore::empty();
        let trusted =
            CertificateDer::from_pem_slice(certificate.as_bytes()).expect("a certificate");
        roots.add(trusted).expect("it can be trusted");
        let builder = client_trusting(roots, version).redirect(Policy::none()).timeout(LIMIT);
        let http = builder.pool_max_idle_per_host(0).build().expect("the TLS settings are valid");
        Self { address: address.to_owned(), http, version }
    }

    /// Returns the HTTP version that the client uses.
    pub fn version(&self) -> Version {
        self.version
    }

    /// Sends a GET request.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn get(&self, path: &str) -> Result<HttpsResponse, String> {
        self.send("GET", path, Bytes::new()).await
    }

    /// Sends a request over a new connection.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        body: Bytes,
    ) -> Result<HttpsResponse, String> {
        let method = Method::try_from(method).map_err(|error| error.to_string())?;
        let request = self.http.request(method, format!("https://{}{path}", self.address));
        let request = request.version(self.version).basic_auth("admin", Some(PASSWORD));
        let asked = async {
            let answer = request.header("Depth", "1").body(body).send().await?;
            let status = answer.status();
            let version = answer.version();
            Ok(HttpsResponse { status, version, body: answer.bytes().await? })
        };
        asked.await.map_err(|error: reqwest::Error| format!("{error:?}"))
    }
}
