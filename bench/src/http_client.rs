//! A keep-alive HTTP/1.1 connection that sends one request at a time and verifies responses as they
//! stream.
//!
//! It is deliberately minimal, because it shares the machine with the servers it measures.

use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::content::{Check, ContentBody};
use crate::fault::Fault;

/// The connect timeout.
const DIAL_MAX: Duration = Duration::from_secs(5);
/// The request timeout, long enough to transfer a gigabyte.
const REQUEST_MAX: Duration = Duration::from_secs(180);
/// The maximum length of an error body to display.
const SHOWN_BYTES_MAX: usize = 300;

/// The address of a server.
#[derive(Clone)]
pub struct Address {
    /// The name to show in messages.
    pub name: String,
    /// The IP address and port.
    pub socket: SocketAddr,
    /// The `Host` header.
    pub host: HeaderValue,
    /// TLS, with the name the certificate must have.
    pub tls: Option<(TlsConnector, ServerName<'static>)>,
}

impl Address {
    /// Returns the address of a plain HTTP server on this machine.
    pub(crate) fn on_loopback(name: &str, port: u16) -> Result<Arc<Self>, Fault> {
        let socket = SocketAddr::from(([127, 0, 0, 1], port));
        let host = HeaderValue::from_str(&socket.to_string());
        let host = host.map_err(|error| Fault::io("name", socket, error))?;
        Ok(Arc::new(Self { name: name.to_owned(), socket, host, tls: None }))
    }
}

impl std::fmt::Debug for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at {}", self.name, self.socket)
    }
}

/// The body of a request.
#[derive(Debug)]
pub enum SendBody {
    /// An empty body.
    Empty,
    /// A body held in memory.
    Full(Bytes),
    /// A body generated while it is sent.
    Content(ContentBody),
}

impl Body for SendBody {
    type Data = Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        match &mut *self {
            Self::Empty => Poll::Ready(None),
            Self::Full(bytes) => {
                let bytes = std::mem::take(bytes);
                *self = Self::Empty;
                Poll::Ready(Some(Ok(Frame::data(bytes))))
            }
            Self::Content(content) => Pin::new(content).poll_frame(context),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Empty => true,
            Self::Full(bytes) => bytes.is_empty(),
            Self::Content(content) => content.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Empty => SizeHint::with_exact(0),
            Self::Full(bytes) => {
                SizeHint::with_exact(u64::try_from(bytes.len()).expect("usize fits u64"))
            }
            Self::Content(content) => content.size_hint(),
        }
    }
}

/// The way to handle a response body.
#[derive(Debug)]
pub enum BodyHandling {
    /// Buffers the body.
    Keep,
    /// Verifies the body against the expected content and discards it.
    Check(Check),
}

/// A completely received response.
#[derive(Debug)]
pub struct BufferedResponse {
    /// The HTTP status code.
    pub status: StatusCode,
    /// The response headers.
    pub headers: HeaderMap,
    /// The body, if buffering was requested or the status is an error.
    pub body: Vec<u8>,
    /// The length of the body in bytes.
    pub length: u64,
}

impl BufferedResponse {
    /// Returns the start of the body for use in messages.
    pub fn shown(&self) -> String {
        let end = self.body.len().min(SHOWN_BYTES_MAX);
        String::from_utf8_lossy(&self.body[..end]).trim().replace('\n', " ")
    }
}

/// A connection to one server. It opens on first use and reopens if the server closes it.
#[derive(Debug)]
pub struct Connection {
    address: Arc<Address>,
    source: Option<Ipv4Addr>,
    sender: Option<SendRequest<SendBody>>,
}

impl Connection {
    /// Creates a connection without opening it.
    pub fn new(address: Arc<Address>) -> Self {
        Self { address, source: None, sender: None }
    }

    /// Connects from this local address.
    pub(crate) fn with_source(self, source: Ipv4Addr) -> Self {
        Self { source: Some(source), ..self }
    }

    /// Returns the server's address.
    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Connects now, so that connecting is not part of the measurement.
    ///
    /// # Errors
    /// If the server does not accept the connection.
    pub async fn open_now(&mut self) -> Result<(), Fault> {
        let opened = self.open().await.map(|_sender| ());
        opened.map_err(|why| Fault::new(why).at(format!("{:?}", self.address)))
    }

