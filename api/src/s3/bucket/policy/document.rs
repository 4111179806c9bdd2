//! Reads the one shape of policy that Skep obeys: everybody may read or list some keys.
//!
//! Invariant: no part of a policy is ignored. What Amazon would refuse is `MalformedPolicy`, and
//! whatever else Skep cannot obey is `NotImplemented`.

use std::collections::BTreeMap;
use std::fmt::Display;

use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::{KeyPattern, PublicReading};

use super::json::{Json, Members};
use crate::limits;
use crate::s3::failure::{S3Result, refuse};

const VERSIONS: [&str; 2] = ["2012-10-17", "2008-10-17"];
const NEGATIONS: [&str; 3] = ["NotAction", "NotPrincipal", "NotResource"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    GetObject,
    ListBucket,
    GetBucketLocation,
}

/// The resources of a statement.
#[derive(Default)]
struct Resources {
    has_bucket: bool,
    objects: Vec<KeyPattern>,
}

/// Returns what a policy gives, without an author.
pub(super) fn parse(bucket: &str, sent: &[u8]) -> S3Result<PublicReading> {
    if sent.len() > limits::S3_POLICY_BYTES {
        return malformed(format!("it has more than {} bytes", limits::S3_POLICY_BYTES));
    }
    let text = str::from_utf8(sent).or_else(malformed)?;
    let Members(mut policy) = serde_json::from_str::<Members>(text).or_else(malformed)?;
    if take_text(&mut policy, "Version")?.is_some_and(|it| !VERSIONS.contains(&it.as_str())) {
        return malformed("its Version must be 2012-10-17");
    }
    take_text(&mut policy, "Id")?;
    // MinIO writes it so.
    take_text(&mut policy, "ID")?;
    let statements = policy.remove("Statement").map(Json::items).unwrap_or_default();
    check_nothing_left(&policy)?;
    if statements.is_empty() {
        return malformed("it has no Statement");
    }
    let mut reading = PublicReading { policy: text.to_owned(), ..PublicReading::default() };
    for statement in statements {
        add_statement(&mut reading, bucket, members(statement, "a Statement")?)?;
    }
    if reading.objects.len() + reading.listings.len() > limits::S3_POLICY_PATTERNS {
        return left_out(format!("more than {} prefixes", limits::S3_POLICY_PATTERNS));
    }
    Ok(reading)
}

fn add_statement(
    reading: &mut PublicReading,
    bucket: &str,
    mut statement: BTreeMap<String, Json>,
) -> S3Result<()> {
    if let Some(negation) = NEGATIONS.into_iter().find(|name| statement.contains_key(*name)) {
        return left_out(negation);
    }
    take_text(&mut statement, "Sid")?;
    match take_text(&mut statement, "Effect")?.as_deref() {
        Some("Allow") => {}
        Some("Deny") => return left_out("Deny"),
        _ => return malformed("an Effect must be Allow or Deny"),
    }
    check_principal(statement.remove("Principal"))?;
    let actions = actions(statement.remove("Action"))?;
    let resources = resources(bucket, statement.remove("Resource"))?;
    let prefixes = statement.remove("Condition").map(prefixes).transpose()?.flatten();
    check_nothing_left(&statement)?;
    if prefixes.is_some() && actions != [Action::ListBucket] {
        return left_out("a Condition on another action than s3:ListBucket");
    }
    let any = || vec![KeyPattern { text: String::new(), is_prefix: true }];
    let prefixes = prefixes.unwrap_or_else(any);
    for action in actions {
        match action {
            Action::GetObject if !resources.objects.is_empty() => {
                reading.objects.extend_from_slice(&resources.objects);
            }
            Action::ListBucket if resources.has_bucket => {
                reading.listings.extend_from_slice(&prefixes);
            }
            Action::GetBucketLocation if resources.has_bucket => reading.shows_location = true,
            Action::GetObject | Action::ListBucket | Action::GetBucketLocation => {
                return malformed("an Action applies to no Resource of its Statement");
            }
        }
    }
    Ok(())
}

fn check_principal(sent: Option<Json>) -> S3Result<()> {
    let kinds = match sent {
        Some(Json::Text(text)) if text == "*" => return Ok(()),
        Some(Json::Object(Members(kinds))) if !kinds.is_empty() => kinds,
        _ => return malformed("a Principal must be \"*\" or an object"),
    };
    for (kind, names) in kinds {
        if kind != "AWS" || texts(Some(names), "Principal")?.iter().any(|name| name != "*") {
            return left_out("another Principal than \"*\"");
        }
    }
    Ok(())
}

