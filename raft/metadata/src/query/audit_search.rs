//! Searches the audit lines of a group.
//!
//! Lines are stored in commit order and stamps only increase, so a period is found by bisection.
//! One query reads a bounded number of lines, and says where it stopped.

mod ancestry;

use skep_placement::ids::RecordId;

use self::ancestry::Ancestry;
use super::{Found, page};
use crate::keys::{AppliedIndexKey, AuditKey, TrailingName, UserByLoginKey};
use crate::state::audit::event;
use crate::state::name::folded_login;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    AuditField, AuditLine, AuditPage, AuditProgress, AuditQuery, AuditRecord, AuditSearch,
    AuditTerm,
};

type AuditLines<'a> = Box<dyn Iterator<Item = Result<(AuditKey, AuditRecord), StateError>> + 'a>;

pub(super) fn search(
    state: &dyn ReadState,
    query: &AuditQuery,
    search: &AuditSearch,
) -> Result<Found, StateError> {
    let period = search.since..if search.until == 0 { u64::MAX } else { search.until };
    let start = start_of(state, query, search)?;
    let rows: AuditLines<'_> = if search.oldest_first {
        Box::new(read::rows_after(state, &[], &start))
    } else {
        Box::new(read::rows_before(state, &start))
    };
    let mut progress = AuditProgress {
        index: start.index,
        sub: start.sub,
        counts: vec![0; search.bucket_starts.len()],
        ..AuditProgress::default()
    };
    let (mut lines, mut more) = (Vec::new(), false);
    let mut ancestry = Ancestry::of(state, search)?;
    for row in rows {
        let (key, mut record) = row?;
        let stamp = record.stamp;
        let is_beyond =
            if search.oldest_first { stamp >= period.end } else { stamp < period.start };
        if is_beyond {
            break;
        }
        if lines.len() == page(query.limit) || progress.lines_read == limits::AUDIT_LINES_READ_MAX {
            more = true;
            break;
        }
        (progress.index, progress.sub, progress.stamp) = (key.index, key.sub, stamp);
        progress.lines_read += 1;
        if search.hides_unknown_logins {
            hide_unknown_login(state, &mut record)?;
        }
        if !period.contains(&stamp) || !passes(search, &record, &ancestry.concerned(&record)?) {
            continue;
        }
        let bucket = search.bucket_starts.partition_point(|start| *start <= stamp);
        match progress.counts.get_mut(bucket.saturating_sub(1)) {
            Some(count) => *count += 1,
            None => lines.push(AuditLine { index: key.index, sub: key.sub, record: Some(record) }),
        }
    }
    Ok(Found::Audit(AuditPage { lines, more, progress: Some(progress) }))
}

/// Returns the position at which the search starts. The line at that position is not included.
fn start_of(
    state: &dyn ReadState,
    query: &AuditQuery,
    search: &AuditSearch,
) -> Result<AuditKey, StateError> {
    if query.after_index != 0 {
        return Ok(AuditKey { index: query.after_index, sub: query.after_sub });
    }
    let end = read::get(state, &AppliedIndexKey {})?.unwrap_or(0) + 1;
    let index = if search.oldest_first {
        // Start one log entry earlier, because the period can begin in the middle of an entry.
        first_index_since(state, search.since, end)?.saturating_sub(1)
    } else if search.until == 0 {
        end
    } else {
        first_index_since(state, search.until, end)?
    };
    Ok(AuditKey { index, sub: 0 })
}

/// Returns the lowest log index such that no line at or after it is older than `stamp`.
fn first_index_since(state: &dyn ReadState, stamp: u64, end: u64) -> Result<u64, StateError> {
    let (mut low, mut high) = (1, end);
    while low < high {
        let index = low + (high - low) / 2;
        match read::rows_from(state, &[], &AuditKey { index, sub: 0 }).next().transpose()? {
            Some((key, record)) if record.stamp < stamp => low = key.index + 1,
            Some(_) | None => high = index,
        }
    }
    Ok(low)
}

/// Replaces the login of a refused request, unless it names an account, a link or the operator. It
/// may be a password or a token that somebody has put into the wrong field.
fn hide_unknown_login(state: &dyn ReadState, record: &mut AuditRecord) -> Result<(), StateError> {
    let is_refusal = matches!(record.action.as_str(), "sign-in" | "request");
    let claimed = record.actor.as_mut().filter(|actor| is_refusal && actor.user.is_empty());
    let Some(actor) = claimed else { return Ok(()) };
    let key = UserByLoginKey { login: TrailingName(folded_login(&actor.login)) };
    if !matches!(actor.login.as_str(), "" | "operator")
        && actor.login.parse::<RecordId>().is_err()
        && read::get(state, &key)?.is_none()
    {
        "(unknown)".clone_into(&mut actor.login);
    }
    Ok(())
}

fn passes(search: &AuditSearch, record: &AuditRecord, within: &[&str]) -> bool {
    let mut clauses = search.clauses.iter();
    clauses.all(|clause| {
        clause.terms.iter().any(|term| matches(term, record, within)) != clause.negated
    })
}

fn matches(term: &AuditTerm, record: &AuditRecord, within: &[&str]) -> bool {
    let fits = |text: &str| fits_stars(&term.value, &text.to_lowercase());
    let fits_id = |id: &[u8]| RecordId::try_from(id).is_ok_and(|id| fits(&id.to_string()));
    let (actor, origin) = (record.actor.as_ref(), record.origin.as_ref());
    let has_login = || actor.is_some_and(|actor| fits(&actor.login));
    match term.field() {
        AuditField::Unspecified => {
            let texts =
                [&record.subject, &record.action, &record.from, &record.rule, &record.detail];
            let changes = record.changes.iter();
            let changed = changes.flat_map(|it| [&it.object, &it.field, &it.before, &it.after]);
            let id = term.value.trim_matches('*').parse::<RecordId>();
            let is_actor = id.is_ok_and(|id| actor.is_some_and(|actor| actor.user == id.0[..]));
            is_actor || has_login() || texts.into_iter().chain(changed).any(|text| fits(text))
        }
        AuditField::Login => has_login(),
        AuditField::User => actor.is_some_and(|actor| fits_id(&actor.user)),
        AuditField::Action => fits(&record.action),
        AuditField::Outcome => fits(&record.outcome),
        AuditField::Address => fits(&record.from),
        AuditField::Workspace => origin.is_some_and(|origin| fits_id(&origin.workspace)),
        AuditField::Entry => fits_id(&record.entry),
        AuditField::Within => within.contains(&term.value.as_str()),
        AuditField::Subject => fits(&record.subject),
        AuditField::RequestId => fits(&record.request_id),
        AuditField::Profile => origin.is_some_and(|origin| fits(&origin.profile)),
        AuditField::UserAgent => origin
            .and_then(|origin| origin.facts.as_ref())
            .is_some_and(|facts| fits(&facts.user_agent)),
        AuditField::MessageId => event::message_id(record).is_some_and(|id| fits(&id.to_string())),
        AuditField::Rule => !record.rule.is_empty() && fits(&record.rule),
        AuditField::Level => fits(event::level(record)),
        AuditField::Protocol => fits(event::protocol(record)),
    }
}

/// Returns true if `text` matches the pattern `value`, in which each `*` matches any text.
fn fits_stars(value: &str, text: &str) -> bool {
    let Some((start, rest)) = value.split_once('*') else { return value == text };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(text) = text.strip_prefix(start).and_then(|text| text.strip_suffix(end)) else {
        return false;
    };
    middle.split('*').try_fold(text, |text, part| Some(text.split_once(part)?.1)).is_some()
}
