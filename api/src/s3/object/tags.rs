//! The tags of an object's version.

use std::collections::BTreeMap;

use axum::response::IntoResponse;
use http::StatusCode;
use s3s::S3ErrorCode as Code;
use s3s::dto::{GetObjectTaggingOutput, Tag};

use super::StoredObject;
use crate::limits::{S3_TAG_KEY_CHARACTERS, S3_TAG_VALUE_CHARACTERS, S3_TAGS};
use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::xml;
use crate::s3::xml::request::{self, SentTags};
use crate::service::objects;

pub(in crate::s3) async fn get(call: &Call) -> S3Result {
    let object = StoredObject::of(call).await?;
    let tags = object.properties.tags.into_iter();
    let tag_set = tags.map(|(key, value)| Tag { key: Some(key), value: Some(value) }).collect();
    let body = xml::response(&GetObjectTaggingOutput { tag_set, version_id: None });
    Ok((call.version_header(object.id), body).into_response())
}

pub(in crate::s3) async fn put(call: &Call, body: &mut RequestBody) -> S3Result {
    let SentTags(sent) = request::parse(body.read(call).await?).await?;
    let id = replace(call, checked(sent)?).await?;
    Ok(call.version_header(id).into_response())
}

pub(in crate::s3) async fn delete(call: &Call) -> S3Result {
    let id = replace(call, BTreeMap::new()).await?;
    Ok((StatusCode::NO_CONTENT, call.version_header(id)).into_response())
}

async fn replace(call: &Call, tags: BTreeMap<String, String>) -> S3Result<Option<u64>> {
    let (caller, object) = (call.caller.continued(), call.address.source(&call.caller)?);
    objects::set_tags(&caller, &object, call.version()?, tags).await.map_err(S3Failure::of_lookup)
}

/// Applies Amazon's limits to a list of keys and values.
pub(in crate::s3) fn checked(sent: Vec<(String, String)>) -> S3Result<BTreeMap<String, String>> {
    if sent.len() > S3_TAGS {
        return refuse(Code::InvalidTag, format!("an object has at most {S3_TAGS} tags"));
    }
    each_checked(sent)
}

/// Applies those of the limits that objects and buckets share.
pub(in crate::s3) fn each_checked(
    sent: Vec<(String, String)>,
) -> S3Result<BTreeMap<String, String>> {
    let count = sent.len();
    let tags = BTreeMap::from_iter(sent);
    let fits =
        |text: &str, most: usize| text.chars().count() <= most && !text.contains(char::is_control);
    let why = if tags.len() < count {
        "two tags have the same key".to_owned()
    } else if tags.keys().any(|key| key.is_empty() || !fits(key, S3_TAG_KEY_CHARACTERS)) {
        format!("a tag's key has 1 to {S3_TAG_KEY_CHARACTERS} printable characters")
    } else if tags.values().any(|value| !fits(value, S3_TAG_VALUE_CHARACTERS)) {
        format!("a tag's value has at most {S3_TAG_VALUE_CHARACTERS} printable characters")
    } else {
        return Ok(tags);
    };
    refuse(Code::InvalidTag, why)
}
