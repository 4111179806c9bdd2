//! Lists a folder or a whole tree in pages, of which each begins after the last path of the one
//! before.
//!
//! Invariants:
//! - A path that exists during the whole listing appears exactly once, whatever else changes.
//! - A cursor is only a position. It grants nothing, so it needs no seal and never expires.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::WalkEntry;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::exchange::charged_response::charged;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::rest::files::bulk::NODE_BYTES_USUAL;
use crate::rest::files::entry::NodeFolder;
use crate::rest::files::tree::is_writable;
use crate::rest::messages::TreeNode;
use crate::service::files::listing::ListRequest;
use crate::service::files::tree_walk::TreeWalk;
use crate::service::paths::name::name_of;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::malformed;
use crate::service::required;

/// The length of the hash by which a cursor names its listing.
const LISTING_BYTES: usize = 6;

/// The query parameters of a page. A misspelt cursor would repeat the first page endlessly.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct NodePageQuery {
    cursor: String,
    limit: Option<u32>,
    recursive: bool,
    at: String,
}

/// One page of a listing.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepNodePage)]
pub(crate) struct NodePage {
    nodes: Vec<TreeNode>,
    /// The cursor of the next page. Only the last page has none, even if others are short.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// The entries of a page, with their paths below the folder.
struct FoundEntries {
    entries: Vec<WalkEntry>,
    has_more: bool,
}

/// Lists a folder's members, or everything below it, from a cursor.
///
/// Members are in byte order of their names, and each folder is followed by what it contains. A
/// path that exists during the whole listing appears exactly once. The nodes have no notes.
#[utoipa::path(
    get, path = "/a/skep/nodes/{path}", tag = "files", operation_id = "list_from_cursor",
    params(
        ("path" = String, Path, description = "slug/dir"),
        ("cursor" = Option<String>, Query, description = "NextCursor of the page before, or empty"),
        ("limit" = Option<u32>, Query, description = "the most nodes in the page: 1 to 1,000"),
        ("recursive" = Option<bool>, Query, description = "also lists the folders below"),
        ("at" = Option<String>, Query, description = "the instant: RFC 3339 or Unix time")
    ),
    responses((status = 200, body = NodePage), (status = 404, body = RestError))
)]
pub(crate) async fn list(
    Path(path): Path<String>,
    query: Result<Query<NodePageQuery>, QueryRejection>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?.as_if("POST", "/a/tree/stats")?;
    let Query(query) = query.map_err(|rejection| malformed(rejection.body_text()))?;
    let path: UserPath = path.parse()?;
    let after = query.position(&path)?;
    let limit = query.limit()?;
    let proof = caller.at_instant::<ReadTree>(&path, &query.at)?;
    let roots = proof.subject().roots(caller.view(), caller.who())?;
    let writable = roots.iter().any(|root| is_writable(&caller, root));
    let folder = NodeFolder::of(proof.subject(), writable);
    let found = if query.recursive {
        let checked = caller.at_instant::<ReadTree>(&path, &query.at)?;
        // This refuses a file, and writes the audit line, as for any other listing.
        Box::pin(members(&caller, checked, String::new(), 0)).await?;
        Box::pin(descendants(&caller, proof, after, limit)).await?
    } else {
        Box::pin(members(&caller, proof, after.concat(), limit)).await?
    };
    let last = found.entries.last().filter(|_| found.has_more);
    let next_cursor = last.map(|last| query.cursor_after(&path, &last.names));
    let mut size = caller.service().collected_size().for_listing();
    let mut nodes = Vec::with_capacity(found.entries.len());
    for WalkEntry { names, entry, .. } in found.entries {
        let node = folder.descendant(&required(entry, "entry")?, &names.join("/"));
        // A node has its path twice.
        size.add(NODE_BYTES_USUAL + 2 * node.path.len())?;
        nodes.push(node);
    }
    Ok(charged(answer(NodePage { nodes, next_cursor }), size))
}

async fn members(
    caller: &Caller,
    proof: Authorized<ReadTree, Place>,
    after: String,
    limit: u32,
) -> Result<FoundEntries, Failure> {
    let wanted = ListRequest { limit: Some(limit), ..ListRequest::default() };
    let mut reader =
        caller.service().open_folder_after(proof, wanted, Some(after), caller.context()).await?;
    let entries = reader.next_page().await?.into_iter().flatten().map(|entry| WalkEntry {
        names: vec![entry.name.clone()],
        entry: Some(entry),
        ..WalkEntry::default()
    });
    Ok(FoundEntries { entries: entries.collect(), has_more: reader.has_more() })
}

async fn descendants(
    caller: &Caller,
    proof: Authorized<ReadTree, Place>,
    after: Vec<String>,
    limit: u32,
) -> Result<FoundEntries, Failure> {
    let mut walk = TreeWalk::resumed(proof, after, limit);
    let mut entries = walk.next_page(caller).await?;
    // The merged page of a spread datasource ignores the limit.
    let has_more = walk.has_more() || entries.len() > limit as usize;
    entries.truncate(limit as usize);
    Ok(FoundEntries { entries, has_more })
}

impl NodePageQuery {
    fn limit(&self) -> Result<u32, Failure> {
        match self.limit.unwrap_or(limits::PAGE_ENTRIES) {
            limit @ 1..=limits::PAGE_ENTRIES => Ok(limit),
            _ => Err(malformed(format!("limit: send 1 to {}", limits::PAGE_ENTRIES))),
        }
    }

    /// Returns the start of this listing's cursors. In another listing they would skip entries.
    fn listing(&self, folder: &UserPath) -> Vec<u8> {
        let hash = digest(&SHA256, format!("{}/{folder}", self.recursive).as_bytes());
        hash.as_ref()[..LISTING_BYTES].to_vec()
    }

    fn cursor_after(&self, folder: &UserPath, names: &[String]) -> String {
        URL_SAFE_NO_PAD.encode([self.listing(folder), names.join("/").into_bytes()].concat())
    }

    /// Returns the names after which the page begins.
    fn position(&self, folder: &UserPath) -> Result<Vec<String>, Failure> {
        if self.cursor.is_empty() {
            return Ok(Vec::new());
        }
        let bytes = URL_SAFE_NO_PAD.decode(&self.cursor).unwrap_or_default();
        let below = bytes.strip_prefix(self.listing(folder).as_slice());
        let below = below.and_then(|below| std::str::from_utf8(below).ok());
        below
            .and_then(|below| below.split('/').map(|name| name_of(name).ok()).collect())
            .ok_or_else(|| malformed("cursor: send the NextCursor of this same listing"))
    }
}
