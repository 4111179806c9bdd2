//! `/a/share` and `/a/skep/share`: cells (folders shared with other users) and public links.

pub(crate) mod archive;
mod cards;
pub(crate) mod cells;
mod covering;
pub(crate) mod hand_over;
pub(crate) mod links;
mod messages;
pub(crate) mod ownerless_homes;
mod public_buckets;
pub(crate) mod report;
pub(crate) mod resources;
pub(crate) mod resuming;
pub(crate) mod rules;

use axum::response::Response;
use http::HeaderMap;
use http::header::{ETAG, IF_MATCH};
use skep_metadata::wire::meta::v1::{ResourcePolicy, WorkspaceScope};
use skep_ports::error_code::{ErrorCode, Failure};

use super::messages::{DoneResponse, PolicyMessage, SentNode};
use crate::app::Caller;
use crate::exchange::conditions::as_issued;
use crate::exchange::wire::{RestResult, answer};
use crate::limits;
use crate::rest::people::policies_of;
use crate::service::revision::{check_fixed, check_revision};
use crate::service::sharing::roots::Selected;
use crate::service::sharing::{Share, check_texts, reread, viewer};

/// Returns the share that a PUT changes, or `None` if it creates one. Honours `If-Match`.
async fn share_to_change(
    caller: &Caller,
    uuid: &str,
    scope: WorkspaceScope,
    headers: &HeaderMap,
) -> Result<Option<Share>, Failure> {
    if uuid.is_empty() {
        return Ok(None);
    }
    let share = Share::named(caller, uuid, Some(scope)).await?;
    check_if_match(headers, &share)?;
    Ok(Some(share))
}

fn check_if_match(headers: &HeaderMap, share: &Share) -> Result<(), Failure> {
    if headers.get(IF_MATCH).is_some_and(|sent| sent != "*" && !is_etag_of(share, sent)) {
        let why = "the share has changed since you read it; reload it and try again";
        return Err(Failure::new(ErrorCode::PreconditionFailed, why));
    }
    Ok(())
}

/// Checks the revision that a save names in its body or by `If-Match`, and returns it. It is empty
/// if there is none.
fn sent_revision(sent: &str, headers: &HeaderMap, was: Option<&Share>) -> Result<String, Failure> {
    let Some(share) = was else { return Ok(String::new()) };
    check_revision(sent, share.record.changed_at)?;
    let is_matched = headers.get(IF_MATCH).is_some_and(|sent| is_etag_of(share, sent));
    Ok(if is_matched { share.record.changed_at.to_string() } else { sent.to_owned() })
}

/// Refuses a save that changes the slug or the visibility of a share, which it would not store.
fn check_fixed_fields(
    caller: &Caller,
    was: &Share,
    slug: &str,
    policies: Option<&[PolicyMessage]>,
) -> Result<(), Failure> {
    check_fixed("Slug", (&was.record.slug, slug), "a share keeps its slug")?;
    let (stored, mut sent) = (was.visibility(), policies_of(policies.unwrap_or_default())?);
    // The rows that let members read the card follow from the members.
    let is_of_member = |row: &ResourcePolicy| {
        row.allow && row.action == "READ" && row.subject.starts_with("role:")
    };
    sent.retain(|row| stored.rows.contains(row) || !is_of_member(row));
    if !sent.is_empty() && viewer(caller)?.changed_policies(&stored, sent)?.is_some() {
        return Err(bad("Policies: this call cannot change them; use PUT /a/share/policies"));
    }
    Ok(())
}

/// Parses the kind of shares that a list asks for.
fn scope_named(share_type: &str) -> Result<Option<WorkspaceScope>, Failure> {
    match share_type {
        "" | "ANY" => Ok(None),
        "LINKS" => Ok(Some(WorkspaceScope::Link)),
        "CELLS" => Ok(Some(WorkspaceScope::Room)),
        _ => Err(bad("ShareType: use ANY, LINKS or CELLS")),
    }
}

fn etag(share: &Share) -> String {
    format!("\"{}\"", share.record.changed_at)
}

fn is_etag_of(share: &Share, sent: &http::HeaderValue) -> bool {
    sent.to_str().is_ok_and(|sent| as_issued(sent) == as_issued(&etag(share)))
}

async fn card_response(caller: &Caller, share: &Share) -> RestResult {
    let mut response = if share.is_link() {
        answer(cards::link(caller, share).await?)
    } else {
        answer(cards::cell(caller, share).await?)
    };
    response.headers_mut().insert(ETAG, etag(share).parse().expect("a number is a valid ETag"));
    Ok(response)
}

fn selection_of(nodes: &[SentNode]) -> Result<Vec<Selected>, Failure> {
    if nodes.len() > limits::SHARE_ROOTS {
        return Err(bad(format!("RootNodes: choose at most {} items", limits::SHARE_ROOTS)));
    }
    let selected = |node: &SentNode| -> Result<Selected, Failure> {
        Ok(Selected { uuid: node.uuid.clone(), path: node.path.parse()? })
    };
    nodes.iter().map(selected).collect()
}

/// Converts Unix seconds to a stamp. Times from the year 10000 on are refused: the client has
/// probably sent milliseconds, and the share would in effect never expire.
pub(super) fn stamp_of(field: &str, seconds: Option<i64>) -> Result<Option<u64>, Failure> {
    const YEAR_10000: u64 = 253_402_300_800;
    let Some(seconds) = seconds else { return Ok(None) };
    let seconds = u64::try_from(seconds).ok().filter(|seconds| *seconds < YEAR_10000);
    let stamp = seconds.map(|seconds| Some(seconds * 1_000_000));
    stamp.ok_or_else(|| bad(format!("{field}: expected seconds since the Unix epoch")))
}

fn done(message: &str) -> Response {
    answer(DoneResponse { success: true, message: message.to_owned() })
}

fn bad(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
