//! Fake metadata groups that return scripted replies and keep chunk records.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_placement::ids::{GroupId, InstanceId, Stamp};
use skep_raft::errors::{ProposeError, QueryError};
use skep_raft::handle::Proposed;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout};

use super::rig::instance_of;
use crate::chunk_io::{Groups, instance_id};

const LIMIT: Duration = Duration::from_secs(20);

type Answers = Box<dyn Fn(&What) -> Answer + Send>;
type Answer = Result<meta::Done, ProposeError>;

/// The scripted outcome of a commit.
#[derive(Clone, Debug)]
pub(super) enum CommitScript {
    Done,
    /// The commit is applied, but the reply is lost.
    ReplyLost,
    /// The commit is rejected with this code.
    Refused(meta::RejectionCode),
    /// The commit is treated as a replay of an earlier one.
    Replayed,
}

#[derive(Default)]
struct ScriptedState {
    records: BTreeMap<InstanceId, meta::ChunkRecord>,
    /// Every instance that an accepted command referenced.
    named: BTreeSet<InstanceId>,
    committed: Vec<meta::NewContent>,
    pages: VecDeque<Result<meta::ContentAnswer, QueryError>>,
    is_outdated: bool,
}

/// Metadata groups whose replies the test controls.
pub(super) struct ScriptedGroups {
    answers: Mutex<Answers>,
    commits: Mutex<CommitScript>,
    kept: Mutex<ScriptedState>,
    /// Every content command proposed so far.
    proposed: watch::Sender<Vec<What>>,
}

impl Default for ScriptedGroups {
    fn default() -> Self {
        // Each upload gets a unique id.
        let numbers = AtomicU64::new(77);
        let answer = move |_any: &What| {
            Ok(meta::Done {
                number: numbers.fetch_add(1, Ordering::Relaxed),
                ..meta::Done::default()
            })
        };
        Self {
            answers: Mutex::new(Box::new(answer)),
            commits: Mutex::new(CommitScript::Done),
            kept: Mutex::default(),
            proposed: watch::Sender::default(),
        }
    }
}

impl fmt::Debug for ScriptedGroups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScriptedGroups")
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn refused(code: meta::RejectionCode) -> ProposeError {
    ProposeError::Rejected(meta::Rejection { code: code.into(), ..meta::Rejection::default() })
}

impl ScriptedGroups {
    /// Stops confirming that the gateway's process is current.
    pub(super) fn outdate(&self) {
        locked(&self.kept).is_outdated = true;
    }

    /// Sets the replies to content commands.
    pub(super) fn answer(&self, answers: impl Fn(&What) -> Answer + Send + 'static) {
        *locked(&self.answers) = Box::new(answers);
    }

    /// Sets the outcome of future commits.
    pub(super) fn answer_commits(&self, commit: CommitScript) {
        *locked(&self.commits) = commit;
    }

    /// Adds a reply to a future query for a page of a manifest.
    pub(super) fn answer_page(&self, page: Result<meta::ContentAnswer, QueryError>) {
        locked(&self.kept).pages.push_back(page);
    }

    /// Changes the record of a chunk.
    pub(super) fn record(&self, stored: &meta::StoredChunk, record: meta::ChunkRecord) {
        locked(&self.kept).records.insert(instance_id(stored.chunk.as_ref().unwrap()), record);
    }

    /// Returns a chunk with its current record.
    pub(super) fn placed(&self, stored: &meta::StoredChunk) -> meta::PlacedChunk {
        let record =
            locked(&self.kept).records.get(&instance_id(stored.chunk.as_ref().unwrap())).cloned();
        meta::PlacedChunk { chunk: stored.chunk, record }
    }

    /// Returns every instance that has ever belonged to the group.
    pub(super) fn named(&self) -> BTreeSet<InstanceId> {
        locked(&self.kept).named.clone()
    }

    /// Returns the contents of all committed files.
    pub(super) fn committed(&self) -> Vec<meta::NewContent> {
        locked(&self.kept).committed.clone()
    }

    /// Returns the chunks of an upload in append order.
    pub(super) fn appended(&self, upload: u64) -> Vec<meta::StoredChunk> {
        let appends = self.proposed().into_iter().filter_map(|what| match what {
            What::AppendUpload(append) if append.upload == upload => Some(append.chunks),
            _other => None,
        });
        appends.flatten().collect()
    }

    pub(super) fn proposed(&self) -> Vec<What> {
        self.proposed.borrow().clone()
    }

    /// Waits until a command that satisfies `holds` has been proposed.
    pub(super) async fn until(&self, what: &str, holds: impl Fn(&What) -> bool) {
        let mut proposed = self.proposed.subscribe();
        let waited = timeout(LIMIT, proposed.wait_for(|all| all.iter().any(&holds))).await;
        assert!(waited.is_ok(), "timed out waiting for: {what}");
    }

