//! `/a/tree`: looks up, creates, deletes and restores nodes.

use axum::extract::{Path, Query, State};
use bytes::Bytes;
use futures_util::stream;
use http::HeaderMap;
use serde::Deserialize;
use skep_metadata::wire::meta::v1::Precondition;
use skep_placement::limits::INLINE_LENGTH_BYTES_MAX;
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};

use super::entry::{entry_node, entry_nodes, root_node};
use crate::app::{App, Caller};
use crate::auth::rights::{Authorized, ReadTree, WriteContent, WriteTree};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, answer_written};
use crate::limits;
use crate::request::context::RequestContext;
use crate::request::quirks::Quirk;
use crate::rest::messages::{
    BackgroundJob, CreateNodesRequest, DeleteNodesRequest, DeleteNodesResponse, HeadNodeResponse,
    NodesCollection, RestoreNodesRequest, RestoreNodesResponse, SentNode, TreeNode,
};
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;
use crate::service::files::batch::Step;
use crate::service::files::batch_memory::BatchSize;
use crate::service::files::tree::{DeleteRequest, FolderRequest, StatRequest, same_entry};
use crate::service::jobs::{JobKind, job_name};
use crate::service::paths::by_id::place_of_text;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// Returns the virtual root, whose members are the workspaces.
#[utoipa::path(
    get,
    path = "/a/tree/stat/",
    tag = "tree",
    responses((status = 200, body = HeadNodeResponse))
)]
pub(crate) async fn stat_root(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
) -> RestResult {
    app.caller(&headers, &context).await?;
    Ok(answer(HeadNodeResponse { node: root_node() }))
}

/// Returns one node. Slashes in the path may be literal or escaped.
#[utoipa::path(
    get,
    path = "/a/tree/stat/{path}",
    tag = "tree",
    params(
        ("path" = String, Path, description = "slug/dir/file; slashes may be escaped as %2F"),
        (
            "at" = Option<String>,
            Query,
            description = "the instant to read at: RFC 3339 or Unix time"
        )
    ),
    responses(
        (status = 200, body = HeadNodeResponse),
        (status = 404, body = RestError),
        (status = 410, body = RestError)
    )
)]
pub(crate) async fn stat(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(path): Path<String>,
    Query(query): Query<InstantQuery>,
) -> RestResult {
    answer_stat(&app, &context, &headers, &path, &query.at).await
}

/// Answers a stat. The server calls this directly if there is no query.
pub(crate) async fn answer_stat(
    app: &App,
    context: &RequestContext,
    headers: &HeaderMap,
    path: &str,
    at: &str,
) -> RestResult {
    let caller = app.caller(headers, context).await?;
    let path: UserPath = path.parse()?;
    let node = if path.slug().is_none() {
        root_node()
    } else {
        stat_node(&caller, &path, at, StatRequest { with_meta: true }).await?
    };
    Ok(answer_written(node.stat_json().into_bytes()))
}

/// The query parameters of a stat request.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct InstantQuery {
    /// The instant to read at, as RFC 3339 or Unix time, or empty for the current state.
    pub at: String,
}

/// Returns the node at `path` as of the instant `at`, or its current state if `at` is empty.
pub(crate) async fn stat_node(
    caller: &Caller,
    path: &UserPath,
    at: &str,
    request: StatRequest,
) -> Result<TreeNode, Failure> {
    let proof = caller.at_instant::<ReadTree>(path, at)?;
    let place = proof.subject().clone();
    let mut entry = caller.service().stat(proof.browsing(), request, caller.context()).await?;
    caller.visible_notes().only(&mut entry)?;
    if request.with_meta {
        crate::service::sharing::icons::mark(caller.view(), caller.who(), &place, &mut entry)?;
    }
    Ok(entry_node(&entry, &place, is_writable(caller, &place)))
}

/// Returns true if the caller may write at `place`.
pub(crate) fn is_writable(caller: &Caller, place: &Place) -> bool {
    crate::service::objects::read_only::is_editable(caller, place)
}

