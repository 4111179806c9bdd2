//! Reads and validates a `LifecycleConfiguration`.
//!
//! Invariant: nothing in a rule is ignored. Without one of its conditions, it would delete more.

use std::collections::BTreeSet;

use roxmltree::Node;
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::expiry_rule::Expiration;
use skep_metadata::wire::meta::v1::{
    ExpiryFilter, ExpiryFilterForm, ExpiryRule, ExpiryRules, ExpiryTag,
};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::s3::failure::{S3Result, refuse};
use crate::s3::object::tags;
use crate::s3::xml::malformed;
use crate::s3::xml::request::{
    RequestXml, check_children, check_name, child, children, number, text, value,
};

// Amazon's limits.
const RULES_MAX: usize = 1_000;
const ID_CHARACTERS_MAX: usize = 255;
const PREFIX_BYTES_MAX: usize = 1_024;
const NONCURRENT_KEPT_MAX: u32 = 100;

const CONDITIONS: [&str; 4] = ["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];
const PARTS_OF_RULE: [&str; 7] = [
    "ID",
    "Status",
    "Prefix",
    "Filter",
    "Expiration",
    "NoncurrentVersionExpiration",
    "AbortIncompleteMultipartUpload",
];
/// The actions that Skep lacks. The last two are MinIO's own.
const LEFT_OUT: [&str; 4] =
    ["Transition", "NoncurrentVersionTransition", "AllVersionsExpiration", "DelMarkerExpiration"];
/// MinIO's switch, which its clients also send when it is off.
const ALL_VERSIONS: &str = "ExpiredObjectAllVersions";

impl RequestXml for ExpiryRules {
    const ITEM: &'static str = "Rule";
    /// This also bounds the elements, of which a rule has more than other items.
    const ITEMS_MAX: usize = 4 * RULES_MAX;

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        // Some SDKs use the name of their own type.
        if !root.has_tag_name("BucketLifecycleConfiguration") {
            check_name(root, "LifecycleConfiguration")?;
        }
        check_container(root, &[Self::ITEM])?;
        let rules: Vec<_> = children(root, Self::ITEM).map(rule).collect::<S3Result<_>>()?;
        if !(1..=RULES_MAX).contains(&rules.len()) {
            return malformed(format!("it needs 1 to {RULES_MAX} rules"));
        }
        if has_repeats(rules.iter().map(|rule| &rule.id).filter(|id| !id.is_empty())) {
            return refuse(Code::InvalidArgument, "two rules have the same ID");
        }
        Ok(Self { rules })
    }
}

fn rule(node: Node<'_, '_>) -> S3Result<ExpiryRule> {
    if let Some(action) = node.descendants().find(|it| LEFT_OUT.contains(&it.tag_name().name())) {
        date(action)?;
        let why = format!("Skep does not offer {}", action.tag_name().name());
        return refuse(Code::NotImplemented, why);
    }
    check_container(node, &PARTS_OF_RULE)?;
    let mut rule = ExpiryRule {
        id: text(node, "ID")?.unwrap_or_default(),
        is_enabled: match text(node, "Status")?.as_deref().map(str::trim_ascii) {
            Some("Enabled") => true,
            Some("Disabled") => false,
            _ => return malformed("the Status of a rule must be Enabled or Disabled"),
        },
        expiration: child(node, "Expiration")?.map(expiration).transpose()?,
        ..ExpiryRule::default()
    };
    let counts = ["NoncurrentDays", "NewerNoncurrentVersions"];
    if let Some(action) = action(node, "NoncurrentVersionExpiration", &counts)? {
        rule.noncurrent_days = positive(action, "NoncurrentDays")?.unwrap_or(0);
        // Some clients send 0 for a count that is not set.
        if number::<i32>(action, "NewerNoncurrentVersions")? != Some(0) {
            rule.noncurrent_kept = positive(action, "NewerNoncurrentVersions")?.unwrap_or(0);
        } else if rule.noncurrent_days == 0 {
            return malformed("with a NewerNoncurrentVersions of 0, a rule needs NoncurrentDays");
        }
    }
    if let Some(action) = action(node, "AbortIncompleteMultipartUpload", &["DaysAfterInitiation"])?
    {
        rule.upload_days = positive(action, "DaysAfterInitiation")?.unwrap_or(0);
    }
    let filter = filter(node)?;
    check_filter(&filter)?;
    check_rule(&rule, &filter)?;
    Ok(ExpiryRule { filter: Some(filter), ..rule })
}

