//! Checks the file versions that a recovery took from the uncommitted tail of a log.
//!
//! Such a version may never have been acknowledged, and its shards may have been deleted. The file
//! would then be unreadable, although its previous, acknowledged version is intact. The check
//! reverts such files.
//!
//! Invariants:
//! - A file is reverted only if a chunk has lost more shards than its erasure code tolerates, and
//!   the devices themselves confirm each loss. An unreachable device proves nothing.
//! - A revert adds a version by compare-and-set. It deletes nothing and never hides a newer write.

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use meta::answer::What as Answer;
use meta::query::What as Query;
use skep_devices::device_store::ShardKey;
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DeviceId, GroupId};
use skep_raft::errors::{ProposeError, QueryError};
use tokio::time::{Instant, timeout};

use crate::chunk_io::limits::{
    BACKGROUND_DEADLINE, TAIL_CHECK_TIME_MAX, TAIL_PAGE, TAIL_STAT_TIME_MAX,
};
use crate::chunk_io::{Groups, instance_id};
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::clock::System;
use crate::cluster_map::{ClusterMaps, code};

/// One check of a recovered datasource group.
#[derive(Debug)]
pub struct TailCheck<'a> {
    group: GroupId,
    groups: &'a dyn Groups,
    maps: &'a ClusterMaps,
    transport: &'a dyn ShardTransport,
    /// The devices that did not answer. They are not asked again.
    unreachable: BTreeSet<DeviceId>,
    report: TailReport,
}

/// The findings of a [`TailCheck`], as lines for the operator.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TailReport {
    /// The files that were reverted.
    pub reverted: Vec<String>,
    /// The files that could not be checked or reverted, and the reason if the check ended early.
    pub unresolved: Vec<String>,
}

/// The devices' verdict on a shard, a chunk or a content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    Stored,
    Unknown,
    Gone,
}

#[derive(Debug, thiserror::Error)]
enum TailError {
    #[error("not checked, because too few of its devices answer")]
    Undecided,
    #[error("its data is gone, and no earlier version was found to revert to")]
    NoEarlierVersion,
    #[error("its data is gone, and the revert failed: {0}")]
    Revert(#[from] ProposeError),
    #[error(
        "its data is gone, and its bucket is versioned; to return to the version before, run: aws \
         s3api delete-object --bucket {} --key={} --version-id {version}",
        quoted(bucket),
        quoted(key)
    )]
    Versioned { bucket: String, key: String, version: String },
    #[error("a query failed: {0}")]
    Query(#[from] QueryError),
    #[error("the records to check no longer exist")]
    Absent,
    #[error("it took longer than {TAIL_CHECK_TIME_MAX:?}")]
    TimedOut,
}

impl<'a> TailCheck<'a> {
    /// Prepares the check of a group.
    pub fn new(
        group: GroupId,
        groups: &'a dyn Groups,
        maps: &'a ClusterMaps,
        transport: &'a dyn ShardTransport,
    ) -> Self {
        let report = TailReport::default();
        Self { group, groups, maps, transport, unreachable: BTreeSet::new(), report }
    }

    /// Checks the files whose current version was created by a log entry in `tail`. Failures are
    /// reported, not returned, because the recovery itself has succeeded.
    pub async fn run(mut self, tail: Range<u64>) -> TailReport {
        let walked = timeout(TAIL_CHECK_TIME_MAX, self.walk(tail)).await;
        if let Err(error) = walked.unwrap_or(Err(TailError::TimedOut)) {
            self.report.unresolved.push(format!("the check is incomplete: {error}"));
        }
        self.report
    }

    async fn walk(&mut self, tail: Range<u64>) -> Result<(), TailError> {
        let (mut after_index, mut after_sub) = (tail.start.saturating_sub(1), u32::MAX);
        loop {
            let query =
                meta::ChangesQuery { after_index, after_sub, limit: TAIL_PAGE, within: None };
            let page = match self.query(Query::Changes(query)).await? {
                Answer::Changes(page) if !page.too_old => page,
                _pruned => return Err(TailError::Absent),
            };
            let changes = page.changes.into_iter().filter(|change| change.index < tail.end);
            let changes: Vec<_> = changes.filter_map(|change| change.change).collect();
            for change in changes {
                self.check_change(change).await?;
            }
            if !page.more || page.last_index >= tail.end {
                return Ok(());
            }
            (after_index, after_sub) = (page.last_index, page.last_sub);
        }
    }