/// Creates folders and files. A file is empty unless `Contents` provides its text.
#[utoipa::path(
    post, path = "/a/tree/create", tag = "tree", request_body = CreateNodesRequest,
    operation_id = "create_nodes",
    responses((status = 200, body = NodesCollection), (status = 409, body = RestError))
)]
pub(crate) async fn create(request: RestRequest) -> RestResult {
    let message: CreateNodesRequest = request.json()?;
    let caller = request.caller().await?;
    if !message.template_uuid.is_empty() {
        return Err(Failure::new(
            ErrorCode::Unsupported,
            "TemplateUUID: this server has no templates",
        )
        .into());
    }
    check_count(message.nodes.len())?;
    if let Some(children) = create_in_one_batch(&caller, &message).await? {
        return Ok(answer(NodesCollection { children }));
    }
    let mut children = Vec::with_capacity(message.nodes.len());
    for (item, sent) in message.nodes.iter().enumerate() {
        let path: UserPath = sent.path.parse()?;
        // The first item keeps the client's key, so that its reuse for another request is noticed.
        let context = caller.context().continued();
        let context = if item == 0 { context } else { context.for_item(item) };
        let recursive = message.recursive;
        let node = match kind_of(sent) {
            Some("COLLECTION") => {
                Box::pin(create_folder(&caller, &path, sent, recursive, &context)).await?
            }
            Some("LEAF") => create_file(&caller, &path, sent, recursive, &context).await?,
            other => {
                let why = format!(
                    "Nodes.Type: {} is not COLLECTION or LEAF, at {path}",
                    other.unwrap_or("nothing")
                );
                return Err(Failure::new(ErrorCode::BadRequest, why).into());
            }
        };
        children.push(node);
    }
    Ok(answer(NodesCollection { children }))
}

/// Creates several nodes with a single command. Returns `None` if they must be created one by one,
/// for example because they span datasources or a file is too large to inline.
async fn create_in_one_batch(
    caller: &Caller,
    message: &CreateNodesRequest,
) -> Result<Option<Vec<TreeNode>>, Failure> {
    // Link visitors create nodes one by one, because only that code path applies the rules for
    // visitors.
    if message.nodes.len() < 2 || caller.identity().link {
        return Ok(None);
    }
    let mut size = BatchSize::default();
    message.nodes.iter().try_for_each(|it| size.add(&it.path, message.recursive))?;
    let mut memory = caller.service().batch_memory.reserve(size.in_steps()).await?;
    let mut steps = Vec::with_capacity(message.nodes.len());
    let mut places: Vec<Place> = Vec::with_capacity(message.nodes.len());
    let (mut folders, mut files) = (caller.proofs::<WriteTree>(), caller.proofs::<WriteContent>());
    for sent in &message.nodes {
        let path: UserPath = sent.path.parse()?;
        let (step, place) = match kind_of(sent) {
            Some("COLLECTION") => {
                let at = folders.at(&path)?;
                let place = at.subject().clone();
                // `cec scp` also names folders that exist, which only a recursive step accepts.
                let recursive = message.recursive
                    || Quirk::CreatesExistingFolders.applies(&caller.context().facts);
                (Step::CreateFolder { at, recursive, mtime: micros(sent.mtime) }, place)
            }
            Some("LEAF") => {
                let at = files.at(&path)?;
                let place = at.subject().clone();
                let step = Step::PutFile {
                    at,
                    bytes: Bytes::from(contents_of(sent)),
                    mtime: micros(sent.mtime),
                    recursive: message.recursive,
                    condition: Some(Precondition {
                        must_not_exist: true,
                        ..Precondition::default()
                    }),
                };
                (step, place)
            }
            _ => return Ok(None),
        };
        let is_large =
            matches!(&step, Step::PutFile { bytes, .. } if bytes.len() > INLINE_LENGTH_BYTES_MAX);
        if is_large || places.first().is_some_and(|first| first.datasource() != place.datasource())
        {
            return Ok(None);
        }
        steps.push(step);
        places.push(place);
    }
    memory.keep_until_applied(caller.service(), places[0].datasource());
    let context = caller.context().clone().waiting(size.wait());
    let entries = Box::pin(caller.service().batch(steps, &context)).await.map_err(|failure| {
        match failure.code {
            // The only precondition in this batch is that each name is free, so this error
            // means that a name is taken.
            ErrorCode::PreconditionFailed => Failure { code: ErrorCode::AlreadyExists, ..failure },
            _ => failure,
        }
    })?;
    Ok(Some(entry_nodes(entries.iter().zip(&places), true)))
}

