//! `/a/tree/stats` and `/a/meta/bulk/get`: many nodes, listings and versions in one response.
//!
//! A path selects its node, and `p/*` selects the members of the folder `p`. The first pages are
//! read before the response starts, so that failures get the right status code. Further pages are
//! streamed, and a failure then aborts the connection, so a listing is never silently truncated.

use std::collections::VecDeque;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream;
use http::HeaderValue;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use skep_metadata::wire::meta::v1::{Entry, EntryKind};
use skep_ports::BodyError;
use skep_ports::error_code::{ErrorCode, Failure};

use super::entry::{NodeFolder, root_node, version_node, workspace_node};
use super::tree::{is_writable, stat_node};
use super::versions::VersionWindow;
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::exchange::charged_response::charged;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::rest::messages::{BulkRequest, BulkResponse, Pagination, TreeNode};
use crate::service::collected_size::CollectedSize;
use crate::service::files::listing::{FolderReader, ListRequest};
use crate::service::files::metadata::VisibleNotes;
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::paths::user_path::UserPath;
use crate::service::required;

/// The typical size of a file node in JSON, used to preallocate buffers.
pub(in crate::rest) const NODE_BYTES_USUAL: usize = 1_024;

/// The nodes that one path of the request selects.
#[derive(Clone, Debug, PartialEq, Eq)]
enum NodeSelector {
    Node(UserPath),
    Members(UserPath),
}

impl std::str::FromStr for NodeSelector {
    type Err = Failure;

    fn from_str(sent: &str) -> Result<Self, Failure> {
        match sent.strip_suffix('*') {
            Some(folder) if folder.is_empty() || folder.ends_with('/') => {
                Ok(Self::Members(folder.parse()?))
            }
            _ => Ok(Self::Node(sent.parse()?)),
        }
    }
}

/// A sort order. Any order but ascending by name requires all members in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SortOrder {
    by: OrderBy,
    descending: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OrderBy {
    Name,
    Natural,
    Time,
    Size,
    Kind,
}

