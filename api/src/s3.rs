//! S3, on the port of the other protocols. A bucket is a workspace, and an object is a file.
//!
//! `s3s` supplies the error codes and writes the XML answers. It never sees a request.
//!
//! Invariant: an acknowledged key is listed and read back exactly as it was written. A request for
//! something that Skep cannot keep is refused.
//!
//! Source: Amazon S3 API Reference, version 2006-03-01.

mod address;
mod auth;
mod body;
mod bucket;
mod call;
mod cec_retries;
mod checksum;
mod chunked;
mod failure;
mod left_out;
mod object;
mod object_lock;
mod operation;
mod public;
mod version_id;
mod xml;

use std::sync::Arc;

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD,
    CONNECTION,
};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, Version};
use s3s::S3ErrorCode as Code;
use skep_admission::boxed;

pub(crate) use self::address::Address;

use self::auth::sign_in::{self, Authenticated};
use self::body::RequestBody;
use self::bucket::{
    bucket_tags, buckets, encryption, fixed_settings, lifecycle, list, policy, versioning, versions,
};
use self::call::{Call, Parameters, set_header};
pub(crate) use self::cec_retries::upload_of_cec;
use self::failure::{S3Result, refuse};
use self::object::{copy, delete, form, get, multipart, put, tags, thumbnail};
use self::operation::{OnBucket, OnObject, Operation};
use crate::app::App;
use crate::app::failed_uploads::UploadAttempt;
use crate::request::context::{RequestContext, Transport};

/// Answers a request for which [`Address::of`] has found an address.
pub(crate) async fn serve(
    app: &App,
    address: Address,
    request: Request,
    context: &RequestContext,
) -> Response {
    let (parts, body) = request.into_parts();
    let (version, mut body) = (parts.version, RequestBody::new(&parts.headers, body));
    let mut response = match answer(app, address, parts, &mut body, &context.once()).await {
        Ok(response) => response,
        Err(failure) => body.fault().unwrap_or(failure).respond(&context.request_id),
    };
    let is_reusable = body.finish().await;
    let headers = response.headers_mut();
    if !is_reusable && version <= Version::HTTP_11 {
        set_header(headers, CONNECTION, "close");
    }
    set_header(headers, const { HeaderName::from_static("x-amz-request-id") }, &context.request_id);
    // S3 ignores cookies, so a page of another site gains nothing by reading a response.
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
    response
}

/// Renders a refusal that comes before S3 sees the request, so that its clients can read it.
pub(crate) fn refusal(
    failure: skep_ports::error_code::Failure,
    context: &RequestContext,
) -> Response {
    failure::S3Failure::from(failure).respond(&context.request_id)
}

async fn answer(
    app: &App,
    address: Address,
    mut parts: Parts,
    body: &mut RequestBody,
    context: &RequestContext,
) -> S3Result {
    if parts.method == Method::OPTIONS {
        return preflight(&parts);
    }
    if operation::is_form(&parts.method, &parts.headers) {
        return boxed(|| form::upload(app, address, parts, body, context)).await;
    }
    let mut parameters = Parameters::of(&parts.uri)?;
    let Authenticated { caller, credential, signer } =
        sign_in::sign_in(app, &mut parts, &parameters, &address, context).await?;
    body.signer = signer;
    let address = address.resolved_for(&caller)?;
    if let Some(attempt) = parts.extensions.get::<Arc<UploadAttempt>>() {
        attempt.admit(caller.identity().user)?;
    }
    // A presigned URL has all its headers only now.
    let operation = Operation::of(&parts, &parameters, &address);
    if parts.method.is_safe() {
        parameters.drop_empty_options();
    }
    let Parts { method, uri, headers, extensions, .. } = parts;
    let is_https = app.is_https(extensions.get::<Transport>().is_some_and(|it| it.secure));
    let call =
        Call { caller, credential, operation, method, uri, is_https, headers, parameters, address };
    if public::is_visit(&call)? {
        return boxed(|| public::answer(call)).await;
    }
    perform(&call, body).await
}

async fn perform(call: &Call, body: &mut RequestBody) -> S3Result {
    left_out::check(call)?;
    call.check_owner()?;
    match call.operation {
        Operation::Object(operation) => {
            Ok(encryption::announced(call, on_object(operation, call, body).await?))
        }
        Operation::Bucket(operation) => Box::pin(on_bucket(operation, call, body)).await,
        Operation::ListBuckets => buckets::list(call),
        Operation::CreateBucket => boxed(|| buckets::create(call, body)).await,
        Operation::Listen => left_out::not_offered("notifications of events"),
        Operation::LeftOut => left_out::operation(call),
    }
}

