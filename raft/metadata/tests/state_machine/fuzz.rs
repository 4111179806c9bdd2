//! Applies random commands and checks that nothing panics and every invariant holds.

use super::group::{Group, content, drawn, id, path, put_of, stored, tree};
use super::system;
use bytes::Bytes;
use proptest::prelude::*;
use prost::Message;
use skep_metadata::apply::apply_batch;
use skep_metadata::invariants;
use skep_metadata::keys::{ChunkKey, StateKey};
use skep_metadata::state::policy::current_only;
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::store::{Changes, MemoryStore, StateStore};
use skep_metadata::wire::meta::v1::{
    AbortUpload, AdvanceHorizon, AppendUpload, Batch, BeginScan, ChunkList, ClusterCommand, Code,
    Command, ContentCommand, DeletesDone, ExpireUploads, OpenUpload, PinContent, Proposal,
    PruneVersions, PutFile, Reencoded, ReportDamage, SetMeta, ShardRepaired, StoredChunk,
    TakeContentsApart, TreeCommand, VersioningPolicyRecord, cluster_command, command,
    content_command, new_content, tree_command,
};
use std::collections::{BTreeMap, BTreeSet};

/// Generates chunks from a small set, so that ids collide both across and within commands.
fn instance() -> impl Strategy<Value = StoredChunk> {
    (1..30_u64, 900..1_100_u64, 0..4_u8, any::<bool>()).prop_map(
        |(chunk, begun, missing, below_profile)| StoredChunk {
            code: Some(Code { data: 2, parity: 2 }),
            missing: if missing == 0 { 1 << (chunk % 4) } else { 0 },
            devices: vec![1, 2, 3, 4],
            away: u32::from(missing == 1),
            below_profile,
            ..stored(chunk, u32::try_from(chunk).unwrap() * 10_000, chunk, begun)
        },
    )
}

fn instances() -> impl Strategy<Value = Vec<StoredChunk>> {
    proptest::collection::vec(instance(), 1..5)
}

fn size(chunks: &[StoredChunk]) -> u64 {
    chunks.iter().map(|stored| u64::from(stored.length)).sum()
}

fn put(name: u64, size: u64, from: new_content::From) -> command::What {
    tree(tree_command::What::PutFile(put_of(
        &format!("/f{name}"),
        Bytes::new(),
        Bytes::new(),
        size,
        from,
    )))
}

/// Returns a policy that keeps old versions for only a second.
fn only_current() -> VersioningPolicyRecord {
    VersioningPolicyRecord { keep_all_seconds: 1, ..current_only() }
}

fn chunks(group: &Group) -> BTreeSet<u64> {
    let keys = group.rows().into_iter().filter_map(|(_, key, _)| ChunkKey::from_bytes(&key).ok());
    keys.map(|key| key.chunk.0.counter).collect()
}

/// Generates a content command. Uploads have content ids 1 to 8.
fn step() -> impl Strategy<Value = command::What> {
    use content_command::What;
    prop_oneof![
        4 => (0..4_u64, instances()).prop_map(|(name, chunks)| put(
            name,
            size(&chunks),
            new_content::From::Chunks(ChunkList { chunks })
        )),
        2 => (1..40_u64).prop_map(|lease_seconds| content(What::OpenUpload(OpenUpload {
            claim: None,
            begun: 1,
            lease_seconds,
            job: Bytes::new(), progress: Bytes::new()
        }))),
        4 => (1..9_u64, 0..3_u64, instances()).prop_map(|(upload, part, chunks)| content(
            What::AppendUpload(AppendUpload {
                upload, part, chunks, lease_seconds: 9, progress: Bytes::new()
            })
        )),
        2 => (0..4_u64, 1..9_u64, instances()).prop_map(|(name, upload, chunks)| put(
            name,
            size(&chunks),
            new_content::From::Upload(upload)
        )),
        1 => (1..9_u64).prop_map(|upload| content(What::AbortUpload(AbortUpload { upload }))),
        1 => Just(content(What::ExpireUploads(ExpireUploads { limit: 2 }))),
        1 => (900..1_100_u64)
            .prop_map(|collection| content(What::AdvanceHorizon(AdvanceHorizon { collection }))),
        5 => repair_step(),
        2 => Just(tree(tree_command::What::PruneVersions(PruneVersions {
            policy: Some(only_current()),
            limit: 10, files_max: 0 }))),
        2 => (1..9_u64, 0..4_u64).prop_map(|(content, name)| put(
            name,
            content * 10_000,
            new_content::From::Content(content)
        )),
        2 => (1..4_u32).prop_map(|limit| content(What::TakeContentsApart(TakeContentsApart {
            grace_seconds: 2,
            limit
        }))),
        1 => (1..9_u64)
            .prop_map(|of| content(What::PinContent(PinContent { content: of, lease_seconds: 3 }))),
        1 => (1..30_u64).prop_map(|instance| content(What::DeletesDone(DeletesDone {
            instances: drawn(instance).into_iter().collect(),
            leaves_shards: false,
        }))),
        1 => (0..4_u64, 0..3_u8, any::<bool>(), any::<bool>()).prop_map(
            |(name, value, searchable, own)| {
                let json = if value == 0 { String::new() } else { value.to_string() };
                let user = if own { id(7) } else { Bytes::new() };
                let namespace = "usermeta-tags".to_owned();
                tree(tree_command::What::SetMeta(SetMeta {
                    path: path(&format!("/f{name}")),
                    namespace,
                    json,
                    user,
                    searchable,
                }))
            }
        ),
        1 => (0..3_u64).prop_map(|topology| content(What::BeginScan(BeginScan { topology }))),
    ]
}

