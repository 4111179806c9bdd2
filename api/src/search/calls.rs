//! The questions that a gateway asks of an index, whether it lies on the same node or on another.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_admission::Limit;
use skep_placement::ids::{DatasourceId, NodeId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::peer_requests::PeerRequest;
use tokio::time::{Instant, timeout};

use super::group_index::{GroupIndex, IndexState};
use super::index::SearchIndex;
use super::passage::PassageFinder;
use super::{Passage, Search, SearchHit, SearchScope, SearchTerms, SubtreeKey, TextEnd};
use super::{limits, on_blocking_thread};
use crate::request::account;
use crate::service::Service;

/// One node's index of one group.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexAddress {
    pub(super) node: NodeId,
    pub(super) datasource: DatasourceId,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) enum IndexQuestion {
    /// Asks how far the index is built.
    State,
    /// Asks the same, and makes the node build the index if it has none.
    Build,
    CatchUp {
        with_texts: bool,
    },
    Find {
        terms: Box<SearchTerms>,
        scopes: Vec<SearchScope>,
        count: usize,
    },
    Passages {
        terms: Box<SearchTerms>,
        versions: Vec<(SubtreeKey, Vec<u8>)>,
    },
    /// Asks where the index ends in the text of a version. It starts no index.
    TextEnd(SubtreeKey, Vec<u8>),
}

impl IndexQuestion {
    fn time_max(&self) -> Duration {
        limits::HOLDER_WAIT
            + match self {
                Self::State | Self::Build | Self::TextEnd(..) => Duration::ZERO,
                Self::CatchUp { .. } => limits::CATCH_UP_WAIT,
                Self::Find { .. } | Self::Passages { .. } => limits::TURN_WAIT,
            }
    }
}

/// Each question fills the fields that concern it. The default stands for a missing answer.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct IndexAnswer {
    pub(super) state: IndexState,
    /// True if the index has caught up.
    pub(super) is_current: bool,
    pub(super) hits: Vec<SearchHit>,
    pub(super) passages: Vec<(SubtreeKey, Passage)>,
    pub(super) text_end: Option<TextEnd>,
}

#[derive(Deserialize, Serialize)]
struct IndexCall {
    #[serde(with = "super::as_text")]
    datasource: DatasourceId,
    /// The account whose turn the call takes.
    #[serde(with = "super::as_text")]
    account: RecordId,
    question: IndexQuestion,
}

impl Search {
    /// Asks an index. It counts as missing if its node fails or takes too long.
    pub(super) async fn ask(
        &self,
        service: &Service,
        IndexAddress { node, datasource }: IndexAddress,
        question: IndexQuestion,
    ) -> IndexAnswer {
        let call = IndexCall { datasource, account: account::id(), question };
        if node == service.metadata().node() {
            return self.answer(call).await.unwrap_or_default();
        }
        let request = PeerRequest::Search(serde_json::to_string(&call).unwrap_or_default());
        let reply = timeout(call.question.time_max(), service.node().ask_peer(node, request)).await;
        reply.ok().flatten().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
    }

    /// Answers the call of another node.
    pub(crate) async fn answer_peer(&self, json: &str) -> Result<Bytes, Failure> {
        let malformed =
            |error: serde_json::Error| Failure::new(ErrorCode::BadRequest, error.to_string());
        let call = serde_json::from_str(json).map_err(malformed)?;
        let answer = self.answer(call).await.unwrap_or_default();
        serde_json::to_vec(&answer).map(Bytes::from).map_err(malformed)
    }

    async fn answer(&self, call: IndexCall) -> Option<IndexAnswer> {
        let IndexCall { datasource, account, question } = call;
        if matches!(question, IndexQuestion::Build) {
            self.hold(datasource);
        }
        let group = self.groups.borrow().get(&datasource).cloned()?;
        let mut answer = IndexAnswer { state: group.state(), ..IndexAnswer::default() };
        match question {
            IndexQuestion::State | IndexQuestion::Build => {}
            IndexQuestion::CatchUp { with_texts } => {
                answer.is_current = group
                    .catch_up()
                    .await
                    .is_some_and(|done| done.has_all_names && (done.has_all_texts || !with_texts));
            }
            IndexQuestion::Find { terms, scopes, count } => {
                let find = move |index: &SearchIndex| index.find(&terms, &scopes, count);
                answer.hits = self.in_turn(&group, account, find).await?;
            }
            IndexQuestion::Passages { terms, versions } => {
                let find = move |index: &SearchIndex| passages_in(index, &terms, versions);
                answer.passages = self.in_turn(&group, account, find).await?;
            }
            IndexQuestion::TextEnd(key, version) => {
                let find = move |index: &SearchIndex| index.text_end(key, &version);
                answer.text_end = self.in_turn(&group, account, find).await?;
            }
        }
        Some(answer)
    }

    /// Reads the index once it is the account's turn.
    async fn in_turn<T: Send + 'static>(
        &self,
        group: &GroupIndex,
        account: RecordId,
        read: impl FnOnce(&SearchIndex) -> tantivy::Result<T> + Send + 'static,
    ) -> Option<T> {
        let index = group.files.borrow().clone()?;
        let turn = timeout(limits::TURN_WAIT, self.turns.wait(account)).await;
        let turn = turn.inspect_err(|_elapsed| Limit::Searches.count_refusal()).ok()?;
        let finding = on_blocking_thread(move || {
            // The thread keeps its search slot, even if the request is cancelled.
            let _turn = turn;
            read(&index)
        });
        let found = finding.await.inspect_err(|error| {
            tracing::warn!(%error, "the search index cannot be read and will be rebuilt");
            group.discard();
        });
        found.ok()
    }
}

/// Returns the matching passages of those of these versions that have one.
fn passages_in(
    index: &SearchIndex,
    terms: &SearchTerms,
    versions: Vec<(SubtreeKey, Vec<u8>)>,
) -> tantivy::Result<Vec<(SubtreeKey, Passage)>> {
    let (finder, started, mut passages) = (PassageFinder::new(terms), Instant::now(), Vec::new());
    for (key, version) in versions {
        if started.elapsed() > limits::PASSAGES_TIME {
            break;
        }
        let passage = index.find_in_text(key, &version, &|piece: &str| finder.find(piece))?;
        passages.extend(passage.map(|passage| (key, passage)));
    }
    Ok(passages)
}
