//! The signed policy of a form, which says until when it is valid, and what it may contain.
//!
//! Invariant: a condition that is not understood refuses the form.
//!
//! Source: Amazon S3 API Reference, "POST Policy".

use std::fmt::Display;
use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use s3s::S3ErrorCode as Code;
use serde::Deserialize;
use serde_json::Value;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::fields::FormFields;
use crate::s3::failure::{S3Result, refuse};

/// The fields that need no condition.
const EXEMPT: [&str; 4] = ["awsaccesskeyid", "policy", "signature", "x-amz-signature"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SentFormPolicy {
    expiration: String,
    conditions: Vec<Value>,
}

pub(super) struct FormPolicy {
    expires_at: OffsetDateTime,
    conditions: Vec<FieldCondition>,
    /// The permitted lengths of the file.
    pub(super) lengths: RangeInclusive<u64>,
}

struct FieldCondition {
    field: String,
    test: FieldTest,
    text: String,
}

#[derive(Clone, Copy)]
enum FieldTest {
    Equals,
    StartsWith,
}

impl FormPolicy {
    pub(super) fn parse(base64: &str) -> S3Result<Self> {
        let unwrapped: String = base64.split_ascii_whitespace().collect();
        let json = strict_json(&STANDARD.decode(unwrapped).or_else(invalid)?);
        let sent: SentFormPolicy = serde_json::from_slice(&json).or_else(invalid)?;
        let date = OffsetDateTime::parse(&sent.expiration, &Rfc3339).ok();
        let Some(expires_at) = date.filter(|_| sent.expiration.contains('T')) else {
            return invalid("its expiration must look like 2030-01-31T12:00:00Z");
        };
        if sent.conditions.is_empty() {
            return invalid("it has no conditions");
        }
        let mut policy = Self { expires_at, conditions: Vec::new(), lengths: 0..=u64::MAX };
        for condition in &sent.conditions {
            if policy.add(condition).is_none() {
                return invalid(format!("{condition} is not a condition"));
            }
        }
        Ok(policy)
    }

    /// Returns `None` if the condition is not understood.
    fn add(&mut self, condition: &Value) -> Option<()> {
        if let Some(pairs) = condition.as_object().filter(|pairs| pairs.len() == 1) {
            let (field, value) = pairs.iter().next()?;
            return self.add_test(field, FieldTest::Equals, value);
        }
        let [operator, first, second] = condition.as_array()?.as_slice() else { return None };
        let test = match operator.as_str()?.to_ascii_lowercase().as_str() {
            "eq" => FieldTest::Equals,
            "starts-with" => FieldTest::StartsWith,
            "content-length-range" => {
                let least = length_of(first)?;
                let most = length_of(second)?;
                self.lengths = least.max(*self.lengths.start())..=most.min(*self.lengths.end());
                return (least <= most).then_some(());
            }
            _ => return None,
        };
        self.add_test(first.as_str()?.strip_prefix('$')?, test, second)
    }

    fn add_test(&mut self, field: &str, test: FieldTest, value: &Value) -> Option<()> {
        let field = field.to_ascii_lowercase();
        self.conditions.push(FieldCondition { field, test, text: text_of(value)? });
        Some(())
    }

    /// Fails unless the policy is still valid, its conditions hold, and they cover all fields.
    pub(super) fn check(&self, fields: &FormFields, bucket: &str) -> S3Result<()> {
        // Clients recognise Amazon's wording, for example to fetch a new policy.
        if self.expires_at <= OffsetDateTime::now_utc() {
            return denied("Policy expired.");
        }
        if fields.get("bucket").is_some_and(|named| named != bucket) {
            return denied("the field bucket names another bucket than the URL");
        }
        for condition in &self.conditions {
            let FieldCondition { field, test, text } = condition;
            let value = if field == "bucket" { bucket } else { fields.get(field).unwrap_or("") };
            if !condition.holds_for(value) {
                let verb = match test {
                    FieldTest::Equals => "be",
                    FieldTest::StartsWith => "start with",
                };
                return denied(&format!("Policy Condition failed: {field} must {verb} {text:?}"));
            }
        }
        for name in fields.0.keys().map(String::as_str).chain(["bucket"]) {
            if !EXEMPT.contains(&name) && !self.conditions.iter().any(|it| it.field == name) {
                return denied(&format!("Extra input fields: {name}"));
            }
        }
        Ok(())
    }
}

impl FieldCondition {
    fn holds_for(&self, value: &str) -> bool {
        match self.test {
            FieldTest::Equals => value == self.text,
            // A browser would obey the last type of a list.
            FieldTest::StartsWith if self.field == "content-type" => {
                value.split(',').all(|kind| kind.trim_start().starts_with(&self.text))
            }
            FieldTest::StartsWith => value.starts_with(&self.text),
        }
    }
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// Drops a fraction, as MinIO does, because applications compute limits such as `1.5 * 1024`.
fn length_of(value: &Value) -> Option<u64> {
    let text = text_of(value)?;
    let (whole, fraction) = text.split_once('.').unwrap_or((text.as_str(), ""));
    whole.parse().ok().filter(|_| fraction.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Rewrites what Amazon allows beyond JSON: the escapes `\$` and `\v`, and trailing commas.
fn strict_json(sent: &[u8]) -> Vec<u8> {
    let mut json = Vec::with_capacity(sent.len());
    let mut bytes = sent.iter();
    let mut is_in_string = false;
    while let Some(&byte) = bytes.next() {
        is_in_string ^= byte == b'"';
        let ends_list = || matches!(bytes.as_slice().trim_ascii_start(), [b']' | b'}', ..]);
        if byte == b',' && !is_in_string && ends_list() {
            continue;
        }
        match (byte == b'\\').then(|| bytes.next()).flatten() {
            Some(b'$') => json.push(b'$'),
            Some(b'v') => json.extend_from_slice(b"\\u000b"),
            Some(&escaped) => json.extend([byte, escaped]),
            None => json.push(byte),
        }
    }
    json
}

fn invalid<T>(why: impl Display) -> S3Result<T> {
    refuse(Code::InvalidPolicyDocument, format!("the policy is wrong: {why}"))
}

fn denied(why: &str) -> S3Result<()> {
    refuse(Code::AccessDenied, format!("Invalid according to Policy: {why}"))
}