async fn on_bucket(operation: OnBucket, call: &Call, body: &mut RequestBody) -> S3Result {
    call.address.check_bucket(&call.caller)?;
    match operation {
        OnBucket::Head => buckets::head(call),
        OnBucket::Delete => Box::pin(buckets::delete(call)).await,
        OnBucket::ListObjects => list::first(call).await,
        OnBucket::ListObjectsV2 => list::second(call).await,
        OnBucket::ListVersions => versions::list(call).await,
        OnBucket::ListUploads => multipart::list::uploads(call).await,
        OnBucket::DeleteObjects => delete::many(call, body).await,
        OnBucket::GetLocation => buckets::location(call),
        OnBucket::GetAcl | OnBucket::PutAcl => left_out::acl(call, body).await,
        OnBucket::GetPolicy => policy::get(call),
        OnBucket::PutPolicy => boxed(|| policy::put(call, body)).await,
        OnBucket::DeletePolicy => boxed(|| policy::delete(call)).await,
        OnBucket::GetPolicyStatus => policy::status(call),
        OnBucket::GetLifecycle => boxed(|| lifecycle::get(call)).await,
        OnBucket::PutLifecycle => boxed(|| lifecycle::put(call, body)).await,
        OnBucket::DeleteLifecycle => boxed(|| lifecycle::delete(call)).await,
        OnBucket::GetVersioning => boxed(|| versioning::get(call)).await,
        OnBucket::PutVersioning => boxed(|| versioning::put(call, body)).await,
        OnBucket::GetObjectLock => boxed(|| object_lock::get_configuration(call)).await,
        OnBucket::PutObjectLock => boxed(|| object_lock::put_configuration(call, body)).await,
        OnBucket::GetTags => bucket_tags::get(call),
        OnBucket::PutTags => boxed(|| bucket_tags::put(call, body)).await,
        OnBucket::DeleteTags => boxed(|| bucket_tags::delete(call)).await,
        OnBucket::GetEncryption => Ok(encryption::get(call)),
        OnBucket::PutEncryption => boxed(|| encryption::put(call, body)).await,
        OnBucket::DeleteEncryption => Ok(encryption::delete()),
        OnBucket::LeftOut => boxed(|| fixed_settings::answer(call, body)).await,
    }
}

async fn on_object(operation: OnObject, call: &Call, body: &mut RequestBody) -> S3Result {
    call.address.check_bucket(&call.caller)?;
    // The futures are boxed, so that a download does not pay for their size.
    match operation {
        OnObject::Get if thumbnail::is_wanted(call) => Box::pin(thumbnail::get(call)).await,
        OnObject::Get => get::object(call).await,
        OnObject::Put => boxed(|| put::object(call, body)).await,
        OnObject::Copy => Box::pin(copy::object(call)).await,
        OnObject::Delete => Box::pin(delete::one(call)).await,
        OnObject::CreateUpload => Box::pin(multipart::create(call)).await,
        OnObject::PutPart => Box::pin(multipart::put_part(call, body)).await,
        OnObject::CopyPart => Box::pin(multipart::copy_part(call)).await,
        OnObject::ListParts => Box::pin(multipart::list::parts(call)).await,
        OnObject::CompleteUpload => Box::pin(multipart::complete::upload(call, body)).await,
        OnObject::AbortUpload => Box::pin(multipart::abort(call)).await,
        OnObject::GetAttributes => Box::pin(get::attributes(call)).await,
        OnObject::GetTags => Box::pin(tags::get(call)).await,
        OnObject::PutTags => Box::pin(tags::put(call, body)).await,
        OnObject::DeleteTags => Box::pin(tags::delete(call)).await,
        OnObject::GetAcl | OnObject::PutAcl => Box::pin(left_out::acl(call, body)).await,
        OnObject::GetRetention => boxed(|| object_lock::get_retention(call)).await,
        OnObject::PutRetention => boxed(|| object_lock::put_retention(call, body)).await,
        OnObject::GetLegalHold => boxed(|| object_lock::get_legal_hold(call)).await,
        OnObject::PutLegalHold => boxed(|| object_lock::put_legal_hold(call, body)).await,
        OnObject::LeftOut => left_out::operation(call),
    }
}

fn preflight(parts: &Parts) -> S3Result {
    if !parts.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD) {
        return refuse(Code::InvalidRequest, "OPTIONS needs Access-Control-Request-Method");
    }
    let allowed = [
        (ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD, PUT, POST, DELETE"),
        (ACCESS_CONTROL_ALLOW_HEADERS, "authorization, *"),
        (ACCESS_CONTROL_MAX_AGE, "600"),
    ];
    Ok(allowed.into_response())
}
