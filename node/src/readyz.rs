//! Asks a node on this machine whether it is ready.

use std::error::Error;
use std::net::SocketAddr;
use std::time::Duration;

use rustls::ClientConfig;

use skep_cluster::tls::unverified;

const TIMEOUT: Duration = Duration::from_secs(3);

/// The answer of `/readyz`.
pub(crate) enum Readiness {
    Ready,
    /// The body, which lists the reasons.
    NotReady(String),
}

/// Fails with a sentence for the operator if the node does not answer.
pub(crate) async fn ask(address: SocketAddr, has_tls: bool) -> Result<Readiness, String> {
    let scheme = if has_tls { "https" } else { "http" };
    get(format!("{scheme}://{address}/readyz")).await.map_err(|error| {
        let mut cause: &dyn Error = &*error;
        while let Some(deeper) = cause.source() {
            cause = deeper;
        }
        format!("the node at {address} does not answer: {cause}")
    })
}

async fn get(url: String) -> Result<Readiness, Box<dyn Error + Send + Sync>> {
    // The certificate names the public address, and the request holds no secret.
    let mut tls = ClientConfig::clone(&*unverified::client_config()?);
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    let client = reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build()?;
    let answer = client.get(url).timeout(TIMEOUT).send().await?;
    if answer.status() == reqwest::StatusCode::OK {
        return Ok(Readiness::Ready);
    }
    Ok(Readiness::NotReady(answer.text().await?))
}
