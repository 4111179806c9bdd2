//! `/a/activity`: the inbox, the activity of files and people, and watches.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::InboxQuery;
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::Caller;
use crate::auth::rights::if_allowed;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, number};
use crate::limits;
use crate::service::activity::shown::{self, ActivityItem};
use crate::service::activity::{self, WatchedEvents};
use crate::service::paths::by_id::entry_finder::ReadableEntry;
use crate::service::people::identity::record_id;
use crate::service::people::{Viewer, malformed};
use crate::service::scan_turns::ScanKind;

/// The events that can be watched.
const CHANGE: &str = "change";
const READ: &str = "read";

/// A request for activities.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = activityStreamActivitiesRequest)]
pub(crate) struct ActivitiesRequest {
    /// MYFEED (the default) for the caller's inbox, NODE_ID or USER_ID.
    context: String,
    /// The id of the file or folder, or the login of the user.
    context_data: String,
    /// With USER_ID, `inbox` selects the caller's inbox instead of what the user did.
    box_name: String,
    /// The number of activities to skip.
    #[serde(deserialize_with = "number")]
    offset: i64,
    /// The maximum number of activities, or 0 for a full page.
    #[serde(deserialize_with = "number")]
    limit: i64,
    /// Only counts the unread activities in the inbox, up to a full page.
    unread_count_only: bool,
    /// Does not mark the inbox as read. This is a Skep extension.
    keep_unread: bool,
    /// Not supported.
    as_digest: bool,
    /// Not supported.
    stream_filter: String,
}

/// A page of activities, newest first.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = activityObject)]
pub(crate) struct ActivityCollection {
    /// Always Collection.
    #[serde(rename = "type")]
    kind: &'static str,
    /// The number of activities in this page, or of unread ones.
    total_items: usize,
    /// The activities.
    items: Vec<ActivityItem>,
}

/// A watch on a file, or on a folder and everything below it.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = activitySubscription)]
pub(crate) struct WatchMessage {
    /// The caller's login.
    user_id: String,
    /// Always NODE.
    object_type: String,
    /// The id of the file or folder.
    object_id: String,
    /// `change`, `read` or both, or nothing to end the watch.
    events: Option<Vec<String>>,
    /// The caller's path to it. This is a Skep extension.
    path: String,
}

/// A search among the caller's watches.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = activitySearchSubscriptionsRequest)]
pub(crate) struct WatchesRequest {
    /// The ids of files and folders, or nothing for all.
    object_ids: Option<Vec<String>>,
    /// The caller's login, or nothing.
    user_ids: Option<Vec<String>>,
}

/// A list of watches.
#[derive(Serialize, ToSchema)]
#[schema(as = restSubscriptionsCollection)]
pub(crate) struct WatchesResponse {
    /// The watches on entries that the caller can see.
    subscriptions: Vec<WatchMessage>,
}

/// Lists the caller's inbox, or the latest changes of an entry or by a user.
///
/// Reading the first page of the inbox marks it as read.
#[utoipa::path(
    post, path = "/a/activity/stream", tag = "activity", request_body = ActivitiesRequest,
    responses((status = 200, body = ActivityCollection), (status = 404, body = RestError))
)]
pub(crate) async fn activity_stream(request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Activity).await?;
    Box::pin(list_activities(caller, request)).await
}

async fn list_activities(caller: Caller, request: RestRequest) -> RestResult {
    let (viewer, sent) = (Viewer::calling(&caller)?, request.json::<ActivitiesRequest>()?);
    if sent.as_digest || !sent.stream_filter.is_empty() {
        let why = "AsDigest and StreamFilter are not supported";
        return Err(Failure::new(ErrorCode::Unsupported, why).into());
    }
    let offset = usize::try_from(sent.offset)
        .map_err(|_negative| malformed("Offset: it must not be negative"))?;
    let limit = match usize::try_from(sent.limit) {
        Ok(limit @ 1..=limits::ACTIVITIES_PAGE) if !sent.unread_count_only => limit,
        _ => limits::ACTIVITIES_PAGE,
    };
    let inbox = InboxQuery { unread_only: sent.unread_count_only, ..InboxQuery::default() };
    let answers = match sent.context.as_str() {
        "" | "MYFEED" => activity::inbox(&caller, inbox).await?,
        "NODE_ID" => activity::of_entry(&caller, entry_id(&sent.context_data)?).await?,
        "USER_ID" if sent.box_name == "inbox" => {
            require_own(&caller, &sent.context_data)?;
            activity::inbox(&caller, inbox).await?
        }
        "USER_ID" => {
            let user = record_id(&viewer.user_named(&sent.context_data)?.id);
            activity::of_user(&caller, user).await?
        }
        _ => return Err(malformed("Context: send MYFEED, NODE_ID or USER_ID").into()),
    };
    let mut items = shown::newest(&caller, &answers, offset.saturating_add(limit)).await?;
    items.drain(..offset.min(items.len()));
    let total_items = items.len();
    if sent.unread_count_only {
        items.clear();
    } else if offset == 0 && !sent.keep_unread {
        activity::mark_read(&caller, &answers).await?;
    }
    Ok(answer(ActivityCollection { kind: "Collection", total_items, items }))
}