/// Returns the type of a new node. `cec mkdir` sends none before version 4.3.1.
fn kind_of(sent: &SentNode) -> Option<&str> {
    match sent.kind.as_deref() {
        None | Some("" | "UNKNOWN") if !sent.meta_store.contains_key("Contents") => {
            Some("COLLECTION")
        }
        kind => kind,
    }
}

/// Returns the text of a new file. It should be a JSON string, but some clients send it unquoted.
fn contents_of(sent: &SentNode) -> String {
    let Some(text) = sent.meta_store.get("Contents") else { return String::new() };
    serde_json::from_str::<String>(text).unwrap_or_else(|_unquoted| text.clone())
}

async fn create_folder(
    caller: &Caller,
    path: &UserPath,
    sent: &SentNode,
    recursive: bool,
    context: &RequestContext,
) -> Result<TreeNode, Failure> {
    let proof = caller.at::<WriteTree>(path)?;
    let place = proof.subject().clone();
    // `cec mkdir -p` does not send `Recursive`.
    let existing_ok = recursive || Quirk::CreatesExistingFolders.applies(&context.facts);
    let request = FolderRequest { recursive, existing_ok, mtime: micros(sent.mtime) };
    let entry = caller.service().create_folder(proof, request, context).await?;
    Ok(entry_node(&entry, &place, true))
}

async fn create_file(
    caller: &Caller,
    path: &UserPath,
    sent: &SentNode,
    recursive: bool,
    context: &RequestContext,
) -> Result<TreeNode, Failure> {
    let contents = contents_of(sent);
    let proof = caller.at::<WriteContent>(path)?;
    let place = proof.subject().clone();
    let condition = Precondition { must_not_exist: true, ..Precondition::default() };
    let request = PutRequest {
        expected_length: u64::try_from(contents.len()).ok(),
        mtime: micros(sent.mtime),
        condition: Some(condition),
        recursive,
        ..PutRequest::default()
    };
    let body: ByteStream = Box::pin(stream::iter([Ok(Bytes::from(contents))]));
    let put = caller
        .service()
        .put_file(proof, request, PutExtras::default(), body, context)
        .await
        .map_err(|failure| match failure.code {
            ErrorCode::PreconditionFailed => Failure::new(
                ErrorCode::AlreadyExists,
                format!("{path}: an entry with this name exists already"),
            ),
            _ => failure,
        })?;
    Ok(entry_node(&put.entry, &place, true))
}

/// Refuses `If-Match` and similar headers in a request that can name several entries.
pub(in crate::rest) fn refuse_conditional_headers(request: &RestRequest) -> Result<(), Failure> {
    if crate::exchange::conditions::for_change(&request.headers)?.is_some() {
        let why = "conditional headers do not apply here; use IfMatch in /a/tree/batch";
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(())
}

/// Deletes nodes, by default to the recycle bin. The change is visible before the response is sent.
#[utoipa::path(
    post, path = "/a/tree/delete", tag = "tree", request_body = DeleteNodesRequest,
    operation_id = "delete_nodes",
    responses((status = 200, body = DeleteNodesResponse), (status = 404, body = RestError))
)]
pub(crate) async fn delete(request: RestRequest) -> RestResult {
    let message: DeleteNodesRequest = request.json()?;
    let caller = request.caller().await?;
    check_count(message.nodes.len())?;
    refuse_conditional_headers(&request)?;
    // Authorize all paths first, so that nothing is deleted if one of them is forbidden.
    let mut known = caller.proofs::<WriteTree>();
    let proofs = message
        .nodes
        .iter()
        .map(|sent| Ok((known.at(&sent.path.parse()?)?, same_entry(&sent.uuid)?)))
        .collect::<Result<Vec<_>, Failure>>()?;
    let first = proofs.first().map(|(proof, _)| proof.subject().clone());
    let count = proofs.len();
    let mut node_uuid = String::new();
    for (done, (proof, condition)) in proofs.into_iter().enumerate() {
        let request = DeleteRequest { permanently: message.remove_permanently, condition };
        let deleted = caller.service().delete(proof, request, &caller.context().continued()).await;
        let note = |failure| after_items(failure, "the items before it were deleted:", done);
        let deleted = deleted.map_err(note)?;
        if node_uuid.is_empty() {
            node_uuid = crate::service::files::tree::entry_id(&deleted.entry).to_string();
        }
    }
    let delete_jobs = match first {
        Some(place) => record_finished_job(&caller, place, JobKind::Delete, count, node_uuid).await,
        None => Vec::new(),
    };
    Ok(answer(DeleteNodesResponse { delete_jobs }))
}