/// Returns nodes, folder listings or file versions.
#[utoipa::path(
    post, path = "/a/tree/stats", tag = "tree", request_body = BulkRequest,
    operation_id = "list_nodes",
    responses((status = 200, body = BulkResponse), (status = 404, body = RestError))
)]
pub(crate) async fn bulk(request: RestRequest) -> RestResult {
    let message: BulkRequest = request.json()?;
    let caller = request.caller().await?;
    if message.node_paths.is_empty() || message.node_paths.len() > limits::PATHS_PER_REQUEST {
        let why = format!("NodePaths: send 1 to {} paths", limits::PATHS_PER_REQUEST);
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let page = PageOptions::of(&message)?;
    let selectors = message
        .node_paths
        .iter()
        .map(|sent| sent.parse())
        .collect::<Result<Vec<NodeSelector>, Failure>>()?;
    let mut results = BulkResults::of(&caller);
    for one in &selectors {
        skep_admission::fair_share::pause().await;
        match one {
            NodeSelector::Node(path) if message.versions => {
                results.versions(&caller, path, &page).await?;
            }
            NodeSelector::Node(path) => {
                results.node(&caller, path, &page, selectors.len() > 1).await?;
            }
            NodeSelector::Members(path) if path.slug().is_none() => {
                results.workspaces(&caller, &page)?;
            }
            NodeSelector::Members(path) => match results.members(&caller, path, &page).await {
                // Clients ask for `p` and `p/*` together without knowing whether `p` is a file.
                Err(failure) if failure.code == ErrorCode::NotAFolder && selectors.len() > 1 => {
                    results.missing.push(failure);
                }
                listed => listed?,
            },
        }
    }
    results.check()?;
    let size = results.size.take();
    Ok(charged(results.answer(&page).await?, size))
}

/// The paging, filter and sort options of a request.
#[derive(Clone, Debug)]
struct PageOptions {
    offset: u64,
    limit: u64,
    kind: Option<EntryKind>,
    order: Option<SortOrder>,
    with_meta: bool,
    /// The instant to read at, or empty for the current state.
    at: String,
}

impl PageOptions {
    fn of(message: &BulkRequest) -> Result<Self, Failure> {
        let bad =
            |field: &str, why: &str| Failure::new(ErrorCode::BadRequest, format!("{field}: {why}"));
        let kind = match message.filters.get("type").map(String::as_str) {
            None | Some("") => None,
            Some("LEAF") => Some(EntryKind::File),
            Some("COLLECTION") => Some(EntryKind::Folder),
            Some(_) => return Err(bad("Filters", "type must be LEAF or COLLECTION")),
        };
        let by = match message.sort_field.as_str() {
            "" | "name" => OrderBy::Name,
            "natural" => OrderBy::Natural,
            "mtime" => OrderBy::Time,
            "size" => OrderBy::Size,
            "type" => OrderBy::Kind,
            _ => {
                return Err(bad("SortField", "must be name, natural, mtime, size or type"));
            }
        };
        let order = SortOrder { by, descending: message.sort_dir_desc };
        Ok(Self {
            offset: u64::try_from(message.offset)
                .map_err(|_negative| bad("Offset", "must not be negative"))?,
            limit: u64::try_from(message.limit)
                .map_err(|_negative| bad("Limit", "must not be negative"))?,
            kind,
            order: (order != SortOrder { by: OrderBy::Name, descending: false }).then_some(order),
            with_meta: message.all_meta_providers,
            at: message.at.clone(),
        })
    }

    /// Applies the offset and the limit to a complete list.
    fn cut<T>(&self, all: Vec<T>) -> Vec<T> {
        let skip = usize::try_from(self.offset).unwrap_or(usize::MAX);
        let take = if self.limit == 0 {
            usize::MAX
        } else {
            usize::try_from(self.limit).unwrap_or(usize::MAX)
        };
        all.into_iter().skip(skip).take(take).collect()
    }
}

/// The nodes and open folders that have been collected for a response.
#[derive(Debug)]
struct BulkResults {
    visible: VisibleNotes,
    nodes: Vec<TreeNode>,
    readers: VecDeque<MemberReader>,
    total: u64,
    listed: bool,
    missing: Vec<Failure>,
    size: CollectedSize,
}

/// A folder whose members are still to be streamed.
#[derive(Debug)]
struct MemberReader {
    folder: FolderReader,
    nodes: NodeFolder,
}

impl BulkResults {
    fn of(caller: &Caller) -> Self {
        let visible = caller.visible_notes();
        Self {
            visible,
            nodes: Vec::new(),
            readers: VecDeque::new(),
            total: 0,
            listed: false,
            missing: Vec::new(),
            size: caller.service().collected_size().for_listing(),
        }
    }

    async fn node(
        &mut self,
        caller: &Caller,
        path: &UserPath,
        page: &PageOptions,
        others: bool,
    ) -> Result<(), Failure> {
        if path.slug().is_none() {
            self.nodes.push(root_node());
            return Ok(());
        }
        match stat_node(caller, path, &page.at, StatRequest { with_meta: page.with_meta }).await {
            Ok(node) => self.collect([node])?,
            // With several paths, missing ones are skipped. `check` fails if all are missing.
            Err(failure) if failure.code == ErrorCode::NotFound && others => {
                self.missing.push(failure);
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    fn workspaces(&mut self, caller: &Caller, page: &PageOptions) -> Result<(), Failure> {
        let all = caller.seen_workspaces()?;
        self.count(all.len());
        let all = if page.kind == Some(EntryKind::File) { Vec::new() } else { all };
        self.collect(page.cut(all).iter().map(workspace_node))
    }

    async fn members(
        &mut self,
        caller: &Caller,
        path: &UserPath,
        page: &PageOptions,
    ) -> Result<(), Failure> {
        let proof = caller.at_instant::<ReadTree>(path, &page.at)?;
        // A workspace's top level cannot be changed, but the roots that it lists can.
        let folders = proof.subject().roots(caller.view(), caller.who())?;
        let writable = folders.iter().any(|folder| is_writable(caller, folder));
        let sorted = page.order;
        let request = ListRequest {
            skip: if sorted.is_some() { 0 } else { u32::try_from(page.offset).unwrap_or(u32::MAX) },
            limit: if sorted.is_some() || page.limit == 0 {
                None
            } else {
                Some(u32::try_from(page.limit).unwrap_or(u32::MAX))
            },
            kind: page.kind,
            with_meta: page.with_meta,
            count_total: true,
        };
        let mut folder = caller.service().open_folder(proof, request, caller.context()).await?;
        let nodes = NodeFolder::of(folder.place(), writable);
        self.count(usize::try_from(folder.total).unwrap_or(usize::MAX));
        match sorted {
            None => {
                folder.measure_buffered(&mut self.size)?;
                self.readers.push_back(MemberReader { folder, nodes });
            }
            Some(order) => {
                let mut all = folder.rest(limits::SORTED_ENTRIES, &mut self.size).await?;
                all.sort_by(|a, b| order.compare(a, b));
                for mut entry in page.cut(all) {
                    self.visible.of_member(&folder, &mut entry)?;
                    self.collect([nodes.member(&entry)?])?;
                }
            }
        }
        Ok(())
    }

    async fn versions(
        &mut self,
        caller: &Caller,
        path: &UserPath,
        page: &PageOptions,
    ) -> Result<(), Failure> {
        let mut window =
            VersionWindow { offset: page.offset, limit: page.limit, seen: 0, kept: Vec::new() };
        let mut before = 0;
        loop {
            let proof = caller.at_instant::<ReadTree>(path, &page.at)?;
            let place = proof.subject().clone();
            let writable = is_writable(caller, &place);
            let versions =
                caller.service().versions(proof, before, &caller.context().continued()).await?;
            let entry = required(versions.entry, "entry")?;
            before = versions.versions.last().map_or(0, |version| version.number);
            window.extend(
                versions
                    .versions
                    .iter()
                    .map(|version| version_node(&entry, version, &place, writable)),
            )?;
            self.collect(std::mem::take(&mut window.kept))?;
            if !versions.more || before == 0 {
                break;
            }
        }
        self.count(window.seen);
        Ok(())
    }

    fn collect(&mut self, nodes: impl IntoIterator<Item = TreeNode>) -> Result<(), Failure> {
        for node in nodes {
            self.size.add(NODE_BYTES_USUAL + node.path.len() + node.meta_store.length_bytes())?;
            self.nodes.push(node);
        }
        Ok(())
    }

    fn count(&mut self, total: usize) {
        self.total = self.total.max(u64::try_from(total).unwrap_or(u64::MAX));
        self.listed = true;
    }

    fn check(&mut self) -> Result<(), Failure> {
        if self.nodes.is_empty() && !self.listed {
            return Err(self.missing.pop().unwrap_or_else(|| Failure::not_found("NodePaths")));
        }
        Ok(())
    }

    async fn answer(mut self, page: &PageOptions) -> Result<Response, Failure> {
        let total = if self.listed {
            self.total
        } else {
            u64::try_from(self.nodes.len()).unwrap_or(u64::MAX)
        };
        let pagination = Pagination::of(page.limit, page.offset, total);
        if self.readers.is_empty() {
            return Ok(answer(BulkResponse { nodes: self.nodes, pagination }));
        }
        let first = self.next().await?;
        let tail = serde_json::to_string(&pagination).map_err(|_no_form| internal())?;
        let head = Bytes::from([&br#"{"Nodes":["#[..], &joined(&first)?].concat());
        let written = !first.is_empty();
        let open =
            BulkStream { results: self, written, tail: Some(format!("],\"Pagination\":{tail}}}")) };
        let rest = stream::try_unfold(open, BulkStream::next);
        let whole =
            futures_util::StreamExt::chain(stream::iter([Ok::<Bytes, BodyError>(head)]), rest);
        let headers = [
            (CONTENT_TYPE, HeaderValue::from_static("application/json")),
            (CACHE_CONTROL, HeaderValue::from_static("no-store")),
        ];
        Ok((headers, Body::from_stream(whole)).into_response())
    }

    /// Returns the nodes collected so far and the next folder page. The result is empty at the end.
    async fn next(&mut self) -> Result<Vec<TreeNode>, Failure> {
        let mut nodes = std::mem::take(&mut self.nodes);
        while let Some(reader) = self.readers.front_mut() {
            match reader.folder.next_page().await? {
                Some(mut entries) => {
                    for entry in &mut entries {
                        self.visible.of_member(&reader.folder, entry)?;
                        nodes.push(reader.nodes.member(entry)?);
                    }
                    if !nodes.is_empty() {
                        break;
                    }
                }
                None => {
                    self.readers.pop_front();
                }
            }
        }
        Ok(nodes)
    }
}

struct BulkStream {
    results: BulkResults,
    written: bool,
    tail: Option<String>,
}

impl BulkStream {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, BodyError> {
        let nodes = self.results.next().await.and_then(|nodes| Ok((joined(&nodes)?, nodes.len())));
        let (text, count) = nodes.map_err(|failure| {
            crate::exchange::wire::log(&failure);
            BodyError::after(&failure)
        })?;
        if count > 0 {
            let text = if self.written { [&b","[..], &text].concat() } else { text };
            self.written = true;
            return Ok(Some((Bytes::from(text), self)));
        }
        Ok(self.tail.take().map(|tail| (Bytes::from(tail), self)))
    }
}

/// Serializes nodes as comma-separated JSON objects.
fn joined(nodes: &[TreeNode]) -> Result<Vec<u8>, Failure> {
    let mut text = Vec::with_capacity(nodes.len() * NODE_BYTES_USUAL);
    for (number, node) in nodes.iter().enumerate() {
        if number > 0 {
            text.push(b',');
        }
        serde_json::to_writer(&mut text, node).map_err(|_no_form| internal())?;
    }
    Ok(text)
}

fn internal() -> Failure {
    Failure::new(ErrorCode::Internal, "the response could not be encoded as JSON")
}

impl SortOrder {
    fn compare(self, a: &Entry, b: &Entry) -> std::cmp::Ordering {
        let natural = |entry: &Entry| entry.name.to_lowercase();
        let ordering = match self.by {
            OrderBy::Name => std::cmp::Ordering::Equal,
            OrderBy::Natural => natural(a).cmp(&natural(b)),
            OrderBy::Time => a.mtime.cmp(&b.mtime),
            OrderBy::Size => a.size.cmp(&b.size),
            OrderBy::Kind => is_folder(b).cmp(&is_folder(a)),
        };
        let ordering = ordering.then_with(|| a.name.cmp(&b.name));
        if self.descending { ordering.reverse() } else { ordering }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{NodeSelector, OrderBy, PageOptions, SortOrder};
    use crate::rest::messages::BulkRequest;

    #[test]
    fn trailing_star_selects_members() {
        let selectors = |text: &str| text.parse::<NodeSelector>().expect("a path");
        assert_eq!(selectors("a/b"), NodeSelector::Node("a/b".parse().expect("a path")));
        assert_eq!(selectors("a/b/*"), NodeSelector::Members("a/b".parse().expect("a path")));
        for root in ["*", "/*"] {
            assert_eq!(selectors(root), NodeSelector::Members("".parse().expect("a path")));
        }
        assert_eq!(selectors("a/b*"), NodeSelector::Node("a/b*".parse().expect("a path")));
        assert_eq!(selectors(""), NodeSelector::Node("".parse().expect("a path")));
    }

    #[test]
    fn paging_is_applied_and_errors_name_the_field() {
        let page = |offset, limit| {
            PageOptions::of(&BulkRequest { offset, limit, ..BulkRequest::default() })
        };
        let cut =
            |offset, limit| page(offset, limit).expect("a page").cut((0..5).collect::<Vec<_>>());
        assert_eq!(cut(0, 2), [0, 1]);
        assert_eq!(cut(4, 2), [4]);
        assert!(cut(5, 2).is_empty());
        assert_eq!(cut(3, 0), [3, 4]);
        assert!(page(-1, 0).expect_err("refused").detail.starts_with("Offset"));
        let sorted = PageOptions::of(&BulkRequest {
            sort_field: "colour".to_owned(),
            ..BulkRequest::default()
        });
        assert!(sorted.expect_err("refused").detail.starts_with("SortField"));
    }

    #[test]
    fn orders_are_total_and_reversible() {
        let entry = |name: &str, size, kind: EntryKind| Entry {
            name: name.to_owned(),
            size,
            kind: kind.into(),
            ..Entry::default()
        };
        let mut all = vec![
            entry("b", 1, EntryKind::File),
            entry("a", 1, EntryKind::Folder),
            entry("C", 9, EntryKind::File),
        ];
        let names = |all: &[Entry]| all.iter().map(|entry| entry.name.clone()).collect::<String>();
        all.sort_by(|a, b| SortOrder { by: OrderBy::Size, descending: true }.compare(a, b));
        assert_eq!(names(&all), "Cba");
        all.sort_by(|a, b| SortOrder { by: OrderBy::Natural, descending: false }.compare(a, b));
        assert_eq!(names(&all), "abC");
        all.sort_by(|a, b| SortOrder { by: OrderBy::Kind, descending: false }.compare(a, b));
        assert_eq!(names(&all), "aCb");
    }
}