    /// Sends a request and receives the complete response.
    ///
    /// # Errors
    /// If the request fails or the body does not match the expected content.
    pub async fn request(
        &mut self,
        mut request: Request<SendBody>,
        take: BodyHandling,
    ) -> Result<BufferedResponse, Fault> {
        request.headers_mut().insert(HOST, self.address.host.clone());
        if request.headers().get(CONTENT_LENGTH).is_none()
            && let Some(length) = request.body().size_hint().exact()
            && (length > 0 || request.method() == http::Method::PUT)
        {
            request.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from(length));
        }
        let called = (request.method().clone(), request.uri().path().to_owned());
        let answered = match timeout(REQUEST_MAX, self.exchange(request, take)).await {
            Ok(answered) => answered,
            Err(_elapsed) => Err(format!("no answer in {REQUEST_MAX:?}")),
        };
        answered.map_err(|why| {
            self.sender = None;
            Fault::new(format!("{} {}: {why}", called.0, called.1))
                .at(format!("{:?}", self.address))
        })
    }

    /// Sends a request for an endless stream and returns once the response headers arrive.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn begin(
        &mut self,
        mut request: Request<SendBody>,
    ) -> Result<Response<Incoming>, Fault> {
        request.headers_mut().insert(HOST, self.address.host.clone());
        let called = request.uri().path().to_owned();
        let begun = async {
            let sender = self.open().await?;
            sender.ready().await.map_err(|error| error.to_string())?;
            sender.send_request(request).await.map_err(|error| chain(&error))
        };
        let begun = timeout(DIAL_MAX, begun)
            .await
            .unwrap_or_else(|_elapsed| Err(format!("no response headers within {DIAL_MAX:?}")));
        begun
            .map_err(|why| Fault::new(format!("{called}: {why}")).at(format!("{:?}", self.address)))
    }

    async fn exchange(
        &mut self,
        request: Request<SendBody>,
        take: BodyHandling,
    ) -> Result<BufferedResponse, String> {
        let sender = self.open().await?;
        sender.ready().await.map_err(|error| error.to_string())?;
        let mut response = sender.send_request(request).await.map_err(|error| chain(&error))?;
        let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
        let mut check = match take {
            BodyHandling::Check(check) if status.is_success() => Some(check),
            BodyHandling::Check(_) | BodyHandling::Keep => None,
        };
        let (mut body, mut length) = (Vec::new(), 0);
        while let Some(frame) = response.body_mut().frame().await {
            let frame = frame.map_err(|error| {
                format!("the body broke off after {length} bytes: {}", chain(&error))
            })?;
            let Some(data) = frame.data_ref() else { continue };
            length += u64::try_from(data.len()).expect("usize fits u64");
            match &mut check {
                Some(check) => check.take(data),
                None => body.extend_from_slice(data),
            }
        }
        if let Some(check) = check {
            check.verdict()?;
        }
        Ok(BufferedResponse { status, headers, body, length })
    }

    async fn open(&mut self) -> Result<&mut SendRequest<SendBody>, String> {
        if self.sender.as_ref().is_none_or(SendRequest::is_closed) {
            let dialled = timeout(DIAL_MAX, dial(self.source, self.address.socket)).await;
            let stream = dialled
                .map_err(|_elapsed| format!("no connection in {DIAL_MAX:?}"))?
                .map_err(|error| error.to_string())?;
            stream.set_nodelay(true).map_err(|error| error.to_string())?;
            let sender = match &self.address.tls {
                None => serve(stream).await?,
                Some((connector, name)) => {
                    serve(
                        connector
                            .connect(name.clone(), stream)
                            .await
                            .map_err(|error| format!("TLS: {error}"))?,
                    )
                    .await?
                }
            };
            self.sender = Some(sender);
        }
        self.sender.as_mut().ok_or_else(|| "no connection".to_owned())
    }
}

async fn dial(source: Option<Ipv4Addr>, server: SocketAddr) -> std::io::Result<TcpStream> {
    let Some(source) = source else { return TcpStream::connect(server).await };
    let socket = TcpSocket::new_v4()?;
    socket.bind((source, 0).into())?;
    socket.connect(server).await
}

async fn serve<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
) -> Result<SendRequest<SendBody>, String> {
    let (sender, connection) =
        handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
    // The task exits when the sender is dropped. Its errors surface through the requests.
    tokio::spawn(connection);
    Ok(sender)
}

fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}
