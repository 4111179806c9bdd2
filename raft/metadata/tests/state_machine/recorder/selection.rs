//! Raises logs to the newest level, and chooses those that are worth recording.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::level::{Level, decode_entry, encode_entry};
use skep_metadata::wire::meta::v1::{Batch, Command, Outcome, cluster_command, command, outcome};

use super::fields::{Field, Fields};
use super::log::{Log, is_success, replay};

/// Beyond this many bytes of payload, a log is continued only to reach a missing kind of command.
const LOG_BYTES_MAX: usize = 8_000;
/// Logs that show nothing new are added until the record has this many bytes of payload.
const RECORD_BYTES: usize = 300_000;

/// Something that an entry shows at the newest level.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Coverage<'a> {
    Success(Field<'a>),
    Rejection { kind: Field<'a>, code: i32 },
}

struct Candidate<'a> {
    log: Log,
    /// The coverage of each entry.
    coverage: Vec<Vec<Coverage<'a>>>,
    /// True if its test ran at a lower level.
    is_raised: bool,
}

/// Returns logs without hashes. They use as many fields and rejections as `logs` allow.
pub(super) fn select(logs: Vec<Log>, fields: &Fields<'_>) -> Vec<Log> {
    let mut candidates: Vec<_> = logs.into_iter().map(|log| Candidate::new(log, fields)).collect();
    candidates.sort_by_cached_key(|candidate| size(&candidate.log));
    let mut covered = BTreeSet::new();
    let mut chosen = Vec::new();
    let mut spare = BTreeMap::new();
    for mut candidate in candidates {
        let is_short = size(&candidate.log) <= LOG_BYTES_MAX;
        let adds = |shown: &Vec<Coverage<'_>>| shown.iter().any(|it| !covered.contains(it));
        if let Some(last) = candidate.coverage.iter().rposition(adds) {
            if !is_short {
                candidate.log.entries.truncate(last + 1);
            }
            covered.extend(candidate.coverage.into_iter().flatten());
            chosen.push(candidate.log);
        } else if is_short {
            spare.insert(candidate.log.title.clone(), candidate);
        }
    }
    spare.retain(|title, _| chosen.iter().all(|log| log.title != *title));
    let mut spare: Vec<_> = spare.into_values().collect();
    spare.sort_by_key(|candidate| (candidate.is_raised, size(&candidate.log)));
    let mut total: usize = chosen.iter().map(size).sum();
    for Candidate { log, is_raised, .. } in spare {
        total += size(&log);
        if !is_raised || total <= RECORD_BYTES {
            chosen.push(log);
        }
    }
    chosen.sort_by(|one, other| one.title.cmp(&other.title));
    chosen
}

impl<'a> Candidate<'a> {
    fn new(mut log: Log, fields: &Fields<'a>) -> Self {
        let decoded =
            log.entries.iter().map_while(|it| decode_entry(it.payload.clone().into()).ok());
        let mut batches: Vec<Batch> = decoded.collect();
        let is_raised =
            batches.iter().flat_map(commands).all(|it| it.resulting_level() < Level::NEWEST);
        let group = log.empty_group();
        let mut coverage = Vec::new();
        let mut bytes = 0;
        for (entry, batch) in log.entries.iter_mut().zip(&mut batches) {
            if is_raised {
                batch.proposals.iter_mut().filter_map(|it| it.command.as_mut()).for_each(raise);
            }
            // A test may have changed the store behind the log's back.
            let Ok(outcomes) = replay(&group, entry.index, batch) else { break };
            entry.payload = encode_entry(batch).to_vec();
            bytes += entry.payload.len();
            let mut shown = Vec::new();
            if Level::of(&*group.store.snapshot()).unwrap() == Level::NEWEST {
                for (proposal, outcome) in batch.proposals.iter().zip(&outcomes.outcomes) {
                    let used = proposal.command.iter().flat_map(|it| fields.used_by(it));
                    shown.extend(used.filter_map(|field| coverage_of(field, outcome)));
                }
            }
            shown.retain(|it| {
                bytes <= LOG_BYTES_MAX || matches!(it, Coverage::Success(field) if field.is_kind)
            });
            coverage.push(shown);
        }
        log.entries.truncate(coverage.len());
        Self { log, coverage, is_raised }
    }
}

fn coverage_of<'a>(field: Field<'a>, outcome: &Outcome) -> Option<Coverage<'a>> {
    if let Some(outcome::What::Rejection(rejection)) = &outcome.what {
        return field.is_kind.then_some(Coverage::Rejection { kind: field, code: rejection.code });
    }
    is_success(outcome).then_some(Coverage::Success(field))
}

/// Turns a command into the one that a cluster of the newest level would have sent.
fn raise(command: &mut Command) {
    command.level = Level::NEWEST.to_wire();
    let Some(command::What::Cluster(cluster)) = &mut command.what else { return };
    let version = match &mut cluster.what {
        Some(cluster_command::What::Init(init)) => init.node.as_mut().map(|it| &mut it.version),
        Some(cluster_command::What::AddNode(add)) => add.node.as_mut().map(|it| &mut it.version),
        Some(cluster_command::What::RegisterBoot(boot)) => Some(&mut boot.version),
        _ => None,
    };
    if let Some(version) = version {
        *version = Level::NEWEST.announce("test");
    }
}

fn commands(batch: &Batch) -> impl Iterator<Item = &Command> {
    batch.proposals.iter().filter_map(|proposal| proposal.command.as_ref())
}

fn size(log: &Log) -> usize {
    log.entries.iter().map(|entry| entry.payload.len()).sum()
}
