//! Object lock: a bucket's configuration, and the retentions and legal holds of its versions. The
//! state machine enforces them.

mod values;

use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode};
use s3s::S3ErrorCode as Code;
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{
    HoldChange, LegalHold, LockRule, RetentionMode, RootRules, SetHold, VersionHold,
};

use super::auth::signature_v4::dates;
use super::body::RequestBody;
use super::call::Call;
use super::failure::{S3Failure, S3Result, refuse};
use super::left_out::not_configured;
use super::object::StoredObject;
use super::operation::{OnObject, Operation};
use super::xml::request;
use crate::auth::rights::{ReadTree, WriteContent};
use crate::service::objects::{ObjectPath, holds, rules, versioned};

const ENABLE: &str = "x-amz-bucket-object-lock-enabled";
const DAY_MICROS: u64 = 86_400_000_000;
/// The age from which a signature shows that the clocks differ, rather than a slow network.
const CLOCK_LEAD_MICROS_MIN: u64 = 5_000_000;

/// Returns true if a request's operation obeys this header of object lock. Some clients repeat the
/// headers of an upload with each part.
pub(super) fn obeys(call: &Call, name: &str) -> bool {
    use OnObject::{CompleteUpload, Copy, CopyPart, CreateUpload, Put, PutPart};
    let is_known = match call.operation {
        Operation::CreateBucket => name == ENABLE && !call.address.is_joint(),
        Operation::Object(Put | Copy | CreateUpload | PutPart | CopyPart | CompleteUpload) => {
            name.starts_with(values::PREFIX)
        }
        _ => false,
    };
    is_known && call.headers.contains_key(name)
}

/// Returns true if `CreateBucket` asks for object lock.
pub(super) fn is_wanted(call: &Call) -> S3Result<bool> {
    let sent = call.header(ENABLE).filter(|it| !it.is_empty()).unwrap_or("false");
    let parsed = sent.to_ascii_lowercase().parse::<bool>();
    parsed.or_else(|_| refuse(Code::InvalidArgument, format!("{ENABLE} must be true or false")))
}

/// Returns true if an administrator asks to bypass `GOVERNANCE`. Clients send the header just in
/// case, so it is no error from others.
pub(super) fn bypasses_governance(call: &Call) -> bool {
    let sent = call.header("x-amz-bypass-governance-retention").unwrap_or_default();
    sent.eq_ignore_ascii_case("true") && call.caller.administer().is_ok()
}

pub(super) async fn get_configuration(call: &Call) -> S3Result {
    let absent = || not_configured(call, "ObjectLockConfigurationNotFoundError");
    Ok(rules_of(call).await?.lock.as_ref().map_or_else(absent, values::configuration))
}

pub(super) async fn put_configuration(call: &Call, body: &mut RequestBody) -> S3Result {
    let rule: LockRule = request::parse(body.read(call).await?).await?;
    let rules = rules_of(call).await?;
    if !rules.versioned || rules.is_suspended {
        return refuse(Code::InvalidBucketState, "enable the bucket's versioning first");
    }
    holds::set_rule(&call.caller, &call.address.bucket, rule).await?;
    Ok(StatusCode::OK.into_response())
}

pub(super) async fn rules_of(call: &Call) -> S3Result<RootRules> {
    if call.address.is_joint() {
        return Ok(RootRules::default());
    }
    Ok(rules::get(&call.caller, &call.address.bucket).await?)
}

/// Returns the hold that the headers of a write ask for.
pub(super) fn of_write(call: &Call) -> S3Result<Option<Box<HoldChange>>> {
    let Some(change) = values::sent_in(&call.headers)? else { return Ok(None) };
    checked(call, &call.address.target(&call.caller)?, change).map(|it| Some(Box::new(it)))
}

/// Adds the hold of a version that is being read. Only a locked bucket pays for the query.
pub(super) async fn add_to(
    headers: &mut HeaderMap,
    call: &Call,
    read: &StoredObject,
) -> S3Result<()> {
    let may_be_held = read.file.as_ref().is_none_or(|file| file.place().workspace().is_locked);
    let Some(id) = read.id.filter(|_| may_be_held) else { return Ok(()) };
    let object = call.address.source(&call.caller)?;
    let found = Box::pin(versioned::find(&call.caller, &object, Some(object_id::to_version(id))));
    values::add_to(headers, &found.await?.and_then(|found| found.hold).unwrap_or_default());
    Ok(())
}

pub(super) async fn get_retention(call: &Call) -> S3Result {
    show(call, values::retention).await
}

pub(super) async fn get_legal_hold(call: &Call) -> S3Result {
    show(call, values::legal_hold).await
}

pub(super) async fn put_retention(call: &Call, body: &mut RequestBody) -> S3Result {
    let retention = Some(request::parse(body.read(call).await?).await?);
    change(call, HoldChange { retention, ..HoldChange::default() }).await
}

pub(super) async fn put_legal_hold(call: &Call, body: &mut RequestBody) -> S3Result {
    let legal: LegalHold = request::parse(body.read(call).await?).await?;
    change(call, HoldChange { retention: None, legal: legal.into() }).await
}

async fn show(call: &Call, written: fn(&VersionHold) -> Option<Response>) -> S3Result {
    let (id, hold) = find(call, &call.address.source(&call.caller)?).await?;
    let absent = || not_configured(call, "NoSuchObjectLockConfiguration");
    Ok((call.version_header(Some(id)), written(&hold).unwrap_or_else(absent)).into_response())
}

async fn change(call: &Call, sent: HoldChange) -> S3Result {
    let object = call.address.source(&call.caller)?;
    let wanted = SetHold {
        change: Some(checked(call, &object, sent)?),
        bypass_governance: bypasses_governance(call),
        ..SetHold::default()
    };
    let (id, _) = find(call, &object).await?;
    holds::set(&call.caller.continued(), &object, id, wanted).await?;
    Ok(call.version_header(Some(id)).into_response())
}

/// Returns the id and the hold of the version that a request names.
async fn find(call: &Call, object: &ObjectPath) -> S3Result<(u64, VersionHold)> {
    if !call.caller.at::<ReadTree>(&object.path)?.subject().workspace().is_locked {
        return Err(not_locked());
    }
    let version = call.version()?;
    let found = versioned::find(&call.caller, object, version).await?.unwrap_or_default();
    Ok((versioned::existing(object, version, found.version)?, found.hold.unwrap_or_default()))
}

/// Checks a change against its bucket and the time, and notes if the client's clock is behind.
fn checked(call: &Call, object: &ObjectPath, mut change: HoldChange) -> S3Result<HoldChange> {
    let proof = call.caller.at::<WriteContent>(&object.path).map_err(S3Failure::of_write)?;
    let bucket = proof.subject().workspace();
    if !bucket.is_locked {
        return Err(not_locked());
    }
    if let Some(retention) = &mut change.retention
        && retention.mode() != RetentionMode::Unspecified
    {
        let left = retention.until.saturating_sub(call.caller.service().now_micros());
        if left == 0 {
            return refuse(Code::InvalidArgument, "the retention's date must be in the future");
        }
        holds::check_length(call.caller.view(), bucket, left.div_ceil(DAY_MICROS))?;
        let age = dates::age_micros(&call.headers);
        retention.clock_lead = age.filter(|age| *age >= CLOCK_LEAD_MICROS_MIN).unwrap_or(0);
    }
    Ok(change)
}

/// Clients recognise Amazon's words.
fn not_locked() -> S3Failure {
    S3Failure::new(Code::InvalidRequest, "Bucket is missing Object Lock Configuration")
}
