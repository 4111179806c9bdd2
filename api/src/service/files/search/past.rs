//! Searches the names that entries had at a past instant.
//!
//! The index knows only the present, so this walks the history, up to a limit.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::{ErrorCode, Failure};

use super::SearchOutcome;
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree, if_allowed};
use crate::limits;
use crate::search::SearchTerms;
use crate::service::collected_size::CollectedSize;
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::files::tree_walk::TreeWalk;
use crate::service::paths::place::Place;

/// Returns the newest `count` matches in the given folders, each at the instant of its place.
pub(crate) async fn search(
    caller: &Caller,
    proofs: Vec<Authorized<ReadTree, Place>>,
    terms: SearchTerms,
    count: usize,
    memory: &mut CollectedSize,
) -> Result<SearchOutcome, Failure> {
    let outcome = SearchOutcome::default();
    let mut search = PastSearch { caller, terms, count, walked: 0, outcome };
    for proof in proofs {
        let top = proof.subject().clone();
        if let Some(slugs) = search.outcome.silent.get_mut(&top.datasource()) {
            slugs.insert(top.workspace().slug.clone());
            continue;
        }
        match if_allowed(search.add_matches(proof).await) {
            // A cell has no past from before it was shared, so nothing is missing then.
            Err(failure) if failure.code == ErrorCode::OutsideRetention => {
                search.outcome.is_cut_short |= top.instant() >= top.root_record().shared_at;
            }
            other => {
                search.outcome.tolerate(&top, other)?;
            }
        }
    }
    for (entry, place) in &search.outcome.found {
        memory.add_entry(entry, place.path().names())?;
    }
    Ok(search.outcome)
}

struct PastSearch<'a> {
    caller: &'a Caller,
    terms: SearchTerms,
    count: usize,
    walked: usize,
    outcome: SearchOutcome,
}

impl PastSearch<'_> {
    async fn add_matches(&mut self, mut proof: Authorized<ReadTree, Place>) -> Result<(), Failure> {
        let (top, context) = (proof.subject().clone(), self.caller.context().continued());
        let service = self.caller.service();
        let found = service.stat_if_exists(&mut proof, StatRequest::default(), &context).await?;
        if let Some(file) = found.filter(|entry| !is_folder(entry)) {
            self.keep_best(vec![(file, top)]);
            return Ok(());
        }
        let mut walk = TreeWalk::new(proof);
        while walk.has_more() && self.walked < limits::WALKED_ENTRIES_MAX {
            let mut seen = Vec::new();
            for found in walk.next_page(self.caller).await? {
                self.walked += 1;
                let Ok(path) = top.path().descendant(&found.names) else { continue };
                let place = top.with_path(path);
                if top.is_in_recycle_bin() || !place.is_in_recycle_bin() {
                    seen.extend(found.entry.map(|entry| (entry, place)));
                }
            }
            self.keep_best(seen);
        }
        self.outcome.is_cut_short |= walk.has_more();
        Ok(())
    }

    /// Adds those entries that match. If several workspaces show the same entry, the path that was
    /// found first is kept.
    fn keep_best(&mut self, seen: Vec<(Entry, Place)>) {
        let (found, matches) = (&mut self.outcome.found, self.terms.name_test());
        found.extend(seen.into_iter().filter(|(entry, _)| matches(entry)));
        let mut known = BTreeSet::new();
        found.retain(|(entry, place)| known.insert((place.datasource(), entry_id(entry))));
        found.sort_by_key(|(entry, _)| Reverse(entry.mtime));
        found.truncate(self.count);
    }
}
