//! HTTP conditional requests.
//!
//! The conditions of a read are evaluated here. Those of a write become part of its command and are
//! evaluated when the command is applied.
//!
//! Clients set modification times, and a move brings its own, so an earlier time does not mean an
//! unchanged file. A date therefore matches only the time that it equals.
//!
//! Source: RFC 9110, section 13.

use http::HeaderMap;
use http::header::{
    HeaderName, IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE,
};
use skep_metadata::wire::meta::v1::Precondition;
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::http_date;

/// The start of the part of a folder's ETag that tells sync clients of new rights. Conditions are
/// about the folder, so they ignore it.
pub(crate) const RIGHTS_SUFFIX: &str = "~rights.";

/// The entity tags listed in one header.
#[derive(Clone, Debug, PartialEq, Eq)]
enum EntityTags {
    Any,
    Some(Vec<EntityTag>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct EntityTag {
    weak: bool,
    text: String,
}

/// The result of evaluating the conditions of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadDecision {
    /// The request can be served.
    Proceed,
    /// The client's cached copy is up to date.
    NotModified,
    /// A precondition failed.
    Failed,
}

/// The current validators of a file, against which conditions are evaluated.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Validators<'a> {
    /// The entity tag, without quotes.
    pub etag: &'a str,
    /// The modification time, in seconds since the Unix epoch.
    pub modified: u64,
    /// The time in microseconds at which the content arrived at its name. If it is given, a date
    /// that precedes neither time matches too, as S3's clients expect.
    pub arrived_at: Option<u64>,
}

impl Validators<'_> {
    fn is_unchanged_since(self, date: u64) -> bool {
        let is_later = self.arrived_at.is_some_and(|at| at <= date.saturating_mul(1_000_000));
        date == self.modified || (is_later && date > self.modified)
    }
}

/// Returns a tag without what a compressing proxy adds. Skep issues no such tags, so for a change
/// they can only mean the version that the client has read.
pub(crate) fn as_issued(tag: &str) -> &str {
    let tag = tag.trim().trim_start_matches("W/").trim_matches('"');
    let mut endings = ["-gzip", "-br", "-zstd", "-deflate"].into_iter();
    endings.find_map(|ending| tag.strip_suffix(ending)).unwrap_or(tag)
}

/// Converts the conditional headers of a write to a precondition for its command.
pub(crate) fn for_change(headers: &HeaderMap) -> Result<Option<Precondition>, Failure> {
    let mut condition = Precondition::default();
    match tags(headers, &IF_MATCH)? {
        Some(EntityTags::Any) => condition.must_exist = true,
        Some(EntityTags::Some(tags)) => {
            condition.etags_any = tags.iter().map(|tag| as_issued(&tag.text).to_owned()).collect();
        }
        // In a command, 0 means no condition, so the epoch itself becomes its first second.
        None => {
            condition.unmodified_since =
                date(headers, &IF_UNMODIFIED_SINCE).map_or(0, |it| it.max(1));
        }
    }
    match tags(headers, &IF_NONE_MATCH)? {
        Some(EntityTags::Any) => condition.must_not_exist = true,
        Some(EntityTags::Some(tags)) => {
            condition.etags_none = tags.iter().map(|tag| as_issued(&tag.text).to_owned()).collect();
        }
        None => {}
    }
    Ok((condition != Precondition::default()).then_some(condition))
}

/// Evaluates the conditional headers of a read.
pub(crate) fn for_read(
    headers: &HeaderMap,
    current: Validators<'_>,
) -> Result<ReadDecision, Failure> {
    let matches = |tags: &EntityTags, weak_too: bool| match tags {
        EntityTags::Any => true,
        EntityTags::Some(tags) => {
            tags.iter().any(|tag| tag.text == current.etag && (weak_too || !tag.weak))
        }
    };
    match tags(headers, &IF_MATCH)? {
        Some(tags) if !matches(&tags, false) => return Ok(ReadDecision::Failed),
        Some(_) => {}
        None if date(headers, &IF_UNMODIFIED_SINCE)
            .is_some_and(|since| !current.is_unchanged_since(since)) =>
        {
            return Ok(ReadDecision::Failed);
        }
        None => {}
    }
    Ok(match tags(headers, &IF_NONE_MATCH)? {
        Some(tags) if matches(&tags, true) => ReadDecision::NotModified,
        Some(_) => ReadDecision::Proceed,
        None if date(headers, &IF_MODIFIED_SINCE)
            .is_some_and(|since| current.is_unchanged_since(since)) =>
        {
            ReadDecision::NotModified
        }
        None => ReadDecision::Proceed,
    })
}

/// Returns true if a range may be served: `If-Range` is absent or matches the current content.
pub(crate) fn if_range_matches(headers: &HeaderMap, current: Validators<'_>) -> bool {
    let Some(value) = headers.get(IF_RANGE).and_then(|value| value.to_str().ok()) else {
        return !headers.contains_key(IF_RANGE);
    };
    match parse_tags(value) {
        Some(EntityTags::Some(tags)) => {
            matches!(tags.as_slice(), [tag] if !tag.weak && tag.text == current.etag)
        }
        // A date in `If-Range` never matches (RFC 9110, 13.1.5). Clients can set modification
        // times, so two versions can have the same date, and a resumed download would then mix
        // their bytes.
        Some(EntityTags::Any) | None => false,
    }
}