/// Generates a repair, a damage report or a re-encoding.
fn repair_step() -> impl Strategy<Value = command::What> {
    use content_command::What;
    let chunk = || (1..30_u64, 0..16_u32, 0..16_u32);
    prop_oneof![
        2 => chunk().prop_map(|(chunk, missing_was, missing)| {
            let (chunk, instance) = (drawn(chunk), drawn(chunk));
            content(What::ShardRepaired(ShardRepaired {
                chunk,
                instance,
                missing_was,
                missing,
                devices: vec![1, 2, 3, 4 + u64::from(missing % 3)],
                ..ShardRepaired::default()
            }))
        }),
        1 => chunk().prop_map(|(chunk, missing, _)| {
            content(What::ReportDamage(ReportDamage {
                chunk: drawn(chunk),
                instance: drawn(chunk),
                missing,
                revision: None,
            }))
        }),
        2 => instance().prop_map(|instance| {
            let instance = StoredChunk { missing: 0, ..instance };
            content(What::Reencoded(Reencoded {
                chunk: instance.chunk,
                replaces: instance.chunk,
                instance: Some(instance),
            }))
        }),
    ]
}

/// Assigns unique ids to a command where it needs them.
fn numbered(what: command::What, number: u64) -> command::What {
    match what {
        command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) }) => {
            tree(tree_command::What::PutFile(PutFile {
                entry: id(number * 2),
                version: id(number * 2 + 1),
                ..put
            }))
        }
        // Instance ids are never reused, so each re-encoding gets a fresh one.
        command::What::Content(ContentCommand {
            what:
                Some(content_command::What::Reencoded(Reencoded {
                    chunk,
                    replaces,
                    instance: Some(instance),
                })),
        }) => {
            let instance = Some(StoredChunk { instance: drawn(100 + number), ..instance });
            content(content_command::What::Reencoded(Reencoded { chunk, replaces, instance }))
        }
        other => other,
    }
}

