//! Finds entries by the words in their names, tags and texts.
//!
//! Invariant: every result is read with the caller's rights at search time. Candidates that the
//! caller may not see are neither returned nor counted.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::DatasourceId;
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadContent, ReadTree};
use crate::search::{
    ChosenIndexes, Passage, SearchHit, SearchTerms, SubtreeKey, TextEnd, indexed_text_end, limits,
    reveals_text,
};
use crate::service::collected_size::CollectedSize;
use crate::service::content::verdict;
use crate::service::files::tree::{StatRequest, entry_id};
use crate::service::paths::place::Place;

mod folder;
pub(crate) mod past;

use folder::{SearchedFolder, folders_above};

/// The results of a search.
#[derive(Debug, Default)]
pub(crate) struct SearchOutcome {
    pub(crate) found: Vec<(Entry, Place)>,
    /// True if the index was behind or a datasource did not answer, so that entries may be missing.
    pub(crate) is_incomplete: bool,
    /// True if a part of the past was not searched, and trying again will not help.
    pub(crate) is_cut_short: bool,
    /// True if nothing matched exactly, and the results have similar words.
    pub(crate) is_approximate: bool,
    /// The datasources that did not answer, with the slugs of the workspaces that lack results.
    pub(crate) silent: BTreeMap<DatasourceId, BTreeSet<String>>,
    /// The indexes that were asked, which also have the passages.
    pub(crate) indexes: ChosenIndexes,
}

impl SearchOutcome {
    /// Records that the datasource of a place did not answer. Any other failure is returned.
    fn tolerate<T>(
        &mut self,
        place: &Place,
        read: Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        match read {
            Err(failure) if failure.code == ErrorCode::Unavailable => {
                let slug = place.workspace().slug.clone();
                self.silent.entry(place.datasource()).or_default().insert(slug);
                self.is_incomplete = true;
                Ok(None)
            }
            other => other.map(Some),
        }
    }
}

/// Returns the best `count` entries in the given folders.
pub(crate) async fn search(
    caller: &Caller,
    proofs: Vec<Authorized<ReadTree, Place>>,
    terms: SearchTerms,
    count: usize,
    memory: &mut CollectedSize,
) -> Result<SearchOutcome, Failure> {
    let places: Vec<Place> = proofs.iter().map(|proof| proof.subject().clone()).collect();
    let datasources = places.iter().map(Place::datasource).collect();
    let catching_up = ChosenIndexes::catch_up(caller, datasources, &terms);
    let (indexes, located) = tokio::join!(catching_up, locate_all(caller, proofs));
    let (mut indexes, mut outcome) = (indexes?, SearchOutcome::default());
    let mut folders = Vec::new();
    for (place, folder) in places.into_iter().zip(located) {
        folders.extend(outcome.tolerate(&place, folder)?.flatten());
    }
    outcome.found =
        visible_matches(caller, &mut indexes, &mut folders, &terms, count, memory).await?;
    // The matches of whole values go first. They are a search of their own, so that a phrase which
    // the caller may not search for changes neither the order nor the last result.
    if let Some(strict) = terms.with_whole_values().filter(|_| outcome.found.len() > 1) {
        let mut found =
            visible_matches(caller, &mut indexes, &mut folders, &strict, count, memory).await?;
        found.append(&mut outcome.found);
        let mut known = BTreeSet::new();
        found.retain(|(entry, place)| known.insert((place.datasource(), entry_id(entry))));
        found.truncate(count);
        outcome.found = found;
    }
    // Only visible results decide this, or it would tell that a hidden file matches.
    if outcome.found.is_empty() && terms.may_have_typos() {
        let terms = SearchTerms { with_typos: true, ..terms };
        outcome.found =
            visible_matches(caller, &mut indexes, &mut folders, &terms, count, memory).await?;
        outcome.is_approximate = !outcome.found.is_empty();
    }
    outcome.is_incomplete |= indexes.is_incomplete;
    Ok(SearchOutcome { indexes, ..outcome })
}

/// Returns a passage for each result. It is empty unless the caller may download the file.
pub(crate) async fn passages(
    caller: &Caller,
    indexes: &ChosenIndexes,
    terms: &SearchTerms,
    results: &[(Entry, Place)],
) -> Vec<Passage> {
    let key = |(entry, place): &(Entry, Place)| SubtreeKey {
        datasource: place.datasource(),
        entry: entry_id(entry),
    };
    let mut versions = Vec::new();
    for result in results {
        if terms.need_texts() && may_read_text(caller, result) {
            versions.push((key(result), result.0.version.to_vec()));
        }
    }
    let mut found = indexes.passages(caller.app(), terms, versions).await;
    let deadline = Instant::now() + verdict::EXCERPTS_WAIT;
    let mut passages = Vec::new();
    for some in results.chunks(verdict::EXCERPTS_AT_ONCE) {
        let mut checks = Vec::new();
        for result in some {
            let passage = found.remove(&key(result)).unwrap_or_default();
            checks.push(unless_blocked(caller, result, passage, deadline));
        }
        passages.extend(join_all(checks).await);
    }
    passages
}

