//! The calls for both kinds of share: listing them, and changing who sees their cards (name,
//! description and members).

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use skep_admission::fair_share::pause;
use skep_metadata::keys::OwnedKind;
use skep_metadata::state::resource_policy::Subjects;
use skep_metadata::system_view::{WorkspaceClass, WorkspacePage};
use skep_metadata::wire::meta::v1::WorkspaceScope;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::messages::{
    ListSharesRequest, SharePoliciesRequest, SharePoliciesResponse, SharedResource, SharesResponse,
};
use super::{
    bad, cards, check_if_match, covering, public_buckets, reread, scope_named, sent_revision,
};
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::request::account::run_blocking;
use crate::rest::people::policies_of;
use crate::service::people::identity::record_id;
use crate::service::sharing::shown_cells::shown_to;
use crate::service::sharing::{Share, no_share, viewer};

/// Lists the shares that a user owns or is a member of, or the shares of one entry.
#[utoipa::path(
    post,
    path = "/a/share/resources",
    tag = "sharing",
    request_body = ListSharesRequest,
    responses((status = 200, body = SharesResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn list_shares(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: ListSharesRequest = request.json()?;
    let scope = scope_named(&sent.share_type)?;
    let (Ok(offset), Ok(limit)) = (usize::try_from(sent.offset), usize::try_from(sent.limit))
    else {
        return Err(bad("Offset and Limit cannot be negative").into());
    };
    let mut limit =
        if limit == 0 { limits::SHARES_LISTED } else { limit.min(limits::SHARES_LISTED) };
    let subject = subject_of(&caller, &sent.subject)?;
    let positions = offset..offset.saturating_add(limit);
    let mut at_entry = covering::find(&caller, &sent).await?;
    let containing = at_entry.clone().filter(|_| sent.with_above);
    if sent.only_visible {
        let asked = subject.clone().filter(|_| at_entry.is_none());
        let asked =
            asked.ok_or_else(|| bad("OnlyVisible: ask about one person, and no NodeUuid"))?;
        let service = caller.service().clone();
        let view = caller.view().clone();
        at_entry = Some(run_blocking(move || shown_to(&service, &view, &asked)).await?);
    }
    let page = find_page(&caller, &sent, at_entry, subject.as_ref(), scope, positions).await?;
    let mut resources = Vec::new();
    let mut memory = caller.service().collected_size();
    for id in &page.ids {
        // Others decide how large their cells are, and that must not fail the list.
        if memory.bytes() > limits::COLLECTED_BYTES / 2 {
            limit = resources.len();
            break;
        }
        let share = Share::read(caller.view(), *id)?.ok_or_else(no_share)?;
        memory.add((share.members.len() + share.record.roots.len()) * limits::CARD_ROW_BYTES)?;
        let resource = resource_of(&caller, &share).await?;
        memory.add(serde_json::to_vec(&resource).map_or(0, |json| json.len()))?;
        resources.push(resource);
    }
    let has_links = scope != Some(WorkspaceScope::Room);
    let public_buckets = if has_links && let Some(ids) = &containing {
        let mut buckets = public_buckets::list(&caller, None)?;
        buckets.retain(|bucket| bucket.uuid.parse::<RecordId>().is_ok_and(|id| ids.contains(&id)));
        buckets
    } else if has_links && sent.node_uuid.is_empty() {
        public_buckets::list(&caller, subject.map(|subject| subject.user))?
    } else {
        Vec::new()
    };
    let workspace_uuids = containing.map(|ids| covering::open_to(&caller, &ids)).transpose()?;
    let total = page.total;
    Ok(answer(SharesResponse { resources, offset, limit, total, public_buckets, workspace_uuids }))
}

/// Returns the shares at some positions of the list, which has the newest first.
async fn find_page(
    caller: &Caller,
    sent: &ListSharesRequest,
    at_entry: Option<BTreeSet<RecordId>>,
    subject: Option<&Subjects>,
    scope: Option<WorkspaceScope>,
    positions: Range<usize>,
) -> Result<WorkspacePage, Failure> {
    let own = viewer(caller)?.subjects;
    let class = match scope {
        None => WorkspaceClass::Shares,
        Some(WorkspaceScope::Link) => WorkspaceClass::Links,
        Some(_) => WorkspaceClass::Cells,
    };
    // An administrator sees every share, so only those on the page need to be read.
    if own.is_admin()
        && subject.is_none()
        && sent.node_uuid.is_empty()
        && let Some(page) = caller.view().workspace_page(class, positions.clone())?
    {
        return Ok(page);
    }
    let owner = subject.filter(|_| sent.owned_by_subject).map(|subject| subject.user);
    let mut found = Vec::new();
    for id in candidates(caller, subject, at_entry).await? {
        if let Some(share) = Share::read_for(caller.view(), id, &own)?
            && scope.is_none_or(|scope| scope == share.record.scope())
            && owner.is_none_or(|owner| owner == share.owner())
            && share.is_visible(caller, &own).await?
        {
            found.push((Reverse(share.record.created_at), id));
        }
        pause().await;
    }
    found.sort_unstable();
    let mut page = WorkspacePage::default();
    page.ids.extend(found.iter().take(positions.end).skip(positions.start).map(|(_, id)| *id));
    page.total = found.len();
    Ok(page)
}

/// Returns the user whom a request asks about, or `None` for everybody.
fn subject_of(caller: &Caller, sent: &str) -> Result<Option<Subjects>, Failure> {
    let (viewer, name) = (viewer(caller)?, sent.strip_prefix("user:").unwrap_or(sent));
    if ["", caller.login(), &caller.user().to_string()].contains(&name) {
        return Ok(Some(viewer.subjects));
    }
    let _may_ask_about_others = caller.administer()?;
    if name == "*" {
        return Ok(None);
    }
    Ok(Some(Subjects::of(caller.view(), &viewer.user_named(name)?)?))
}

/// Returns the workspaces that may belong in the list. Only listing all users' shares needs a scan.
async fn candidates(
    caller: &Caller,
    subject: Option<&Subjects>,
    at_entry: Option<BTreeSet<RecordId>>,
) -> Result<BTreeSet<RecordId>, Failure> {
    let view = caller.view();
    if let Some(ids) = at_entry {
        return Ok(ids);
    }
    let Some(subject) = subject else {
        return Ok(view.workspace_ids()?.into_iter().collect());
    };
    let mut ids = BTreeSet::new();
    ids.extend(view.owned(subject.user, OwnedKind::Cell)?);
    ids.extend(view.owned(subject.user, OwnedKind::Link)?);
    let mut granted = BTreeSet::new();
    for role in &subject.roles {
        granted.extend(view.grants_of(*role)?.iter().map(|grant| record_id(&grant.workspace)));
    }
    for id in granted {
        pause().await;
        ids.extend(
            Share::read_for(view, id, subject)?.filter(|cell| cell.has_member(subject)).map(|_| id),
        );
    }
    Ok(ids)
}

async fn resource_of(caller: &Caller, share: &Share) -> Result<SharedResource, Failure> {
    let (node, link, cells) = if share.is_link() {
        let link = cards::link(caller, share).await?;
        (link.card.root_nodes.first().cloned(), Some(link), None)
    } else {
        let cell = cards::cell(caller, share).await?;
        (cell.card.root_nodes.first().cloned(), None, Some(vec![cell]))
    };
    Ok(SharedResource {
        node: node.unwrap_or_else(crate::rest::files::entry::root_node),
        link,
        cells,
    })
}

/// Changes who may see or edit a share's card. This never gives access to its files.
#[utoipa::path(
    put,
    path = "/a/share/policies",
    tag = "sharing",
    request_body = SharePoliciesRequest,
    responses((status = 200, body = SharePoliciesResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn put_share_policies(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: SharePoliciesRequest = request.exact_json()?;
    let share = Share::named(&caller, &sent.uuid, None).await?;
    check_if_match(&request.headers, &share)?;
    let revision = sent_revision(&sent.revision, &request.headers, Some(&share))?;
    let id = share.id();
    share.set_policies(&caller, policies_of(&sent.policies)?, &revision).await?;
    let (caller, share) = reread(&caller, id).await?;
    let card = cards::card(&caller, &share).await?;
    Ok(answer(SharePoliciesResponse {
        success: true,
        policies: card.policies,
        policies_context_editable: card.policies_context_editable,
    }))
}
