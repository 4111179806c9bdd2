//! `/a/user-meta` and `/a/meta`: reads, writes and searches the notes (user metadata) on nodes,
//! including bookmarks and content locks.
//!
//! Invariant: the values of one request are written atomically. Content locks need separate
//! commands, and are acquired or released before the values are written.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::Path;
use skep_metadata::query::path_bytes;
use skep_metadata::state::namespace::BOOKMARK;
use skep_metadata::wire::meta::v1::{Entry, EntryMeta};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::entry::entry_node;
use super::tree::is_writable;
use crate::app::Caller;
use crate::auth::rights::{ReadNamespace, ReadTree, WriteNamespace, WriteTree};
use crate::exchange::charged_response::charged;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::rest::messages::{
    BookmarksRequest, BulkResponse, MetaNamesRequest, MetaValuesRequest, Pagination,
    SearchUserMetaRequest, TreeNode, UpdateUserMetaRequest, UpdateUserMetaResponse,
    UserMetaCollection, UserMetaMessage,
};
use crate::service::collected_size::CollectedSize;
use crate::service::files::batch::Step;
use crate::service::files::metadata::{FoundNote, Namespace, dedup_by_entry};
use crate::service::files::tree::StatRequest;
use crate::service::paths::by_id::{place_of_text, readable_roots};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// A note to set or remove.
struct NoteUpdate {
    place: Place,
    namespace: String,
    /// The new value, or empty to remove the note.
    json: String,
}

/// Atomically sets or removes values on nodes of one datasource. The namespace `content_lock`
/// acquires or releases the caller's lock instead.
#[utoipa::path(
    put,
    path = "/a/user-meta/update",
    tag = "user-meta",
    operation_id = "update_user_meta",
    request_body = UpdateUserMetaRequest,
    responses(
        (status = 200, body = UpdateUserMetaResponse),
        (status = 403, body = RestError),
        (status = 423, body = RestError)
    )
)]
pub(crate) async fn update(request: RestRequest) -> RestResult {
    let message: UpdateUserMetaRequest = request.json()?;
    let caller = request.caller().await?;
    check_count("MetaDatas", message.meta_datas.len())?;
    let clears = match message.operation.as_str() {
        "" | "PUT" => false,
        "DELETE" => true,
        other => {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                format!("Operation: {other:?} is neither PUT nor DELETE"),
            )
            .into());
        }
    };
    let mut changes = Vec::with_capacity(message.meta_datas.len());
    let mut size = caller.service().collected_size();
    let mut meta_datas = Vec::with_capacity(message.meta_datas.len());
    for (number, sent) in message.meta_datas.into_iter().enumerate() {
        let place = place_of_text(&caller.continued(), &sent.node_uuid).await;
        let place = place.map_err(|failure| failure.at(&format!("MetaDatas[{number}]")))?;
        size.add(path_bytes(place.path().names()))?;
        let json = if clears { String::new() } else { value_of(&sent.json_value) };
        meta_datas.push(UserMetaMessage {
            uuid: uuid_of(&sent.node_uuid, &sent.namespace),
            node_uuid: sent.node_uuid,
            namespace: sent.namespace.clone(),
            json_value: json.clone(),
            ..UserMetaMessage::default()
        });
        changes.push(NoteUpdate { place, namespace: sent.namespace, json });
    }
    apply(&caller, changes).await?;
    Ok(answer(UpdateUserMetaResponse { meta_datas }))
}

