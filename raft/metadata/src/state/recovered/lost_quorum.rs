//! Tests a group that loses its quorum right after a re-encoding, a deletion and a sweep, and
//! recovers from a replica that saw none of them.

use std::collections::BTreeSet;

use skep_placement::ids::{DatasourceId, Generation, NodeId, RaftId};

use super::{RecoveryPoint, changes};
use crate::apply::apply_batch;
use crate::keys::{AppliedIndexKey, ChunkKey, DeleteKey};
use crate::state::{ApplyPosition, GroupKind, read};
use crate::store::{Direction, MemoryStore, StateStore};
use crate::wire::meta::v1::outcome::What as Outcome;
use crate::wire::meta::v1::{
    AdvanceHorizon, Batch, ChunkList, Code, Command, ContentCommand, DeleteVersion, EntryPath,
    FoundInstance, InstanceId, NewContent, OrphansQuery, Proposal, PutFile, Query, Reencoded,
    RejectionCode, StoredChunk, TakeContentsApart, TreeCommand, answer, command, content_command,
    new_content, query, tree_command,
};

const KIND: GroupKind = GroupKind::Datasource(DatasourceId(1));
/// The stamp at which the write of every instance started.
const BEGUN: u64 = 900;

/// A replica without a log.
struct SurvivingReplica {
    store: MemoryStore,
    clock: u64,
}

impl SurvivingReplica {
    fn apply(&self, what: command::What) -> Outcome {
        let state = self.store.snapshot();
        let index = self.applied() + 1;
        let command = Command { what: Some(what), ..Command::default() };
        let batch = Batch {
            clock: self.clock,
            proposals: vec![Proposal { command: Some(command), ..Proposal::default() }],
            ..Batch::default()
        };
        let (changed, mut outcomes) =
            apply_batch(state.as_ref(), KIND, ApplyPosition { index, term: 1 }, &batch)
                .expect("the batch applies");
        self.store.commit(changed).expect("memory does not fail");
        outcomes.outcomes.remove(0).what.expect("an outcome")
    }

    fn done(&self, what: command::What) {
        let outcome = self.apply(what);
        assert!(matches!(outcome, Outcome::Done(_)), "{outcome:?}");
    }

    fn applied(&self) -> u64 {
        read::get(self.store.snapshot().as_ref(), &AppliedIndexKey {})
            .expect("the state is readable")
            .unwrap_or(0)
    }

    /// Returns the counters of the instances that chunk records refer to.
    fn named(&self) -> BTreeSet<u64> {
        let state = self.store.snapshot();
        let records = read::rows::<ChunkKey>(state.as_ref(), &[], Direction::Forward);
        records
            .map(|row| row.expect("the state is readable").1.instance.expect("an instance").counter)
            .collect()
    }

    /// Returns the instances that devices may delete once all voters have the log up to
    /// `replicated`.
    fn listed(&self, replicated: u64) -> BTreeSet<u64> {
        let state = self.store.snapshot();
        let rows = read::rows::<DeleteKey>(state.as_ref(), &[], Direction::Forward)
            .map(|row| row.expect("the state is readable"));
        rows.filter(|(_, record)| record.index <= replicated)
            .map(|(key, _)| key.instance.counter)
            .collect()
    }

    /// Returns the instances that the sweep would delete, given (chunk, instance) pairs found on
    /// devices.
    fn orphans(&self, found: &[(u64, u64)]) -> BTreeSet<u64> {
        let instance = |(chunk, instance): &(u64, u64)| FoundInstance {
            chunk: instance_id(*chunk),
            instance: instance_id(*instance),
            begun: BEGUN,
            ..FoundInstance::default()
        };
        let query = Query {
            what: Some(query::What::Orphans(OrphansQuery {
                instances: found.iter().map(instance).collect(),
            })),
            reach: None,
        };
        let answer = crate::query::answer(self.store.snapshot().as_ref(), KIND, &query)
            .expect("the state is readable");
        let Some(answer::What::Orphans(orphans)) = answer.what else { panic!("{answer:?}") };
        orphans
            .places
            .iter()
            .map(|place| found[usize::try_from(*place).expect("a place")].1)
            .collect()
    }
}

