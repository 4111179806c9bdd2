//! Translates benchmark operations into requests for Skep, the limit program, WebDAV and S3.

mod limit;
mod s3;
pub(crate) mod skep;
mod webdav;

use std::sync::{PoisonError, RwLock};

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, RANGE};
use http::{HeaderMap, HeaderValue, Method, Request};

pub use s3::S3;

use crate::content::{Check, Content};
use crate::fault::Fault;
use crate::http_client::{BodyHandling, Connection, SendBody};

/// A protocol-independent request. Names are relative to the target's root and consist of letters,
/// digits, `.`, `-` and `/`.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Creates or replaces a file.
    Put(String, Content),
    /// Reads a file, or `(offset, length)` of it, and compares every byte.
    Get(String, Content, Option<(u64, u64)>),
    /// Creates empty files in one request.
    CreateFiles(Vec<String>),
    /// Creates folders in one request. Existing folders are not an error.
    CreateFolders(Vec<String>),
    /// Reads the metadata of a file or folder.
    Stat(String),
    /// Lists a page of a folder.
    List(String, ListingPage),
    /// Atomically writes small files, given as names and contents.
    Batch(Vec<(String, String)>),
    /// Atomically and permanently deletes files.
    BatchDelete(Vec<String>),
    /// Lists a page of a folder at a past instant and checks the file lengths.
    ListAt(String, ListingPage, PastFiles),
    /// Reads a file's metadata at a past instant.
    StatAt(String, PastFiles),
    /// Reads a file as it was at an instant, and compares every byte.
    GetAt(String, Content, String),
    /// Lists a file's versions and expects the given number.
    Versions(String, u64),
    /// Reads the change feed after a position and expects the given number of changes.
    Changes(String, u64),
    /// Makes an old version of a file current again.
    Revert {
        /// The id of the file.
        file: String,
        /// The id of the version.
        version: String,
        /// The expected length of the version, in bytes.
        length: u64,
    },
    /// Replaces a file if it still has the ETag saved from the previous response.
    PutIf(String, Content),
    /// Locks a file and saves the lock token.
    Lock(String),
    /// Replaces a file using the saved lock token.
    PutLocked(String, Content),
    /// Releases the lock using the saved lock token.
    Unlock(String),
    /// Sets a tag on a file and checks that the response contains it.
    SetTag(String, String),
    /// Searches for an exact tag value and expects only the given file.
    FindTag(String, String),
    /// Moves a file to the recycle bin.
    Recycle(String),
    /// Restores the named entry from the recycle bin.
    Unrecycle(String),
    /// Renames a file or folder.
    Rename(String, String),
    /// Deletes a file permanently.
    Delete(String),
    /// Copies a file.
    Copy(String, String),
}

/// A page of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListingPage {
    /// The number of entries to skip.
    pub offset: u64,
    /// The number of entries to request and expect.
    pub limit: u64,
    /// The difference between consecutive file numbers. The first file has the number `step - 1`.
    pub step: u64,
}

impl ListingPage {
    /// Returns the expected first and last names.
    fn ends(self) -> (String, String) {
        let file = |place: u64| file_of((place + 1) * self.step - 1);
        (file(self.offset), file(self.offset + self.limit.max(1) - 1))
    }
}

/// Returns the name of a numbered file.
pub(crate) fn file_of(number: u64) -> String {
    format!("f{number:07}")
}

/// A past instant and the length that the files had then.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PastFiles {
    /// Unix time in seconds, with a fraction.
    pub at: String,
    /// The length of each file, in bytes.
    pub length: u64,
}

/// The expected contents of a response.
#[derive(Debug)]
struct ExpectedBody {
    /// A string that occurs once per entry.
    marker: String,
    entries: u64,
    /// The first and last names, as they appear in the response.
    ends: Option<(String, String)>,
}

impl ExpectedBody {
    fn check(&self, answer: &str) -> Result<(), String> {
        let found = answer.matches(&self.marker).count();
        if u64::try_from(found) != Ok(self.entries) {
            return Err(format!(
                "listed {found} entries of {} instead of {}",
                self.marker, self.entries
            ));
        }
        // Search from both ends, so that a correct response is checked quickly.
        let (first, last) = self.ends.as_ref().map_or(("", ""), |(first, last)| (first, last));
        match (answer.find(first), answer.rfind(last)) {
            (Some(first), Some(last)) if first <= last => Ok(()),
            _other => Err(format!("did not list {first} to {last}")),
        }
    }
}