/// Finds the values on the given nodes, or those of a searchable namespace in all of the caller's
/// workspaces, optionally filtered by an exact value.
///
/// Values that were set before their namespace became `Indexable` are found once they have been
/// indexed in the background.
#[utoipa::path(
    post, path = "/a/user-meta/search", tag = "user-meta", request_body = SearchUserMetaRequest,
    responses((status = 200, body = UserMetaCollection), (status = 400, body = RestError))
)]
pub(crate) async fn search(request: RestRequest) -> RestResult {
    let message: SearchUserMetaRequest = request.json()?;
    let caller = request.caller().await?;
    let owner = message.resource_subject_owner.as_str();
    if !owner.is_empty() && owner != caller.login() && owner != caller.user().to_string() {
        let why = "ResourceSubjectOwner: must be empty or the caller; search by node or namespace";
        return Err(Failure::new(ErrorCode::Unsupported, why).into());
    }
    // The namespace is copied for each node, so both are limited first.
    let count = message.node_uuids.len() + message.meta_uuids.len();
    if count > 0 {
        check_count("NodeUuids and MetaUuids", count)?;
    }
    if !message.namespace.is_empty() {
        Namespace::find(caller.view(), &message.namespace)?;
    }
    let mut asked: Vec<(String, String)> =
        message.node_uuids.iter().map(|uuid| (uuid.clone(), message.namespace.clone())).collect();
    for uuid in &message.meta_uuids {
        asked.push(parts_of(uuid)?);
    }
    let mut size = caller.service().collected_size();
    let found = if !asked.is_empty() {
        notes_of_nodes(&caller, asked, &mut size).await?
    } else if message.namespace.is_empty() {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            "specify NodeUuids, MetaUuids or a Namespace",
        )
        .into());
    } else {
        in_all_workspaces(&caller, &message.namespace, &message.json_value, &mut size).await?
    };
    let wanted = found
        .into_iter()
        .filter(|noted| message.json_value.is_empty() || noted.json == message.json_value);
    let metadatas = wanted.map(|noted| found_message(&caller, &noted)).collect();
    Ok(charged(answer(UserMetaCollection { metadatas }), size))
}

/// Lists the nodes that the caller has bookmarked.
#[utoipa::path(
    post, path = "/a/user-meta/bookmarks", tag = "user-meta", request_body = BookmarksRequest,
    responses((status = 200, body = BulkResponse))
)]
pub(crate) async fn bookmarks(request: RestRequest) -> RestResult {
    let _message: BookmarksRequest = request.json()?;
    let caller = request.caller().await?;
    let mut size = caller.service().collected_size();
    let nodes: Vec<TreeNode> = in_all_workspaces(&caller, BOOKMARK, "", &mut size)
        .await?
        .iter()
        .map(|noted| node_of(&caller, &noted.entry, &noted.place))
        .collect();
    let pagination = Pagination::of(0, 0, u64::try_from(nodes.len()).unwrap_or(u64::MAX));
    Ok(charged(answer(BulkResponse { nodes, pagination }), size))
}

/// Returns a node with its notes.
#[utoipa::path(
    post, path = "/a/meta/get/{NodePath}", tag = "meta", request_body = MetaNamesRequest,
    operation_id = "get_meta",
    params(("NodePath" = String, Path, description = "slug/dir/file")),
    responses((status = 200, body = TreeNode), (status = 404, body = RestError))
)]
pub(crate) async fn get(Path(path): Path<String>, request: RestRequest) -> RestResult {
    let message: MetaNamesRequest = request.json()?;
    let caller = request.caller().await?;
    let (place, mut entry) =
        visible_entry(&caller, caller.place(path.parse::<UserPath>()?)?).await?;
    let wanted = |note: &EntryMeta| {
        message.namespace.is_empty() || message.namespace.contains(&note.namespace)
    };
    entry.meta.retain(wanted);
    Ok(answer(node_of(&caller, &entry, &place)))
}

