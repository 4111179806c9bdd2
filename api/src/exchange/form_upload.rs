//! Multipart form uploads. Each file is streamed to storage as it arrives.
//!
//! Invariant: the multipart parser gets a piece only if it can do nothing with what it has, so it
//! buffers little more than [`AHEAD_BYTES`] for any input. Left alone, it would read all available
//! data for each field, however short, and field headers of any length.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Poll, ready};

use axum::body::Body;
use axum::extract::multipart::Field;
use axum::extract::{FromRequest, Multipart, Request};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use percent_encoding::percent_decode_str;
use skep_metadata::wire::meta::v1::{Entry, Precondition};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use skep_ports::{BodyError, ByteStream};
use tokio::sync::mpsc;

use super::put_headers::DescribedUpload;
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::auth::token;
use crate::limits;
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;
use crate::service::files::tree::StatRequest;
use crate::service::paths::user_path::UserPath;
use crate::service::sharing::uploads::destination;

/// The capacity of the channel between the parser and the writer.
const PIECES_WAITING: usize = 2;
/// The maximum number of files in one form.
const FILES: usize = 1_000;

/// The maximum number of bytes that the parser may consume without producing a field or data.
const AHEAD_BYTES: usize = 16 * 1024;
/// The maximum length of a piece that the parser gets, in bytes.
const PIECE_BYTES: usize = 16 * 1024;
/// The maximum length of a text field, in bytes.
const TEXT_BYTES: usize = 1_024;

/// A file field whose file name is percent-encoded. A plain form cannot carry every name.
const ENCODED_FILE: &str = "encoded-file";
/// A file field whose file name is a relative path, as browsers send it for a chosen folder.
const PATH: &str = "path";
/// Like [`PATH`], but percent-encoded.
const ENCODED_PATH: &str = "encoded-path";

/// The input that the parser has consumed since it last produced output. Clones share it.
#[derive(Clone, Default)]
struct ReadAhead {
    bytes: Arc<AtomicUsize>,
    /// True if the parser has looked at all that it has, and found nothing.
    needs_more: Arc<AtomicBool>,
}

impl ReadAhead {
    /// Resets the counter, because the parser has produced output. Returns `answer` unchanged.
    fn found<T>(&self, answer: T) -> T {
        self.bytes.store(0, Ordering::Relaxed);
        self.needs_more.store(false, Ordering::Relaxed);
        answer
    }

