//! Remembers failed uploads, so that their client's next request does not harm the stored file.
//!
//! After any failure, `cec` sends the rest of the file as the file, and rclone deletes the path.
//!
//! Invariant: from the head of an attempt until a minute after its end, that request is refused to
//! the same sender. An attempt counts from its head, because it can fail before its user is known,
//! and the client may notice a broken connection first.

mod peers;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::response::Response;
use skep_placement::ids::RecordId;
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::peer_requests::UploadReport;
use tokio::sync::Notify;

use super::refusals::Refused;
use super::{App, Caller};
use crate::request::context::{RequestContext, hash};

/// The time for which a failure counts.
const REMEMBERED_MICROS: u64 = 60_000_000;
/// The time for which an attempt may take to sign in before it counts against its whole address.
/// It is shorter than the pause before a retry.
const SIGN_IN_MICROS: u64 = 1_000_000;
const RECORDS_MAX: usize = 8_192;

/// An upload, by the request with which its client follows a failure.
pub(crate) enum WatchedUpload {
    /// It is repeated with fewer bytes. A whole upload ends the danger.
    ThenTail { path: String, length: u64 },
    /// Its path is deleted once, even if another process has stored the file meanwhile.
    ThenDeletion { path: String },
}

/// The attempts that have not succeeded, on this node or on its peers.
#[derive(Debug)]
pub(crate) struct FailedUploads {
    table: Mutex<AttemptTable>,
    has_reports: Notify,
}

#[derive(Debug, Default)]
struct AttemptTable {
    last_number: u64,
    records: BTreeMap<AttemptId, AttemptRecord>,
    /// The reports that the peers have not been sent yet.
    reports: Vec<UploadReport>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AttemptId {
    path_hash: [u8; 32],
    number: u64,
}

#[derive(Clone, Copy, Debug)]
struct AttemptRecord {
    /// The attempt's number on the node that has received it.
    tag: u64,
    /// A hash of the address and the user agent, which stands in for an unknown user.
    client: [u8; 32],
    user: Option<RecordId>,
    /// The length of the file. A retry inherits it, so that it lasts through any number of them.
    whole_length: u64,
    /// The first failure, which is inherited too, because `cec` only prints the last.
    cause: Option<&'static str>,
    began_at: u64,
    ended_at: Option<u64>,
    reported_at: Option<u64>,
}

/// A watched upload. It has failed if it is dropped without a successful answer.
pub(crate) struct UploadAttempt {
    app: App,
    id: AttemptId,
    /// The record as the request's head describes it.
    sent: AttemptRecord,
    settles_earlier: bool,
}

impl FailedUploads {
    pub(super) fn new(random: &dyn Random) -> Self {
        // Each node counts from another number, so that no two attempts have the same tag.
        let mut start = [0; 8];
        random.fill(&mut start[1..]);
        let table = AttemptTable { last_number: u64::from_be_bytes(start), ..Default::default() };
        Self { table: Mutex::new(table), has_reports: Notify::new() }
    }

    fn table(&self) -> MutexGuard<'_, AttemptTable> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Unlocks the table, and has its new reports sent.
    fn release(&self, table: MutexGuard<'_, AttemptTable>) {
        if !table.reports.is_empty() {
            self.has_reports.notify_one();
        }
        drop(table);
    }
}

/// Refuses the one deletion that follows each failure of a [`WatchedUpload::ThenDeletion`].
pub(crate) fn check_deletion(caller: &Caller, path: &str) -> Result<(), Failure> {
    let sent = AttemptRecord::of(caller.context(), caller.service().now_micros());
    let deletion = AttemptRecord { user: Some(caller.user()), ..sent };
    let last = AttemptId { path_hash: hash(&[path.as_bytes()]), number: u64::MAX };
    let uploads = caller.app().failed_uploads();
    let mut table = uploads.table();
    let Some(failed) = table.earlier(last, deletion).next().map(|(id, _)| *id) else {
        return Ok(());
    };
    table.settle(failed);
    uploads.release(table);
    let why = "an upload of this file has just failed and changed nothing, so the file is kept; \
               to delete it all the same, send this request again";
    Err(Failure::new(ErrorCode::Forbidden, why))
}

impl UploadAttempt {
    /// Notes the head of an upload.
    pub(crate) fn begin(app: &App, upload: WatchedUpload, context: &RequestContext) -> Arc<Self> {
        let settles_earlier = matches!(upload, WatchedUpload::ThenTail { .. });
        let (path, whole_length) = match upload {
            WatchedUpload::ThenTail { path, length } => (path, length),
            WatchedUpload::ThenDeletion { path } => (path, 0),
        };
        let head = AttemptRecord::of(context, app.service().now_micros());
        let path_hash = hash(&[path.as_bytes()]);
        let mut table = app.failed_uploads().table();
        let id = table.new_id(path_hash, head.began_at);
        let sent = AttemptRecord { tag: id.number, whole_length, ..head };
        table.note(id, sent);
        Arc::new(Self { app: app.clone(), id, sent, settles_earlier })
    }