/// Atomically sets values on a node. Namespaces that the server reserves are rejected.
#[utoipa::path(
    post,
    path = "/a/meta/set/{NodePath}",
    tag = "meta",
    request_body = MetaValuesRequest,
    params(("NodePath" = String, Path, description = "slug/dir/file")),
    responses(
        (status = 200, body = TreeNode),
        (status = 403, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn set(Path(path): Path<String>, request: RestRequest) -> RestResult {
    let message: MetaValuesRequest = request.json()?;
    check_count("Metadatas", message.metadatas.len())?;
    let changes = message
        .metadatas
        .into_iter()
        .map(|sent| (sent.namespace, value_of(&sent.json_meta)))
        .collect();
    change_node(&request.caller().await?, &path, changes).await
}

/// Atomically removes values from a node.
#[utoipa::path(
    post,
    path = "/a/meta/delete/{NodePath}",
    tag = "meta",
    operation_id = "delete_meta",
    request_body = MetaNamesRequest,
    params(("NodePath" = String, Path, description = "slug/dir/file")),
    responses(
        (status = 200, body = TreeNode),
        (status = 403, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn delete(Path(path): Path<String>, request: RestRequest) -> RestResult {
    let message: MetaNamesRequest = request.json()?;
    check_count("Namespace", message.namespace.len())?;
    let changes = message.namespace.into_iter().map(|name| (name, String::new())).collect();
    change_node(&request.caller().await?, &path, changes).await
}

async fn change_node(caller: &Caller, path: &str, values: Vec<(String, String)>) -> RestResult {
    let place = caller.at::<ReadTree>(&path.parse()?)?.subject().clone();
    let mut size = caller.service().collected_size().for_listing();
    size.add_repeated(place.path().names(), values.len())?;
    let changes = values
        .into_iter()
        .map(|(namespace, json)| NoteUpdate { place: place.clone(), namespace, json })
        .collect();
    apply(caller, changes).await?;
    let (place, entry) = visible_entry(caller, place).await?;
    Ok(answer(node_of(caller, &entry, &place)))
}

/// Authorizes all changes, and then applies them.
async fn apply(caller: &Caller, changes: Vec<NoteUpdate>) -> Result<(), Failure> {
    let mut memory = caller.service().batch_memory.reserve(changes.len()).await?;
    let mut steps = Vec::with_capacity(changes.len());
    let (mut locks, mut namespaces) = (Vec::new(), BTreeMap::new());
    for NoteUpdate { place, namespace: name, json } in changes {
        let namespace = match namespaces.get(&name) {
            Some(known) => Arc::clone(known),
            None => Arc::new(caller.namespace::<WriteNamespace>(&name)?),
        };
        namespaces.insert(name, Arc::clone(&namespace));
        let json = namespace.subject().meant(json);
        if namespace.subject().is_lock() {
            locks.push((caller.authorize::<WriteTree, _>(place)?, json.is_empty()));
        } else if namespace.subject().is_private() {
            steps.push(Step::SetOwnMeta {
                at: caller.authorize::<ReadTree, _>(place)?,
                namespace,
                json,
            });
        } else {
            steps.push(Step::SetMeta {
                at: caller.authorize::<WriteTree, _>(place)?,
                namespace,
                json,
            });
        }
    }
    for (proof, release) in locks {
        let context = caller.context().continued();
        if release {
            caller.service().remove_content_lock(proof, &context).await?;
        } else {
            caller.service().set_content_lock(proof, &context).await?;
        }
    }
    // The caller cannot know which items are in the same part of a spread datasource. Items
    // in several datasources stay one batch, which is refused as a whole.
    let whole = |step: &Step| caller.view().whole_of(step.final_place().datasource());
    let wholes = steps.iter().map(whole).collect::<Result<Vec<_>, _>>()?;
    let splits = wholes.windows(2).all(|pair| pair[0] == pair[1]);
    let mut by_part = BTreeMap::<_, Vec<Step>>::new();
    for step in steps {
        by_part.entry(splits.then(|| step.final_place().datasource())).or_default().push(step);
    }
    for steps in by_part.into_values() {
        memory.keep_until_applied(caller.service(), steps[0].final_place().datasource());
        caller.service().batch(steps, &caller.context().continued()).await?;
    }
    Ok(())
}

/// Returns the entry at `place` with only the notes that the caller may read.
async fn visible_entry(caller: &Caller, place: Place) -> Result<(Place, Entry), Failure> {
    let proof = caller.authorize::<ReadTree, _>(place.clone())?;
    let mut entry = caller
        .service()
        .stat(proof, StatRequest { with_meta: true }, &caller.context().continued())
        .await?;
    caller.visible_notes().only(&mut entry)?;
    Ok((place, entry))
}

async fn notes_of_nodes(
    caller: &Caller,
    asked: Vec<(String, String)>,
    size: &mut CollectedSize,
) -> Result<Vec<FoundNote>, Failure> {
    let mut found = Vec::new();
    for (uuid, namespace) in asked {
        let (place, entry) =
            visible_entry(caller, place_of_text(&caller.continued(), &uuid).await?).await?;
        for note in
            entry.meta.iter().filter(|note| namespace.is_empty() || note.namespace == namespace)
        {
            size.add_entry(&entry, place.path().names())?;
            let (entry, place) = (entry.clone(), place.clone());
            found.push(FoundNote {
                place,
                entry,
                namespace: note.namespace.clone(),
                json: note.json.clone(),
            });
        }
    }
    Ok(found)
}

async fn in_all_workspaces(
    caller: &Caller,
    namespace: &str,
    json: &str,
    size: &mut CollectedSize,
) -> Result<Vec<FoundNote>, Failure> {
    let namespace = caller.namespace::<ReadNamespace>(namespace)?;
    let mut found = Vec::new();
    for root in readable_roots(caller)? {
        let proof = caller.authorize::<ReadTree, _>(root)?;
        found.extend(
            caller
                .service()
                .find_meta(proof, &namespace, json, size, &caller.context().continued())
                .await?,
        );
    }
    Ok(dedup_by_entry(found))
}

fn found_message(caller: &Caller, noted: &FoundNote) -> UserMetaMessage {
    let node = node_of(caller, &noted.entry, &noted.place);
    UserMetaMessage {
        uuid: uuid_of(&node.uuid, &noted.namespace),
        node_uuid: node.uuid.to_string(),
        namespace: noted.namespace.clone(),
        json_value: noted.json.clone(),
        resolved_node: Some(node),
        ..UserMetaMessage::default()
    }
}

fn node_of(caller: &Caller, entry: &Entry, place: &Place) -> TreeNode {
    entry_node(entry, place, is_writable(caller, place))
}

/// Normalizes the various values that clients send to clear a note to the empty string.
fn value_of(sent: &str) -> String {
    match sent.trim() {
        "" | "null" | "\"\"" => String::new(),
        _ => sent.to_owned(),
    }
}

/// Builds the id of a value from its node id and namespace.
fn uuid_of(node: &str, namespace: &str) -> String {
    format!("{node}:{namespace}")
}

fn parts_of(uuid: &str) -> Result<(String, String), Failure> {
    let bad =
        || Failure::new(ErrorCode::BadRequest, format!("MetaUuids: {uuid:?} is not a value id"));
    let (node, namespace) = uuid.split_once(':').ok_or_else(bad)?;
    node.parse::<EntryId>().map_err(|_no_id| bad())?;
    Ok((node.to_owned(), namespace.to_owned()))
}

fn check_count(field: &str, count: usize) -> Result<(), Failure> {
    if count == 0 || count > limits::PATHS_PER_REQUEST {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            format!("{field}: send 1 to {} items, not {count}", limits::PATHS_PER_REQUEST),
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{parts_of, uuid_of, value_of};

    #[test]
    fn all_empty_forms_clear_a_value() {
        for empty in ["", " ", "null", "\"\""] {
            assert_eq!(value_of(empty), "", "{empty:?}");
        }
        assert_eq!(value_of("\"a\""), "\"a\"");
        assert_eq!(value_of("false"), "false");
    }

    #[test]
    fn ids_of_values_name_their_node_and_namespace() {
        let node = "01010101-0101-0101-0101-010101010101";
        assert_eq!(
            parts_of(&uuid_of(node, "usermeta-a:b")).expect("an id"),
            (node.to_owned(), "usermeta-a:b".to_owned())
        );
        assert!(parts_of(node).is_err() && parts_of("x:usermeta-a").is_err());
    }
}