fn actions(sent: Option<Json>) -> S3Result<Vec<Action>> {
    let mut actions = Vec::new();
    for name in texts(sent, "Action")? {
        actions.push(match name.to_ascii_lowercase().as_str() {
            "s3:getobject" => Action::GetObject,
            "s3:listbucket" => Action::ListBucket,
            "s3:getbucketlocation" => Action::GetBucketLocation,
            other if other == "*" || other.starts_with("s3:") => {
                return left_out(format!("{name}. With `mc anonymous set`, choose `download`"));
            }
            _ => return malformed(format!("{name:?} is no Action of S3")),
        });
    }
    actions.sort_unstable();
    actions.dedup();
    Ok(actions)
}

fn resources(bucket: &str, sent: Option<Json>) -> S3Result<Resources> {
    let mut resources = Resources::default();
    for name in texts(sent, "Resource")? {
        let path = name.strip_prefix("arn:aws:s3:::").unwrap_or_default();
        match path.split_once('/') {
            None if path == bucket => resources.has_bucket = true,
            Some((named, keys)) if named == bucket => resources.objects.push(pattern(keys)?),
            _ => {
                return malformed(format!("the Resource {name:?} is not in arn:aws:s3:::{bucket}"));
            }
        }
    }
    Ok(resources)
}

/// Returns the prefixes to which a condition confines listings, or `None` if it is empty.
fn prefixes(condition: Json) -> S3Result<Option<Vec<KeyPattern>>> {
    let mut found = None;
    for (operator, tests) in members(condition, "a Condition")? {
        let read: fn(&str) -> S3Result<KeyPattern> = match operator.as_str() {
            "StringEquals" => literal,
            "StringLike" => pattern,
            _ => return left_out(format!("the condition {operator}")),
        };
        let tests = members(tests, &operator)?;
        if tests.is_empty() {
            return malformed(format!("{operator} tests nothing"));
        }
        for (key, values) in tests {
            if !key.eq_ignore_ascii_case("s3:prefix") || found.is_some() {
                return left_out("any condition but a single one on s3:prefix");
            }
            let values = texts(Some(values), &key)?;
            found = Some(values.iter().map(|value| read(value)).collect::<S3Result<Vec<_>>>()?);
        }
    }
    Ok(found)
}

fn pattern(sent: &str) -> S3Result<KeyPattern> {
    let text = sent.trim_end_matches('*');
    if text.contains(['*', '?']) {
        return left_out(format!("the wildcard within {sent:?}"));
    }
    Ok(KeyPattern { is_prefix: text != sent, ..literal(text)? })
}

fn literal(text: &str) -> S3Result<KeyPattern> {
    if text.contains("${") {
        return left_out(format!("the variable in {text:?}"));
    }
    if text.starts_with('/') {
        return left_out(format!("the leading slash of {text:?}, which no stored key has"));
    }
    Ok(KeyPattern { text: text.to_owned(), is_prefix: false })
}

fn members(sent: Json, what: &str) -> S3Result<BTreeMap<String, Json>> {
    let Json::Object(Members(members)) = sent else {
        return malformed(format!("{what} must be an object"));
    };
    Ok(members)
}

fn text_of(sent: Json, name: &str) -> S3Result<String> {
    let Json::Text(text) = sent else { return malformed(format!("{name} must be text")) };
    Ok(text)
}

fn take_text(members: &mut BTreeMap<String, Json>, name: &str) -> S3Result<Option<String>> {
    members.remove(name).map(|sent| text_of(sent, name)).transpose()
}

fn texts(sent: Option<Json>, name: &str) -> S3Result<Vec<String>> {
    let items = sent.map(Json::items).unwrap_or_default();
    if items.is_empty() {
        return malformed(format!("a Statement has no {name}"));
    }
    items.into_iter().map(|item| text_of(item, name)).collect()
}

fn check_nothing_left(members: &BTreeMap<String, Json>) -> S3Result<()> {
    members.keys().next().map_or(Ok(()), |name| malformed(format!("{name:?} is unknown")))
}

fn malformed<T>(why: impl Display) -> S3Result<T> {
    refuse(Code::MalformedPolicy, format!("the policy is wrong: {why}"))
}

fn left_out<T>(what: impl Display) -> S3Result<T> {
    let why = format!("a policy can only let everybody read and list; Skep cannot obey {what}");
    refuse(Code::NotImplemented, why)
}
