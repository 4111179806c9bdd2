//! Keeps `cec` from storing the rest of a file as the file.
//!
//! Two seconds after any failed `PutObject`, `cec` sends another without rewinding its file. That
//! request is valid, and only its length betrays it.
//!
//! Invariant: from the head of an attempt until a minute after its end, this node refuses a shorter
//! one by the same sender, unless a whole one has succeeded. An attempt counts from its head,
//! because it can fail before its user is known, and the client may notice a broken connection
//! first.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::extract::Request;
use axum::response::Response;
use http::Method;
use s3s::S3ErrorCode as Code;
use skep_placement::ids::RecordId;

use super::call::{Parameters, header};
use super::failure::{S3Result, refuse};
use super::operation::selector;
use super::{Address, copy};
use crate::app::App;
use crate::app::refusals::Refused;
use crate::error_code::ErrorCode;
use crate::request::context::{RequestContext, hash};
use crate::request::quirks::Quirk;

/// The time for which a failure counts.
const REMEMBERED_MICROS: u64 = 60_000_000;
/// The time for which an attempt may take to sign in before it counts against its whole address.
/// It is shorter than the pause before a retry.
const SIGN_IN_MICROS: u64 = 1_000_000;
const RECORDS_MAX: usize = 8_192;

/// The attempts that have not succeeded on this node.
#[derive(Default)]
pub(crate) struct CecRetries(Mutex<AttemptTable>);

#[derive(Default)]
struct AttemptTable {
    last_number: u64,
    records: BTreeMap<AttemptId, AttemptRecord>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct AttemptId {
    path_hash: [u8; 32],
    number: u64,
}

#[derive(Clone, Copy)]
struct AttemptRecord {
    /// A hash of the address and the user agent, which stands in for an unknown user.
    client: [u8; 32],
    user: Option<RecordId>,
    /// The length of the file. A retry inherits it, so that it lasts through any number of them.
    whole_length: u64,
    /// The first failure, which is inherited too, because `cec` only prints the last.
    cause: Option<ErrorCode>,
    began_at: u64,
    ended_at: Option<u64>,
}

/// A `PutObject` from `cec`. It has failed if it is dropped without a successful answer.
pub(crate) struct CecAttempt {
    app: App,
    retries: Arc<CecRetries>,
    id: AttemptId,
    /// The record as the request's head describes it.
    sent: AttemptRecord,
}

impl CecRetries {
    /// Notes a `PutObject` from `cec`, and adds the attempt to the request's extensions.
    pub(crate) fn begin(
        self: &Arc<Self>,
        app: &App,
        address: Option<&Address>,
        request: &mut Request,
        context: &RequestContext,
    ) -> Option<Arc<CecAttempt>> {
        let address = address
            .filter(|_| Quirk::RetriesWithTail.applies(&context.facts) && is_put_object(request))?;
        let length = ["x-amz-decoded-content-length", "content-length"]
            .into_iter()
            .find_map(|name| header(request.headers(), name)?.parse::<u64>().ok());
        let remote = context.remote.to_string();
        let sent = AttemptRecord {
            client: hash(&[remote.as_bytes(), context.facts.user_agent.as_bytes()]),
            user: None,
            whole_length: length.unwrap_or(0),
            cause: None,
            began_at: app.service().now_micros(),
            ended_at: None,
        };
        let mut table = self.table();
        table.make_room(sent.began_at);
        table.last_number += 1;
        let path_hash = hash(&[address.gate_path().as_bytes()]);
        let id = AttemptId { path_hash, number: table.last_number };
        table.note(id, sent);
        drop(table);
        let attempt =
            Arc::new(CecAttempt { app: app.clone(), retries: Arc::clone(self), id, sent });
        request.extensions_mut().insert(Arc::clone(&attempt));
        Some(attempt)
    }

    fn table(&self) -> MutexGuard<'_, AttemptTable> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_put_object(request: &Request) -> bool {
    request.method() == Method::PUT
        && !request.headers().contains_key(copy::SOURCE)
        && Parameters::of(request.uri()).is_ok_and(|it| selector(request.method(), &it).is_empty())
}

impl CecAttempt {
    /// Notes the user, and refuses what may be the rest of a file.
    pub(super) fn admit(&self, user: RecordId) -> S3Result<()> {
        let record = AttemptRecord { user: Some(user), ..self.sent };
        let record = self.retries.table().note(self.id, record);
        if self.sent.whole_length < record.whole_length {
            let why = format!(
                "an upload of this file has just failed ({}), and cec then sends only the rest; \
                 send the whole file again, or wait a minute to send a shorter one",
                record.cause.unwrap_or(ErrorCode::BodyIncomplete).title()
            );
            return refuse(Code::InvalidRequest, why);
        }
        Ok(())
    }

    /// Notes the answer. A success also ends the failures that came before it.
    pub(crate) fn answered(&self, response: &Response) {
        let mut table = self.retries.table();
        if response.status().is_success() {
            let Some(record) = table.records.remove(&self.id) else { return };
            let ended: Vec<_> = table.earlier(self.id, record).map(|(id, _)| *id).collect();
            for id in ended {
                table.records.remove(&id);
            }
        } else if let Some(record) = table.records.get_mut(&self.id)
            && let Some(Refused(failure)) = response.extensions().get()
        {
            record.cause.get_or_insert(failure.code);
        }
    }
}

impl Drop for CecAttempt {
    fn drop(&mut self) {
        if let Some(record) = self.retries.table().records.get_mut(&self.id) {
            record.ended_at = Some(self.app.service().now_micros());
        }
    }
}

impl AttemptRecord {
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