    /// Notes the user, and refuses what may be the rest of a file.
    pub(crate) fn admit(&self, user: RecordId) -> Result<(), Failure> {
        let mut table = self.app.failed_uploads().table();
        let reported_at = table.records.get(&self.id).and_then(|known| known.reported_at);
        let record = AttemptRecord { user: Some(user), reported_at, ..self.sent };
        let record = table.note(self.id, record);
        if self.sent.whole_length < record.whole_length {
            let why = format!(
                "an upload of this file has just failed ({}), and cec then sends only the rest; \
                 send the whole file again, or wait a minute to send a shorter one",
                record.cause.unwrap_or_else(|| ErrorCode::BodyIncomplete.title())
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(())
    }

    /// Notes the answer.
    pub(crate) fn answered(&self, response: &Response) {
        let mut table = self.app.failed_uploads().table();
        if response.status().is_success() {
            let Some(record) = table.records.get(&self.id).copied() else { return };
            let earlier = table.earlier(self.id, record).filter(|_| self.settles_earlier);
            let ended: Vec<_> = earlier.map(|(id, _)| *id).chain([self.id]).collect();
            for id in ended {
                table.settle(id);
            }
        } else if let Some(record) = table.records.get_mut(&self.id)
            && let Some(Refused(failure)) = response.extensions().get()
        {
            record.cause.get_or_insert_with(|| failure.code.title());
        }
    }
}

impl Drop for UploadAttempt {
    fn drop(&mut self) {
        let now = self.app.service().now_micros();
        let uploads = self.app.failed_uploads();
        let mut table = uploads.table();
        if let Some(record) = table.records.get_mut(&self.id) {
            record.ended_at = Some(now);
            table.report(self.id, now);
        }
        uploads.release(table);
    }
}

impl AttemptRecord {
    fn of(context: &RequestContext, now: u64) -> Self {
        let remote = context.remote.to_string();
        Self {
            tag: 0,
            client: hash(&[remote.as_bytes(), context.facts.user_agent.as_bytes()]),
            user: None,
            whole_length: 0,
            cause: None,
            began_at: now,
            ended_at: None,
            reported_at: None,
        }
    }

    fn has_expired(&self, now: u64) -> bool {
        self.ended_at.is_some_and(|ended| now.saturating_sub(ended) > REMEMBERED_MICROS)
    }

    fn may_be_retried_by(&self, later: &Self) -> bool {
        let is_same_sender = match (self.user, later.user) {
            (Some(user), Some(other)) => user == other,
            _ => self.client == later.client,
        };
        let is_signing_in = self.user.is_none()
            && self.ended_at.is_none()
            && later.began_at.saturating_sub(self.began_at) < SIGN_IN_MICROS;
        is_same_sender && !is_signing_in && !self.has_expired(later.began_at)
    }
}

impl AttemptTable {
    fn new_id(&mut self, path_hash: [u8; 32], now: u64) -> AttemptId {
        self.make_room(now);
        self.last_number += 1;
        AttemptId { path_hash, number: self.last_number }
    }

    /// Returns the attempts of which this one may be a retry.
    fn earlier(
        &self,
        id: AttemptId,
        record: AttemptRecord,
    ) -> impl Iterator<Item = (&AttemptId, &AttemptRecord)> {
        let first = AttemptId { number: 0, ..id };
        self.records.range(first..id).filter(move |(_, it)| it.may_be_retried_by(&record))
    }

    /// Stores a record with what it inherits, and returns it.
    fn note(&mut self, id: AttemptId, mut record: AttemptRecord) -> AttemptRecord {
        let longest = self.earlier(id, record).map(|(_, it)| *it).max_by_key(|it| it.whole_length);
        if let Some(longer) = longest.filter(|it| it.whole_length > record.whole_length) {
            record.whole_length = longer.whole_length;
            record.cause = longer.cause;
        }
        self.records.insert(id, record);
        record
    }

    /// Halves a full table. The users with the most records lose their oldest, and all strangers
    /// count as one user, so a flood does not push out the records of others.
    fn make_room(&mut self, now: u64) {
        if self.records.len() < RECORDS_MAX {
            return;
        }
        let mut records: Vec<_> = std::mem::take(&mut self.records).into_iter().collect();
        records.retain(|(_, record)| !record.has_expired(now));
        records.sort_unstable_by_key(|(id, _)| id.number);
        let mut counts = BTreeMap::new();
        let mut ranked = Vec::new();
        for (id, record) in records.into_iter().rev() {
            let count = counts.entry(record.user).or_insert(0_usize);
            *count += 1;
            ranked.push((*count, (id, record)));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        self.records = ranked.into_iter().take(RECORDS_MAX / 2).map(|(_, row)| row).collect();
    }
}
