//! Chooses one index for each group that a search covers, and merges their answers.
//!
//! A rank depends only on its own entry, so the ranks of different indexes can be compared.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_placement::ids::{DatasourceId, NodeId};
use skep_ports::error_code::Failure;
use skep_ports::peer_requests::LiveNodes;
use tokio::time::Instant;

use super::calls::{IndexAddress, IndexQuestion};
use super::group_index::IndexState;
use super::holders::IndexHolders;
use super::{Passage, SearchHit, SearchScope, SearchTerms, SubtreeKey, TextEnd, limits};
use crate::app::{App, Caller};

/// The indexes that answer one search.
#[derive(Debug, Default)]
pub(crate) struct ChosenIndexes {
    addresses: Vec<IndexAddress>,
    /// True if one of them was behind or did not answer.
    pub(crate) is_incomplete: bool,
}

impl ChosenIndexes {
    /// Chooses the indexes, and waits briefly until they have every acknowledged change.
    pub(crate) async fn catch_up(
        caller: &Caller,
        datasources: BTreeSet<DatasourceId>,
        terms: &SearchTerms,
    ) -> Result<Self, Failure> {
        let (app, with_texts) = (caller.app(), terms.need_texts());
        let holders = app.search().holders(caller.view())?;
        let mut calls = Vec::new();
        for datasource in datasources {
            let choice = IndexChoice { app, datasource, holders: &holders };
            calls.push(async move {
                let address = IndexAddress { node: choice.best_node().await, datasource };
                let question = IndexQuestion::CatchUp { with_texts };
                (address, app.search().ask(app.service(), address, question).await.is_current)
            });
        }
        let (addresses, are_current): (_, Vec<bool>) = join_all(calls).await.into_iter().unzip();
        Ok(Self { addresses, is_incomplete: are_current.contains(&false) })
    }

    /// Returns the best `count` candidates in the given scopes.
    pub(crate) async fn candidates(
        &mut self,
        app: &App,
        terms: &SearchTerms,
        mut scopes: Vec<SearchScope>,
        count: usize,
    ) -> Vec<SearchHit> {
        let mut best = Vec::new();
        for some in self.addresses.chunks(limits::INDEXES_ASKED_AT_ONCE) {
            let mut calls = Vec::new();
            for &address in some {
                let scopes: Vec<_> =
                    scopes.extract_if(.., |it| it.top.datasource == address.datasource).collect();
                if !scopes.is_empty() {
                    let find = IndexQuestion::Find { terms: terms.clone().into(), scopes, count };
                    calls.push(app.search().ask(app.service(), address, find));
                }
            }
            for answer in join_all(calls).await {
                self.is_incomplete |= answer.state == IndexState::Missing;
                best.extend(answer.hits);
            }
            best.sort_by_key(|hit: &SearchHit| Reverse(hit.rank));
            best.truncate(count);
        }
        best
    }

    /// Returns the matching passages of those of these versions that have one.
    pub(crate) async fn passages(
        &self,
        app: &App,
        terms: &SearchTerms,
        mut versions: Vec<(SubtreeKey, Vec<u8>)>,
    ) -> BTreeMap<SubtreeKey, Passage> {
        let (started, mut passages) = (Instant::now(), BTreeMap::new());
        for &address in &self.addresses {
            let versions: Vec<_> =
                versions.extract_if(.., |(key, _)| key.datasource == address.datasource).collect();
            if !versions.is_empty() && started.elapsed() < limits::PASSAGES_TIME {
                let question = IndexQuestion::Passages { terms: terms.clone().into(), versions };
                passages.extend(app.search().ask(app.service(), address, question).await.passages);
            }
        }
        passages
    }
}

/// Returns the point at which an index leaves off in the text of a version, if one does.
pub(crate) async fn indexed_text_end(
    caller: &Caller,
    key: SubtreeKey,
    version: &[u8],
) -> Result<Option<TextEnd>, Failure> {
    let app = caller.app();
    let holders = app.search().holders(caller.view())?;
    let mut calls = Vec::new();
    for &node in holders.of(key.datasource) {
        let address = IndexAddress { node, datasource: key.datasource };
        let question = IndexQuestion::TextEnd(key, version.to_vec());
        calls.push(app.search().ask(app.service(), address, question));
    }
    let ends = join_all(calls).await.into_iter().filter_map(|answer| answer.text_end);
    Ok(ends.min_by_key(|end| end.bytes))
}

/// The choice among the indexes of one group.
struct IndexChoice<'a> {
    app: &'a App,
    datasource: DatasourceId,
    holders: &'a IndexHolders,
}

impl IndexChoice<'_> {
    /// Returns the node whose index is most complete. If no node has one, starts building one.
    async fn best_node(&self) -> NodeId {
        let LiveNodes { own, others: mut live } = self.app.service().node().live_nodes();
        live.push(own);
        let mut holders = self.holders.of(self.datasource).to_vec();
        holders.sort_by_key(|node| *node != own);
        // A node that has only just started has heard from nobody.
        holders.retain(|node| live.contains(node) || live.len() == 1);
        let mut found = Vec::new();
        for &holder in &holders {
            match self.ask(holder, IndexQuestion::Build).await {
                (IndexState::Complete, _) => return holder,
                other => found.push(other),
            }
        }
        // A former holder keeps its index until its successors have built theirs.
        live.retain(|node| !holders.contains(node));
        let calls: Vec<_> = live.iter().map(|node| self.ask(*node, IndexQuestion::State)).collect();
        found.extend(join_all(calls).await);
        found.retain(|(state, _)| *state != IndexState::Missing);
        if let Some((_, node)) = found.into_iter().min_by_key(|(state, _)| Reverse(*state)) {
            return node;
        }
        let voters = self.holders.ranked(self.datasource);
        let stand_in = voters.iter().copied().find(|node| live.contains(node)).unwrap_or(own);
        self.ask(stand_in, IndexQuestion::Build).await.1
    }

    async fn ask(&self, node: NodeId, question: IndexQuestion) -> (IndexState, NodeId) {
        let address = IndexAddress { node, datasource: self.datasource };
        (self.app.search().ask(self.app.service(), address, question).await.state, node)
    }
}