fn check_rule(rule: &ExpiryRule, filter: &ExpiryFilter) -> S3Result<()> {
    if rule.id.chars().count() > ID_CHARACTERS_MAX {
        let why = format!("an ID has at most {ID_CHARACTERS_MAX} characters");
        return refuse(Code::InvalidArgument, why);
    }
    if rule.noncurrent_kept > NONCURRENT_KEPT_MAX {
        let why = format!("NewerNoncurrentVersions is at most {NONCURRENT_KEPT_MAX}");
        return refuse(Code::InvalidArgument, why);
    }
    let tests_objects =
        !filter.tags.is_empty() || filter.larger_than.or(filter.smaller_than).is_some();
    let counts = [rule.noncurrent_days, rule.noncurrent_kept, rule.upload_days];
    let has_bare_prefix = filter.form() == ExpiryFilterForm::Bare && filter.prefix.is_some();
    let why = if rule.expiration.is_none() && counts == [0; 3] {
        "a rule needs at least one action"
    } else if tests_objects && rule.upload_days != 0 {
        "AbortIncompleteMultipartUpload cannot depend on tags or sizes"
    } else if tests_objects && rule.expiration == Some(Expiration::LoneMarkers(true)) {
        "ExpiredObjectDeleteMarker cannot depend on tags or sizes"
    } else if has_bare_prefix && rule.noncurrent_kept != 0 {
        "with NewerNoncurrentVersions, the Prefix belongs in a Filter"
    } else {
        return Ok(());
    };
    refuse(Code::InvalidRequest, why)
}

fn expiration(node: Node<'_, '_>) -> S3Result<Expiration> {
    check_container(node, &["Days", "Date", "ExpiredObjectDeleteMarker", ALL_VERSIONS])?;
    let switch = |text: &str| text.to_ascii_lowercase().parse::<bool>().ok();
    if value(node, ALL_VERSIONS, switch)? == Some(true) {
        return refuse(Code::NotImplemented, format!("Skep does not offer {ALL_VERSIONS}"));
    }
    let markers = value(node, "ExpiredObjectDeleteMarker", switch)?;
    match (positive(node, "Days")?, date(node)?, markers) {
        (Some(days), None, None | Some(false)) => Ok(Expiration::Days(days)),
        (None, Some(date), None | Some(false)) => Ok(Expiration::Date(date)),
        (None, None, Some(is_on)) => Ok(Expiration::LoneMarkers(is_on)),
        _ => malformed("an Expiration has one of Days, Date and ExpiredObjectDeleteMarker"),
    }
}

/// Returns an action's date in seconds since the Unix epoch.
fn date(action: Node<'_, '_>) -> S3Result<Option<i64>> {
    let Some(date) = value(action, "Date", |text| OffsetDateTime::parse(text, &Rfc3339).ok())?
    else {
        return Ok(None);
    };
    // An earlier date is a client's unset value, which must not empty the bucket.
    let seconds = date.unix_timestamp();
    if seconds < 0 || seconds % 86_400 != 0 || date.nanosecond() != 0 {
        return refuse(Code::InvalidArgument, "a Date must be a midnight UTC, from 1970 on");
    }
    Ok(Some(seconds))
}