fn instance_id(counter: u64) -> Option<InstanceId> {
    Some(InstanceId { node: 1, boot: 1, counter })
}

fn stored(chunk: u64, instance: u64) -> StoredChunk {
    StoredChunk {
        chunk: instance_id(chunk),
        instance: instance_id(instance),
        length: 5_000,
        begun: BEGUN,
        blake3: vec![1; 32].into(),
        code: Some(Code { data: 1, parity: 1 }),
        devices: vec![1, 2],
        ..StoredChunk::default()
    }
}

fn path(name: &str) -> Option<EntryPath> {
    Some(EntryPath::new(vec![0; 16].into(), vec![name.to_owned()]))
}

/// Builds a command that stores a one-chunk file. The entry and version ids are derived from
/// `chunk`.
fn put(name: &str, chunk: u8) -> command::What {
    let list = ChunkList { chunks: vec![stored(chunk.into(), chunk.into())] };
    let put = PutFile {
        path: path(name),
        entry: vec![chunk; 16].into(),
        version: vec![chunk; 16].into(),
        size: 5_000,
        blake3: vec![1; 32].into(),
        content: Some(NewContent { from: Some(new_content::From::Chunks(list)), key_version: 0 }),
        ..PutFile::default()
    };
    command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) })
}

fn content(what: content_command::What) -> command::What {
    command::What::Content(ContentCommand { what: Some(what) })
}

#[test]
fn every_file_that_the_older_replica_names_is_readable() {
    let [ahead, behind] =
        [(); 2].map(|()| SurvivingReplica { store: MemoryStore::new(), clock: 1_000_000 });
    for replica in [&ahead, &behind] {
        replica.done(put("reencoded", 1));
        replica.done(put("deleted", 2));
        replica.done(put("deleted", 3));
    }
    // The lagging replica receives nothing from here on. Instance 4 was written but never
    // committed.
    ahead.done(content(content_command::What::Reencoded(Reencoded {
        chunk: instance_id(1),
        replaces: instance_id(1),
        instance: Some(stored(1, 11)),
    })));
    let delete = DeleteVersion { path: path("deleted"), version: vec![2; 16].into() };
    ahead.done(command::What::Tree(TreeCommand {
        what: Some(tree_command::What::DeleteVersion(delete)),
    }));
    let ahead = SurvivingReplica { clock: 10_000_000, ..ahead };
    ahead.done(content(content_command::What::TakeContentsApart(TakeContentsApart {
        grace_seconds: 1,
        limit: 10,
    })));
    ahead.done(content(content_command::What::AdvanceHorizon(AdvanceHorizon {
        collection: BEGUN + 1,
    })));
    assert_eq!(
        (ahead.named(), ahead.listed(u64::MAX)),
        (BTreeSet::from([3, 11]), BTreeSet::from([1, 2]))
    );

    let mut deleted = ahead.listed(behind.applied());
    deleted.extend(ahead.orphans(&[(1, 1), (2, 2), (3, 3), (4, 4), (1, 11)]));
    assert_eq!(deleted, BTreeSet::from([4]));

    let recovery = RecoveryPoint {
        from: RaftId(1),
        to: RaftId(9),
        node: NodeId(1),
        index: 1_000,
        generation: Generation(2),
        clock: 50_000_000,
    };
    let recovered =
        changes(behind.store.snapshot().as_ref(), KIND, recovery).expect("the state is readable");
    behind.store.commit(recovered).expect("memory does not fail");
    assert!(behind.named().is_disjoint(&deleted), "{:?} of {:?} are gone", deleted, behind.named());
    let Outcome::Rejection(refused) = behind.apply(put("late", 4)) else {
        panic!("a commit names an instance that is gone")
    };
    assert_eq!(refused.code(), RejectionCode::InstanceTooOld);
}
