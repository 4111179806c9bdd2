//! Lists, creates, describes and deletes buckets.

use axum::response::IntoResponse;
use http::StatusCode;
use http::header::LOCATION;
use s3s::S3ErrorCode as Code;
use s3s::dto::{Bucket, ListBucketsOutput};
use s3s::path::check_bucket_name;
use skep_metadata::wire::meta::v1::WorkspaceRecord;
use skep_ports::error_code::ErrorCode;

use super::bucket_tags;
use crate::s3::address::JOINT_BUCKETS;
use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::xml::request::{self, SentBucket};
use crate::s3::{object_lock, xml};
use crate::service::objects::{buckets, holds};

/// The region of a bucket that was created without one. Regions have no effect.
pub(in crate::s3) const REGION: &str = "us-east-1";

pub(in crate::s3) fn list(call: &Call) -> S3Result {
    let sent = &call.parameters;
    let most = sent.number("max-buckets")?.unwrap_or(usize::MAX);
    if most == 0 {
        return refuse(Code::InvalidArgument, "max-buckets must be at least 1");
    }
    let mut workspaces = call.caller.workspaces()?;
    let own = call.caller.who().token(call.caller.view())?;
    workspaces.retain(|workspace| {
        let name = workspace.slug.as_str();
        check_bucket_name(name)
            && (!JOINT_BUCKETS.contains(&name)
                || own.as_ref().is_some_and(|it| it.s3_bucket == name))
            && name.starts_with(sent.text("prefix"))
            && name > sent.text("continuation-token")
            && sent.get("bucket-region").is_none_or(|it| it == region_of(workspace))
    });
    let last = workspaces.get(most - 1).filter(|_| workspaces.len() > most);
    let buckets = workspaces.iter().take(most).map(|workspace| Bucket {
        bucket_arn: None,
        bucket_region: Some(region_of(workspace)),
        creation_date: Some(xml::date(workspace.created_at)),
        name: Some(workspace.slug.clone()),
    });
    Ok(xml::response(&ListBucketsOutput {
        buckets: Some(buckets.collect()),
        continuation_token: last.map(|last| last.slug.clone()),
        owner: Some(xml::owner(&call.caller)),
        prefix: sent.get("prefix").map(str::to_owned),
    }))
}

pub(in crate::s3) async fn create(call: &Call, body: &mut RequestBody) -> S3Result {
    let wants_lock = object_lock::is_wanted(call)?;
    let text = body.read(call).await?;
    let sent = if text.is_empty() { SentBucket::default() } else { request::parse(text).await? };
    let tags = bucket_tags::checked(sent.tags)?;
    let response = ensure(call, &sent.region).await?;
    if wants_lock {
        let locked = Box::pin(holds::lock_new(&call.caller, &call.address.bucket)).await;
        locked
            .map_err(S3Failure::mapping(ErrorCode::AlreadyExists, Code::BucketAlreadyOwnedByYou))?;
    }
    if !tags.is_empty() {
        let caller = call.caller.refreshed(&call.caller.context().continued()).await?;
        Box::pin(bucket_tags::replace(call, &caller, &tags)).await?;
    }
    Ok(response)
}

async fn ensure(call: &Call, region: &str) -> S3Result {
    let name = &call.address.bucket;
    if call.address.is_joint() || buckets::is_writable(&call.caller, name)? {
        return Ok(StatusCode::OK.into_response());
    }
    buckets::check_name(name)
        .map_err(S3Failure::mapping(ErrorCode::NameInvalid, Code::InvalidBucketName))?;
    let created = buckets::create(&call.caller, name, region).await;
    created.map_err(S3Failure::mapping(ErrorCode::AlreadyExists, Code::BucketAlreadyExists))?;
    Ok([(LOCATION, format!("/{name}"))].into_response())
}

pub(in crate::s3) async fn delete(call: &Call) -> S3Result {
    if call.address.is_joint() {
        return refuse(Code::AccessDenied, "this bucket holds all workspaces");
    }
    let deleted = buckets::delete(&call.caller, &call.address.bucket).await;
    deleted.map_err(S3Failure::mapping(ErrorCode::NotFound, Code::NoSuchBucket))?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub(in crate::s3) fn head(call: &Call) -> S3Result {
    Ok([("x-amz-bucket-region", region_of_bucket(call))].into_response())
}

pub(in crate::s3) fn location(call: &Call) -> S3Result {
    let region = Some(region_of_bucket(call)).filter(|it| it != REGION).unwrap_or_default();
    Ok(xml::written(|out| out.content_with_ns("LocationConstraint", xml::NAMESPACE, &region)))
}

fn region_of_bucket(call: &Call) -> String {
    let found = buckets::find(&call.caller, &call.address.bucket);
    found.map_or_else(|_joint| REGION.to_owned(), |workspace| region_of(&workspace))
}

fn region_of(workspace: &WorkspaceRecord) -> String {
    let mark = workspace.attributes.get(buckets::MARK);
    let region = mark.and_then(|json| serde_json::from_str::<String>(json).ok());
    region.filter(|region| !region.is_empty()).unwrap_or_else(|| REGION.to_owned())
}
