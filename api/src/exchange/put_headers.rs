//! The one table of the headers that describe an upload, for every route but S3.
//!
//! Invariant: each of these headers is obeyed, or its request is refused before anything changes.

use axum::body::Body;
use bytes::Bytes;
use http::HeaderMap;
use skep_metadata::wire::meta::v1::EditorSave;
use skep_ports::error_code::{ErrorCode, Failure};

use super::body_screen::BodyScreen;
use super::digest::Digests;
use super::{conditions, http_date};
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::limits;
use crate::service::content::extras::PutExtras;
use crate::service::content::{PutRequest, PutResult};
use crate::service::paths::user_path::UserPath;

/// The header in which some clients send the modification time, in seconds.
pub(crate) const MTIME: &str = "x-oc-mtime";

/// The meaning of a header.
#[derive(Clone, Copy)]
enum UploadHeader {
    /// The length of the body. Two of them differ if a proxy has dropped a chunked body.
    Length,
    /// The length of the file, of which the body may be a part.
    TotalLength,
    Md5,
    DigestList,
    /// A list of the fields after the body, which are never read.
    Trailers,
    /// The body is only a piece of the file.
    Partial,
    /// A coding that the server would have to remove.
    ContentCoding,
    TransferCoding,
    MediaType,
    ModificationTime,
}

const HEADERS: [(&str, UploadHeader); 18] = [
    ("Content-Length", UploadHeader::Length),
    ("X-Expected-Entity-Length", UploadHeader::Length),
    ("OC-Total-Length", UploadHeader::TotalLength),
    ("Content-MD5", UploadHeader::Md5),
    ("Content-Digest", UploadHeader::DigestList),
    ("Repr-Digest", UploadHeader::DigestList),
    ("Digest", UploadHeader::DigestList),
    ("OC-Checksum", UploadHeader::DigestList),
    ("Trailer", UploadHeader::Trailers),
    ("Content-Range", UploadHeader::Partial),
    ("Range", UploadHeader::Partial),
    ("X-Update-Range", UploadHeader::Partial),
    ("OC-Chunked", UploadHeader::Partial),
    ("Content-Encoding", UploadHeader::ContentCoding),
    ("Content-Transfer-Encoding", UploadHeader::ContentCoding),
    ("Transfer-Encoding", UploadHeader::TransferCoding),
    ("Content-Type", UploadHeader::MediaType),
    ("X-OC-Mtime", UploadHeader::ModificationTime),
];

/// The codings that leave the bytes as they are. Some clients name a character set as a coding.
const NO_CODINGS: [&str; 5] = ["identity", "binary", "8bit", "7bit", "utf-8"];

/// An upload as its headers describe it.
#[derive(Debug, Default)]
pub(crate) struct DescribedUpload {
    pub(crate) request: PutRequest,
    /// The digests, with which the route must verify the body.
    pub(crate) digests: Digests,
    pub(crate) total_length: Option<u64>,
    /// See [`PutExtras::visitor_marks`].
    pub(crate) visitor_marks: Vec<Bytes>,
    /// See [`PutExtras::editor`].
    pub(crate) editor: Option<Box<EditorSave>>,
    /// The amount by which the file may exceed each quota of bytes.
    pub(crate) overdraft_bytes: u64,
    pub(crate) screen: Option<BodyScreen>,
}

impl DescribedUpload {
    pub(crate) fn of(headers: &HeaderMap) -> Result<Self, Failure> {
        let mut upload = Self::default();
        // A request has few headers, so comparing their names is cheaper than a lookup per row.
        let sent: Vec<&str> = headers.keys().map(http::HeaderName::as_str).collect();
        for (name, meaning) in HEADERS {
            if !sent.iter().any(|sent| sent.eq_ignore_ascii_case(name)) {
                continue;
            }
            for (repeats, value) in headers.get_all(name).iter().enumerate() {
                let text = String::from_utf8_lossy(value.as_bytes());
                let code = match meaning {
                    // Source: RFC 9112, section 6.1.
                    UploadHeader::TransferCoding => ErrorCode::Unsupported,
                    _ => ErrorCode::BadRequest,
                };
                let read = upload.read(meaning, text.trim(), repeats);
                read.map_err(|why| Failure::new(code, format!("{name}: {why}")))?;
            }
        }
        upload.request.condition = conditions::for_change(headers)?;
        Ok(upload)
    }