/// A request header that carries the saved ETag or lock token between a prefix and a suffix.
#[derive(Clone, Copy, Debug)]
struct SavedValueHeader {
    header: &'static str,
    before: &'static str,
    after: &'static str,
}

/// A request and the checks for its response.
#[derive(Debug)]
struct CheckedRequest {
    request: Request<SendBody>,
    take: BodyHandling,
    expected: Option<ExpectedBody>,
    sends: Option<SavedValueHeader>,
    /// The response header to save for later requests.
    saves: Option<&'static str>,
}

impl CheckedRequest {
    fn new(method: Method, path: &str) -> Result<Self, Fault> {
        let request = Request::builder().method(method).uri(path).body(SendBody::Empty);
        let request =
            request.map_err(|error| Fault::new(format!("invalid request path {path}: {error}")))?;
        Ok(Self { request, take: BodyHandling::Keep, expected: None, sends: None, saves: None })
    }

    fn sending(mut self, content: Content) -> Self {
        *self.request.body_mut() = SendBody::Content(content.body());
        self
    }

    fn json(mut self, body: &serde_json::Value) -> Self {
        *self.request.body_mut() = SendBody::Full(Bytes::from(body.to_string()));
        self.header(CONTENT_TYPE.as_str(), "application/json")
    }

    fn text(mut self, body: String) -> Self {
        *self.request.body_mut() = SendBody::Full(body.into());
        self
    }

    fn header(mut self, name: &'static str, value: &str) -> Self {
        if let Ok(value) = HeaderValue::from_str(value) {
            self.request.headers_mut().insert(name, value);
        }
        self
    }

    fn reading(self, content: Content, range: Option<(u64, u64)>) -> Self {
        let (offset, length) = range.unwrap_or((0, content.length));
        let call =
            Self { take: BodyHandling::Check(Check::range(content, offset, length)), ..self };
        match range {
            Some((first, length)) => {
                call.header(RANGE.as_str(), &format!("bytes={first}-{}", first + length - 1))
            }
            None => call,
        }
    }

    /// Expects `marker` to occur `entries` times in the response.
    fn expecting(self, marker: impl Into<String>, entries: u64) -> Self {
        Self { expected: Some(ExpectedBody { marker: marker.into(), entries, ends: None }), ..self }
    }

    /// Also expects these two names, in this order.
    fn between(mut self, first: String, last: String) -> Self {
        if let Some(expected) = &mut self.expected {
            expected.ends = Some((first, last));
        }
        self
    }

    fn saving(self, header: &'static str) -> Self {
        Self { saves: Some(header), ..self }
    }

    fn sending_saved(
        self,
        header: &'static str,
        before: &'static str,
        after: &'static str,
    ) -> Self {
        Self { sends: Some(SavedValueHeader { header, before, after }), ..self }
    }
}

/// The protocol that a server speaks.
#[derive(Debug)]
pub enum Protocol {
    /// REST and WebDAV of Skep, with a bearer token.
    Skep,
    /// The limit program.
    Limit,
    /// WebDAV below a path.
    WebDav {
        /// Path of the folder to work in, without a slash at the end.
        root: String,
    },
    /// S3, path style.
    S3(S3),
}

/// Performs operations using one protocol and one set of credentials.
#[derive(Debug)]
pub struct ProtocolClient {
    protocol: Protocol,
    /// The `Authorization` header.
    authorization: RwLock<Option<HeaderValue>>,
}

impl ProtocolClient {
    /// Creates a client without credentials.
    pub fn new(protocol: Protocol) -> Self {
        Self { protocol, authorization: RwLock::new(None) }
    }

    /// Returns the protocol in use.
    pub fn protocol(&self) -> &Protocol {
        &self.protocol
    }

    /// Sends this `Authorization` from now on.
    pub fn authorize(&self, value: &str) {
        *self.authorization.write().unwrap_or_else(PoisonError::into_inner) =
            HeaderValue::from_str(value).ok();
    }

    /// Adds the `Authorization` header, if there is one.
    pub fn add_authorization(&self, headers: &mut HeaderMap) {
        let authorization =
            self.authorization.read().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(value) = authorization {
            headers.insert(AUTHORIZATION, value);
        }
    }

    /// Returns whether the protocol supports an operation. Peers skip rows that they do not
    /// support.
    pub fn supports(&self, operation: &Operation) -> bool {
        self.call(operation).is_ok_and(|call| call.is_some())
    }

    fn call(&self, operation: &Operation) -> Result<Option<CheckedRequest>, Fault> {
        match &self.protocol {
            Protocol::Skep => skep::call(operation).map(Some),
            Protocol::Limit => limit::call(operation).map(Some),
            Protocol::WebDav { root } => webdav::call(root, operation),
            Protocol::S3(s3) => s3.call(operation),
        }
    }

