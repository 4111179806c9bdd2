//! `/a/search/nodes`: finds files and folders by name, tag or text.

use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::{Entry, EntryKind};
use utoipa::ToSchema;

use super::messages::{RestError, TreeNode};
use super::node::entry_node;
use super::wire::{RestRequest, RestResult, answer, number, seconds};
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::search::{SearchWords, limits};
use crate::service::place::Place;
use crate::service::search::search;
use crate::service::user_path::UserPath;

/// A search, and the page of its results.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, rename_all = "PascalCase")]
#[schema(as = treeSearchRequest)]
pub(crate) struct NodeSearchRequest {
    query: NodeSearchQuery,
    /// The number of results to skip.
    from: usize,
    /// The number of results to return.
    size: usize,
}

/// The conditions that every result must meet. In names and tags, a word also matches as a prefix.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "PascalCase")]
#[schema(as = treeQuery)]
pub(crate) struct NodeSearchQuery {
    /// Words of the name.
    file_name: String,
    /// Words of the text.
    content: String,
    /// Words of the name, the tags or the text.
    #[serde(alias = "FileNameOrContent")]
    free_string: String,
    /// The extension, without a dot.
    extension: String,
    /// The folders to search. By default, everything that the caller may read.
    path_prefix: Vec<String>,
    /// LEAF for files only, or COLLECTION for folders only.
    #[serde(rename = "Type")]
    kind: String,
    /// The smallest size, in bytes.
    #[serde(deserialize_with = "number")]
    min_size: i64,
    /// The largest size, in bytes.
    #[serde(deserialize_with = "number")]
    max_size: i64,
    /// The earliest modification, in Unix seconds.
    #[serde(deserialize_with = "number")]
    min_date: i64,
    /// The latest modification, in Unix seconds.
    #[serde(deserialize_with = "number")]
    max_date: i64,
}

/// A page of results, best first.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restSearchResults)]
pub(crate) struct NodeSearchResults {
    results: Vec<TreeNode>,
    /// The number of results up to the end of this page, plus one if another page follows.
    total: usize,
    /// True while the node is still indexing, so that results may be missing.
    incomplete: bool,
}

/// Searches the names, tags and texts of everything that the caller may read.
#[utoipa::path(
    post, path = "/a/search/nodes", tag = "tree", request_body = NodeSearchRequest,
    responses((status = 200, body = NodeSearchResults), (status = 400, body = RestError))
)]
pub(crate) async fn search_nodes(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let NodeSearchRequest { query, from, size } = request.json()?;
    if size > limits::PAGE_MAX || from > limits::CANDIDATES_MAX {
        let (size, from) = (limits::PAGE_MAX, limits::CANDIDATES_MAX);
        let why = format!("Size may be at most {size}, and From at most {from}");
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let size = if size == 0 { limits::PAGE_DEFAULT } else { size };
    let (words, folders) = (query.words(&caller)?, query.folders(&caller)?);
    let outcome =
        search(&caller, folders, words, |entry| query.admits(entry), from + size + 1).await?;
    let results = outcome.found.iter().skip(from).take(size).map(|(entry, place)| {
        entry_node(entry, place, caller.authorize::<WriteTree, _>(place.clone()).is_ok())
    });
    Ok(answer(NodeSearchResults {
        results: results.collect(),
        total: outcome.found.len(),
        incomplete: outcome.is_incomplete,
    }))
}

impl NodeSearchQuery {
    fn words(&self, caller: &Caller) -> Result<SearchWords, Failure> {
        let fields = [&self.file_name, &self.content, &self.free_string, &self.extension];
        let bytes: usize = fields.iter().map(|field| field.len()).sum();
        if bytes == 0 || bytes > limits::WORDS_BYTES_MAX {
            let why = format!(
                "Query: give 1 to {} bytes of words in FileName, Content, FreeString or Extension",
                limits::WORDS_BYTES_MAX
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(SearchWords {
            in_name: format!("{} {}", self.file_name, self.extension),
            in_text: self.content.clone(),
            anywhere: self.free_string.clone(),
            with_tags: caller.visible_notes().may_read(TAGS)?,
        })
    }

    fn folders(&self, caller: &Caller) -> Result<Vec<Authorized<ReadTree, Place>>, Failure> {
        if self.path_prefix.len() > limits::FOLDERS_MAX {
            let why = format!("PathPrefix: name at most {} folders", limits::FOLDERS_MAX);
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let paths: Vec<UserPath> =
            self.path_prefix.iter().map(|path| path.parse()).collect::<Result<_, _>>()?;
        let mut folders = Vec::new();
        for root in caller.roots::<ReadTree>()? {
            let top = root.subject().path();
            if paths.is_empty() || paths.iter().any(|path| top.is_within(path)) {
                folders.push(root);
                continue;
            }
            for path in paths.iter().filter(|path| path.is_within(top)) {
                folders.push(caller.at(path)?);
            }
        }
        Ok(folders)
    }

    fn admits(&self, entry: &Entry) -> bool {
        let is_between = |value: u64, min: i64, max: i64| {
            i128::from(value) >= min.into() && (max == 0 || i128::from(value) <= max.into())
        };
        let extension = entry.name.rsplit_once('.').map_or("", |(_, extension)| extension);
        let other_kind = if entry.kind() == EntryKind::File { "COLLECTION" } else { "LEAF" };
        self.kind != other_kind
            && (self.extension.is_empty() || self.extension.eq_ignore_ascii_case(extension))
            && is_between(entry.size, self.min_size, self.max_size)
            && is_between(seconds(entry.mtime), self.min_date, self.max_date)
    }
}