    /// Wraps the parser's input. The stream pauses before each piece to let the parser process its
    /// buffer, and fails if the parser reaches the limit without producing anything.
    fn limit(
        &self,
        mut body: ByteStream,
    ) -> impl Stream<Item = Result<Bytes, BodyError>> + Send + use<> {
        let (ahead, mut rest) = (self.clone(), Bytes::new());
        stream::poll_fn(move |context| {
            if !ahead.needs_more.swap(true, Ordering::Relaxed) {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            if ahead.bytes.load(Ordering::Relaxed) > AHEAD_BYTES {
                let limit = u64::try_from(AHEAD_BYTES).expect("it is small");
                return Poll::Ready(Some(Err(BodyError::TooLong { limit })));
            }
            if rest.is_empty() {
                match ready!(body.poll_next_unpin(context)) {
                    Some(Ok(piece)) => rest = piece,
                    end => return Poll::Ready(end),
                }
            }
            let piece = rest.split_to(rest.len().min(PIECE_BYTES));
            ahead.bytes.fetch_add(piece.len(), Ordering::Relaxed);
            ahead.needs_more.store(false, Ordering::Relaxed);
            Poll::Ready(Some(Ok(piece)))
        })
    }
}

/// Stores the files of a form in a folder, and returns their number. With a `session`, the form
/// must start with that session's `proof` field.
pub(crate) async fn store_files(
    caller: &Caller,
    folder: &UserPath,
    request: Request,
    session: Option<&Secret>,
) -> Result<usize, Failure> {
    let (parts, body) = request.into_parts();
    let whole = DescribedUpload::of(&parts.headers)?.without_digests()?;
    if whole.mtime != 0 || whole.condition.is_some() {
        return Err(bad("a form cannot have a modification time or a condition; use PUT"));
    }
    let (body, leftover) = caller
        .app()
        .upload_buffers()
        .open(body, caller.context().remote, limits::FORM_BUFFER_BYTES)
        .await?;
    let ahead = ReadAhead::default();
    let request = Request::from_parts(parts, Body::from_stream(ahead.limit(body)));
    let stored = store_all(caller, session, folder, request, &ahead).await;
    if stored.is_err() {
        leftover.discard().await;
    }
    stored
}

async fn store_all(
    caller: &Caller,
    session: Option<&Secret>,
    folder: &UserPath,
    request: Request,
    ahead: &ReadAhead,
) -> Result<usize, Failure> {
    let mut form =
        Multipart::from_request(request, &()).await.map_err(|error| bad(&error.body_text()))?;
    let mut proven = session.is_none();
    let (mut stored, mut sender) = (0, String::new());
    // The folder that got the first file must get the others too.
    let mut within = Vec::new();
    while let Some(field) =
        ahead.found(form.next_field().await).map_err(|error| bad(&error.body_text()))?
    {
        match field.name() {
            Some("proof") => {
                let sent = short_text(field, ahead).await?;
                if !session.is_some_and(|session| token::form_proof_holds(session, &sent)) {
                    let why = "the form belongs to another session; reload the page";
                    return Err(Failure::new(ErrorCode::Forbidden, why));
                }
                proven = true;
            }
            Some("sender") if session.is_none() => {
                sender = sender_in(&short_text(field, ahead).await?);
            }
            // If no file was selected, browsers send a field with an empty file name.
            Some("file" | PATH) if proven && field.file_name() == Some("") => {}
            Some("file" | ENCODED_FILE | PATH | ENCODED_PATH) if proven && stored < FILES => {
                let names =
                    names_in(&field).ok_or_else(|| bad("the file's name cannot be read"))?;
                let path = destination(caller, folder, &sender, names)?;
                let is_nested = path.names().len() > folder.names().len() + 1;
                if is_nested && within.is_empty() && !folder.below().is_empty() {
                    // Only folders below the form's own may be created, so that one must exist.
                    let (proof, context) = (caller.at(folder)?, caller.context().continued());
                    within.push(
                        caller.service().stat(proof, StatRequest::default(), &context).await?.entry,
                    );
                }
                let request = PutRequest { recursive: is_nested, ..request_of(&sender, &within) };
                let file = store(caller, &path, request, field, ahead).await?;
                if !is_nested {
                    within = vec![file.parent];
                }
                stored += 1;
            }
            Some("file" | ENCODED_FILE | PATH | ENCODED_PATH) if proven => {
                return Err(Failure::new(
                    ErrorCode::TooLarge,
                    format!("a form may contain at most {FILES} files"),
                ));
            }
            _ => {
                return Err(bad("the form has an unknown field, or proof is not its first field"));
            }
        }
    }
    Ok(stored)
}

/// Reads a field of at most [`TEXT_BYTES`].
async fn short_text(mut field: Field<'_>, ahead: &ReadAhead) -> Result<String, Failure> {
    let mut text = Vec::new();
    while let Some(piece) =
        ahead.found(field.chunk().await).map_err(|error| bad(&error.body_text()))?
    {
        if text.len() + piece.len() > TEXT_BYTES {
            return Err(Failure::new(
                ErrorCode::TooLarge,
                format!("a text field may have at most {TEXT_BYTES} bytes"),
            ));
        }
        text.extend_from_slice(&piece);
    }
    String::from_utf8(text).map_err(|_other| bad("a text field must be UTF-8"))
}

/// Makes the name that a visitor has typed fit for the name of a folder.
fn sender_in(typed: &str) -> String {
    let plain = typed.replace(|sign: char| sign.is_control() || matches!(sign, '/' | '\\'), " ");
    let words: Vec<&str> = plain.split_whitespace().collect();
    words.join(" ").chars().take(limits::SENDER_CHARACTERS).collect()
}

fn request_of(sender: &str, within: &[Bytes]) -> PutRequest {
    let description = if sender.is_empty() { String::new() } else { format!("Sent by {sender}") };
    let condition = Some(Precondition { within: within.to_vec(), ..Precondition::default() });
    PutRequest { description, condition, ..PutRequest::default() }
}

/// Returns the names that lead from the form's folder to the file in a field.
fn names_in(field: &Field<'_>) -> Option<Vec<String>> {
    let sent = field.file_name()?;
    let decoded = || percent_decode_str(sent).decode_utf8().ok();
    Some(match field.name()? {
        ENCODED_FILE => vec![decoded()?.into_owned()],
        ENCODED_PATH => decoded()?.split('/').map(str::to_owned).collect(),
        PATH => sent.split('/').map(file_name).collect(),
        _ => vec![file_name(sent)],
    })
    .filter(|names: &Vec<String>| names.len() < limits::PATH_DEPTH)
}

/// Strips the directory path that some browsers send with a file name, and restores its quotes.
/// Source: HTML Standard, "multipart/form-data encoding algorithm".
fn file_name(sent: &str) -> String {
    let is_windows_path = sent.get(1..3) == Some(":\\") || sent.starts_with("\\\\");
    let name = sent.rsplit(|sign| sign == '/' || (sign == '\\' && is_windows_path)).next();
    name.unwrap_or_default().replace("%22", "\"")
}

/// Stores one file. The field borrows the form and cannot become an owned stream, so it is copied
/// into a channel concurrently with the write.
async fn store(
    caller: &Caller,
    path: &UserPath,
    request: PutRequest,
    field: Field<'_>,
    ahead: &ReadAhead,
) -> Result<Entry, Failure> {
    let proof = caller.at::<WriteContent>(path)?;
    let DescribedUpload { request: sent, digests, .. } = DescribedUpload::of(field.headers())?;
    let PutRequest { media_type, mtime, expected_length, .. } = sent;
    let request = PutRequest { media_type, mtime, expected_length, ..request };
    let (sender, mut receiver) = mpsc::channel::<Result<Bytes, BodyError>>(PIECES_WAITING);
    let body: ByteStream = Box::pin(stream::poll_fn(move |context| receiver.poll_recv(context)));
    let context = caller.context().continued();
    let writing = caller.service().put_file(
        proof,
        request,
        PutExtras::default(),
        digests.verify(body),
        &context,
    );
    let (put, ()) = tokio::join!(writing, pump(field, sender, ahead));
    put.map(|put| put.entry)
}

/// Forwards the data of a field until it ends or the receiver is dropped.
async fn pump(
    mut field: Field<'_>,
    sender: mpsc::Sender<Result<Bytes, BodyError>>,
    ahead: &ReadAhead,
) {
    loop {
        let (piece, last) = match ahead.found(field.chunk().await) {
            Ok(Some(piece)) => (Ok(piece), false),
            Ok(None) => return,
            Err(error) => (Err(BodyError::Broken(error.body_text())), true),
        };
        if sender.send(piece).await.is_err() || last {
            return;
        }
    }
}

fn bad(why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn read_ahead_is_limited() {
        let piece = Bytes::from(vec![b'a'; AHEAD_BYTES / 2]);
        let endless = stream::repeat_with(move || Ok(piece.clone()));
        let ahead = ReadAhead::default();
        let mut limited = Box::pin(ahead.limit(Box::pin(endless)));
        for _ in 0..10 {
            assert!(matches!(limited.next().await, Some(Ok(_))));
            ahead.found(());
        }
        for _ in 0..3 {
            assert!(matches!(limited.next().await, Some(Ok(_))));
        }
        assert!(matches!(limited.next().await, Some(Err(BodyError::TooLong { .. }))));
    }

    #[tokio::test]
    async fn short_fields_do_not_fill_the_parser() {
        let field = "--b\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n\r\n";
        let (piece, pieces) = (Bytes::from(field.repeat(200)), Arc::new(AtomicUsize::new(0)));
        let read = Arc::clone(&pieces);
        let endless = stream::repeat_with(move || {
            read.fetch_add(1, Ordering::Relaxed);
            Ok(piece.clone())
        });
        let ahead = ReadAhead::default();
        let body = Body::from_stream(ahead.limit(Box::pin(endless)));
        let request = Request::builder().header("content-type", "multipart/form-data; boundary=b");
        let request = request.body(body).expect("a request");
        let mut form = Multipart::from_request(request, &()).await.expect("a form");
        for _ in 0..1_000 {
            let mut field = ahead.found(form.next_field().await).expect("valid").expect("endless");
            while ahead.found(field.chunk().await).expect("valid").is_some() {}
        }
        assert!(pieces.load(Ordering::Relaxed) <= 6, "{pieces:?} pieces were read");
    }

    #[test]
    fn directories_are_stripped_from_file_names() {
        assert_eq!(file_name("C:\\Users\\a\\plan.pdf"), "plan.pdf");
        assert_eq!(file_name("dir/plan.pdf"), "plan.pdf");
        assert_eq!(file_name("plan.pdf"), "plan.pdf");
        assert_eq!(file_name(""), "");
    }
}