    fn read(
        &mut self,
        meaning: UploadHeader,
        text: &str,
        repeats: usize,
    ) -> Result<(), &'static str> {
        let require = |holds: bool, why: &'static str| holds.then_some(()).ok_or(why);
        let lower = text.to_ascii_lowercase();
        match meaning {
            // Clients send an empty header if they do not know the value.
            _ if text.is_empty() => Ok(()),
            UploadHeader::Length => set_length(&mut self.request.expected_length, text),
            UploadHeader::TotalLength => set_length(&mut self.total_length, text),
            UploadHeader::Md5 => self.digests.add_list(&format!("MD5:{text}")),
            UploadHeader::DigestList => self.digests.add_list(text),
            UploadHeader::Trailers => require(
                !["digest", "checksum", "md5"].iter().any(|word| lower.contains(word)),
                "send the digest as a header",
            ),
            UploadHeader::Partial => Err("partial uploads are not supported; send the whole file"),
            UploadHeader::ContentCoding => {
                require(NO_CODINGS.contains(&lower.as_str()), "send the file without a coding")
            }
            UploadHeader::TransferCoding => {
                require(lower == "chunked" && repeats == 0, "only chunked is supported")
            }
            UploadHeader::MediaType => {
                if text.is_ascii() && is_specific(&lower) {
                    text.clone_into(&mut self.request.media_type);
                }
                Ok(())
            }
            UploadHeader::ModificationTime => {
                let time = http_date::modification_time(text);
                self.request.mtime = time.ok_or("expected seconds since the Unix epoch")?;
                Ok(())
            }
        }
    }

    /// Returns the options of a request whose body is not the file, and so cannot verify a digest.
    pub(crate) fn without_digests(self) -> Result<PutRequest, Failure> {
        if self.digests != Digests::default() {
            let why = "this request cannot verify a digest; send it with a file or a part";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(self.request)
    }

    /// Stores the body as a whole file.
    pub(crate) async fn store(
        self,
        caller: &Caller,
        path: &UserPath,
        body: Body,
    ) -> Result<PutResult, Failure> {
        let Self { mut request, mut digests, total_length, visitor_marks, editor, screen, .. } =
            self;
        if total_length.is_some_and(|total| *request.expected_length.get_or_insert(total) != total)
        {
            let why = "OC-Total-Length: the body has another length";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let place = caller.place(path.clone())?.with_overdraft(self.overdraft_bytes);
        let proof = caller.authorize::<WriteContent, _>(place)?;
        request.expected_md5 = digests.take_md5();
        // rclone sends a SHA-1 to an ownCloud server, and later compares the MD5.
        let extras = digests.checksum().map_or_else(PutExtras::default, |checksum| PutExtras {
            want_md5: checksum.starts_with("SHA1:"),
            ..PutExtras::with_checksum(checksum)
        });
        let extras = PutExtras { visitor_marks, editor, ..extras };
        let (buffers, remote) = (caller.app().upload_buffers(), caller.context().remote);
        let (body, leftover) = buffers.open(body, remote, limits::UPLOAD_BUFFER_BYTES).await?;
        let body = screen.iter().fold(body, |body, screen| screen.apply(body));
        let (body, context) = (digests.verify(body), caller.context().continued());
        let put = caller.service().put_file(proof, request, extras, body, &context).await;
        if put.is_err() {
            leftover.discard().await;
        }
        put.map_err(|failure| screen.and_then(|screen| screen.refusal()).unwrap_or(failure))
    }
}

fn set_length(known: &mut Option<u64>, text: &str) -> Result<(), &'static str> {
    let length: u64 = text.parse().map_err(|_not_one| "this is not a number of bytes")?;
    if *known.get_or_insert(length) == length { Ok(()) } else { Err("the body has another length") }
}

/// Returns false for the generic media types that many clients send for every file. Guessing from
/// the file name gives a better result.
pub(crate) fn is_specific(media_type: &str) -> bool {
    let essence = media_type.split(';').next().unwrap_or_default().trim();
    !matches!(
        essence,
        "" | "application/octet-stream"
            | "application/x-www-form-urlencoded"
            | "binary/octet-stream"
    ) && media_type.len() <= limits::NAME_BYTES
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::DescribedUpload;
    use crate::service::content::PutRequest;

    fn request(pairs: &[(&'static str, &'static str)]) -> Result<PutRequest, String> {
        let headers: HeaderMap = pairs
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        let mut upload = DescribedUpload::of(&headers).map_err(|failure| failure.detail)?;
        Ok(PutRequest { expected_md5: upload.digests.take_md5(), ..upload.request })
    }

    #[test]
    fn upload_headers_are_parsed() {
        let read = request(&[
            ("content-length", "12"),
            ("content-type", "text/plain; charset=utf-8"),
            ("x-oc-mtime", "1751000000"),
            ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg=="),
            ("if-none-match", "*"),
        ])
        .expect("valid headers");
        assert_eq!((read.expected_length, read.mtime), (Some(12), 1_751_000_000_000_000));
        assert_eq!(read.expected_md5.map(|md5| md5[0]), Some(0xd4));
        assert_eq!(read.media_type, "text/plain; charset=utf-8");
        assert!(read.condition.is_some_and(|condition| condition.must_not_exist));
    }

    #[test]
    fn a_body_that_is_not_the_file_is_refused() {
        let (coding, announced) = ("transfer-encoding", "x-expected-entity-length");
        let length = |pairs: &[_]| request(pairs).map(|read| read.expected_length);
        assert_eq!(length(&[]), Ok(None));
        assert_eq!(length(&[("content-length", "0")]), Ok(Some(0)));
        assert_eq!(length(&[("content-length", "5"), (announced, "5")]), Ok(Some(5)));
        assert_eq!(length(&[(coding, "Chunked"), (announced, "0")]), Ok(Some(0)));
        for (bad, named) in [
            (&[("content-length", "0"), (announced, "5")][..], "X-Expected"),
            (&[(coding, "gzip, chunked")], "Transfer-Encoding"),
            (&[(coding, "gzip"), (coding, "chunked")], "Transfer-Encoding"),
            (&[(coding, "chunked"), (coding, "chunked")], "Transfer-Encoding"),
        ] {
            assert!(length(bad).expect_err("refused").starts_with(named), "{bad:?}");
        }
    }

    #[test]
    fn generic_media_type_is_ignored_and_invalid_headers_are_rejected() {
        let read = request(&[
            ("content-type", "application/octet-stream"),
            ("x-expected-entity-length", "5"),
        ])
        .expect("valid headers");
        assert_eq!((read.media_type.as_str(), read.expected_length), ("", Some(5)));
        for (bad, named) in [
            (("content-range", "bytes 0-1/2"), "Content-Range"),
            (("content-md5", "abc"), "Content-MD5"),
            (("x-oc-mtime", "now"), "X-OC"),
        ] {
            assert!(request(&[bad]).expect_err("refused").starts_with(named));
        }
    }
}
