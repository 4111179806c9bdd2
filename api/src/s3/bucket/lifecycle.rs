//! The lifecycle rules of a bucket, and the headers that announce their effect.

mod parse;
mod render;

use axum::response::IntoResponse;
use http::{HeaderMap, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::set_root_rules::Part;
use skep_metadata::wire::meta::v1::{Entry, ExpiryNotice, ExpiryRules};

use crate::exchange::http_date;
use crate::exchange::wire::seconds;
use crate::s3::body::RequestBody;
use crate::s3::call::{Call, set_header};
use crate::s3::checksum::hex;
use crate::s3::failure::{S3Result, refuse};
use crate::s3::xml::request;
use crate::s3::{left_out, xml};
use crate::service::objects::{buckets, rules};

/// Amazon's default, which has no effect without transitions. Terraform waits to read it back.
const TRANSITION_SIZE: [(&str, &str); 1] =
    [("x-amz-transition-default-minimum-object-size", "all_storage_classes_128K")];
/// The characters of a rule's id that are escaped in a header.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

pub(in crate::s3) async fn get(call: &Call) -> S3Result {
    let Some(stored) = stored(call).await? else {
        return Ok(left_out::not_configured(call, "NoSuchLifecycleConfiguration"));
    };
    Ok((TRANSITION_SIZE, xml::written(|out| render::rules(out, &stored))).into_response())
}

pub(in crate::s3) async fn put(call: &Call, body: &mut RequestBody) -> S3Result {
    if !can_have_rules(call)? {
        let why = "lifecycle rules need a bucket from CreateBucket, and a finished upgrade";
        return refuse(Code::NotImplemented, why);
    }
    buckets::configurable(&call.caller, &call.address.bucket)?;
    let mut sent: ExpiryRules = request::parse(body.read(call).await?).await?;
    for rule in sent.rules.iter_mut().filter(|rule| rule.id.is_empty()) {
        rule.id = hex(call.caller.service().draw_id());
    }
    rules::set(&call.caller.continued(), &call.address.bucket, Part::Expiry(sent)).await?;
    Ok(TRANSITION_SIZE.into_response())
}

pub(in crate::s3) async fn delete(call: &Call) -> S3Result {
    if stored(call).await?.is_some() {
        let none = Part::Expiry(ExpiryRules::default());
        rules::set(&call.caller, &call.address.bucket, none).await?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn can_have_rules(call: &Call) -> S3Result<bool> {
    Ok(!call.address.is_joint()
        && buckets::is_bucket(&*buckets::find(&call.caller, &call.address.bucket)?))
}

async fn stored(call: &Call) -> S3Result<Option<ExpiryRules>> {
    if !can_have_rules(call)? {
        return Ok(None);
    }
    Ok(rules::get(&call.caller, &call.address.bucket).await?.expiry)
}

/// Adds `x-amz-expiration` for an object that was read or written.
pub(in crate::s3) fn announce(headers: &mut HeaderMap, entry: &Entry) {
    if let Some(Announced { date, rule }) = entry.expiry.as_deref().and_then(Announced::of) {
        let value = format!("expiry-date=\"{date}\", rule-id=\"{rule}\"");
        set_header(headers, "x-amz-expiration", &value);
    }
}

/// Returns the headers that say when a rule aborts an upload. They are not worth a failure.
pub(in crate::s3) async fn abort_headers(call: &Call, opened_at: u64) -> HeaderMap {
    let stored = stored(call).await.ok().flatten();
    let notice = stored.and_then(|rules| rules.upload_notice(&call.address.key, opened_at));
    let mut headers = HeaderMap::new();
    if let Some(Announced { date, rule }) = notice.as_ref().and_then(Announced::of) {
        set_header(&mut headers, "x-amz-abort-date", &date);
        set_header(&mut headers, "x-amz-abort-rule-id", &rule);
    }
    headers
}

struct Announced {
    date: String,
    rule: String,
}

impl Announced {
    /// Returns `None` for a date too far ahead to be written.
    fn of(notice: &ExpiryNotice) -> Option<Self> {
        let rule = utf8_percent_encode(&notice.rule, ESCAPED).to_string();
        Some(Self { date: http_date::format(seconds(notice.at))?, rule })
    }
}
