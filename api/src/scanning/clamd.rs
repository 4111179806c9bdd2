//! The client for ClamAV's daemon. Each command has a connection of its own.
//!
//! Source: the manual page clamd(8).

use std::io;
use std::time::Duration;

use bytes::{Buf, Bytes};
use futures_util::stream::BoxStream;
use futures_util::{TryStreamExt, stream};
use skep_metadata::wire::meta::v1::{Verdict, VerdictKind};
use skep_ports::BodyError;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_util::either::Either;

use super::examination::REMEDY;
use super::limits;

/// The reason in the verdict on bytes that the scanner has not accepted.
pub(super) const TOO_LONG: &str = "it is longer than the scanner's StreamMaxLength";
/// The reason in the verdict on a file, or a packed member, that is too large for the scanner.
pub(super) const TOO_LARGE: &str = "Heuristics.Limits.Exceeded.MaxFileSize";
/// The reason in the verdict on bytes that the scanner has taken without ever answering.
const UNANSWERED: &str = "the scanner gave no answer";
/// The start of the answer to more bytes than the scanner's `StreamMaxLength`.
const STREAM_REFUSAL: &str = "INSTREAM size limit exceeded";

type Socket = Either<TcpStream, UnixStream>;
pub(super) type SentBytes<'a> = BoxStream<'a, Result<Bytes, BodyError>>;

/// The reason why a scan has no verdict.
#[derive(Debug, thiserror::Error)]
pub(super) enum ScanFault {
    #[error("it does not answer")]
    Silent,
    #[error("it did not finish a scan within {0:?}")]
    Slow(Duration),
    #[error("the connection failed: {0}")]
    Connection(#[from] io::Error),
    #[error("its answer is not understood: {0:?}")]
    Unexpected(String),
    /// The scanner has reported an error, or has not answered the last byte. Either it or the
    /// content may be at fault.
    #[error("a scan has failed: {0}")]
    Unfinished(String),
    /// The scanner has a gap, although unread files are refused and it once passed the test.
    #[error("it {0}; {remedy}", remedy = REMEDY)]
    Weakened(&'static str),
    /// The content cannot be read, which is not the scanner's fault.
    #[error(transparent)]
    Unreadable(#[from] BodyError),
}

/// Scans a harmless text, and returns the version of the scanner.
pub(super) async fn probe(address: &str) -> Result<String, ScanFault> {
    ping(address).await?;
    let verdict = scan_sample(address, b"This is a test of the scanner.").await?;
    if verdict.kind() != VerdictKind::Clean {
        return Err(ScanFault::Unexpected(verdict.reason));
    }
    ask(address, b"zVERSION\0").await
}

/// Scans a few bytes, which must not take long.
pub(super) async fn scan_sample(address: &str, sample: &[u8]) -> Result<Verdict, ScanFault> {
    let bytes = Box::pin(stream::iter([Ok(Bytes::copy_from_slice(sample))]));
    let time = limits::scan_time(0) / 3;
    timeout(time, scan(address, bytes, time)).await.unwrap_or(Err(ScanFault::Slow(time)))
}

/// Returns true if the scanner would take a stream of this length. It refuses bytes as soon as they
/// are announced, so none are sent.
pub(super) async fn takes(address: &str, length: u64) -> Result<bool, ScanFault> {
    let length = u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes();
    let mut socket = connect(address, &[b"zINSTREAM\0".as_slice(), &length].concat()).await?;
    let _may_have_closed = socket.shutdown().await;
    let answer = timeout(limits::ANSWER_WAIT, read_answer(socket)).await;
    Ok(!matches!(answer, Ok(Ok(answer)) if answer.starts_with(STREAM_REFUSAL)))
}

/// Returns once the scanner has closed an idle session, as it does when it ends.
pub(super) async fn wait_for_end(address: &str) {
    if let Ok(socket) = connect(address, b"zIDSESSION\0").await {
        let _closed = read_answer(socket).await;
    }
}

/// Scans bytes. A scan may take long, but `clamd` answers pings meanwhile unless it hangs.
pub(super) async fn scan(
    address: &str,
    bytes: SentBytes<'_>,
    time: Duration,
) -> Result<Verdict, ScanFault> {
    let hang = async {
        loop {
            sleep(limits::PING_INTERVAL).await;
            if matches!(ping(address).await, Err(ScanFault::Silent)) {
                return ScanFault::Silent;
            }
        }
    };
    tokio::select! {
        ended = exchange(address, bytes, time) => ended,
        fault = hang => Err(fault),
    }
}

async fn exchange(
    address: &str,
    bytes: SentBytes<'_>,
    time: Duration,
) -> Result<Verdict, ScanFault> {
    let sent = timeout(time, send(address, bytes)).await;
    let (socket, written) = sent.unwrap_or(Err(ScanFault::Slow(time)))?;
    // After an error, the scanner answers and closes while the client still writes.
    let answer = match timeout(limits::CLAMD_SCAN_TIME + time, read_answer(socket)).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(ScanFault::Unexpected(part))) if !part.is_empty() => {
            return Err(ScanFault::Unexpected(part));
        }
        Ok(Err(_)) | Err(_) => {
            written?;
            return Err(ScanFault::Unfinished(UNANSWERED.to_owned()));
        }
    };
    let Some(verdict) = verdict_of(&answer) else {
        return Err(if answer.ends_with(" ERROR") {
            ScanFault::Unfinished(answer.trim_start_matches("stream: ").to_owned())
        } else {
            ScanFault::Unexpected(answer)
        });
    };
    if verdict.kind() == VerdictKind::Clean {
        written?;
    }
    Ok(verdict)
}

/// Returns the connection, and whether it has taken all bytes.
async fn send(
    address: &str,
    mut bytes: SentBytes<'_>,
) -> Result<(Socket, io::Result<()>), ScanFault> {
    let mut socket = connect(address, b"zINSTREAM\0").await?;
    let mut written = Ok(());
    while written.is_ok()
        && let Some(piece) = bytes.try_next().await?
    {
        // A piece without bytes would end the stream.
        if !piece.is_empty() {
            written = write_piece(&mut socket, &piece).await;
        }
    }
    if written.is_ok() {
        written = write_piece(&mut socket, &[]).await;
    }
    Ok((socket, written))
}

async fn write_piece(socket: &mut Socket, piece: &[u8]) -> io::Result<()> {
    let length = u32::try_from(piece.len()).map_err(io::Error::other)?.to_be_bytes();
    socket.write_all_buf(&mut Buf::chain(length.as_slice(), piece)).await
}

async fn ping(address: &str) -> Result<(), ScanFault> {
    let answer = ask(address, b"zPING\0").await?;
    if answer == "PONG" { Ok(()) } else { Err(ScanFault::Unexpected(answer)) }
}

async fn ask(address: &str, command: &[u8]) -> Result<String, ScanFault> {
    let exchange = async { read_answer(connect(address, command).await?).await };
    timeout(limits::ANSWER_WAIT, exchange).await.unwrap_or(Err(ScanFault::Silent))
}

async fn connect(address: &str, command: &[u8]) -> Result<Socket, ScanFault> {
    let connecting = timeout(limits::ANSWER_WAIT, open(address));
    let mut socket = connecting.await.map_err(|_elapsed| ScanFault::Silent)??;
    socket.write_all(command).await?;
    Ok(socket)
}

async fn open(address: &str) -> io::Result<Socket> {
    if address.starts_with('/') {
        return UnixStream::connect(address).await.map(Either::Right);
    }
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Either::Left(socket))
}

