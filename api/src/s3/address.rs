//! Recognises S3 requests, and maps buckets and keys to paths.
//!
//! The signature selects S3, not the path, so a bucket may have the name of any other route.

use std::borrow::Cow;
use std::sync::Arc;

use axum::extract::Request;
use http::Uri;
use percent_encoding::percent_decode_str;
use s3s::S3ErrorCode as Code;
use skep_metadata::state::name::{composed, is_composed};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::TokenRecord;
use skep_ports::error_code::{ErrorCode, Failure};

use super::call::header;
use super::failure::{S3Failure, S3Result};
use super::operation::is_form;
use super::public::routes::is_for_bucket;
use crate::app::{App, Caller};
use crate::request::context::RequestContext;
use crate::request::facts::path_fact;
use crate::request::headers::find;
use crate::service::objects::{ObjectPath, buckets, spelling};
use crate::service::paths::name::check_name;
use crate::service::paths::user_path::UserPath;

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
    kind: BucketKind,
}

/// The meaning of a bucket's name. It is provisional until [`Address::resolved`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BucketKind {
    /// All workspaces.
    Joint,
    /// A workspace from `CreateBucket`.
    Created,
    /// Another workspace, or none.
    Other,
}

impl Address {
    /// Returns the address of an S3 request, or `None` for another protocol.
    pub(crate) fn of(
        app: &App,
        request: &Request,
        is_route: impl Fn(&Uri) -> bool,
    ) -> Option<Self> {
        if !is_s3(request)
            && !is_form_for_bucket(app, request, &is_route)
            && !is_for_bucket(app, request, || bucket_in_host(app, request), &is_route)
        {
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
        let kind =
            if JOINT_BUCKETS.contains(&bucket) { BucketKind::Joint } else { BucketKind::Other };
        Self { bucket: bucket.to_owned(), key: key.to_owned(), is_in_host: false, kind }
    }

    /// Decides what the bucket and the key mean to the holder of a key pair, or to anybody else.
    pub(super) fn resolved(
        mut self,
        view: &SystemView,
        pair: Option<&TokenRecord>,
    ) -> Result<Self, Failure> {
        if self.is_joint() && pair.is_none_or(|pair| pair.s3_bucket != self.bucket) {
            return Ok(self);
        }
        let workspace = view.shared_workspace_by_slug(&self.bucket)?;
        let is_created = workspace.is_some_and(|it| buckets::is_bucket(&it));
        self.kind = if is_created { BucketKind::Created } else { BucketKind::Other };
        let slashes = self.ignored_slashes(&self.key);
        self.key.replace_range(..slashes, "");
        Ok(self)
    }

    /// Like [`Self::resolved`], after the sign-in.
    pub(super) fn resolved_for(self, caller: &Caller) -> Result<Self, Failure> {
        let pair =
            if self.bucket == DATA_BUCKET { caller.who().token(caller.view())? } else { None };
        self.resolved(caller.view(), pair.as_ref())
    }

    /// Returns the context in which a key pair passes the gate. The request's own one has taken
    /// `data` for the joint bucket.
    pub(super) fn context_for<'a>(
        &self,
        pair: &TokenRecord,
        context: &'a RequestContext,
    ) -> Cow<'a, RequestContext> {
        let mut context = Cow::Borrowed(context);
        if self.is_joint() && pair.s3_bucket == self.bucket {
            let own = Self { kind: BucketKind::Other, ..self.clone() };
            Arc::make_mut(&mut context.to_mut().facts).path = path_fact(&own.gate_path());
        }
        context
    }

    /// Returns the number of leading slashes that are no part of a key, as in MinIO. A key that
    /// has nothing else keeps them, because it would become the bucket.
    pub(super) fn ignored_slashes(&self, key: &str) -> usize {
        let first = key.bytes().position(|byte| byte != b'/');
        first.filter(|_| self.kind == BucketKind::Created).unwrap_or(0)
    }

    pub(super) fn with_key(&self, key: &str) -> Self {
        Self { key: key[self.ignored_slashes(key)..].to_owned(), ..self.clone() }
    }

    pub(super) fn is_joint(&self) -> bool {
        self.kind == BucketKind::Joint
    }

    /// Returns the path that security policies and the audit log see, however it was addressed.
    pub(crate) fn gate_path(&self) -> String {
        ["/io/", self.in_workspaces().as_str()].concat()
    }

    /// Returns `<slug>/<path>`.
    fn in_workspaces(&self) -> String {
        if self.is_joint() {
            self.key.trim_start_matches('/').to_owned()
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
        let object = if self.is_joint() { self.object(caller) } else { self.outside_bin(caller) };
        object.map_err(S3Failure::of_lookup)
    }

    fn outside_bin(&self, caller: &Caller) -> Result<ObjectPath, Failure> {
        let object = self.object(caller)?;
        // Only a caller who sees the workspace may learn which of its paths are bins.
        if caller.place(object.path.clone())?.is_in_recycle_bin() {
            buckets::find(caller, object.path.slug().unwrap_or_default())?;
            let why = format!("{}: this is the path of the recycle bin", self.key);
            return Err(Failure::new(ErrorCode::NameInvalid, why));
        }
        Ok(object)
    }

    fn object(&self, caller: &Caller) -> Result<ObjectPath, Failure> {
        let sent = self.in_workspaces();
        let is_exact = !is_composed(&sent) && has_exact_keys(caller.view(), &sent)?;
        // Cells' clients mix S3 with REST, so their keys follow its rules.
        let converts = self.is_joint() && !is_exact;
        let whole = if converts { composed(&sent).into_owned() } else { sent };
        let path = whole.strip_suffix('/').filter(|_| !self.key.is_empty()).unwrap_or(&whole);
        let tested = if is_exact { composed(path) } else { Cow::Borrowed(path) };
        let checked = tested.split('/').try_for_each(check_name);
        checked.map_err(|failure| failure.at(&format!("the key {:?}", self.key)))?;
        Ok(ObjectPath { path: path.parse::<UserPath>()?.exact(), is_folder: whole.ends_with('/') })
    }
}

fn has_exact_keys(view: &SystemView, path: &str) -> Result<bool, Failure> {
    let workspace = view.shared_workspace_by_slug(path.split('/').next().unwrap_or_default())?;
    Ok(workspace.is_some_and(|workspace| spelling::has_exact_keys(&workspace)))
}

fn is_s3(request: &Request) -> bool {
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
}

/// Returns true for a form, whose signature is in its body, and for its preflight. It is posted to
/// a bucket, which is no route.
fn is_form_for_bucket(app: &App, request: &Request, is_route: impl FnOnce(&Uri) -> bool) -> bool {
    let is_preflight = request.method() == http::Method::OPTIONS
        && header(request.headers(), "access-control-request-method") == Some("POST");
    (is_preflight || is_form(request.method(), request.headers()))
        && match request.uri().path().trim_matches('/') {
            "" => bucket_in_host(app, request).is_some(),
            name => !name.contains('/') && !is_route(request.uri()),
        }
}

fn bucket_in_host<'a>(app: &App, request: &'a Request) -> Option<&'a str> {
    let public: Uri = app.options().public_url.as_ref()?.parse().ok()?;
    let host = header(request.headers(), "host")?.split(':').next()?;
    host.strip_suffix(public.host()?)?.strip_suffix('.')
}