fn filter(rule: Node<'_, '_>) -> S3Result<ExpiryFilter> {
    let Some(filter) = child(rule, "Filter")? else {
        return conditions(rule, ExpiryFilterForm::Bare);
    };
    if child(rule, "Prefix")?.is_some() {
        return malformed("a rule has either a Prefix or a Filter");
    }
    if filter.children().filter(Node::is_element).count() > 1 {
        return malformed("several conditions of a Filter belong in an And");
    }
    let Some(and) = child(filter, "And")? else {
        check_container(filter, &CONDITIONS)?;
        return conditions(filter, ExpiryFilterForm::Single);
    };
    check_container(filter, &["And"])?;
    check_container(and, &CONDITIONS)?;
    conditions(and, ExpiryFilterForm::And)
}

fn conditions(node: Node<'_, '_>, form: ExpiryFilterForm) -> S3Result<ExpiryFilter> {
    let size = |name| match number::<i64>(node, name)? {
        Some(..0) => refuse(Code::InvalidRequest, format!("{name} cannot be negative")),
        bytes => Ok(bytes.map(i64::cast_unsigned)),
    };
    Ok(ExpiryFilter {
        prefix: text(node, "Prefix")?,
        tags: children(node, "Tag").map(tag).collect::<S3Result<_>>()?,
        larger_than: size("ObjectSizeGreaterThan")?,
        smaller_than: size("ObjectSizeLessThan")?,
        form: form.into(),
    })
}

fn tag(node: Node<'_, '_>) -> S3Result<ExpiryTag> {
    check_container(node, &["Key", "Value"])?;
    let Some(key) = text(node, "Key")? else { return malformed("a Tag has no Key") };
    Ok(ExpiryTag { key, value: text(node, "Value")?.unwrap_or_default() })
}

fn check_filter(filter: &ExpiryFilter) -> S3Result<()> {
    let why = if filter.prefix().len() > PREFIX_BYTES_MAX {
        format!("a Prefix has at most {PREFIX_BYTES_MAX} bytes")
    } else if filter.smaller_than.is_some_and(|bound| bound <= filter.larger_than()) {
        "ObjectSizeLessThan must exceed 0 and ObjectSizeGreaterThan".to_owned()
    } else if has_repeats(filter.tags.iter().map(|tag| &tag.key)) {
        "two tags of a Filter have the same key".to_owned()
    } else {
        let pairs = filter.tags.iter().map(|tag| (tag.key.clone(), tag.value.clone()));
        return tags::checked(pairs.collect()).map(drop);
    };
    refuse(Code::InvalidRequest, why)
}

/// Returns an action of a rule. It must have at least one of its known elements.
fn action<'a, 'xml>(
    rule: Node<'a, 'xml>,
    name: &'static str,
    known: &[&str],
) -> S3Result<Option<Node<'a, 'xml>>> {
    let Some(action) = child(rule, name)? else { return Ok(None) };
    if action.first_element_child().is_none() {
        return malformed(format!("{name} needs {}", known.join(" or ")));
    }
    check_container(action, known).map(|()| Some(action))
}

fn positive(action: Node<'_, '_>, name: &'static str) -> S3Result<Option<u32>> {
    match number::<i32>(action, name)? {
        Some(..=0) => refuse(Code::InvalidArgument, format!("{name} must be a positive integer")),
        count => Ok(count.map(i32::cast_unsigned)),
    }
}

/// Refuses unknown elements, and also text: `<Filter>logs/</Filter>` would select everything.
fn check_container(node: Node<'_, '_>, known: &[&str]) -> S3Result<()> {
    let mut texts = node.children().filter(Node::is_text).filter_map(|it| it.text());
    if texts.any(|text| !text.trim_ascii().is_empty()) {
        return malformed(format!("{} cannot have text", node.tag_name().name()));
    }
    check_children(node, known)
}

fn has_repeats<'a>(mut texts: impl Iterator<Item = &'a String>) -> bool {
    let mut seen = BTreeSet::new();
    texts.any(|text| !seen.insert(text))
}
