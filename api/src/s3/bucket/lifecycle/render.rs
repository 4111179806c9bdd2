//! Writes a `LifecycleConfiguration` in the form in which it was sent.

use s3s::dto::TimestampFormat;
use s3s::xml::{SerResult, Serializer};
use skep_metadata::wire::meta::v1::expiry_rule::Expiration;
use skep_metadata::wire::meta::v1::{ExpiryFilter, ExpiryFilterForm, ExpiryRule, ExpiryRules};

use crate::s3::xml;

type Out<'a> = Serializer<&'a mut Vec<u8>>;

pub(super) fn rules(out: &mut Out<'_>, all: &ExpiryRules) -> SerResult {
    out.element_with_ns("LifecycleConfiguration", xml::NAMESPACE, |out| {
        all.rules.iter().try_for_each(|it| out.element("Rule", |out| rule(out, it)))
    })
}

fn rule(out: &mut Out<'_>, rule: &ExpiryRule) -> SerResult {
    out.content("ID", &rule.id)?;
    rule.filter.iter().try_for_each(|it| filter(out, it))?;
    out.content("Status", if rule.is_enabled { "Enabled" } else { "Disabled" })?;
    if let Some(expiration) = rule.expiration {
        out.element("Expiration", |out| match expiration {
            Expiration::Days(days) => count(out, "Days", days),
            Expiration::Date(seconds) => {
                let date = xml::date(seconds.cast_unsigned().saturating_mul(1_000_000));
                out.timestamp("Date", &date, TimestampFormat::DateTime)
            }
            Expiration::LoneMarkers(is_on) => out.content("ExpiredObjectDeleteMarker", &is_on),
        })?;
    }
    if rule.noncurrent_days != 0 || rule.noncurrent_kept != 0 {
        out.element("NoncurrentVersionExpiration", |out| {
            count(out, "NoncurrentDays", rule.noncurrent_days)?;
            count(out, "NewerNoncurrentVersions", rule.noncurrent_kept)
        })?;
    }
    if rule.upload_days != 0 {
        out.element("AbortIncompleteMultipartUpload", |out| {
            count(out, "DaysAfterInitiation", rule.upload_days)
        })?;
    }
    Ok(())
}

fn filter(out: &mut Out<'_>, filter: &ExpiryFilter) -> SerResult {
    match filter.form() {
        ExpiryFilterForm::Bare => conditions(out, filter),
        ExpiryFilterForm::Single => out.element("Filter", |out| conditions(out, filter)),
        ExpiryFilterForm::And => {
            out.element("Filter", |out| out.element("And", |out| conditions(out, filter)))
        }
    }
}

fn conditions(out: &mut Out<'_>, filter: &ExpiryFilter) -> SerResult {
    optional(out, "Prefix", filter.prefix.as_ref())?;
    for tag in &filter.tags {
        out.element("Tag", |out| {
            out.content("Key", &tag.key)?;
            out.content("Value", &tag.value)
        })?;
    }
    optional(out, "ObjectSizeGreaterThan", filter.larger_than)?;
    optional(out, "ObjectSizeLessThan", filter.smaller_than)
}

fn count(out: &mut Out<'_>, name: &str, count: u32) -> SerResult {
    optional(out, name, (count != 0).then_some(count))
}

fn optional(out: &mut Out<'_>, name: &str, value: Option<impl ToString>) -> SerResult {
    value.map_or(Ok(()), |value| out.content(name, &value.to_string()))
}
