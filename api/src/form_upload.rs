//! Multipart form uploads. Each file is streamed to storage as it arrives.
//!
//! Invariant: the multipart parser buffers at most [`AHEAD_BYTES`] plus one piece, for any input.
//! Without this limit it would read all available data, and field headers of any length.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, ready};

use axum::body::Body;
use axum::extract::multipart::Field;
use axum::extract::{FromRequest, Multipart, Request};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use percent_encoding::percent_decode_str;
use skep_metadata::wire::meta::v1::{Entry, Precondition};
use tokio::sync::mpsc;

use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::auth::secret::Secret;
use crate::auth::token;
use crate::error_code::{ErrorCode, Failure};
use crate::ports::{BodyError, ByteStream};
use crate::rest::body::{Leftover, streamed};
use crate::service::content::PutRequest;
use crate::service::user_path::UserPath;

/// The capacity of the channel between the parser and the writer.
const PIECES_WAITING: usize = 2;
/// The maximum number of files in one form.
const FILES: usize = 1_000;

/// The maximum number of bytes that the parser may consume without producing a field or data.
const AHEAD_BYTES: usize = 128 * 1024;
/// The maximum length of the `proof` field, in bytes.
const PROOF_BYTES: usize = 1_024;

/// A file field whose file name is percent-encoded. A plain form cannot carry every name.
const ENCODED_FILE: &str = "encoded-file";

/// The number of bytes that the parser has consumed since it last produced output.
#[derive(Clone, Default)]
struct ReadAhead(Arc<AtomicUsize>);

impl ReadAhead {
    /// Resets the counter, because the parser has produced output. Returns `answer` unchanged.
    fn found<T>(&self, answer: T) -> T {
        self.0.store(0, Ordering::Relaxed);
        answer
    }

    /// Wraps the parser's input. At the limit, the stream pauses once to let the parser process its
    /// buffer, and fails if the parser still produces nothing.
    fn limit(
        &self,
        mut body: ByteStream,
    ) -> impl Stream<Item = Result<Bytes, BodyError>> + Send + use<> {
        let ahead = Arc::clone(&self.0);
        let mut was_paused = false;
        stream::poll_fn(move |context| {
            if ahead.load(Ordering::Relaxed) >= AHEAD_BYTES {
                if was_paused {
                    return Poll::Ready(Some(Err(BodyError::TooLong {
                        limit: u64::try_from(AHEAD_BYTES).expect("it is small"),
                    })));
                }
                was_paused = true;
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            was_paused = false;
            let piece = ready!(body.poll_next_unpin(context));
            ahead.fetch_add(
                piece.as_ref().and_then(|piece| piece.as_ref().ok()).map_or(0, Bytes::len),
                Ordering::Relaxed,
            );
            Poll::Ready(piece)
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
    let (body, leftover) = Leftover::split(streamed(body));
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
    let mut stored = 0;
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
            // If no file was selected, browsers send a field with an empty file name.
            Some("file") if proven && field.file_name() == Some("") => {}
            Some("file" | ENCODED_FILE) if proven && stored < FILES => {
                let name = name_in(&field).ok_or_else(|| bad("the file's name cannot be read"))?;
                let file = store(caller, &folder.child(&name)?, within, field, ahead).await?;
                within = vec![file.parent];
                stored += 1;
            }
            Some("file" | ENCODED_FILE) if proven => {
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

/// Reads a field of at most [`PROOF_BYTES`].
async fn short_text(mut field: Field<'_>, ahead: &ReadAhead) -> Result<String, Failure> {
    let mut text = Vec::new();
    while let Some(piece) =
        ahead.found(field.chunk().await).map_err(|error| bad(&error.body_text()))?
    {
        if text.len() + piece.len() > PROOF_BYTES {
            return Err(Failure::new(
                ErrorCode::TooLarge,
                format!("proof: this field may have at most {PROOF_BYTES} bytes"),
            ));
        }
        text.extend_from_slice(&piece);
    }
    String::from_utf8(text).map_err(|_other| bad("proof: must be UTF-8"))
}

/// Returns the name of the file in a field.
fn name_in(field: &Field<'_>) -> Option<String> {
    let sent = field.file_name()?;
    if field.name() == Some(ENCODED_FILE) {
        return Some(percent_decode_str(sent).decode_utf8().ok()?.into_owned());
    }
    Some(file_name(sent))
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
    within: Vec<Bytes>,
    field: Field<'_>,
    ahead: &ReadAhead,
) -> Result<Entry, Failure> {
    let proof = caller.at::<WriteContent>(path)?;
    let media_type = field
        .content_type()
        .filter(|kind| *kind != "application/octet-stream")
        .unwrap_or_default()
        .to_owned();
    let condition = Some(Precondition { within, ..Precondition::default() });
    let request = PutRequest { media_type, condition, ..PutRequest::default() };
    let (sender, mut receiver) = mpsc::channel::<Result<Bytes, BodyError>>(PIECES_WAITING);
    let body: ByteStream = Box::pin(stream::poll_fn(move |context| receiver.poll_recv(context)));
    let context = caller.context().continued();
    let writing = caller.service().put_file(proof, request, body, &context);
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
    use bytes::Bytes;
    use futures_util::{StreamExt, stream};

    use super::{AHEAD_BYTES, ReadAhead, file_name};
    use crate::ports::BodyError;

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
        assert!(matches!(limited.next().await, Some(Ok(_))));
        assert!(matches!(limited.next().await, Some(Ok(_))));
        assert!(matches!(limited.next().await, Some(Err(BodyError::TooLong { .. }))));
    }

    #[test]
    fn directories_are_stripped_from_file_names() {
        assert_eq!(file_name("C:\\Users\\a\\plan.pdf"), "plan.pdf");
        assert_eq!(file_name("dir/plan.pdf"), "plan.pdf");
        assert_eq!(file_name("plan.pdf"), "plan.pdf");
        assert_eq!(file_name(""), "");
    }
}