/// Adds to a failure that the request's first `done` nodes have been changed. The nodes may be in
/// different datasources, so they are not changed atomically.
fn after_items(failure: Failure, note: &str, done: usize) -> Failure {
    if done == 0 {
        return failure;
    }
    let detail = format!("{} ({note} {done})", failure.detail);
    Failure { detail, items_done: u32::try_from(done).unwrap_or(u32::MAX), ..failure }
}

/// Moves nodes from the recycle bin back to their folders, even if those have been renamed or
/// moved. The change is visible before the response is sent.
#[utoipa::path(
    post,
    path = "/a/tree/restore",
    tag = "tree",
    request_body = RestoreNodesRequest,
    responses(
        (status = 200, body = RestoreNodesResponse),
        (status = 404, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn restore(request: RestRequest) -> RestResult {
    let message: RestoreNodesRequest = request.json()?;
    let caller = request.caller().await?;
    check_count(message.nodes.len())?;
    let mut restored = Vec::new();
    for (item, sent) in message.nodes.iter().enumerate() {
        let restore_one = async {
            let context = caller.context().continued().for_item(item);
            let proof = item_to_restore(&caller, sent).await?;
            let earlier =
                caller.service().earlier_result(&proof, proof.subject().group(), &context).await?;
            if let Some(entry) = earlier.and_then(|mut done| done.steps.pop()?.entry) {
                return Ok((proof.subject().clone(), entry));
            }
            let find = |path| caller.place(path).ok();
            let from = caller
                .service()
                .find_recycled(proof, &sent.uuid, message.into_shares, find, &context)
                .await?;
            let to = caller.at::<WriteTree>(&from.destination)?;
            let place = to.subject().clone();
            Ok((place, caller.service().restore_recycled(from, to, &context.in_one_step()).await?))
        };
        let note = |failure| after_items(failure, "the items before it were restored:", item);
        restored.push(restore_one.await.map_err(note)?);
    }
    let Some((place, entry)) = restored.first() else {
        return Ok(answer(RestoreNodesResponse::default()));
    };
    let node_uuid = crate::service::files::tree::entry_id(entry).to_string();
    let restore_jobs =
        record_finished_job(&caller, place.clone(), JobKind::Recycled, restored.len(), node_uuid)
            .await;
    Ok(answer(RestoreNodesResponse { restore_jobs }))
}

/// Finds an item by its path, or else by its id: the Java SDK's paths lack the workspace.
async fn item_to_restore(
    caller: &Caller,
    sent: &SentNode,
) -> Result<Authorized<WriteTree, Place>, Failure> {
    let path: UserPath = sent.path.parse()?;
    match caller.at::<WriteTree>(&path) {
        Err(failure) if failure.code == ErrorCode::NotFound && !sent.uuid.is_empty() => {}
        by_path => return by_path,
    }
    let place = place_of_text(caller, &sent.uuid).await?;
    caller.at(place.path())
}

/// Records a completed delete or restore as a finished job. If that fails, returns no job: the
/// change has already taken effect, so the client has nothing to wait for.
async fn record_finished_job(
    caller: &Caller,
    place: Place,
    kind: JobKind,
    items: usize,
    node_uuid: String,
) -> Vec<BackgroundJob> {
    let context = caller.context().continued();
    let job = match caller.authorize::<WriteTree, Place>(place) {
        Ok(proof) => caller.service().record_finished_job(proof, kind, items, &context).await,
        Err(failure) => Err(failure),
    };
    match job {
        Ok(job) => vec![BackgroundJob { uuid: job_name(&job), label: job.label, node_uuid }],
        Err(failure) => {
            tracing::warn!(%failure, "could not record a completed change as a job");
            Vec::new()
        }
    }
}

fn check_count(nodes: usize) -> Result<(), Failure> {
    if nodes == 0 || nodes > limits::PATHS_PER_REQUEST {
        let why = format!("Nodes: send 1 to {} nodes, not {nodes}", limits::PATHS_PER_REQUEST);
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(())
}

fn micros(seconds: i64) -> u64 {
    u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000_000)
}
