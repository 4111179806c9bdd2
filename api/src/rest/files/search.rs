//! `/a/search/nodes`: finds files and folders by name, tag or text.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::EntryKind;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::entry::entry_node;
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree, if_allowed};
use crate::exchange::charged_response::charged;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, number};
use crate::rest::messages::TreeNode;
use crate::search::{SearchTerms, limits};
use crate::service::files::search::{SearchOutcome, passages, past, search};
use crate::service::objects::read_only::is_editable;
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::people::outsiders::Outsiders;
use crate::service::scan_turns::ScanKind;

mod facets;

use facets::SearchCounts;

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
    /// Also counts the results by their properties, which takes longer.
    with_counts: bool,
    /// Also returns the matching passage of each text.
    with_passages: bool,
    /// A past instant, as RFC 3339 or Unix time. Only names are searched in the past.
    at: String,
}

/// The conditions that every result must meet. A word matches any part of a name, and the start
/// of a word in tags and texts, or from five letters any part. Words in quotation marks are a
/// phrase.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "PascalCase")]
#[schema(as = treeQuery)]
pub(crate) struct NodeSearchQuery {
    /// Words of the name.
    file_name: String,
    /// Words of the text.
    content: String,
    /// Words of the name, the tags or the text. All but one may be in the names of folders above.
    #[serde(alias = "FileNameOrContent")]
    free_string: String,
    /// Whole tags, separated by commas.
    tags: String,
    /// The login of the person who wrote the current version. This selects only files.
    author: String,
    /// The allowed extensions, without dots and separated by commas.
    extension: String,
    /// The folders to search. By default, everything that the caller may read.
    path_prefix: Vec<String>,
    /// Must be empty. Cells' Java SDK always sends it.
    paths: Vec<String>,
    /// Must be empty, like `Paths`.
    #[serde(rename = "UUIDs")]
    uuids: Vec<String>,
    /// LEAF for files only, or COLLECTION for folders only.
    #[serde(rename = "Type")]
    kind: String,
    /// The smallest size, in bytes. A limit on the size selects only files.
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
    /// Orders by the time at which the current version was stored, instead of the file's own date.
    last_stored_first: bool,
}

/// A page of results, best first.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restSearchResults)]
pub(crate) struct NodeSearchResults {
    results: Vec<TreeNode>,
    /// The number of results up to the end of this page, plus one if another page follows.
    total: usize,
    /// True while an index is behind or a datasource is silent, so that results may be
    /// missing.
    incomplete: bool,
    /// True if a search of the past has reached its limit, or a workspace's history is shorter.
    cut_short: bool,
    /// True if nothing matched exactly, and the results have words that are one typo away.
    approximate: bool,
    /// A passage for each result, in pieces of which every second one is a match. It is empty if
    /// the text does not match, or the caller may not download the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    passages: Option<Vec<Vec<String>>>,
    /// The number of datasources that were asked.
    datasources: usize,
    /// Those of them that did not respond.
    silent: Vec<SilentDatasource>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counts: Option<SearchCounts>,
}

/// A datasource that did not respond.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepSilentDatasource)]
pub(crate) struct SilentDatasource {
    /// Its name. This is empty unless the caller is an administrator.
    name: String,
    /// The slugs of the caller's workspaces whose results are missing.
    workspaces: Vec<String>,
}

/// Searches the names, tags and texts of everything that the caller may read.
#[utoipa::path(
    post, path = "/a/search/nodes", tag = "tree", request_body = NodeSearchRequest,
    responses((status = 200, body = NodeSearchResults), (status = 400, body = RestError))
)]
pub(crate) async fn search_nodes(request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Search).await?;
    Box::pin(answer_search(caller, request)).await
}

