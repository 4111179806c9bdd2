//! S3, on the port of the other protocols. A bucket is a workspace, and an object is a file.
//!
//! `s3s` judges unusual signatures and writes the XML answers. It never sees a body, because it
//! would buffer chunks and forms, and check neither their end nor their digests.
//!
//! Invariant: an acknowledged key is listed and read back exactly as it was written. A request for
//! something that Skep cannot keep is refused.
//!
//! Source: Amazon S3 API Reference, version 2006-03-01.

mod address;
mod body;
mod buckets;
mod call;
mod cec_retries;
mod checksum;
mod chunked;
mod conditions;
mod copy;
mod delete;
mod failure;
mod get;
mod left_out;
mod list;
mod multipart;
mod object;
mod properties;
mod put;
mod sign_in;
mod signature_v2;
mod signature_v4;
mod tags;
mod thumbnail;
mod versions;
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
use skep_metadata::level::Level;

pub(crate) use self::address::Address;
use self::body::RequestBody;
use self::call::{Call, Parameters, set_header};
use self::cec_retries::CecAttempt;
pub(crate) use self::cec_retries::CecRetries;
use self::failure::{S3Result, refuse};
use self::sign_in::Authenticated;
use crate::app::App;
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
    if app.service().metadata().level() < Level::TWO {
        return refuse(Code::NotImplemented, "S3 works once the cluster's upgrade is finished");
    }
    if left_out::is_form(&parts.method, &parts.headers) {
        return refuse(Code::NotImplemented, "Skep takes no forms; presign a PUT instead");
    }
    let parameters = Parameters::of(&parts.uri)?;
    let Authenticated { caller, credential, signer } =
        sign_in::sign_in(app, &mut parts, &parameters, &address, context).await?;
    body.signer = signer;
    if let Some(attempt) = parts.extensions.get::<Arc<CecAttempt>>() {
        attempt.admit(caller.identity().user)?;
    }
    let Parts { method, uri, headers, extensions, .. } = parts;
    let is_https = app.is_https(extensions.get::<Transport>().is_some_and(|it| it.secure));
    let call = Call { caller, credential, method, uri, is_https, headers, parameters, address };
    left_out::check(&call)?;
    call.check_owner()?;
    if !call.address.key.is_empty() {
        on_object(&call, body).await
    } else if !call.address.bucket.is_empty() {
        Box::pin(on_bucket(&call, body)).await
    } else if call.method == Method::GET {
        buckets::list(&call)
    } else {
        left_out::operation(&call)
    }
}

async fn on_bucket(call: &Call, body: &mut RequestBody) -> S3Result {
    let operation = (call.method.as_str(), call.parameters.subresource());
    if operation == ("PUT", "") {
        return Box::pin(buckets::create(call, body)).await;
    }
    call.address.check_bucket(&call.caller)?;
    match operation {
        ("HEAD", "") => buckets::head(call),
        ("DELETE", "") => Box::pin(buckets::delete(call)).await,
        ("GET", "") if call.parameters.get("list-type") == Some("2") => list::second(call).await,
        ("GET", "") => list::first(call).await,
        ("GET", "location") => buckets::location(call),
        ("GET", "versions") => versions::list(call).await,
        ("GET", "uploads") => multipart::list::uploads(call).await,
        ("POST", "delete") => delete::many(call, body).await,
        ("GET" | "PUT", "acl") => left_out::acl(call, body).await,
        ("GET", _) => left_out::setting(call),
        _ => left_out::operation(call),
    }
}

async fn on_object(call: &Call, body: &mut RequestBody) -> S3Result {
    call.address.check_bucket(&call.caller)?;
    let is_copy = call.method == Method::PUT && call.headers.contains_key(copy::SOURCE);
    // The futures are boxed, so that a download does not pay for their size.
    match (call.method.as_str(), call.parameters.subresource()) {
        ("GET" | "HEAD", "") if thumbnail::is_wanted(call) => Box::pin(thumbnail::get(call)).await,
        ("GET" | "HEAD", "") => get::object(call).await,
        ("PUT", "") if call.parameters.get("partNumber").is_some() => {
            refuse(Code::InvalidArgument, "a part needs an uploadId")
        }
        ("PUT", "") if is_copy => Box::pin(copy::object(call)).await,
        ("PUT", "") => boxed(|| put::object(call, body)).await,
        ("DELETE", "") => Box::pin(delete::one(call)).await,
        ("POST", "uploads") => Box::pin(multipart::create(call)).await,
        ("PUT", "uploadId") if is_copy => Box::pin(multipart::copy_part(call)).await,
        ("PUT", "uploadId") => Box::pin(multipart::put_part(call, body)).await,
        ("GET", "uploadId") => Box::pin(multipart::list::parts(call)).await,
        ("POST", "uploadId") => Box::pin(multipart::complete::upload(call, body)).await,
        ("DELETE", "uploadId") => Box::pin(multipart::abort(call)).await,
        ("GET", "attributes") => Box::pin(get::attributes(call)).await,
        ("GET", "tagging") => Box::pin(tags::get(call)).await,
        ("PUT", "tagging") => Box::pin(tags::put(call, body)).await,
        ("DELETE", "tagging") => Box::pin(tags::delete(call)).await,
        ("GET" | "PUT", "acl") => Box::pin(left_out::acl(call, body)).await,
        _ => left_out::operation(call),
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
