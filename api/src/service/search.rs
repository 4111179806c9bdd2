//! Finds entries by the words in their names, tags and texts.
//!
//! Invariant: every result is read with the caller's rights at search time. Candidates that the
//! caller may not see are neither returned nor counted.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::Entry;

use super::collected_size::CollectedSize;
use super::place::Place;
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::error_code::{ErrorCode, Failure};
use crate::search::{SearchHit, SearchTerms, limits};

mod folder;

use folder::SearchedFolder;

/// The results of a search.
#[derive(Debug, Default)]
pub(crate) struct SearchOutcome {
    pub(crate) found: Vec<(Entry, Place)>,
    /// True if the index was behind or a datasource did not answer, so that entries may be missing.
    pub(crate) is_incomplete: bool,
}

/// Returns the best `count` entries in the given folders.
pub(crate) async fn search(
    caller: &Caller,
    proofs: Vec<Authorized<ReadTree, Place>>,
    terms: SearchTerms,
    count: usize,
    memory: &mut CollectedSize,
) -> Result<SearchOutcome, Failure> {
    let index = caller.app().search();
    let (is_current, located) = tokio::join!(index.catch_up(&terms), locate_all(caller, proofs));
    let mut outcome = SearchOutcome { found: Vec::new(), is_incomplete: !is_current };
    let mut folders = Vec::new();
    for folder in located {
        match folder {
            Err(failure) if failure.code == ErrorCode::Unavailable => outcome.is_incomplete = true,
            other => folders.extend(other?),
        }
    }
    let mut examined = BTreeSet::new();
    // The first, small round is enough unless security policies hide many of the candidates.
    for wanted in [2 * count, count + limits::CANDIDATES_MAX] {
        let scopes = folders.iter().map(SearchedFolder::scope).collect();
        let mut hits = index.candidates(terms.clone(), scopes, wanted).await?;
        let are_all = hits.len() < wanted;
        hits.retain(|hit| examined.insert(hit.key));
        for some in hits.chunks(limits::LOCATED_AT_ONCE) {
            let seen = verify(caller, &mut folders, some).await?;
            for (entry, place) in &seen {
                memory.add_entry(entry, place.path().names())?;
            }
            outcome.found.extend(seen.into_iter().filter(|(entry, _)| terms.admit(entry)));
            if outcome.found.len() >= count {
                outcome.found.truncate(count);
                return Ok(outcome);
            }
        }
        if are_all {
            break;
        }
    }
    Ok(outcome)
}

/// Locates the folders a few at a time, because each query takes a thread.
async fn locate_all(
    caller: &Caller,
    proofs: Vec<Authorized<ReadTree, Place>>,
) -> Vec<Result<Option<SearchedFolder>, Failure>> {
    let (mut proofs, mut located) = (proofs.into_iter(), Vec::new());
    while !proofs.as_slice().is_empty() {
        let mut some = Vec::new();
        for proof in proofs.by_ref().take(limits::FOLDERS_MAX) {
            some.push(SearchedFolder::locate(caller.service(), proof));
        }
        located.extend(join_all(some).await);
    }
    located
}

/// Reads each candidate through the first folder in which the caller can see it.
async fn verify(
    caller: &Caller,
    folders: &mut [SearchedFolder],
    hits: &[SearchHit],
) -> Result<Vec<(Entry, Place)>, Failure> {
    let mut seen = BTreeMap::new();
    for folder in folders {
        let mut open: Vec<&SearchHit> = hits.iter().collect();
        open.retain(|hit| folder.held(hit) && !seen.contains_key(&hit.key));
        if !open.is_empty() {
            seen.append(&mut folder.read(caller, &open).await?);
        }
    }
    Ok(hits.iter().filter_map(|hit| seen.remove(&hit.key)).collect())
}
