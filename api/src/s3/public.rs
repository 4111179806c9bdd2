//! Answers the visitors of public buckets.
//!
//! Invariants:
//! - A visitor reaches no handler but those that [`answer`] names.
//! - No answer can run as a script. The page trusts all scripts of its origin, which buckets share.

pub(super) mod routes;

use std::sync::Arc;

use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use s3s::S3ErrorCode as Code;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{PublicReading, WorkspaceRecord};
use skep_ports::error_code::Failure;

use super::bucket::{buckets, list};
use super::call::Call;
use super::failure::{S3Result, refuse};
use super::object::{get, properties};
use super::operation::{OnBucket, OnObject, Operation};
use super::{Address, left_out};
use crate::app::{App, Caller};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::if_allowed;
use crate::request::context::RequestContext;
use crate::service::objects::buckets::find;
use crate::service::people::identity::record_id;

/// The marks of the types that a browser runs, and of the one whose parts have their own types.
const SCRIPT_TYPES: [&str; 5] =
    ["javascript", "ecmascript", "jscript", "livescript", "x-mixed-replace"];
/// The headers for which Amazon asks more than `s3:GetObject`.
const PRIVATE_HEADERS: [&str; 4] = [
    "x-amz-object-lock-legal-hold",
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-tagging-count",
];

/// Admits a request without credentials, if its bucket has a policy.
pub(super) async fn admit(
    app: &App,
    method: &Method,
    address: &Address,
    context: &RequestContext,
) -> S3Result<Caller> {
    if !method.is_safe() || address.is_joint() {
        return denied();
    }
    let view = app.service().metadata().system(context.deadline()).await.map_err(Failure::from)?;
    let Some(bucket) = with_policy(&view, address)? else { return denied() };
    Ok(app.caller_for(visitor(&bucket, address), view, context).await?)
}

/// Returns true if only a policy can allow the request. It also covers users without any right.
pub(super) fn is_visit(call: &Call) -> S3Result<bool> {
    Ok(call.caller.identity().link
        || (call.method.is_safe()
            && with_policy(call.caller.view(), &call.address)?.is_some()
            && !has_right(call)?))
}

pub(super) async fn answer(mut call: Call) -> S3Result {
    let bucket = with_policy(call.caller.view(), &call.address)?.unwrap_or_default();
    let Some(policy) = &bucket.public_reading else { return denied() };
    if !call.caller.identity().link {
        call.caller = call.caller.as_visitor(visitor(&bucket, &call.address))?;
    }
    let call = &call;
    if !has_right(call)? {
        return denied();
    }
    left_out::check(call)?;
    call.check_owner()?;
    let may_read = policy.opens(&call.address.key);
    let may_list = policy.lists(&list::sent_key(call, "prefix"));
    match call.operation {
        Operation::Object(OnObject::Get) if may_read => object(call, policy).await,
        Operation::Bucket(OnBucket::ListObjects) if may_list => list::first(call).await,
        Operation::Bucket(OnBucket::ListObjectsV2) if may_list => list::second(call).await,
        Operation::Bucket(OnBucket::Head) if policy.lists("") => buckets::head(call),
        Operation::Bucket(OnBucket::GetLocation) if policy.shows_location => {
            buckets::location(call)
        }
        _ => denied(),
    }
}

async fn object(call: &Call, policy: &PublicReading) -> S3Result {
    if call.parameters.get("versionId").is_some() {
        return denied();
    }
    let mut overrides = call.parameters.0.iter().filter_map(|it| it.0.strip_prefix("response-"));
    if overrides.any(|name| properties::CONTENT_HEADERS.contains(&name)) {
        return refuse(
            Code::InvalidRequest,
            "only a signed request can set the response's headers",
        );
    }
    let found = get::object(call).await;
    let is_absent = match &found {
        Ok(response) => response.status() == StatusCode::NOT_FOUND,
        Err(failure) => failure.code == Code::NoSuchKey,
    };
    // As at Amazon, only those who could list a key learn that it is absent.
    if is_absent && !policy.listings.iter().any(|it| call.address.key.starts_with(&it.text)) {
        return denied();
    }
    let mut response = found?;
    restrict(response.headers_mut());
    Ok(response)
}

/// Makes an object's headers fit for strangers. All downloads already have `nosniff` and a sandbox,
/// but a sandbox binds only documents.
fn restrict(headers: &mut HeaderMap) {
    if let Some(kind) = headers.get_mut(CONTENT_TYPE) {
        // Of several types in one header, a browser takes the last.
        let text = String::from_utf8_lossy(kind.as_bytes()).to_ascii_lowercase();
        if SCRIPT_TYPES.iter().any(|part| text.contains(part)) {
            *kind = HeaderValue::from_static("text/plain; charset=utf-8");
        }
    }
    for name in PRIVATE_HEADERS {
        headers.remove(name);
    }
    headers.insert("cross-origin-resource-policy", HeaderValue::from_static("cross-origin"));
}

fn with_policy(
    view: &SystemView,
    address: &Address,
) -> Result<Option<Arc<WorkspaceRecord>>, Failure> {
    if address.is_joint() {
        return Ok(None);
    }
    Ok(view.shared_workspace_by_slug(&address.bucket)?.filter(|it| it.public_reading.is_some()))
}

fn has_right(call: &Call) -> Result<bool, Failure> {
    Ok(if_allowed(find(&call.caller, &call.address.bucket))?.is_some())
}

fn visitor(bucket: &WorkspaceRecord, address: &Address) -> SignedIn {
    SignedIn::of_public_bucket(record_id(&bucket.id), &address.key)
}

fn denied<T>() -> S3Result<T> {
    refuse(Code::AccessDenied, "this is not public; sign the request with an S3 key that may do it")
}