    /// Performs an operation, checks the response and returns the content bytes transferred.
    ///
    /// # Errors
    /// If the request fails or the response is not as expected.
    pub async fn perform(
        &self,
        connection: &mut Connection,
        operation: &Operation,
    ) -> Result<u64, Fault> {
        self.perform_holding(connection, operation, &mut String::new()).await
    }

    /// Performs an operation that may send or update `held`, a saved ETag or lock token.
    ///
    /// # Errors
    /// See [`ProtocolClient::perform`].
    pub async fn perform_holding(
        &self,
        connection: &mut Connection,
        operation: &Operation,
        held: &mut String,
    ) -> Result<u64, Fault> {
        let call = self
            .call(operation)?
            .ok_or_else(|| Fault::new(format!("this protocol does not support {operation:?}")))?;
        let CheckedRequest { mut request, take, expected, sends, saves } = call;
        let called = format!("{} {}", request.method(), request.uri());
        if let Some(SavedValueHeader { header, before, after }) = sends {
            let value = Some(&*held)
                .filter(|held| !held.is_empty())
                .and_then(|held| format!("{before}{held}{after}").parse().ok());
            let value: HeaderValue = value.ok_or_else(|| {
                Fault::new(format!("{called}: no earlier response provided a value for {header}"))
            })?;
            request.headers_mut().insert(header, value);
        }
        match &self.protocol {
            Protocol::S3(s3) => s3.sign(&mut request, &connection.address().host)?,
            Protocol::Skep | Protocol::Limit | Protocol::WebDav { .. } => {
                self.add_authorization(request.headers_mut());
            }
        }
        let answer = connection.request(request, take).await?;
        let at = |fault: Fault| fault.at(format!("{:?}", connection.address()));
        if !answer.status.is_success() {
            let mut fault =
                Fault::new(format!("{called} answered {}: {}", answer.status, answer.shown()));
            fault.is_busy = answer.status == http::StatusCode::SERVICE_UNAVAILABLE;
            return Err(at(fault));
        }
        if let Some(expected) = expected {
            let checked = expected.check(&String::from_utf8_lossy(&answer.body));
            checked.map_err(|why| at(Fault::new(format!("{called} {why}"))))?;
        }
        if let Some(header) = saves {
            held.clear();
            held.push_str(
                answer
                    .headers
                    .get(header)
                    .and_then(|value| value.to_str().ok())
                    .unwrap_or_default(),
            );
        }
        Ok(match operation {
            Operation::Put(_, content)
            | Operation::PutIf(_, content)
            | Operation::PutLocked(_, content) => content.length,
            Operation::Get(..) | Operation::GetAt(..) => answer.length,
            _no_content => 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{ExpectedBody, ListingPage, Operation, Protocol, ProtocolClient};
    use crate::content::Content;

    #[test]
    fn unsupported_operations_are_detected() {
        let dav = ProtocolClient::new(Protocol::WebDav { root: "/dav".into() });
        let content = Content { seed: 1, length: 5 };
        assert!(
            dav.supports(&Operation::Put("a".into(), content))
                && dav.supports(&Operation::Rename("a".into(), "b".into()))
        );
        assert!(!dav.supports(&Operation::CreateFiles(vec!["a".into(), "b".into()])));
        assert!(
            ProtocolClient::new(Protocol::Skep).supports(&Operation::List(
                "a".into(),
                ListingPage { offset: 0, limit: 10, step: 1 }
            ))
        );
    }

    #[test]
    fn a_listing_is_checked_by_its_length_and_its_first_and_last_names() {
        let ends = |offset, limit, step| ListingPage { offset, limit, step }.ends();
        assert_eq!(ends(10, 5, 1), ("f0000010".to_owned(), "f0000014".to_owned()));
        assert_eq!(ends(0, 2, 2), ("f0000001".to_owned(), "f0000003".to_owned()));
        let expected = ExpectedBody {
            marker: "Uuid".into(),
            entries: 2,
            ends: Some(("/a".into(), "/b".into())),
        };
        assert_eq!(expected.check("Uuid /a Uuid /b"), Ok(()));
        assert!(expected.check("Uuid /a Uuid /b Uuid").unwrap_err().contains("3 entries"));
        assert!(
            expected.check("Uuid /b Uuid /a").is_err()
                && expected.check("Uuid /a Uuid /c").is_err()
        );
    }
}
