//! Recognises S3 requests, and maps buckets and keys to paths.
//!
//! The signature selects S3, not the path, so a bucket may have the name of any other route.

use axum::extract::Request;
use http::Uri;
use percent_encoding::percent_decode_str;
use s3s::S3ErrorCode as Code;
use unicode_normalization::UnicodeNormalization;

use super::call::header;
use super::failure::{S3Failure, S3Result};
use super::left_out::is_form;
use crate::app::{App, Caller};
use crate::error_code::{ErrorCode, Failure};
use crate::request::headers::find;
use crate::service::objects::{ObjectPath, buckets};
use crate::service::paths::name::check_name;

/// The buckets of Cells' clients, which hold all workspaces as `<slug>/<path>`.
pub(super) const JOINT_BUCKETS: [&str; 2] = ["io", DATA_BUCKET];
/// The joint bucket whose name people also choose for a bucket of their own.
pub(super) const DATA_BUCKET: &str = "data";

/// The bucket and the key that a request names. Either may be empty.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    pub(super) bucket: String,
    pub(super) key: String,
    /// True if the bucket is named by the host instead of the path.
    pub(super) is_in_host: bool,
}

impl Address {
    /// Returns the address of an S3 request, or `None` for another protocol.
    pub(crate) fn of(
        app: &App,
        request: &Request,
        is_route: impl FnOnce(&Uri) -> bool,
    ) -> Option<Self> {
        if !is_s3(request, is_route) {
            return None;
        }
        let path = percent_decode_str(request.uri().path()).decode_utf8_lossy();
        Some(match bucket_in_host(app, request) {
            Some(bucket) => Self { is_in_host: true, ..Self::parse(&format!("{bucket}{path}")) },
            None => Self::parse(&path),
        })
    }

    /// Parses `bucket/key`, with or without a leading slash.
    pub(super) fn parse(path: &str) -> Self {
        let path = path.strip_prefix('/').unwrap_or(path);
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        Self { bucket: bucket.to_owned(), key: key.to_owned(), is_in_host: false }
    }

    pub(super) fn with_key(&self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self.clone() }
    }

    pub(super) fn is_joint(&self) -> bool {
        JOINT_BUCKETS.contains(&self.bucket.as_str())
    }

    /// Returns the path that security policies and the audit log see, however it was addressed.
    pub(crate) fn gate_path(&self) -> String {
        ["/io/", self.in_workspaces().as_str()].concat()
    }

    /// Returns `<slug>/<path>`. Cells' clients mix S3 with REST, so their keys follow its rules.
    fn in_workspaces(&self) -> String {
        if self.is_joint() {
            self.key.trim_start_matches('/').nfc().collect()
        } else {
            [self.bucket.as_str(), "/", self.key.as_str()].concat()
        }
    }

    /// Fails if the bucket is missing or hidden.
    pub(super) fn check_bucket(&self, caller: &Caller) -> S3Result<()> {
        if !self.is_joint() {
            let missing = S3Failure::mapping(ErrorCode::NotFound, Code::NoSuchBucket);
            buckets::find(caller, &self.bucket).map_err(missing)?;
        }
        Ok(())
    }

    /// Returns the entry to write, unless a tree cannot hold the key exactly as it is.
    pub(super) fn target(&self, caller: &Caller) -> S3Result<ObjectPath> {
        self.outside_bin(caller).map_err(S3Failure::of_write)
    }

    /// Returns the entry to read or delete. A key that cannot be written is absent.
    pub(super) fn source(&self, caller: &Caller) -> S3Result<ObjectPath> {
        let object = if self.is_joint() { self.object() } else { self.outside_bin(caller) };
        object.map_err(S3Failure::of_lookup)
    }

    fn outside_bin(&self, caller: &Caller) -> Result<ObjectPath, Failure> {
        let object = self.object()?;
        // Only a caller who sees the workspace may learn which of its paths are bins.
        if caller.place(object.path.clone())?.is_in_recycle_bin() {
            buckets::find(caller, object.path.slug().unwrap_or_default())?;
            let why = format!("{}: this is the path of the recycle bin", self.key);
            return Err(Failure::new(ErrorCode::NameInvalid, why));
        }
        Ok(object)
    }

    fn object(&self) -> Result<ObjectPath, Failure> {
        let whole = self.in_workspaces();
        let path = whole.strip_suffix('/').filter(|_| !self.key.is_empty()).unwrap_or(&whole);
        let checked = path.split('/').try_for_each(check_name);
        checked.map_err(|failure| failure.at(&format!("the key {:?}", self.key)))?;
        Ok(ObjectPath { path: path.parse()?, is_folder: whole.ends_with('/') })
    }
}

fn is_s3(request: &Request, is_route: impl FnOnce(&Uri) -> bool) -> bool {
    let (uri, headers) = (request.uri(), request.headers());
    let is_key =
        |it: &str| it.starts_with("X-Amz-Credential=") || it.starts_with("AWSAccessKeyId=");
    let has = |name| find(headers, name).is_some();
    let text = |name| str::from_utf8(find(headers, name)?.as_bytes()).ok();
    let first = uri.path().as_bytes().split(|byte| *byte == b'/').nth(1);
    text("authorization").is_some_and(|value| value.starts_with("AWS"))
        || uri.query().is_some_and(|query| query.split('&').any(is_key))
        || JOINT_BUCKETS.iter().any(|bucket| first == Some(bucket.as_bytes()))
        || text("access-control-request-headers").is_some_and(|it| it.contains("x-amz-"))
        // An SDK without credentials should get an error that it understands.
        || has("amz-sdk-invocation-id")
        || (has("x-amz-date")
            && text("authorization").is_none_or(str::is_empty))
        // The signature of a form is in its body. It is posted to a bucket, which is no route.
        || (is_form(request.method(), headers)
            && !uri.path().trim_matches('/').contains('/')
            && !is_route(uri))
}

fn bucket_in_host<'a>(app: &App, request: &'a Request) -> Option<&'a str> {
    let public: Uri = app.options().public_url.as_ref()?.parse().ok()?;
    let host = header(request.headers(), "host")?.split(':').next()?;
    host.strip_suffix(public.host()?)?.strip_suffix('.')
}
