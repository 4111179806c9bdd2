//! `/a/changes`: the change feed of a workspace, as pages or as server-sent events.
//!
//! A stream closes when the node shuts down. The client resumes on another node by sending
//! `Last-Event-ID`.
//!
//! Source: WHATWG HTML, "Server-sent events".

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue};
use serde::Deserialize;
use skep_admission::budget::BudgetPermit;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio_util::sync::CancellationToken;

use crate::app::App;
use crate::auth::rights::ReadTree;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestResult, answer, log, log_in_stream, seconds};
use crate::limits;
use crate::rest::messages::{ChangeMessage, ChangedNode, ChangesResponse};
use crate::service::history::feed::{FeedEvent, FeedEventKind, FeedPoll, FeedPosition, Follower};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// The header in which a reconnecting client sends the id of the last event it received.
const LAST_EVENT_ID: &str = "last-event-id";

/// The query parameters of a feed request.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FeedQuery {
    workspace: String,
    position: String,
    limit: String,
    wait: String,
}

impl FeedQuery {
    fn limit(&self) -> Result<u32, Failure> {
        let limit = number(
            &self.limit,
            "limit",
            u64::from(limits::FEED_CHANGES_DEFAULT),
            u64::from(limits::FEED_CHANGES),
        )?;
        Ok(u32::try_from(limit).unwrap_or(limits::FEED_CHANGES).max(1))
    }

    fn wait(&self) -> Result<Duration, Failure> {
        number(&self.wait, "wait", 0, limits::FEED_WAIT.as_secs()).map(Duration::from_secs)
    }
}

fn number(text: &str, what: &str, default: u64, most: u64) -> Result<u64, Failure> {
    if text.is_empty() {
        return Ok(default);
    }
    let read = text.parse().ok().filter(|number| *number <= most);
    read.ok_or_else(|| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("{what}: {text:?} is not a whole number up to {most}"),
        )
    })
}

/// Returns the changes in a workspace after a position. Without a position, returns only the
/// current position.
#[utoipa::path(
    get,
    path = "/a/changes",
    tag = "tree",
    params(
        ("workspace" = String, Query, description = "the workspace slug"),
        (
            "position" = Option<String>,
            Query,
            description = "from an earlier response; omit it to get the current position"
        ),
        ("limit" = Option<u32>, Query, description = "the page size, 1 to 1000; default 100"),
        (
            "wait" = Option<u32>,
            Query,
            description = "seconds to wait for the first change, at most 60"
        ),
        (
            "Accept" = Option<String>,
            Header,
            description = "text/event-stream for a stream; resume it with Last-Event-ID"
        )
    ),
    responses(
        (
            status = 200,
            content((ChangesResponse = "application/json"), (String = "text/event-stream"))
        ),
        (
            status = 410,
            body = RestError,
            description = "the position has expired: list again, then resume from Meta.position"
        )
    )
)]
pub(crate) async fn changes(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Query(query): Query<FeedQuery>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let path: UserPath =
        query.workspace.parse().map_err(|failure: Failure| failure.at("workspace"))?;
    let is_stream = headers
        .get(ACCEPT)
        .and_then(|accept| accept.to_str().ok())
        .is_some_and(|accept| accept.contains("text/event-stream"));
    let last_event_id =
        headers.get(LAST_EVENT_ID).filter(|_| is_stream).and_then(|id| id.to_str().ok());
    let position =
        Some(last_event_id.unwrap_or(&query.position)).filter(|position| !position.is_empty());
    let position = position.map(str::parse::<FeedPosition>).transpose()?;
    let (limit, wait) = (query.limit()?, query.wait()?);
    let follower =
        caller.service().follow(caller.at::<ReadTree>(&path)?, position, caller.context()).await?;
    if is_stream {
        return Ok(streamed(follower, app.open_feed()?, app.draining().clone()));
    }
    if position.is_none() {
        return Ok(answer(ChangesResponse {
            position: follower.position().to_string(),
            ..ChangesResponse::default()
        }));
    }
    let _open = if wait.is_zero() { None } else { Some(app.open_feed()?) };
    page(follower, limit, wait, app.draining()).await
}

/// Returns one page, waiting up to `wait` for the first change. A shutdown cuts the wait short.
async fn page(
    mut follower: Follower,
    limit: u32,
    wait: Duration,
    draining: &CancellationToken,
) -> RestResult {
    let followed = tokio::select! {
        followed = follower.next(limit, wait) => followed?,
        () = draining.cancelled(), if !wait.is_zero() => {
            FeedPoll::Changes { changes: Vec::new(), more: false }
        }
    };
    let position = follower.position().to_string();
    let (changes, more) = match followed {
        FeedPoll::Changes { changes, more } => (changes, more),
        FeedPoll::ResyncRequired => return Ok(gone_response(&position)),
    };
    let place = follower.place();
    let changes = changes.iter().map(|change| message(place, change, IdPlacement::Once)).collect();
    Ok(answer(ChangesResponse { position, changes: Some(changes), more: Some(more) }))
}

fn retention_error(position: &str) -> (Failure, RestError) {
    let why = format!(
        "this feed position has expired: list the workspace again, then resume from {position}"
    );
    let failure = Failure::new(ErrorCode::OutsideRetention, why);
    let mut error = RestError::of(&failure);
    error.meta.insert("position".to_owned(), position.to_owned());
    (failure, error)
}

