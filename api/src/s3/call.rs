//! An authenticated request, with its headers and the parameters of its query.

use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use percent_encoding::percent_decode_str;
use s3s::S3ErrorCode as Code;
use skep_placement::ids::VersionId;

use super::auth::sign_in::Credential;
use super::failure::{S3Failure, S3Result, refuse};
use super::operation::{self, Operation};
use super::{Address, version_id};
use crate::app::Caller;

pub(super) struct Call {
    pub(super) caller: Caller,
    pub(super) credential: Credential,
    pub(super) operation: Operation,
    pub(super) method: Method,
    pub(super) uri: Uri,
    pub(super) is_https: bool,
    pub(super) headers: HeaderMap,
    pub(super) parameters: Parameters,
    pub(super) address: Address,
}

impl Call {
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        header(&self.headers, name)
    }

    /// Returns the parameter that selects the operation, or an empty string.
    pub(super) fn selector(&self) -> &str {
        operation::selector(&self.method, &self.parameters)
    }

    /// Returns the version that the query selects, or `None` for the current one.
    pub(super) fn version(&self) -> S3Result<Option<VersionId>> {
        version_id::parse(self.parameters.get("versionId"))
    }

    /// Returns the header that names the version `id`, or else repeats that of the query.
    pub(super) fn version_header(&self, id: Option<u64>) -> HeaderMap {
        version_id::header(version_id::HEADER, id, self.parameters.get("versionId"))
    }

    /// Fails if the request expects another owner than the caller, who is shown as the owner.
    pub(super) fn check_owner(&self) -> S3Result<()> {
        for name in ["x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner"] {
            if self.header(name).is_some_and(|it| !it.is_empty() && it != self.caller.login()) {
                return refuse(Code::AccessDenied, format!("{name} must be your login"));
            }
        }
        Ok(())
    }
}

/// The decoded parameters of a query, in their order. They may hold secrets.
pub(super) struct Parameters(pub(super) Vec<(String, String)>);

impl Parameters {
    /// Parses a query, and checks that the whole URI is UTF-8.
    pub(super) fn of(uri: &Uri) -> S3Result<Self> {
        let query = uri.query().unwrap_or_default();
        if [uri.path(), query].iter().any(|text| percent_decode_str(text).decode_utf8().is_err()) {
            return refuse(Code::InvalidURI, "the URI is not UTF-8");
        }
        Ok(Self::parse(query))
    }

    pub(super) fn parse(query: &str) -> Self {
        Self(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    /// Removes the options of a read that a client has sent without a value.
    pub(super) fn drop_empty_options(&mut self) {
        let is_option = |name: &str| {
            matches!(name, "partNumber" | "versionId") || name.starts_with("response-")
        };
        self.0.retain(|(name, value)| !value.is_empty() || !is_option(name));
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(sent, _)| sent == name).map(|(_, value)| value.as_str())
    }

    /// Returns a value, which is empty if the parameter is absent.
    pub(super) fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    pub(super) fn number(&self, name: &str) -> S3Result<Option<usize>> {
        match number::<usize>(name, self.get(name))? {
            Some(sent) if i32::try_from(sent).is_err() => {
                refuse(Code::InvalidArgument, format!("{name} must be at most {}", i32::MAX))
            }
            sent => Ok(sent),
        }
    }
}

pub(super) fn number<T: std::str::FromStr>(name: &str, text: Option<&str>) -> S3Result<Option<T>> {
    text.filter(|text| !text.is_empty()).map(str::parse).transpose().map_err(|_not_one| {
        S3Failure::new(Code::InvalidArgument, format!("{name} must be a whole number from 0"))
    })
}

pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    std::str::from_utf8(crate::request::headers::find(headers, name)?.as_bytes()).ok()
}

/// Sets a header, unless HTTP cannot carry it.
pub(super) fn set_header(headers: &mut HeaderMap, name: impl TryInto<HeaderName>, value: &str) {
    if let (Ok(name), Ok(value)) = (name.try_into(), HeaderValue::from_bytes(value.as_bytes())) {
        headers.insert::<HeaderName>(name, value);
    }
}
