//! `GetBucketVersioning` and `PutBucketVersioning`.

use axum::response::IntoResponse;
use http::StatusCode;
use roxmltree::Node;
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::set_root_rules::Part;

use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::{S3Result, refuse};
use crate::s3::object_lock::rules_of;
use crate::s3::xml::request::{self, RequestXml, check_name, text};
use crate::s3::xml::{self, malformed};
use crate::service::objects::{buckets, rules};

const ROOT: &str = "VersioningConfiguration";
/// Amazon's message. Terraform's provider looks for it, and only then goes on to destroy a bucket.
const STAYS_VERSIONED: &str = "An Object Lock configuration is present on this bucket, so the \
                               versioning state cannot be changed.";

pub(in crate::s3) async fn get(call: &Call) -> S3Result {
    let rules = rules_of(call).await?;
    let status =
        if rules.is_suspended { Some("Suspended") } else { rules.versioned.then_some("Enabled") };
    Ok(xml::written(|out| {
        out.element_with_ns(ROOT, xml::NAMESPACE, |out| {
            status.map_or(Ok(()), |status| out.content("Status", status))
        })
    }))
}

pub(in crate::s3) async fn put(call: &Call, body: &mut RequestBody) -> S3Result {
    let caller = &call.caller;
    let bucket = &call.address.bucket;
    if call.address.is_joint() || !buckets::is_bucket(&*buckets::find(caller, bucket)?) {
        return refuse(Code::NotImplemented, "only a bucket from CreateBucket can be versioned");
    }
    buckets::configurable(caller, bucket)?;
    let part = match request::parse(body.read(call).await?).await? {
        SentStatus::Enabled => Part::Versioned(true),
        SentStatus::Suspended if rules_of(call).await?.lock.is_some() => {
            return refuse(Code::InvalidBucketState, STAYS_VERSIONED);
        }
        SentStatus::Suspended => Part::Suspended(true),
    };
    rules::set(caller, bucket, part).await?;
    Ok(StatusCode::OK.into_response())
}

enum SentStatus {
    Enabled,
    Suspended,
}

impl RequestXml for SentStatus {
    const ITEM: &'static str = "ExcludedPrefixes";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, ROOT)?;
        request::check_children(root, &["Status", "MfaDelete", "ExcludeFolders", Self::ITEM])?;
        if root.children().any(|node| node.has_tag_name(Self::ITEM))
            || text(root, "ExcludeFolders")?.is_some_and(|it| it.trim() != "false")
        {
            return refuse(Code::NotImplemented, "no key can be excluded from versioning");
        }
        match text(root, "MfaDelete")?.as_deref().map(str::trim) {
            None | Some("Disabled") => {}
            Some("Enabled") => return refuse(Code::NotImplemented, "Skep has no MFA delete"),
            Some(_) => return malformed("MfaDelete must be Enabled or Disabled"),
        }
        match text(root, "Status")?.as_deref().map(str::trim) {
            Some("Enabled") => Ok(Self::Enabled),
            Some("Suspended") => Ok(Self::Suspended),
            Some(_) => malformed("Status must be Enabled or Suspended"),
            None => refuse(Code::IllegalVersioningConfigurationException, "name a Status"),
        }
    }
}
