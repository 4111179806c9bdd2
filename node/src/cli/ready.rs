//! `skep node ready`: asks the configured node's `/readyz`, as the health check of a container.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::client::local;
use super::errors::CliError;
use super::{ConfigSource, block_on, output};
use crate::config::Config;
use crate::tls::session::handshake_name;
use crate::tls::unverified;

const TIMEOUT: Duration = Duration::from_secs(3);
const ANSWER_BYTES_MAX: u64 = 64 * 1024;
const REQUEST: &[u8] = b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

pub(super) fn run(source: &ConfigSource) -> Result<(), CliError> {
    let config = source.load()?;
    let answer = block_on(async {
        let asked = tokio::time::timeout(TIMEOUT, ask(&config)).await;
        asked.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(|error| {
            let address = local(config.api.listen);
            CliError::unreachable(format!("the node at {address} does not answer: {error}"))
        })
    })?;
    if !answer.starts_with("HTTP/1.1 200 ") {
        let why = answer.lines().last().unwrap_or("its answer is empty");
        return Err(CliError::failed(format!("the node is not ready: {why}")));
    }
    output::line("the node is ready");
    Ok(())
}

async fn ask(config: &Config) -> io::Result<String> {
    let stream = TcpStream::connect(local(config.api.listen)).await?;
    if config.api.tls.is_none() {
        return exchange(stream).await;
    }
    // The certificate names the public address, and the request holds no secret.
    let shared = unverified::client_config().map_err(io::Error::other)?;
    let mut tls = ClientConfig::clone(&shared);
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    exchange(TlsConnector::from(Arc::new(tls)).connect(handshake_name(), stream).await?).await
}

async fn exchange(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<String> {
    stream.write_all(REQUEST).await?;
    stream.flush().await?;
    let mut answer = Vec::new();
    let read = stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await;
    // An abrupt end after the answer does not matter.
    if answer.is_empty() {
        read?;
    }
    Ok(String::from_utf8_lossy(&answer).into_owned())
}