/// Reads up to the NUL that ends an answer. The result has only printable ASCII.
async fn read_answer(socket: Socket) -> Result<String, ScanFault> {
    let mut line = Vec::new();
    let mut reader = BufReader::new(socket.take(limits::ANSWER_BYTES_MAX as u64));
    reader.read_until(0, &mut line).await?;
    let is_whole = line.pop_if(|last| *last == 0).is_some();
    let printable = |byte: u8| if matches!(byte, b' '..=b'~') { char::from(byte) } else { '?' };
    let text = line.into_iter().map(printable).collect();
    if is_whole { Ok(text) } else { Err(ScanFault::Unexpected(text)) }
}

fn verdict_of(answer: &str) -> Option<Verdict> {
    let found = answer.strip_prefix("stream: ").and_then(|rest| rest.strip_suffix(" FOUND"));
    let (kind, reason) = match found {
        Some(name) if name.starts_with("Heuristics.Limits.Exceeded") => {
            (VerdictKind::Unscannable, name)
        }
        Some(name) if name.starts_with("Heuristics.Encrypted.") => (VerdictKind::Withheld, name),
        Some(name) => (VerdictKind::Infected, name),
        None if answer == "stream: OK" => (VerdictKind::Clean, ""),
        None if answer.starts_with(STREAM_REFUSAL) => (VerdictKind::Unscannable, TOO_LONG),
        None => return None,
    };
    Some(Verdict { kind: kind.into(), reason: reason.to_owned(), ..Verdict::default() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::{VerdictKind, verdict_of};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn only_the_exact_answer_is_clean(answer in "(stream: |OK| FOUND| ERROR|x){0,4}") {
            let is_clean = verdict_of(&answer).is_some_and(|it| it.kind() == VerdictKind::Clean);
            prop_assert_eq!(is_clean, answer == "stream: OK");
        }

        #[test]
        fn a_finding_keeps_its_name(name in "(OK|stream: | FOUND|[a-z.]){1,6}") {
            let verdict = verdict_of(&format!("stream: {name} FOUND")).unwrap();
            prop_assert_eq!((verdict.kind(), verdict.reason), (VerdictKind::Infected, name));
        }
    }
}
