//! Finds entries by the words in their names, tags and texts.
//!
//! Invariant: every result was read with the caller's proof during the search. Candidates that the
//! caller may not see are neither returned nor counted.

use futures_util::future::try_join_all;
use skep_metadata::wire::meta::v1::{Entry, StatQuery, answer, query};

use super::place::Place;
use super::tree::entry_id;
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::error_code::Failure;
use crate::search::{SearchHit, SearchWords, SubtreeKey, limits};

/// The results of a search.
#[derive(Debug, Default)]
pub(crate) struct SearchOutcome {
    pub(crate) found: Vec<(Entry, Place)>,
    /// True if the index was behind, so that recently changed entries may be missing.
    pub(crate) is_incomplete: bool,
}

/// Returns up to `count` entries in `folders` that have the words and pass `filter`.
pub(crate) async fn search(
    caller: &Caller,
    folders: Vec<Authorized<ReadTree, Place>>,
    words: SearchWords,
    filter: impl Fn(&Entry) -> bool,
    count: usize,
) -> Result<SearchOutcome, Failure> {
    let index = caller.app().search();
    let mut outcome = SearchOutcome { found: Vec::new(), is_incomplete: !index.catch_up().await };
    let caller = &caller.continued();
    let mut subtrees = Vec::new();
    for proof in folders {
        if let Some((entry, place)) = read(caller, proof).await? {
            let key = SubtreeKey { datasource: place.datasource(), entry: entry_id(&entry) };
            subtrees.push((key, place));
        }
    }
    let hits = index.candidates(words, subtrees.iter().map(|(key, _)| *key).collect()).await?;
    for some in hits.chunks(limits::READS_AT_ONCE) {
        let caller = &caller.continued();
        let seen = try_join_all(some.iter().map(|hit| verify(caller, &subtrees, hit))).await?;
        outcome.found.extend(seen.into_iter().flatten().filter(|(entry, _)| filter(entry)));
        if outcome.found.len() >= count {
            outcome.found.truncate(count);
            break;
        }
    }
    Ok(outcome)
}

/// Reads a candidate through the first subtree in which the caller can see it.
async fn verify(
    caller: &Caller,
    subtrees: &[(SubtreeKey, Place)],
    hit: &SearchHit,
) -> Result<Option<(Entry, Place)>, Failure> {
    let SubtreeKey { datasource, entry } = hit.key;
    let located = caller.service().locate(datasource, entry, caller.context()).await?;
    let Some((names, mut chain)) = located else { return Ok(None) };
    // A shared file can be its own result. The name of a root folder is not the caller's to see.
    chain.extend((!hit.version.is_empty()).then_some(entry));
    for (key, top) in subtrees.iter().filter(|(key, _)| key.datasource == datasource) {
        let depth = chain.iter().position(|folder| *folder == key.entry);
        let Some(below) = depth.and_then(|depth| names.get(depth..)) else { continue };
        let Ok(path) = top.path().descendant(below) else { continue };
        let place = top.with_path(path);
        if place.is_in_recycle_bin() && !top.is_in_recycle_bin() {
            continue;
        }
        // The words of an older version must not match: the caller may not be allowed to see it.
        if let Some((seen, place)) = read(caller, caller.authorize(place)?).await?
            && entry_id(&seen) == entry
            && seen.version == hit.version
        {
            return Ok(Some((seen, place)));
        }
    }
    Ok(None)
}

/// Reads an entry, or returns `None` if it is missing or hidden.
async fn read(
    caller: &Caller,
    mut proof: Authorized<ReadTree, Place>,
) -> Result<Option<(Entry, Place)>, Failure> {
    let stat = StatQuery { path: Some(proof.subject().entry()), ..StatQuery::default() };
    match caller.service().query(&mut proof, query::What::Stat(stat), caller.context()).await?.what
    {
        Some(answer::What::Entry(entry)) => Ok(Some((entry, proof.subject().clone()))),
        _ => Ok(None),
    }
}