/// Returns the point at which the index leaves off in a file's text, if it does. Its last words
/// are withheld like a passage.
pub(crate) async fn text_end(
    caller: &Caller,
    proof: Authorized<ReadTree, Place>,
) -> Result<Option<TextEnd>, Failure> {
    let place = proof.subject().clone();
    let entry = caller.service().stat(proof, StatRequest::default(), caller.context()).await?;
    let key = SubtreeKey { datasource: place.datasource(), entry: entry_id(&entry) };
    let Some(end) = indexed_text_end(caller, key, &entry.version).await? else { return Ok(None) };
    let file = (entry, place);
    let words = if may_read_text(caller, &file) { vec![end.last_words] } else { Vec::new() };
    let deadline = Instant::now() + verdict::EXCERPTS_WAIT;
    let last_words = unless_blocked(caller, &file, words, deadline).await.concat();
    Ok(Some(TextEnd { last_words, ..end }))
}

async fn unless_blocked(
    caller: &Caller,
    (entry, place): &(Entry, Place),
    passage: Passage,
    deadline: Instant,
) -> Passage {
    let is_shown = passage.is_empty()
        || verdict::allows_excerpt(caller.service(), place.datasource(), entry, deadline).await;
    if is_shown { passage } else { Passage::new() }
}

/// The visitors of a link get no text here, because their downloads are counted.
fn may_read_text(caller: &Caller, (entry, place): &(Entry, Place)) -> bool {
    !caller.identity().link
        && match entry.rights {
            Some(rights) => rights & bits::DOWNLOAD != 0,
            None => caller.may::<ReadContent>(place),
        }
}

async fn visible_matches(
    caller: &Caller,
    indexes: &mut ChosenIndexes,
    folders: &mut [SearchedFolder],
    terms: &SearchTerms,
    count: usize,
    memory: &mut CollectedSize,
) -> Result<Vec<(Entry, Place)>, Failure> {
    let (mut examined, mut found, mut longer) = (BTreeSet::new(), Vec::new(), 0);
    // The first, small round is enough unless security policies hide many of the candidates.
    'rounds: for wanted in [2 * count, count + draw_hidden_max(caller.app().random())] {
        let scopes = folders.iter().map(SearchedFolder::scope).collect();
        let mut hits = indexes.candidates(caller.app(), terms, scopes, wanted).await;
        let are_all = hits.len() < wanted;
        hits.retain(|hit| examined.insert(hit.key));
        for some in hits.chunks(limits::LOCATED_AT_ONCE) {
            let mut seen = verify(caller, folders, some, terms).await?;
            longer += seen.extract_if(.., |(_, (entry, _))| terms.is_only_part_of(entry)).count();
            for (_, (entry, place)) in &seen {
                memory.add_entry(entry, place.path().names())?;
            }
            found.extend(seen.into_iter().filter(|(_, (entry, _))| terms.admit(entry)));
            if found.len() >= count || longer >= limits::LONGER_VALUES_MAX {
                break 'rounds;
            }
        }
        if are_all {
            break;
        }
    }
    // The index may have ranked a candidate by the name of a folder that the caller cannot see.
    found.sort_by_key(|(rank, _)| Reverse(*rank));
    Ok(found.into_iter().take(count).map(|(_, result)| result).collect())
}

/// Draws the number of hidden candidates after which a search gives up.
///
/// If the number were known, a user could store that many hidden matches, and learn whether someone
/// else's file matches too from whether a last, visible one is found. The sum of two draws has no
/// sharp edge either, so one more hidden match shows only in millions of searches.
fn draw_hidden_max(random: &dyn Random) -> usize {
    let draw = || {
        let mut bytes = [0; size_of::<usize>()];
        random.fill(&mut bytes);
        usize::from_le_bytes(bytes) % limits::HIDDEN_CANDIDATES_SPREAD
    };
    limits::HIDDEN_CANDIDATES_MIN + draw() + draw()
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

/// Reads each candidate through the first folder in which the caller can see that it matches, and
/// adds the rank of that match.
async fn verify(
    caller: &Caller,
    folders: &mut [SearchedFolder],
    hits: &[SearchHit],
    terms: &SearchTerms,
) -> Result<Vec<((u8, u64), (Entry, Place))>, Failure> {
    let mut seen = BTreeMap::new();
    let patterns = terms.parts_of_folders();
    for folder in folders {
        let mut open: Vec<&SearchHit> = hits.iter().collect();
        open.retain(|hit| folder.held(hit) && !seen.contains_key(&hit.key));
        if !open.is_empty() {
            let mut read = folder.read(caller, &open, terms).await?;
            for hit in open {
                if let Some(result) = read.remove(&hit.key)
                    && let Some(rank) = hit.rank_for(&patterns, || folders_above(&result.1))
                    && (!reveals_text(rank.0) || may_read_text(caller, &result))
                {
                    seen.insert(hit.key, (rank, result));
                }
            }
        }
    }
    Ok(hits.iter().filter_map(|hit| seen.remove(&hit.key)).collect())
}

#[cfg(test)]
mod tests {
    use super::{BTreeMap, BTreeSet, ErrorCode, Failure, SearchOutcome};
    use crate::service::paths::place::tests::place;

    #[test]
    fn only_a_silent_datasource_is_tolerated_and_it_names_its_workspaces() {
        let (mut outcome, place) = (SearchOutcome::default(), place(false, "files/a"));
        let failed = |code| Err::<(), _>(Failure::new(code, "why"));
        assert!(outcome.tolerate(&place, failed(ErrorCode::Internal)).is_err());
        assert!(outcome.silent.is_empty() && !outcome.is_incomplete);
        assert_eq!(outcome.tolerate(&place, failed(ErrorCode::Unavailable)).unwrap(), None);
        let slugs = BTreeSet::from([place.workspace().slug.clone()]);
        assert_eq!(outcome.silent, BTreeMap::from([(place.datasource(), slugs)]));
        assert!(outcome.is_incomplete);
    }
}
