//! The socket to a directory, and the task that serves it.
//!
//! `ldap3` buffers answers of any size, and parses them with unbounded recursion. A stack overflow
//! cannot be caught, so `ldap3` gets only one end of a socket pair. This module does the TLS, and
//! passes on the messages that it has checked.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use ldap3::asn1::{Tag, parse_tag};
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, LdapError, LdapResult, StdStream};
use reqwest::Url;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use skep_ports::outside::contain;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tokio_util::task::AbortOnDropHandle;

use super::dial::dial;
use super::message::{LdapMessage, not_ldap, too_large};
use crate::connectors::error::ConnectorError;
use crate::connectors::settings::ConnectorSettings;
use crate::connectors::tls;
use crate::limits::{CONNECTOR_WAIT, DIRECTORY_ANSWER_WAIT};

/// The extended request for StartTLS, as message 1. Source: RFC 4511, section 4.14.
const START_TLS: &[u8] = b"\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037";

type DirectorySocket = Either<TcpStream, TlsStream<TcpStream>>;
type ConnectError = Box<dyn Error + Send + Sync>;

/// An open connection. Dropping it ends the task and closes the socket.
pub(super) struct LdapConnection {
    ldap: Ldap,
    /// The memory that answers may take after each request.
    answer_bytes: usize,
    bytes_left: Arc<AtomicUsize>,
    /// The task, which returns the reason for its end.
    driver: Shared<BoxFuture<'static, String>>,
}

impl LdapConnection {
    pub(super) async fn open(
        url: &str,
        settings: &ConnectorSettings,
        answer_bytes: usize,
    ) -> Result<Self, ConnectorError> {
        let tls = tls::client_config(&settings.authority)?;
        let open = async {
            let server = connect(url, settings, tls).await?;
            Self::over(server, answer_bytes).await
        };
        let opened = contain(CONNECTOR_WAIT, Box::pin(open)).await;
        let opened = opened.unwrap_or_else(|fault| Err(fault.into()));
        opened.map_err(|cause| ConnectorError::Unreachable { url: url.to_owned(), cause })
    }

    async fn over(server: DirectorySocket, answer_bytes: usize) -> Result<Self, ConnectError> {
        let (client, inner) = UnixStream::pair()?;
        let options = LdapConnSettings::new().set_std_stream(StdStream::Unix(inner.into_std()?));
        let (parser, ldap) = LdapConnAsync::with_settings(options, "ldapi:///").await?;
        let bytes_left = Arc::new(AtomicUsize::new(answer_bytes));
        let work = drive(parser, client, server, Arc::clone(&bytes_left)).boxed();
        let task = AbortOnDropHandle::new(tokio::spawn(contain(Duration::MAX, work)));
        let driver = task.map(|ended| match ended {
            Ok(Ok(reason)) => reason,
            Ok(Err(fault)) => fault.to_string(),
            Err(cancelled) => cancelled.to_string(),
        });
        Ok(Self { ldap, answer_bytes, bytes_left, driver: driver.boxed().shared() })
    }

    /// Returns a handle for one request, during which the server may be silent for `silence`.
    pub(super) fn handle(&self, silence: Duration) -> Ldap {
        let mut ldap = self.ldap.clone();
        ldap.with_timeout(silence);
        ldap
    }

    /// Runs the request of a handle.
    pub(super) async fn run<T>(
        &self,
        request: BoxFuture<'_, Result<T, LdapError>>,
    ) -> Result<T, ConnectorError> {
        self.bytes_left.store(self.answer_bytes, Ordering::Relaxed);
        let error = match contain(DIRECTORY_ANSWER_WAIT, request).await? {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        let is_closed = matches!(
            error,
            LdapError::OpSend { .. } | LdapError::ResultRecv { .. } | LdapError::EndOfStream
        );
        if is_closed && let Ok(reason) = timeout(CONNECTOR_WAIT, self.driver.clone()).await {
            return Err(ConnectorError::Disconnected(reason));
        }
        Err(error.into())
    }
}

async fn connect(
    url: &str,
    settings: &ConnectorSettings,
    tls: ClientConfig,
) -> Result<DirectorySocket, ConnectError> {
    let url = Url::parse(url)?;
    let begins_plain = url.scheme() == "ldap";
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
    let port = url.port().unwrap_or(if begins_plain { 389 } else { 636 });
    let mut socket = dial(host.clone(), port).await?;
    socket.set_nodelay(true)?;
    if begins_plain {
        if settings.without_tls {
            return Ok(Either::Left(socket));
        }
        socket.write_all(START_TLS).await?;
        let answer = LdapMessage::read(&mut socket).await?;
        result_in(&answer).ok_or_else(not_ldap)?.success()?;
    }
    let name = ServerName::try_from(host)?;
    Ok(Either::Right(TlsConnector::from(Arc::new(tls)).connect(name, socket).await?))
}

fn result_in(answer: &LdapMessage) -> Option<LdapResult> {
    let (_, envelope) = parse_tag(&answer.bytes).ok()?;
    let response = envelope.expect_constructed()?.into_iter().nth(1)?;
    Some(Tag::StructureTag(response).into())
}

/// Serves a connection, and returns the reason for its end.
async fn drive(
    parser: LdapConnAsync,
    mut client: UnixStream,
    server: DirectorySocket,
    bytes_left: Arc<AtomicUsize>,
) -> String {
    let relay = async {
        let (mut requests, mut to_client) = client.split();
        let (answers, mut to_server) = tokio::io::split(server);
        let ended = tokio::select! {
            sent = tokio::io::copy(&mut requests, &mut to_server) => sent.map(drop),
            passed = pass_answers(BufReader::new(answers), &mut to_client, &bytes_left) => passed,
        };
        // The parser ends when it has read all that was passed on.
        let _already_closed = to_client.shutdown().await;
        ended
    };
    match tokio::join!(parser.drive(), relay) {
        (Err(error), _) => error.to_string(),
        (_, Err(error)) if error.kind() != io::ErrorKind::UnexpectedEof => error.to_string(),
        _ => "the server has closed it".to_owned(),
    }
}

async fn pass_answers(
    mut server: impl AsyncRead + Unpin,
    client: &mut (impl AsyncWrite + Unpin),
    bytes_left: &AtomicUsize,
) -> io::Result<()> {
    loop {
        let message = LdapMessage::read(&mut server).await?;
        if bytes_left.fetch_sub(message.parsed_bytes, Ordering::Relaxed) < message.parsed_bytes {
            return Err(too_large());
        }
        client.write_all(&message.bytes).await?;
    }
}