async fn answer_search(caller: Caller, request: RestRequest) -> RestResult {
    let NodeSearchRequest { query, from, size, with_counts, with_passages, at } = request.json()?;
    if size > limits::PAGE_MAX || from > limits::CANDIDATES_MAX {
        let (size, from) = (limits::PAGE_MAX, limits::CANDIDATES_MAX);
        let why = format!("Size may be at most {size}, and From at most {from}");
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let size = if size == 0 { limits::PAGE_DEFAULT } else { size };
    let (terms, mut folders) = (query.terms(&caller)?, query.folders(&caller)?);
    let at = query.instant(&caller, &at)?;
    // Collect the datasources before `folders` may be cleared below, so that the answer does not
    // reveal whether the author's login exists.
    let asked = folders.iter().map(|folder| caller.view().whole_of(folder.subject().datasource()));
    let asked = asked.collect::<Result<BTreeSet<_>, _>>().map_err(Failure::from)?;
    // An unknown author gives an empty result instead of an error, so it looks like an existing
    // user who has written nothing.
    if (!query.author.is_empty() && terms.author.is_none()) || terms.has_only_empty_tags() {
        folders.clear();
    }
    // Punctuation is indexed only in whole tags. On its own it matches nothing else.
    let words = [query.file_name, query.content, query.free_string].concat();
    if !words.trim_matches(['*', ' ']).is_empty() && !words.contains(char::is_alphanumeric) {
        folders.clear();
    }
    let wanted = (from + size).max(if with_counts { limits::COUNTED_MAX } else { 0 });
    let mut memory = caller.service().collected_size();
    let outcome = if let Some(at) = at {
        let mut then = Vec::new();
        for folder in folders {
            then.extend(if_allowed(caller.authorize(folder.subject().clone().at(at)))?);
        }
        Box::pin(past::search(&caller, then, terms.clone(), wanted + 1, &mut memory)).await?
    } else {
        search(&caller, folders, terms.clone(), wanted + 1, &mut memory).await?
    };
    let page = outcome.found.get(from..outcome.found.len().min(from + size)).unwrap_or_default();
    let terms = SearchTerms { with_typos: outcome.is_approximate, ..terms };
    let passages = if with_passages && at.is_none() {
        Some(passages(&caller, &outcome.indexes, &terms, page).await)
    } else {
        None
    };
    let now_micros = at.unwrap_or_else(|| caller.service().now_micros());
    let counts = with_counts.then(|| SearchCounts::of(&outcome.found, now_micros, &caller));
    let results =
        page.iter().map(|(entry, place)| entry_node(entry, place, is_editable(&caller, place)));
    let response = answer(NodeSearchResults {
        results: results.collect(),
        total: outcome.found.len().min(from + size + 1),
        incomplete: outcome.is_incomplete,
        cut_short: outcome.is_cut_short,
        approximate: outcome.is_approximate,
        passages,
        datasources: asked.len(),
        silent: silent_datasources(&caller, &outcome)?,
        counts: counts.transpose()?,
    });
    Ok(charged(response, memory))
}

fn silent_datasources(
    caller: &Caller,
    outcome: &SearchOutcome,
) -> Result<Vec<SilentDatasource>, Failure> {
    let mut wholes: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for (part, slugs) in &outcome.silent {
        wholes.entry(caller.view().whole_of(*part)?).or_default().extend(slugs.iter().cloned());
    }
    let mut silent = Vec::new();
    for (id, slugs) in &wholes {
        let record = caller.view().datasource(*id)?.filter(|_| caller.is_admin());
        let name = record.map(|record| record.name).unwrap_or_default();
        silent.push(SilentDatasource { name, workspaces: slugs.iter().cloned().collect() });
    }
    Ok(silent)
}

impl NodeSearchQuery {
    fn terms(&self, caller: &Caller) -> Result<SearchTerms, Failure> {
        let bad = |why: String| Err(Failure::new(ErrorCode::BadRequest, why));
        if !self.paths.is_empty() || !self.uuids.is_empty() {
            return bad("Query: Paths and UUIDs must be empty; use PathPrefix".to_owned());
        }
        let fields = [
            &self.file_name,
            &self.tags,
            &self.content,
            &self.free_string,
            &self.extension,
            &self.author,
        ];
        let bytes: usize = fields.iter().map(|field| field.len()).sum();
        if bytes > limits::WORDS_BYTES_MAX {
            return bad(format!("Query: give at most {} bytes of words", limits::WORDS_BYTES_MAX));
        }
        let kind = match (self.kind.as_str(), self.min_size != 0 || self.max_size != 0) {
            ("" | "UNKNOWN", false) => None,
            ("" | "UNKNOWN" | "LEAF", _) => Some(EntryKind::File),
            ("COLLECTION", false) => Some(EntryKind::Folder),
            _ => return bad("Type: use LEAF, or COLLECTION without a size".to_owned()),
        };
        if bytes == 0 && kind.is_none() && self.min_date == 0 && self.max_date == 0 {
            return bad(
                "Query: give words, an author, an extension, a type, a size or a date".to_owned()
            );
        }
        let extensions = self.extension.split([',', '|']).map(|one| one.trim().to_lowercase());
        let mut author = None;
        // The visitors of a link must not learn logins.
        if !self.author.is_empty() && !caller.identity().link {
            author = caller.view().user_by_login(&self.author.to_lowercase())?;
        }
        let mut author = author.map(|user| record_id(&user.id));
        if let Some(id) = author
            && Outsiders::of(caller.view(), caller.who())?.include(id)?
        {
            author = None;
        }
        Ok(SearchTerms {
            author: author.map(|id| id.0),
            in_name: self.file_name.clone(),
            in_tags: self.tags.clone(),
            in_text: self.content.clone(),
            anywhere: self.free_string.clone(),
            with_tags: caller.visible_notes().may_read(TAGS)?,
            with_typos: false,
            with_folders: true,
            checks_all_words: true,
            with_whole_words: false,
            extensions: extensions.filter(|one| !one.is_empty()).collect(),
            kind: kind.map(i32::from),
            sizes: scaled(self.min_size..=self.max_size, 1)?,
            mtimes: scaled(self.min_date..=self.max_date, 1_000_000)?,
            by_storing: self.last_stored_first,
        })
    }

    /// Parses the instant of a search. Returns `None` for the present.
    fn instant(&self, caller: &Caller, at: &str) -> Result<Option<u64>, Failure> {
        if at.is_empty() {
            return Ok(None);
        }
        if [&self.tags, &self.content, &self.author].iter().any(|field| !field.is_empty()) {
            let why = "At: tags, texts and authors can be searched only in the present";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let at = instant::parse(at).map_err(|failure| failure.at("At"))?;
        instant::check_past(at, caller.service().now_micros()).map(Some)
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
                let folder = caller.at::<ReadTree>(path)?;
                if folder.subject().datasource() == root.subject().datasource() {
                    folders.push(folder);
                }
            }
        }
        Ok(folders)
    }
}

/// Converts a range to a unit that is `factor` times finer. An end of 0 leaves the range open.
fn scaled(range: RangeInclusive<i64>, factor: u64) -> Result<RangeInclusive<u64>, Failure> {
    let (Ok(start), Ok(end)) = (u64::try_from(*range.start()), u64::try_from(*range.end())) else {
        return Err(Failure::new(ErrorCode::BadRequest, "Query: a size or a date is negative"));
    };
    let end = if end == 0 { u64::MAX } else { (end + 1).saturating_mul(factor) - 1 };
    Ok(start.saturating_mul(factor)..=end)
}