fn alone(what: command::What) -> Proposal {
    Proposal {
        command: Some(Command { what: Some(what), ..Command::default() }),
        ..Proposal::default()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    /// Checks the invariants, including chunk reference counts, and that no released chunk
    /// reappears.
    #[test]
    fn contents_keep_their_invariants(
        steps in proptest::collection::vec((step(), 0..5_u64), 1..60),
    ) {
        let mut group = Group::datasource();
        let (mut known, mut ended) = (BTreeSet::new(), BTreeSet::<u64>::new());
        for (number, (step, seconds)) in (1_u64..).zip(steps) {
            group.clock += seconds * 1_000_000;
            // Real clients never refer to an instance after its deletion is confirmed.
            if let command::What::Content(ContentCommand {
                what: Some(content_command::What::DeletesDone(done)),
            }) = &step
            {
                ended.retain(|chunk| {
                    done.instances.iter().all(|instance| instance.counter != *chunk)
                });
            }
            let outcome = group.propose(numbered(step, number));
            let found = invariants::violations(&*group.store.snapshot()).unwrap();
            prop_assert!(found.is_empty(), "{:?} {:?}", outcome, found);
            let now = chunks(&group);
            prop_assert!(now.is_disjoint(&ended), "{:?} resurrects a released chunk", outcome);
            ended.extend(known.difference(&now).copied());
            known = now;
        }
    }

    #[test]
    fn damaged_commands_never_panic(
        steps in proptest::collection::vec(step(), 1..20),
        flips in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..20),
    ) {
        let mut group = Group::datasource();
        let proposals: Vec<Proposal> =
            (1_u64..).zip(steps).map(|(number, step)| alone(numbered(step, number))).collect();
        group.batch(proposals.clone());
        damaged(&group, &Batch { clock: 2_000_000, proposals, ..Batch::default() }, &flips)?;
    }

    #[test]
    fn damaged_commands_of_the_system_never_panic(
        flips in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..6),
    ) {
        let made = command::What::Cluster(ClusterCommand {
            what: Some(cluster_command::What::Init(system::init())),
        });
        damaged(
            &Group::system(),
            &Batch { clock: 2_000_000, proposals: vec![alone(made)], ..Batch::default() },
            &flips,
        )?;
    }
}

/// Returns true if no instance is used for two chunks. The group relies on this, because it looks
/// up instances only through their chunks.
fn instances_are_their_own(good: &[u8], damaged: &Batch) -> bool {
    let good = Batch::decode(good).unwrap();
    let mut chunk_of = BTreeMap::new();
    let commands = good
        .proposals
        .iter()
        .chain(&damaged.proposals)
        .filter_map(|proposal| proposal.command.as_ref()?.what.as_ref());
    commands.flat_map(named).all(|stored| {
        let key = stored.instance.map(|id| (id.node, id.boot, id.counter));
        *chunk_of.entry(key).or_insert(stored.chunk) == stored.chunk
    })
}

/// Returns the new instances in a command.
fn named(what: &command::What) -> &[StoredChunk] {
    match what {
        command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) }) => {
            match put.content.as_ref().and_then(|content| content.from.as_ref()) {
                Some(new_content::From::Chunks(list)) => &list.chunks,
                _ => &[],
            }
        }
        command::What::Content(ContentCommand {
            what: Some(content_command::What::AppendUpload(append)),
        }) => &append.chunks,
        command::What::Content(ContentCommand {
            what: Some(content_command::What::Reencoded(command)),
        }) => command.instance.as_slice(),
        _ => &[],
    }
}

/// Corrupts some bytes of a batch and applies it if it still decodes.
fn damaged(group: &Group, batch: &Batch, flips: &[(usize, u8)]) -> Result<(), TestCaseError> {
    let good = batch.encode_to_vec();
    for flip in flips.iter().map(Some).chain([None]) {
        let mut bytes = good.clone();
        let chosen = flip.map_or(flips, std::slice::from_ref);
        for (place, value) in chosen {
            let place = place % bytes.len();
            bytes[place] ^= value;
        }
        let Ok(batch) = Batch::decode(bytes.as_slice()) else { continue };
        if !instances_are_their_own(good.as_slice(), &batch) {
            continue;
        }
        let snapshot = group.store.snapshot();
        let (changes, outcomes) =
            apply_batch(&*snapshot, group.kind, ApplyPosition { index: 1_000, term: 1 }, &batch)
                .unwrap();
        prop_assert_eq!(outcomes.outcomes.len(), batch.proposals.len());
        if group.kind != GroupKind::System {
            let store = MemoryStore::new();
            let mut before = Changes::new();
            group
                .rows()
                .into_iter()
                .for_each(|(family, key, value)| before.put(family, key.into(), value.into()));
            store.commit(before).unwrap();
            store.commit(changes).unwrap();
            let found = invariants::violations(&*store.snapshot()).unwrap();
            prop_assert!(found.is_empty(), "{:?}", found);
        }
    }
    Ok(())
}

#[test]
fn invalid_paths_do_not_panic() {
    let mut group = Group::datasource();
    for text in ["/a\0b", "/..", "/."] {
        assert!(group.mkdir(text).is_err());
        let asked = skep_metadata::wire::meta::v1::StatQuery {
            path: path(text),
            with_meta: true,
            ..Default::default()
        };
        group.query(skep_metadata::wire::meta::v1::query::What::Stat(asked));
    }
}
