//! A datasource group that runs the real state machine in memory, without Raft.

use std::fmt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use futures_util::future::BoxFuture;
use skep_metadata::apply::apply_batch;
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::store::{MemoryStore, StateStore};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{GroupId, Stamp};
use skep_raft::errors::{ProposeError, QueryError};
use skep_raft::handle::Proposed;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::rig::DATASOURCE;
use crate::chunk_io::{Groups, clock_stamp, content_command};
use crate::clock::System;

const KIND: GroupKind = GroupKind::Datasource(DATASOURCE);

#[derive(Default)]
pub(super) struct LocalGroup {
    store: MemoryStore,
    pub(super) index: Mutex<u64>,
    clock_ahead_micros: AtomicU64,
    pub(super) clock_behind_micros: AtomicU64,
    /// The shards that sweeps have asked about.
    pub(super) asked: Mutex<Vec<meta::FoundInstance>>,
    /// Makes the next such query fail.
    pub(super) fails_once: AtomicBool,
    in_flight: Mutex<Option<meta::Command>>,
    /// Notified after each proposal.
    pub(super) proposed: Notify,
}

impl fmt::Debug for LocalGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LocalGroup")
    }
}

impl LocalGroup {
    pub(super) fn apply(&self, command: meta::Command) -> Result<Proposed, ProposeError> {
        let mut index = self.index.lock().unwrap();
        *index += 1;
        let clock = clock_stamp().0 + self.clock_ahead_micros.load(Ordering::Relaxed);
        let clock = clock - self.clock_behind_micros.load(Ordering::Relaxed);
        let proposals = vec![meta::Proposal { command: Some(command), ..Default::default() }];
        let batch = meta::Batch { clock, proposals, ..Default::default() };
        let position = ApplyPosition { index: *index, term: 1 };
        let (changes, mut outcomes) =
            apply_batch(self.store.snapshot().as_ref(), KIND, position, &batch).unwrap();
        self.store.commit(changes).unwrap();
        match outcomes.outcomes.remove(0).what.unwrap() {
            meta::outcome::What::Done(done) => {
                Ok(Proposed { stamp: Stamp(clock), index: *index, done })
            }
            meta::outcome::What::Rejection(rejection) => Err(ProposeError::Rejected(rejection)),
            other => panic!("{other:?}"),
        }
    }

    /// Applies a command just before the next proposal, as if it had won a race.
    pub(super) fn race(&self, command: meta::Command) {
        *self.in_flight.lock().unwrap() = Some(command);
    }

    /// Returns the current version of a file.
    pub(super) fn file(&self, name: &str) -> meta::ContentAnswer {
        let query = meta::ContentQuery { path: Some(path(name)), ..Default::default() };
        match self
            .answer(&meta::Query { what: Some(meta::query::What::Content(query)), reach: None })
            .what
        {
            Some(meta::answer::What::Content(content)) => content,
            other => panic!("{other:?}"),
        }
    }

    /// Deletes a file's current version and collects contents after a grace period of two seconds.
    /// Returns the index of the collecting entry.
    pub(super) fn delete_and_collect(&self, name: &str) -> u64 {
        let version = self.file(name).version.unwrap().version;
        self.apply(put(name, &[])).unwrap();
        let delete = meta::DeleteVersion { path: Some(path(name)), version };
        self.apply(tree(meta::tree_command::What::DeleteVersion(delete))).unwrap();
        self.clock_ahead_micros.fetch_add(3_000_000, Ordering::Relaxed);
        let collect = meta::TakeContentsApart { grace_seconds: 2, limit: 100 };
        let collect = content_command(meta::content_command::What::TakeContentsApart(collect));
        self.apply(collect).unwrap().index
    }

    fn answer(&self, query: &meta::Query) -> meta::Answer {
        skep_metadata::query::answer(self.store.snapshot().as_ref(), KIND, query).unwrap()
    }
}

impl Groups for LocalGroup {
    fn propose(
        &self,
        _: GroupId,
        command: meta::Command,
        _: Instant,
    ) -> BoxFuture<'_, Result<Proposed, ProposeError>> {
        if let Some(first) = self.in_flight.lock().unwrap().take() {
            self.apply(first).unwrap();
        }
        let answer = self.apply(command);
        self.proposed.notify_one();
        Box::pin(async { answer })
    }

    fn query(
        &self,
        _: GroupId,
        query: meta::Query,
        _: Instant,
    ) -> BoxFuture<'_, Result<meta::Answer, QueryError>> {
        if let Some(meta::query::What::Orphans(orphans)) = &query.what {
            self.asked.lock().unwrap().extend(&orphans.instances);
            if self.fails_once.swap(false, Ordering::Relaxed) {
                return Box::pin(async { Ok(meta::Answer::default()) });
            }
        }
        Box::pin(async move { Ok(self.answer(&query)) })
    }

    fn is_current(&self, _: Instant) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }
}

/// Returns a command that commits chunks as a file's new version.
pub(super) fn put(name: &str, chunks: &[meta::StoredChunk]) -> meta::Command {
    let from = if chunks.is_empty() {
        meta::new_content::From::Inlined(bytes::Bytes::new())
    } else {
        meta::new_content::From::Chunks(meta::ChunkList { chunks: chunks.to_vec() })
    };
    tree(meta::tree_command::What::PutFile(meta::PutFile {
        path: Some(path(name)),
        entry: System.new_id().to_vec().into(),
        version: System.new_id().to_vec().into(),
        size: chunks.iter().map(|chunk| u64::from(chunk.length)).sum(),
        blake3: vec![1; 32].into(),
        content: Some(meta::NewContent { from: Some(from), key_version: 0 }),
        ..Default::default()
    }))
}

pub(super) fn path(name: &str) -> meta::EntryPath {
    meta::EntryPath::new(vec![0; 16].into(), vec![name.to_owned()])
}

pub(super) fn tree(what: meta::tree_command::What) -> meta::Command {
    let what = Some(meta::command::What::Tree(meta::TreeCommand { what: Some(what) }));
    meta::Command { what, ..Default::default() }
}