    fn apply(&self, command: meta::Command) -> Answer {
        match command.what {
            Some(meta::command::What::Content(meta::ContentCommand { what: Some(what) })) => {
                let answer =
                    locked(&self.answers)(&what).and_then(|done| self.take(&what).map(|()| done));
                self.proposed.send_modify(|all| all.push(what));
                answer
            }
            Some(meta::command::What::Tree(meta::TreeCommand {
                what: Some(meta::tree_command::What::PutFile(put)),
            })) => self.commit(put.content.expect("a file has a content")),
            other => panic!("only contents are changed here: {other:?}"),
        }
    }

    fn commit(&self, content: meta::NewContent) -> Answer {
        let commit = locked(&self.commits).clone();
        match commit {
            CommitScript::Refused(code) => return Err(refused(code)),
            CommitScript::Replayed => {
                return Ok(meta::Done { replayed: true, ..meta::Done::default() });
            }
            CommitScript::Done | CommitScript::ReplyLost => {}
        }
        if let Some(meta::new_content::From::Chunks(list)) = &content.from {
            self.begin(&list.chunks)?;
        }
        locked(&self.kept).committed.push(content);
        match commit {
            CommitScript::ReplyLost => {
                Err(ProposeError::Unknown { why: "injected fault".to_owned() })
            }
            _told => Ok(meta::Done::default()),
        }
    }

    /// Applies a command to the chunk records.
    fn take(&self, what: &What) -> Result<(), ProposeError> {
        match what {
            What::AppendUpload(append) => self.begin(&append.chunks)?,
            What::ShardRepaired(repaired) => {
                let mut kept = locked(&self.kept);
                if let Some(record) =
                    kept.records.get_mut(&instance_id(repaired.chunk.as_ref().unwrap()))
                {
                    (record.missing, record.away) = (repaired.missing, repaired.away);
                    record.devices.clone_from(&repaired.devices);
                }
            }
            What::Reencoded(reencoded) => {
                let new = reencoded.instance.as_ref().unwrap();
                self.record(new, meta::ChunkRecord::from(new));
                locked(&self.kept).named.insert(instance_of(new));
            }
            _any => {}
        }
        Ok(())
    }

    fn begin(&self, chunks: &[meta::StoredChunk]) -> Result<(), ProposeError> {
        let mut kept = locked(&self.kept);
        for stored in chunks {
            if !kept.named.insert(instance_of(stored)) {
                return Err(refused(meta::RejectionCode::InstanceKnown));
            }
            kept.records.insert(
                instance_id(stored.chunk.as_ref().unwrap()),
                meta::ChunkRecord::from(stored),
            );
        }
        Ok(())
    }
}

impl Groups for ScriptedGroups {
    fn propose(
        &self,
        _: GroupId,
        command: meta::Command,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Proposed, ProposeError>> {
        if let Some(meta::command::What::Content(content)) = &command.what
            && matches!(content.what, Some(What::OpenUpload(_) | What::AppendUpload(_)))
        {
            let wait = deadline - Instant::now();
            assert!(wait > Duration::from_secs(10), "a long upload would not outlast an election");
            assert!(wait <= Duration::from_secs(30), "a client would wait too long");
        }
        Box::pin(async move {
            // Yield on both sides to simulate the command and the reply being in flight.
            yield_now().await;
            let answer = self.apply(command);
            yield_now().await;
            answer.map(|done| Proposed { stamp: Stamp(1), index: 1, done })
        })
    }

    fn query(
        &self,
        _: GroupId,
        query: meta::Query,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<meta::Answer, QueryError>> {
        assert_soon(deadline);
        if let Some(meta::query::What::Content(_)) = query.what {
            let page = locked(&self.kept).pages.pop_front().expect("a page was scripted");
            let what = page.map(|page| Some(meta::answer::What::Content(page)));
            return Box::pin(async { Ok(meta::Answer { what: what?, ..meta::Answer::default() }) });
        }
        let Some(meta::query::What::Chunk(asked)) = query.what else {
            panic!("only records are asked for here: {query:?}")
        };
        let found =
            locked(&self.kept).records.get(&instance_id(asked.chunk.as_ref().unwrap())).cloned();
        let what = found.map_or_else(
            || meta::answer::What::Absence(meta::Absence::default()),
            meta::answer::What::Chunk,
        );
        Box::pin(async move { Ok(meta::Answer { what: Some(what), ..meta::Answer::default() }) })
    }

    fn is_current(&self, _: Instant) -> BoxFuture<'_, bool> {
        Box::pin(async { !locked(&self.kept).is_outdated })
    }
}

/// Asserts that a query ends within five seconds, even without a quorum.
fn assert_soon(deadline: Instant) {
    assert!(deadline <= Instant::now() + Duration::from_secs(4), "a client would wait too long");
}