fn tags(headers: &HeaderMap, name: &HeaderName) -> Result<Option<EntityTags>, Failure> {
    let mut all = Vec::new();
    for value in headers.get_all(name) {
        let parsed = value.to_str().ok().and_then(parse_tags);
        match parsed.ok_or_else(|| {
            Failure::new(ErrorCode::BadRequest, format!("{name}: expected * or entity tags"))
        })? {
            EntityTags::Any => return Ok(Some(EntityTags::Any)),
            EntityTags::Some(tags) => all.extend(tags),
        }
    }
    Ok((!all.is_empty()).then_some(EntityTags::Some(all)))
}

/// Parses `*` or a list of entity tags. Returns `None` for anything else.
fn parse_tags(text: &str) -> Option<EntityTags> {
    let mut rest = text.trim();
    if rest == "*" {
        return Some(EntityTags::Any);
    }
    let mut tags = Vec::new();
    while !rest.is_empty() {
        let (weak, opened) = match rest.strip_prefix("W/") {
            Some(after) => (true, after),
            None => (false, rest),
        };
        let (tag, after) = split_tag(opened, ',')?;
        tags.push(EntityTag { weak, text: tag.to_owned() });
        let after = after.trim_start();
        rest = if after.is_empty() { after } else { after.strip_prefix(',')? };
        rest = rest.trim_start_matches([',', ' ', '\t']);
    }
    (!tags.is_empty()).then_some(EntityTags::Some(tags))
}

/// Splits an entity tag from the start of a text. One without quotes ends before `end`.
pub(crate) fn split_tag(text: &str, end: char) -> Option<(&str, &str)> {
    let (tag, after) = match text.strip_prefix('"') {
        Some(quoted) => quoted.split_once('"')?,
        None => Some(text.split_at(text.find([end, ' ', '"']).unwrap_or(text.len())))
            .filter(|(tag, _)| !matches!(*tag, "" | "*"))?,
    };
    Some((tag.split(RIGHTS_SUFFIX).next()?, after))
}

fn date(headers: &HeaderMap, name: &HeaderName) -> Option<u64> {
    headers.get(name).and_then(|value| value.to_str().ok()).and_then(http_date::parse)
}

/// Parses a version id.
pub(crate) fn version_id(text: &str) -> Result<VersionId, Failure> {
    let id = uuid::Uuid::parse_str(text).map_err(|_no_uuid| {
        Failure::new(ErrorCode::BadRequest, format!("VersionId: {text:?} is not a version id"))
    })?;
    Ok(VersionId(id.into_bytes()))
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::{ReadDecision, Validators, for_change, for_read, if_range_matches};

    const NOW: Validators<'_> = Validators { etag: "v1", modified: 784_111_777, arrived_at: None };
    const THEN: &str = "Sun, 06 Nov 1994 08:49:37 GMT";
    const BEFORE: &str = "Sun, 06 Nov 1994 08:49:36 GMT";

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| {
                (HeaderName::from_static(name), HeaderValue::from_str(value).expect("a value"))
            })
            .collect()
    }

    #[test]
    fn reads_follow_their_conditions() {
        let verdict =
            |name, value: &str| for_read(&headers(&[(name, value)]), NOW).expect("good headers");
        assert_eq!(verdict("if-none-match", "\"v1\""), ReadDecision::NotModified);
        assert_eq!(verdict("if-none-match", "W/\"v1\""), ReadDecision::NotModified);
        assert_eq!(verdict("if-none-match", "\"v0\", \"v2\""), ReadDecision::Proceed);
        assert_eq!(verdict("if-none-match", "*"), ReadDecision::NotModified);
        assert_eq!(verdict("if-match", "\"v0\""), ReadDecision::Failed);
        assert_eq!(verdict("if-match", "W/\"v1\""), ReadDecision::Failed);
        assert_eq!(verdict("if-match", "\"v0\",\"v1\""), ReadDecision::Proceed);
        assert_eq!(verdict("if-modified-since", THEN), ReadDecision::NotModified);
        assert_eq!(verdict("if-modified-since", BEFORE), ReadDecision::Proceed);
        assert_eq!(verdict("if-unmodified-since", BEFORE), ReadDecision::Failed);
        assert_eq!(verdict("if-unmodified-since", "nonsense"), ReadDecision::Proceed);
        assert_eq!(verdict("if-none-match", "v0, W/v1"), ReadDecision::NotModified);
        assert!(for_read(&headers(&[("if-match", "\"v1")]), NOW).is_err());
    }

    #[test]
    fn etag_takes_precedence_over_date() {
        let both = headers(&[("if-none-match", "\"v0\""), ("if-modified-since", THEN)]);
        assert_eq!(for_read(&both, NOW).expect("good headers"), ReadDecision::Proceed);
    }

    #[test]
    fn write_headers_become_preconditions() {
        let condition = |name, value: &str| {
            for_change(&headers(&[(name, value)])).expect("good headers").expect("a condition")
        };
        assert!(condition("if-none-match", "*").must_not_exist);
        assert!(condition("if-match", "*").must_exist);
        assert_eq!(
            condition("if-unmodified-since", "Thu, 01 Jan 1970 00:00:00 GMT").unmodified_since,
            1
        );
        assert_eq!(condition("if-match", "\"a\", W/\"b\"").etags_any, ["a", "b"]);
        assert_eq!(condition("if-unmodified-since", THEN).unmodified_since, 784_111_777);
        assert_eq!(for_change(&HeaderMap::new()), Ok(None));
    }

    #[test]
    fn if_range_matches_only_the_current_strong_tag() {
        let holds = |value: &str| if_range_matches(&headers(&[("if-range", value)]), NOW);
        assert!(holds("\"v1\"") && !holds(THEN));
        assert!(!holds("\"v0\"") && !holds("W/\"v1\"") && !holds(BEFORE) && !holds("nonsense"));
        assert!(if_range_matches(&HeaderMap::new(), NOW));
    }
}
