//! A peer: an external server to compare with, identified by its URL.

use std::net::ToSocketAddrs;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderValue, Uri};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio_rustls::TlsConnector;

use crate::cli::{TargetKind, TargetOptions};
use crate::fault::Fault;
use crate::http_client::Address;
use crate::output;
use crate::protocol::{Operation, Protocol, ProtocolClient, S3};
use crate::side::Side;
use crate::workload::create_folders;

/// A new folder on the peer. Unlike a cluster, the peer keeps its data between stages and runs.
#[derive(Debug)]
pub(crate) struct PeerFolder {
    name: String,
    parent: Side,
    /// The peer, with this folder as its root.
    pub(crate) side: Side,
}

impl PeerFolder {
    /// Creates the folder if the command line specifies a peer.
    pub(crate) async fn create(options: &TargetOptions) -> Result<Option<Self>, Fault> {
        let name = format!("skep-bench-{:08x}", rand::random::<u32>());
        let inside = side_below(options, &format!("/{name}"))?;
        let Some((parent, side)) = side(options)?.zip(inside) else { return Ok(None) };
        create_folders(&parent, vec![name.clone()]).await?;
        output::progress(&format!("{}: writing below {name}/", side.name));
        Ok(Some(Self { name, parent, side }))
    }

    /// Deletes the folder, or tells the user to.
    pub(crate) async fn remove(self) {
        let Self { name, parent, .. } = self;
        // S3 cannot delete a prefix.
        let is_gone = matches!(parent.client.protocol(), Protocol::WebDav { .. }) && {
            let delete = Operation::Delete(name.clone());
            parent.client.perform(&mut parent.connection(0), &delete).await.is_ok()
        };
        if !is_gone {
            output::progress(&format!("{}: please delete {name}/", parent.name));
        }
    }
}

/// Returns the peer specified on the command line, if any.
///
/// # Errors
/// If the options are invalid or a file cannot be read.
pub fn side(options: &TargetOptions) -> Result<Option<Side>, Fault> {
    side_below(options, "")
}

/// Like [`side`], but appends `path` to the peer's folder or bucket.
fn side_below(options: &TargetOptions, path: &str) -> Result<Option<Side>, Fault> {
    let Some(first) = options.target.first() else { return Ok(None) };
    let password = match &options.target_password_file {
        None => String::new(),
        Some(path) => std::fs::read_to_string(path)
            .map_err(|error| Fault::io("read", path.display(), error))?
            .trim_end()
            .to_owned(),
    };
    let root = uri(first)?.path().trim_end_matches('/').to_owned() + path;
    let client = match options.target_kind {
        TargetKind::Webdav => {
            let client = ProtocolClient::new(Protocol::WebDav { root });
            if !options.target_login.is_empty() {
                client.authorize(&format!(
                    "Basic {}",
                    STANDARD.encode(format!("{}:{password}", options.target_login))
                ));
            }
            client
        }
        TargetKind::S3 => ProtocolClient::new(Protocol::S3(S3 {
            bucket: options.target_bucket.clone() + path,
            region: options.target_region.clone(),
            access_key: options.target_login.clone(),
            secret_key: password,
        })),
    };
    let tls = options.target_ca.as_deref().map(connector).transpose()?;
    let addresses = options
        .target
        .iter()
        .map(|url| address(url, &options.target_name, tls.as_ref()).map(Arc::new));
    let addresses = addresses.collect::<Result<Vec<_>, Fault>>()?;
    Ok(Some(Side {
        name: options.target_name.clone(),
        client: Arc::new(client),
        addresses,
        pids: options.target_pids.clone(),
    }))
}

fn uri(url: &str) -> Result<Uri, Fault> {
    let uri: Uri = url.parse().map_err(|error| Fault::new(format!("--target {url}: {error}")))?;
    if uri.host().is_none() {
        Err(Fault::new(format!("--target {url}: expected http://HOST:PORT/PATH")))
    } else {
        Ok(uri)
    }
}

fn address(url: &str, name: &str, tls: Option<&TlsConnector>) -> Result<Address, Fault> {
    let uri = uri(url)?;
    let bad = |why: &str| Fault::new(format!("--target {url}: {why}"));
    let host = uri.host().unwrap_or_default().to_owned();
    let is_https = uri.scheme_str() == Some("https");
    let port = uri.port_u16().unwrap_or(if is_https { 443 } else { 80 });
    let mut found =
        (host.as_str(), port).to_socket_addrs().map_err(|error| bad(&error.to_string()))?;
    let socket = found.next().ok_or_else(|| bad("it has no address"))?;
    let tls = match (is_https, tls) {
        (false, _) => None,
        (true, None) => {
            return Err(bad(
                "HTTPS requires --target-ca FILE with the CA that signed the certificate",
            ));
        }
        (true, Some(connector)) => {
            let name = ServerName::try_from(host).map_err(|error| bad(&error.to_string()))?;
            Some((connector.clone(), name))
        }
    };
    let host = uri
        .authority()
        .map_or("", |authority| authority.as_str().rsplit('@').next().unwrap_or_default());
    let host = HeaderValue::from_str(host).map_err(|error| bad(&error.to_string()))?;
    Ok(Address { name: name.to_owned(), socket, host, tls })
}

fn connector(path: &std::path::Path) -> Result<TlsConnector, Fault> {
    let bad =
        |error: &dyn std::fmt::Display| Fault::io("use the certificate in", path.display(), error);
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(path).map_err(|error| bad(&error))? {
        roots.add(certificate.map_err(|error| bad(&error))?).map_err(|error| bad(&error))?;
    }
    #[expect(deprecated, reason = "all TLS uses ring")]
    let config =
        ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().map_err(|error| bad(&error))?;
    Ok(TlsConnector::from(Arc::new(config.with_root_certificates(roots).with_no_client_auth())))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::{PeerFolder, Protocol, address};
    use crate::cli::BenchCli;

    #[tokio::test]
    async fn each_stage_gets_its_own_folder() {
        let line = "bench --skep x --target http://127.0.0.1:1 --target-kind s3 --target-bucket b";
        let options = BenchCli::parse_from(line.split(' ')).run.target;
        let root = async || {
            let folder = PeerFolder::create(&options).await.unwrap().unwrap();
            let Protocol::S3(s3) = folder.side.client.protocol() else { panic!("it is S3") };
            assert_eq!(s3.bucket, format!("b/{}", folder.name));
            folder.name
        };
        assert_ne!(root().await, root().await);
    }

    #[test]
    fn addresses_are_read_and_https_needs_an_authority() {
        let plain = address("http://127.0.0.1:8080/dav/x", "p", None).unwrap();
        assert_eq!((plain.socket.port(), plain.host.to_str().unwrap()), (8080, "127.0.0.1:8080"));
        assert!(
            address("https://127.0.0.1/", "p", None)
                .unwrap_err()
                .to_string()
                .contains("--target-ca")
        );
        assert!(address("/only/a/path", "p", None).is_err());
    }
}