    async fn check_change(&mut self, change: meta::ChangeRecord) -> Result<(), TailError> {
        if change.version.is_empty()
            || !matches!(change.kind(), meta::ChangeKind::Created | meta::ChangeKind::NewVersion)
        {
            return Ok(());
        }
        let query = Query::Locate(meta::LocateQuery { entry: change.entry });
        let Answer::Locate(found) = self.query(query).await? else { return Ok(()) };
        let Some(file) = found.entry.as_ref().filter(|file| file.version == change.version) else {
            return Ok(());
        };
        let path = format!("/{}", found.names.join("/"));
        if let Err(error) = self.check_file(&path, file, &found).await {
            self.report.unresolved.push(format!("{path:?}: {error}"));
        }
        Ok(())
    }

    /// Reverts a file to the newest version whose data is not lost. Does nothing if that is the
    /// current version.
    async fn check_file(
        &mut self,
        path: &str,
        file: &meta::Entry,
        place: &meta::LocateAnswer,
    ) -> Result<(), TailError> {
        let query = Query::Versions(meta::VersionsQuery {
            path: Some(meta::EntryPath::new(file.entry.clone(), Vec::new())),
            before: file.version_number + 1,
            limit: TAIL_PAGE,
            ..Default::default()
        });
        let Answer::Versions(page) = self.query(query).await? else { return Ok(()) };
        for version in page.versions {
            let presence = self.content(version.content).await?;
            if presence == Presence::Gone && version.version == file.version {
                self.require_unversioned(file, place).await?;
            }
            if presence == Presence::Gone {
                continue;
            }
            if version.version != file.version {
                self.revert(file, version.version).await?;
                self.report.reverted.push(format!("{path:?} to version {}", version.number));
            }
            return if presence == Presence::Stored { Ok(()) } else { Err(TailError::Undecided) };
        }
        Err(TailError::NoEarlierVersion)
    }

    /// Fails in a versioned bucket, whose versions only its application may change.
    async fn require_unversioned(
        &self,
        file: &meta::Entry,
        place: &meta::LocateAnswer,
    ) -> Result<(), TailError> {
        // The first ancestor is the root of the tree, which has no name.
        for depth in 1..place.ancestors.len().min(place.names.len()) {
            let below = &place.names[depth..];
            let path = Some(meta::EntryPath::new(place.ancestors[depth].clone(), below.to_vec()));
            let query = Query::Object(meta::ObjectQuery { path, ..Default::default() });
            // Without an answer, the group itself refuses a revert in such a bucket.
            if matches!(self.query(query).await, Ok(Answer::Object(found)) if found.is_versioned) {
                // The folder of a bucket is named `BUCKET.ID`.
                let folder = place.names[depth - 1].as_str();
                return Err(TailError::Versioned {
                    bucket: folder.rsplit_once('.').map_or(folder, |(name, _id)| name).to_owned(),
                    key: below.join("/"),
                    version: object_id::text(file.object_id.unwrap_or(object_id::NULL)),
                });
            }
        }
        Ok(())
    }

    async fn revert(&self, file: &meta::Entry, to: Bytes) -> Result<(), ProposeError> {
        let what = meta::tree_command::What::UseVersion(meta::UseVersion {
            path: Some(meta::EntryPath::new(file.parent.clone(), vec![file.name.clone()])),
            version: System.new_id().to_vec().into(),
            of_version: to,
            description: "Reverted by skep recover".to_owned(),
            condition: Some(meta::Precondition {
                etags_any: vec![file.etag.clone()],
                ..meta::Precondition::default()
            }),
            ..meta::UseVersion::default()
        });
        let what = Some(meta::command::What::Tree(meta::TreeCommand { what: Some(what) }));
        let command = meta::Command { what, ..meta::Command::default() };
        let deadline = Instant::now() + BACKGROUND_DEADLINE;
        let mut answer = self.groups.propose(self.group, command.clone(), deadline).await;
        if matches!(answer, Err(ProposeError::Unknown { .. })) {
            // The recovery may have lost this node's session. A retry is safe, because the command
            // is a compare-and-set.
            answer = self.groups.propose(self.group, command, deadline).await;
        }
        answer.map(|_proposed| ())
    }