fn gone_response(position: &str) -> Response {
    let (failure, error) = retention_error(position);
    log(&failure);
    let mut response = (failure.code.rest_status(), Json(error)).into_response();
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// The state of an event stream. It occupies one of the user's feed slots until it is dropped.
struct EventStream {
    follower: Follower,
    draining: CancellationToken,
    started: bool,
    _slot: BudgetPermit<RecordId>,
}

/// Streams events until the node shuts down, the user loses access or the connection closes.
fn streamed(
    follower: Follower,
    slot: BudgetPermit<RecordId>,
    draining: CancellationToken,
) -> Response {
    let open = EventStream { follower, draining, started: false, _slot: slot };
    let events = stream::unfold(Some(open), |open| async move {
        let mut open = open?;
        let (events, continues) = next_events(&mut open).await;
        // A batch is a single piece, so that all of it is charged before it waits for the client.
        Some((Ok::<_, Infallible>(events.concat()), continues.then_some(open)))
    });
    let headers = [(CONTENT_TYPE, "text/event-stream"), (CACHE_CONTROL, "no-cache")];
    (headers, Body::from_stream(events)).into_response()
}

/// Returns the next events, and whether the stream continues. If nothing has changed, the only
/// event is a heartbeat with the current position.
async fn next_events(open: &mut EventStream) -> (Vec<String>, bool) {
    if !open.started {
        open.started = true;
        return (vec![position_event(&open.follower)], true);
    }
    let next = open.follower.next(limits::FEED_CHANGES_DEFAULT, limits::FEED_HEARTBEAT);
    let followed = tokio::select! {
        followed = next => followed,
        () = open.draining.cancelled() => return (Vec::new(), false),
    };
    match followed {
        Ok(FeedPoll::Changes { changes, .. }) if changes.is_empty() => {
            (vec![position_event(&open.follower)], true)
        }
        Ok(FeedPoll::Changes { changes, .. }) => {
            let place = open.follower.place();
            (
                changes
                    .iter()
                    .map(|change| {
                        event(
                            "change",
                            &change.position.to_string(),
                            &message(place, change, IdPlacement::Once),
                        )
                    })
                    .collect(),
                true,
            )
        }
        Ok(FeedPoll::ResyncRequired) => {
            let position = open.follower.position().to_string();
            (vec![event("anew", &position, &retention_error(&position).1)], true)
        }
        Err(failure) => {
            log_in_stream(&failure);
            (
                vec![event(
                    "failed",
                    &open.follower.position().to_string(),
                    &RestError::of(&failure),
                )],
                false,
            )
        }
    }
}

fn position_event(follower: &Follower) -> String {
    let position = follower.position().to_string();
    event(
        "position",
        &position,
        &ChangesResponse { position: position.clone(), ..ChangesResponse::default() },
    )
}

/// Formats an event. Compact JSON has no line breaks, so the data takes one line.
fn event(name: &str, position: &str, data: &impl serde::Serialize) -> String {
    let data = serde_json::to_string(data).expect("the message is serializable");
    format!("event: {name}\nid: {position}\ndata: {data}\n\n")
}

/// The placement of the node id in a change message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdPlacement {
    /// Once per change, together with the feed position. Used by the feed.
    Once,
    /// In both source and target. Used by WebSocket events.
    Each,
}

/// Converts a change to its wire format.
pub(crate) fn message(place: &Place, change: &FeedEvent, ids: IdPlacement) -> ChangeMessage {
    let uuid = Some(change.entry.to_string());
    let kind = if change.is_folder { "COLLECTION" } else { "LEAF" };
    let target = change.path.as_ref().map(|path| ChangedNode {
        uuid: uuid.clone(),
        path: path.clone(),
        parent_uuid: change.parent.map(|folder| folder.to_string()),
        kind,
        size: (!change.is_folder).then(|| change.size.to_string()),
        mtime: Some(seconds(change.mtime).to_string()),
        etag: change.version.map(|version| version.to_string()),
    });
    let names_source = ids == IdPlacement::Each || target.is_none();
    let source = change
        .path_was
        .as_ref()
        .filter(|_| matches!(change.kind, FeedEventKind::UpdatePath | FeedEventKind::Delete));
    let source = source.map(|path| ChangedNode {
        uuid: uuid.filter(|_| names_source),
        path: path.clone(),
        parent_uuid: change.parent_was.map(|folder| folder.to_string()),
        kind,
        ..ChangedNode::default()
    });
    let mut metadata = BTreeMap::from([
        ("EventWorkspaceId".to_owned(), place.id().to_string()),
        ("skep:login".to_owned(), change.login.clone()),
        ("skep:time".to_owned(), seconds(change.stamp).to_string()),
    ]);
    if !change.namespace.is_empty() {
        metadata.insert("skep:namespace".to_owned(), change.namespace.clone());
    }
    if change.needs_listing {
        metadata.insert("skep:list".to_owned(), "true".to_owned());
    }
    let position = (ids == IdPlacement::Once).then(|| change.position.to_string());
    ChangeMessage { kind: change.kind.name(), source, target, metadata, position }
}
