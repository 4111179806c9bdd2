//! Parses searches of the audit log, in the part of Bleve's query syntax that clients send:
//! `+UserName:"bob" +Ts:>1700000000 -Outcome:done`.
//!
//! A term with `+` must match and one with `-` must not. If a field has terms without a sign, at
//! least one of them must match. Anything else is refused, because an ignored filter would mislead
//! the auditor.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::{AuditClause, AuditField, AuditSearch, AuditTerm};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;

const FIELDS: [(&str, AuditField); 17] = [
    ("Msg", AuditField::Unspecified),
    ("MsgId", AuditField::MessageId),
    ("UserName", AuditField::Login),
    ("UserUuid", AuditField::User),
    ("Profile", AuditField::Profile),
    ("Action", AuditField::Action),
    ("Outcome", AuditField::Outcome),
    ("Level", AuditField::Level),
    ("Rule", AuditField::Rule),
    ("RemoteAddress", AuditField::Address),
    ("UserAgent", AuditField::UserAgent),
    ("Protocol", AuditField::Protocol),
    ("WsUuid", AuditField::Workspace),
    ("NodeUuid", AuditField::Entry),
    ("NodePath", AuditField::Subject),
    ("Item", AuditField::Within),
    ("SpanUuid", AuditField::RequestId),
];

/// One part of a query, without its quotes and escapes.
#[derive(Default)]
struct QueryWord {
    sign: Option<char>,
    field: Option<String>,
    value: String,
}

/// Parses a query. An empty one matches every line.
pub(crate) fn parse(query: &str) -> Result<AuditSearch, Failure> {
    if query.len() > limits::AUDIT_QUERY_BYTES {
        return Err(bad(&format!("at most {} bytes are allowed", limits::AUDIT_QUERY_BYTES)));
    }
    let words = words_of(query)?;
    if words.len() > limits::AUDIT_QUERY_TERMS {
        return Err(bad(&format!("at most {} terms are allowed", limits::AUDIT_QUERY_TERMS)));
    }
    let mut search = AuditSearch::default();
    let mut alternatives: BTreeMap<Option<String>, AuditClause> = BTreeMap::new();
    for word in words {
        if word.field.as_deref() == Some("Ts") {
            let (since, until) = period_of(&word)
                .ok_or_else(|| bad("Ts must be like +Ts:>=1700000000, in Unix seconds"))?;
            narrow(&mut search, since..until);
            continue;
        }
        let term = term_of(&word)?;
        if word.sign.is_none() && word.field.is_some() {
            alternatives.entry(word.field).or_default().terms.push(term);
        } else {
            search.clauses.push(AuditClause { terms: vec![term], negated: word.sign == Some('-') });
        }
    }
    search.clauses.extend(alternatives.into_values());
    Ok(search)
}

/// Limits a search to a period in Unix seconds. If the search already has a period, the result is
/// the intersection of both.
pub(crate) fn narrow(search: &mut AuditSearch, seconds: std::ops::Range<u64>) {
    // A stamp of 0 means "no bound", so it must not be produced here.
    let stamp = |seconds: u64| seconds.saturating_mul(1_000_000).max(1);
    search.since = search.since.max(stamp(seconds.start));
    if search.until == 0 || stamp(seconds.end) < search.until {
        search.until = stamp(seconds.end);
    }
}

fn words_of(query: &str) -> Result<Vec<QueryWord>, Failure> {
    let mut words = Vec::new();
    let mut letters = query.chars().peekable();
    loop {
        while letters.next_if(|letter| letter.is_whitespace()).is_some() {}
        if letters.peek().is_none() {
            return Ok(words);
        }
        let sign = letters.next_if(|letter| matches!(letter, '+' | '-'));
        let (mut word, mut is_quoted) = (QueryWord { sign, ..QueryWord::default() }, false);
        while let Some(letter) = letters.next_if(|letter| is_quoted || !letter.is_whitespace()) {
            match letter {
                '\\' => word.value.extend(letters.next()),
                '"' => is_quoted = !is_quoted,
                _ if is_quoted => word.value.push(letter),
                ':' if word.field.is_none() => word.field = Some(std::mem::take(&mut word.value)),
                '(' | ')' | '~' | '^' | '?' => {
                    return Err(bad(&format!("{letter} is not supported outside quotes")));
                }
                _ => word.value.push(letter),
            }
        }
        if is_quoted {
            return Err(bad("a closing quote is missing"));
        }
        words.push(word);
    }
}

fn term_of(word: &QueryWord) -> Result<AuditTerm, Failure> {
    let name = word.field.as_deref().unwrap_or("Msg");
    let Some((_, field)) = FIELDS.into_iter().find(|(known, _)| *known == name) else {
        let known = FIELDS.map(|(name, _)| name).join(", ");
        return Err(bad(&format!("the field {name} cannot be searched; use Ts, {known}")));
    };
    if word.value.is_empty() || (word.field.is_some() && word.value.starts_with(['<', '>'])) {
        return Err(bad(&format!("the field {name} needs a plain value")));
    }
    let value = word.value.to_lowercase();
    // An item is named by its id or by its path.
    let is_path = field == AuditField::Within && uuid::Uuid::try_parse(&value).is_err();
    let field = if is_path { AuditField::Subject } else { field };
    let value = if field == AuditField::Unspecified { format!("*{value}*") } else { value };
    Ok(AuditTerm { field: field.into(), value })
}

/// Returns the period that a comparison accepts, in seconds: an inclusive start and an exclusive
/// end.
fn period_of(word: &QueryWord) -> Option<(u64, u64)> {
    let (operator, number) = word.value.split_at(word.value.find(|c: char| c.is_ascii_digit())?);
    let second: u64 = number.parse().ok()?;
    let next = second.saturating_add(1);
    match operator {
        _ if word.sign == Some('-') => None,
        "" => Some((second, next)),
        ">" => Some((next, u64::MAX)),
        ">=" => Some((second, u64::MAX)),
        "<" => Some((0, second)),
        "<=" => Some((0, next)),
        _ => None,
    }
}

fn bad(why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("Query: {why}"))
}
