//! `GetBucketTagging`, `PutBucketTagging` and `DeleteBucketTagging`.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::response::IntoResponse;
use http::StatusCode;
use s3s::S3ErrorCode as Code;
use s3s::dto::{GetBucketTaggingOutput, Tag};

use crate::app::Caller;
use crate::limits::{S3_BUCKET_TAGS, WORKSPACE_ATTRIBUTE_BYTES};
use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::{S3Result, refuse};
use crate::s3::left_out::not_configured;
use crate::s3::object::tags;
use crate::s3::xml;
use crate::s3::xml::request::{self, SentTags};
use crate::service::objects::{bucket_tags, buckets};

pub(in crate::s3) fn get(call: &Call) -> S3Result {
    if call.address.is_joint() {
        return Ok(not_configured(call, "NoSuchTagSet"));
    }
    let tags = bucket_tags::of(&*buckets::find(&call.caller, &call.address.bucket)?);
    if tags.is_empty() {
        return Ok(not_configured(call, "NoSuchTagSet"));
    }
    let tag_set = tags.into_iter().map(|(key, value)| Tag { key: Some(key), value: Some(value) });
    Ok(xml::response(&GetBucketTaggingOutput { tag_set: tag_set.collect() }))
}

pub(in crate::s3) async fn put(call: &Call, body: &mut RequestBody) -> S3Result {
    let SentTags(sent) = request::parse(body.read(call).await?).await?;
    replace(call, &call.caller, &checked(sent)?).await?;
    Ok(StatusCode::OK.into_response())
}

pub(in crate::s3) async fn delete(call: &Call) -> S3Result {
    replace(call, &call.caller, &BTreeMap::new()).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Applies Amazon's limits, and that of a workspace's attribute.
pub(in crate::s3) fn checked(sent: Vec<(String, String)>) -> S3Result<BTreeMap<String, String>> {
    if sent.len() > S3_BUCKET_TAGS {
        return refuse(Code::InvalidTag, format!("a bucket has at most {S3_BUCKET_TAGS} tags"));
    }
    let tags = tags::each_checked(sent)?;
    if bucket_tags::encoded(&tags).len() > WORKSPACE_ATTRIBUTE_BYTES {
        let why = format!("a bucket's tags have at most {WORKSPACE_ATTRIBUTE_BYTES} bytes as JSON");
        return refuse(Code::InvalidTag, why);
    }
    Ok(tags)
}

/// Replaces the tags of the request's bucket. Anybody may ask for those that it already has.
pub(in crate::s3) async fn replace(
    call: &Call,
    caller: &Caller,
    tags: &BTreeMap<String, String>,
) -> S3Result<()> {
    let name = &call.address.bucket;
    let bucket =
        if call.address.is_joint() { Arc::default() } else { buckets::find(caller, name)? };
    if bucket_tags::of(&bucket) == *tags {
        return Ok(());
    }
    if !buckets::is_bucket(&bucket) {
        return refuse(Code::NotImplemented, "only a bucket from CreateBucket can have tags");
    }
    Ok(bucket_tags::set(caller, name, tags).await?)
}