/// Starts, changes or ends a watch.
#[utoipa::path(
    post, path = "/a/activity/subscribe", tag = "activity", request_body = WatchMessage,
    responses((status = 200, body = WatchMessage), (status = 404, body = RestError))
)]
pub(crate) async fn subscribe(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: WatchMessage = request.json()?;
    require_own(&caller, &sent.user_id)?;
    let events = sent.events.unwrap_or_default();
    let are_known = events.iter().all(|event| event == CHANGE || event == READ);
    if !matches!(sent.object_type.as_str(), "" | "NODE") || !are_known {
        let why = "only the events change and read of the ObjectType NODE can be watched";
        return Err(Failure::new(ErrorCode::Unsupported, why).into());
    }
    let found = ReadableEntry::named(&caller, entry_id(&sent.object_id)?).await?;
    let has = |name: &str| events.iter().any(|event| event == name);
    let events = WatchedEvents { changes: has(CHANGE), reads: has(READ) };
    activity::watch(&caller, &found, events).await?;
    Ok(answer(message(&caller, sent.object_id, &found, events)))
}

/// Lists the caller's watches.
#[utoipa::path(
    post, path = "/a/activity/subscriptions", tag = "activity", request_body = WatchesRequest,
    responses((status = 200, body = WatchesResponse), (status = 403, body = RestError))
)]
pub(crate) async fn subscriptions(request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Activity).await?;
    Box::pin(list_watches(caller, request)).await
}

async fn list_watches(caller: Caller, request: RestRequest) -> RestResult {
    let sent: WatchesRequest = request.json()?;
    sent.user_ids.iter().flatten().try_for_each(|user| require_own(&caller, user))?;
    let named = sent.object_ids.unwrap_or_default();
    if named.len() > limits::ACTIVITIES_PAGE {
        return Err(
            malformed(format!("ObjectIds: send at most {}", limits::ACTIVITIES_PAGE)).into()
        );
    }
    let mut subscriptions = Vec::new();
    if named.is_empty() {
        for (found, events) in activity::watched_entries(&caller).await? {
            subscriptions.push(message(&caller, found.id.to_string(), &found, events));
        }
        return Ok(answer(WatchesResponse { subscriptions }));
    }
    let watches = activity::watches(&caller).await?;
    for id in named {
        let found = if_allowed(ReadableEntry::named(&caller.continued(), entry_id(&id)?).await)?;
        if let Some(found) = found
            && let Some(events) = watches.get(&(found.place.datasource(), found.id))
        {
            subscriptions.push(message(&caller, id, &found, *events));
        }
    }
    Ok(answer(WatchesResponse { subscriptions }))
}

fn message(
    caller: &Caller,
    object_id: String,
    found: &ReadableEntry,
    events: WatchedEvents,
) -> WatchMessage {
    let names = [events.changes.then_some(CHANGE), events.reads.then_some(READ)];
    WatchMessage {
        user_id: caller.login().to_owned(),
        object_type: "NODE".to_owned(),
        object_id,
        events: Some(names.into_iter().flatten().map(str::to_owned).collect()),
        path: found.place.path().to_string(),
    }
}

fn require_own(caller: &Caller, user: &str) -> Result<(), Failure> {
    if user.is_empty() || user == caller.login() || user.parse().ok() == Some(caller.user()) {
        return Ok(());
    }
    Err(Failure::new(ErrorCode::Forbidden, "the inbox and the watches of a user are private"))
}

fn entry_id(text: &str) -> Result<EntryId, Failure> {
    text.parse().map_err(|_no_id| malformed(format!("{text:?} is not a UUID")))
}
