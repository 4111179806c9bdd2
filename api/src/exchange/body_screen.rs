//! Refuses the two bodies of a PUT that contradict their own request: an HTML form in place of a
//! file, and no bytes for a path that names a folder.
//!
//! Invariant: neither a header nor the bytes alone cause a refusal. Programs label plain files as
//! forms, end the paths of files with a slash, and store files that consist of several parts.

use std::sync::{Arc, OnceLock};
use std::task::{Poll, ready};

use futures_util::{StreamExt, stream};
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{BodyError, ByteStream};

const IS_FORM: &str = "the body is a form, not the file; send the file itself, as curl -T does. \
                       To store the form as it is, send it as application/octet-stream";
const IS_FOLDER: &str = "a path that ends in a slash names a folder; create it with \
                         /a/tree/create, or leave out the slash to store an empty file";

/// The bodies that one request must not have.
#[derive(Debug)]
pub(crate) struct BodyScreen {
    /// The first bytes of the form that the request announces.
    form_start: Option<Vec<u8>>,
    names_folder: bool,
    refusal: Arc<OnceLock<Failure>>,
}

impl BodyScreen {
    /// Returns `None` if any body is a file's content.
    pub(crate) fn of(headers: &HeaderMap, path: &str) -> Option<Self> {
        let form_start = form_start(headers);
        let names_folder = path.ends_with('/');
        (form_start.is_some() || names_folder).then(|| Self {
            form_start,
            names_folder,
            refusal: Arc::default(),
        })
    }

    /// Ends a refused body with an error, so that nothing commits it.
    pub(crate) fn apply(&self, mut body: ByteStream) -> ByteStream {
        let refusal = Arc::clone(&self.refusal);
        let refuse = move |code: ErrorCode, why: &str| {
            refusal.get_or_init(|| Failure::new(code, why));
            Poll::Ready(Some(Err(BodyError::Broken(why.to_owned()))))
        };
        let mut unmatched = self.form_start.clone();
        let mut needs_bytes = self.names_folder;
        Box::pin(stream::poll_fn(move |context| {
            let piece = ready!(body.poll_next_unpin(context));
            match &piece {
                Some(Ok(bytes)) => {
                    needs_bytes &= bytes.is_empty();
                    unmatched = unmatched.take().and_then(|rest| rest_after(&rest, bytes));
                    if unmatched.take_if(|rest| rest.is_empty()).is_some() {
                        return refuse(ErrorCode::BadRequest, IS_FORM);
                    }
                }
                None if std::mem::take(&mut needs_bytes) => {
                    return refuse(ErrorCode::IsAFolder, IS_FOLDER);
                }
                Some(Err(_)) | None => {}
            }
            Poll::Ready(piece)
        }))
    }

    /// Returns the reason why the body was refused, if it was.
    pub(crate) fn refusal(&self) -> Option<Failure> {
        self.refusal.get().cloned()
    }
}

/// Returns the first line of a form with the request's boundary. Source: RFC 7578, section 4.1.
fn form_start(headers: &HeaderMap) -> Option<Vec<u8>> {
    let (essence, parameters) = headers.get(CONTENT_TYPE)?.to_str().ok()?.split_once(';')?;
    if !essence.trim().eq_ignore_ascii_case("multipart/form-data") {
        return None;
    }
    let mut parameters = parameters.split(';').filter_map(|parameter| parameter.split_once('='));
    let (_, boundary) =
        parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("boundary"))?;
    Some(format!("--{}\r\n", boundary.trim().trim_matches('"')).into_bytes())
}

/// Returns the part of `expected` that must still follow `piece`, or `None` if the two differ.
fn rest_after(expected: &[u8], piece: &[u8]) -> Option<Vec<u8>> {
    let (start, rest) = expected.split_at(expected.len().min(piece.len()));
    piece.starts_with(start).then(|| rest.to_vec())
}
