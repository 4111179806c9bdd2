//! Sets, reads and deletes a bucket's policy, and says which canned ACLs agree with it.

mod document;
mod json;

use std::sync::Arc;

use axum::response::IntoResponse;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::WorkspaceRecord;
use skep_ports::error_code::ErrorCode;

use crate::exchange::route_names::is_route_name;
use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::xml;
use crate::service::objects::{buckets, public};

pub(in crate::s3) async fn put(call: &Call, body: &mut RequestBody) -> S3Result {
    let name = &call.address.bucket;
    if !buckets::is_bucket(workspace(call)?.as_ref()) {
        let why = "only a bucket from CreateBucket can have a policy; create a public link instead";
        return refuse(Code::NotImplemented, why);
    }
    if is_route_name(name) {
        let why = format!("Skep itself answers at /{name}; a public bucket needs another name");
        return refuse(Code::InvalidBucketName, why);
    }
    let reading = document::parse(name, &body.read(call).await?)?;
    public::open(&call.caller, name, reading).await.map_err(S3Failure::of_write)?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub(in crate::s3) fn get(call: &Call) -> S3Result {
    let Some(text) = workspace(call)?.public_reading.as_ref().map(|it| it.policy.clone()) else {
        return refuse(Code::NoSuchBucketPolicy, "the bucket has no policy");
    };
    Ok(([(CONTENT_TYPE, "application/json")], text).into_response())
}

pub(in crate::s3) async fn delete(call: &Call) -> S3Result {
    let bucket = workspace(call)?;
    if bucket.public_reading.is_some() {
        let closed = public::close(&call.caller, &bucket).await;
        closed.map_err(S3Failure::mapping(ErrorCode::NotFound, Code::NoSuchBucket))?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub(in crate::s3) fn status(call: &Call) -> S3Result {
    let is_public = public::is_open(&call.caller, workspace(call)?.as_ref())?.to_string();
    Ok(xml::written(|out| {
        out.element_with_ns("PolicyStatus", xml::NAMESPACE, |out| {
            out.content("IsPublic", &is_public)
        })
    }))
}

/// Returns true if the policy gives what the ACL `public-read` would: reading the request's object,
/// or listing its bucket.
pub(in crate::s3) fn is_public_read(call: &Call) -> bool {
    let address = &call.address;
    let (name, key) = if address.is_joint() {
        address.key.trim_start_matches('/').split_once('/').unwrap_or_default()
    } else {
        (address.bucket.as_str(), address.key.as_str())
    };
    let bucket = buckets::find(&call.caller, name).unwrap_or_default();
    let public = bucket.public_reading.as_ref();
    public.is_some_and(|it| if key.is_empty() { it.lists("") } else { it.opens(key) })
}

/// Returns the request's workspace, or an empty record for a joint bucket.
fn workspace(call: &Call) -> S3Result<Arc<WorkspaceRecord>> {
    if call.address.is_joint() {
        return Ok(Arc::default());
    }
    Ok(buckets::find(&call.caller, &call.address.bucket)?)
}