    async fn content(&mut self, content: u64) -> Result<Presence, TailError> {
        let (mut offset, mut presence) = (0, Presence::Stored);
        loop {
            let query = meta::ContentQuery { content, offset, ..meta::ContentQuery::default() };
            let Answer::Content(page) = self.query(Query::Content(query)).await? else {
                return Err(TailError::Absent);
            };
            for placed in page.chunks {
                let (chunk, record) = placed.chunk.zip(placed.record).ok_or(TailError::Absent)?;
                offset += u64::from(record.length);
                match self.chunk(chunk, record).await? {
                    Presence::Stored => {}
                    Presence::Unknown => presence = Presence::Unknown,
                    Presence::Gone => return Ok(Presence::Gone),
                }
            }
            if !page.more {
                return Ok(presence);
            }
        }
    }

    async fn chunk(
        &mut self,
        chunk: meta::InstanceId,
        record: meta::ChunkRecord,
    ) -> Result<Presence, TailError> {
        let Some((code, instance)) = record.code.as_ref().and_then(code).zip(record.instance)
        else {
            return Ok(Presence::Unknown);
        };
        let (mut stored, mut gone) = (0, 0);
        for (shard, device) in (0..).zip(record.device_ids()) {
            match self.shard(ShardKey { instance: instance_id(&instance), shard }, device).await {
                Presence::Stored => stored += 1,
                Presence::Unknown => {}
                Presence::Gone => gone += 1,
            }
        }
        if gone <= code.parity() {
            return Ok(if stored >= code.data() { Presence::Stored } else { Presence::Unknown });
        }
        // Read the record again before declaring the chunk lost, because a repair may have moved or
        // replaced the shards in the meantime.
        let now = self.query(Query::Chunk(meta::ChunkQuery { chunk: Some(chunk) })).await?;
        let location = |record: meta::ChunkRecord| (record.instance, record.revision);
        let Answer::Chunk(now) = now else { return Err(TailError::Absent) };
        Ok(if location(now) == location(record) { Presence::Gone } else { Presence::Unknown })
    }

    async fn shard(&mut self, key: ShardKey, recorded: DeviceId) -> Presence {
        let presence = self.copy(key, recorded).await;
        if presence != Presence::Gone {
            return presence;
        }
        // Look on all other devices too, because a log entry that the recovery lost may have moved
        // the shard.
        let devices: Vec<_> = self.maps.current().view.devices().map(|device| device.id).collect();
        for device in devices {
            if device != recorded && self.copy(key, device).await == Presence::Stored {
                return Presence::Stored;
            }
        }
        Presence::Gone
    }

    async fn copy(&mut self, key: ShardKey, device: DeviceId) -> Presence {
        if !self.unreachable.contains(&device) {
            match timeout(TAIL_STAT_TIME_MAX, self.transport.stat(device, key)).await {
                Ok(Ok(_header)) => return Presence::Stored,
                Ok(Err(TransportError::NotFound(_))) => return Presence::Gone,
                Ok(Err(_)) | Err(_) => self.unreachable.insert(device),
            };
        }
        Presence::Unknown
    }

    async fn query(&self, what: Query) -> Result<Answer, TailError> {
        let (query, deadline) =
            (meta::Query { what: Some(what), reach: None }, Instant::now() + BACKGROUND_DEADLINE);
        self.groups.query(self.group, query, deadline).await?.what.ok_or(TailError::Absent)
    }
}

/// Quotes a word for the shell.
fn quoted(word: &str) -> String {
    format!("'{}'", word.replace(char::is_control, "?").replace('\'', r"'\''"))
}
