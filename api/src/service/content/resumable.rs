//! Resumable uploads: registered uploads whose parts arrive in separate requests, through any node.
//!
//! Invariants:
//! - A part is acknowledged only after one command has recorded both its chunks and the progress.
//!   From then on the group owns and repairs them. The chunks are freed only if the user aborts the
//!   upload or its lease expires, never because a request fails or a commit is refused.
//! - The group accepts each part number once and in order, so of two racing requests one wins, and
//!   the hashes in the progress always describe the recorded chunks.
//! - Just before the commit, every part has a write quorum on devices that are in service.
//! - With each part, the client sends a digest of the file from its start to the end of that part,
//!   so parts of two different files are never mixed.

use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::TryStreamExt;
use skep_metadata::wire::meta::v1::{
    AbortUpload, AppendUpload, ClaimedQuota, Command, ContentCommand, Entry, NewContent,
    OpenUpload, PutFile, RejectionCode, RenewUpload, TreeCommand, UploadClaim, VersionPage,
    VersionsQuery, answer, command, content_command, new_content, query, tree_command,
};
use skep_placement::ids::{RecordId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ByteStream, ContentWriteRequest, Written};
use skep_raft::errors::ProposeError;
use uuid::Uuid;

use super::extras::PutExtras;
use super::quota::Growth;
use super::upload_pin::UploadPin;
use crate::auth::rights::{Authorized, WriteContent};
use crate::request::context::RequestContext;
use crate::request::read_ids;
use crate::service::content::{PutRequest, refuse_early};
use crate::service::files::tree::entry_of;
use crate::service::paths::place::Place;
use crate::service::scan_turns::ScanKind;
use crate::service::{Service, command_of, id_bytes, required};
use crate::{limits, metrics};

mod progress;

use progress::ExpectedFile;
pub(crate) use progress::UploadProgress;

const LEASE_SECONDS: u64 = limits::RESUMABLE_UPLOAD_LEASE.as_secs();

/// The id of a resumable upload. Half of it is random, because different Raft groups can assign the
/// same upload number.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResumableId {
    upload: u64,
    version: [u8; 16],
}

/// A part as the client announces it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PartRequest {
    pub(crate) id: ResumableId,
    /// The part's number, from 0.
    pub(crate) part: u64,
    /// The value that [`UploadProgress::digest`] must have after this part.
    pub(crate) digest: [u8; 32],
}

impl Service {
    /// Opens an upload, unless its commit would certainly be refused.
    pub(crate) async fn open_resumable(
        &self,
        mut proof: Authorized<WriteContent, Place>,
        request: &PutRequest,
        part_bytes: u32,
        context: &RequestContext,
    ) -> Result<(ResumableId, UploadProgress), Failure> {
        // Visitors must not learn which names are taken, or hold storage between requests.
        if proof.who().link_session().is_some() {
            let why = "uploads through a public link cannot be resumed; send the whole file";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        refuse_unkept_conditions(request, context)?;
        let (version, bytes) = (self.draw_version().0, request.expected_length);
        let mut progress = UploadProgress::new(version, bytes.unwrap_or(0), part_bytes)?;
        self.ensure_home(&mut proof, context).await?;
        let (pin, found) = self.take_pin(&mut proof, context).await?;
        let growth = refuse_early(&proof, request, &found)?;
        progress.pin = pin;
        progress.mtime = request.mtime;
        progress.expected = match &request.condition {
            Some(sent) if sent.must_not_exist => Some(ExpectedFile::Absent),
            // A file that exists has one of these ETags. For a missing one, no commit will match.
            Some(sent) if !sent.etags_any.is_empty() => {
                Some(ExpectedFile::WithEtag(found.map(|file| file.etag).unwrap_or_default()))
            }
            _ => None,
        };
        proof.subject().name().unwrap_or_default().clone_into(&mut progress.name);
        self.refuse_over_quota(&mut proof, Growth { bytes, ..growth }, context).await?;
        let quotas = proof.quotas().into_iter().filter(|quota| quota.bytes_max != 0);
        let quotas =
            quotas.map(|of| ClaimedQuota { folder: of.root, bytes_max: of.bytes_max }).collect();
        let open = content_command::What::OpenUpload(OpenUpload {
            begun: self.now_micros(),
            lease_seconds: LEASE_SECONDS,
            job: Bytes::new(),
            claim: Some(UploadClaim {
                bytes: progress.size,
                replaced_bytes: growth.replaced,
                quotas,
            }),
            progress: progress.encode(),
        });
        let (group, command) = (proof.subject().group(), upload_command(&proof, open, context));
        let opened = self.metadata().propose(group, command, context.deadline()).await?;
        Ok((ResumableId { upload: opened.done.number, version }, progress))
    }

    /// Renews an upload's lease and returns its progress.
    pub(crate) async fn resume(
        &self,
        proof: &Authorized<WriteContent, Place>,
        id: ResumableId,
        context: &RequestContext,
    ) -> Result<UploadProgress, Failure> {
        let renew = RenewUpload { upload: id.upload, lease_seconds: LEASE_SECONDS };
        let command = upload_command(proof, content_command::What::RenewUpload(renew), context);
        let renewed = self.metadata().propose(proof.subject().group(), command, context.deadline());
        let stored = renewed.await.map_err(upload_failure)?.done.cursor;
        let progress = serde_json::from_slice::<UploadProgress>(&stored).ok();
        progress.filter(|progress| progress.version == id.version).ok_or_else(no_upload)
    }

    /// Stores the next part. Repeating the last part succeeds and changes nothing.
    pub(crate) async fn put_part(
        &self,
        proof: Authorized<WriteContent, Place>,
        request: PartRequest,
        body: ByteStream,
        context: &RequestContext,
    ) -> Result<UploadProgress, Failure> {
        let mut progress = self.resume(&proof, request.id, context).await?;
        if progress.parts.checked_sub(1) == Some(request.part) && progress.digest == request.digest
        {
            return Ok(progress);
        }
        if request.part != progress.parts || progress.next_part_bytes() == 0 {
            return Err(out_of_order());
        }
        let begun = tokio::time::Instant::now();
        let written = self.write_part(&proof, &mut progress, body, context).await?;
        if progress.digest != request.digest {
            let why = "the part was not stored: it or an earlier part does not match the digest";
            return Err(Failure::new(ErrorCode::ChecksumMismatch, why));
        }
        let append = content_command::What::AppendUpload(AppendUpload {
            upload: request.id.upload,
            part: request.part,
            chunks: Vec::new(),
            lease_seconds: LEASE_SECONDS,
            progress: progress.encode(),
        });
        let command = upload_command(&proof, append, context);
        let deadline = context.after_transfer(begun.elapsed()).deadline();
        read_ids::commit(written, command, deadline).await.map_err(upload_failure)?;
        Ok(progress)
    }

    /// Makes the next part durable and adds it to `progress`.
    async fn write_part(
        &self,
        proof: &Authorized<WriteContent, Place>,
        progress: &mut UploadProgress,
        body: ByteStream,
        context: &RequestContext,
    ) -> Result<Written, Failure> {
        let writing = ContentWriteRequest {
            datasource: proof.subject().datasource(),
            actor: proof.actor(),
            account: crate::request::account::bytes(),
            expected_length: Some(progress.next_part_bytes()),
            want_md5: false,
            is_part: true,
            request_id: context.request_id.to_string(),
            from: context.remote.to_string(),
            rights_index: proof.index(),
        };
        // The upload's claim counts only recorded parts, and any number of requests may send one.
        let body = self.arriving.limit(proof.quotas(), body);
        let hashes = Arc::new(Mutex::new(progress.begin_part()));
        let running = Arc::clone(&hashes);
        let hashed: ByteStream = Box::pin(body.inspect_ok(move |piece| {
            metrics::received(u64::try_from(piece.len()).unwrap_or(u64::MAX));
            running.lock().expect("no holder of this lock panics").update(piece);
        }));
        let written = self.chunks().write(writing, hashed).await?;
        progress.finish_part(&hashes.lock().expect("no holder of this lock panics"));
        Ok(written)
    }

    /// Makes a complete upload a version of the file at the proof's place, which may differ from
    /// the one that it was opened for. Returns the file with that version. A repeated commit
    /// succeeds for a day, and then as long as the version is among the file's latest ones.
    pub(crate) async fn commit_resumable(
        &self,
        mut proof: Authorized<WriteContent, Place>,
        id: ResumableId,
        request: PutRequest,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let keyed = context.once().at_most_once(RecordId(id.version));
        let failure = match self.commit_open_upload(&proof, id, request, &keyed).await {
            Ok(entry) => return Ok(entry),
            Err(failure) => failure,
        };
        if let Ok(Some(receipt)) =
            self.receipt(&proof, proof.subject().group(), &keyed.continued()).await
        {
            return required(receipt.into_result().entry, "entry");
        }
        // Another commit or an abort may have ended the upload while this one checked it.
        let failure = match failure.code {
            ErrorCode::Unavailable => self
                .resume(&proof, id, &context.continued())
                .await
                .err()
                .filter(|it| it.code == ErrorCode::NotFound)
                .unwrap_or(failure),
            _ => failure,
        };
        let path = Some(proof.subject().entry());
        let question = query::What::Versions(VersionsQuery {
            path,
            before: 0,
            limit: limits::PAGE_ENTRIES,
            ..Default::default()
        });
        let answer = self.query_creating_home(&mut proof, question, &context.continued()).await;
        match answer.map(|answer| answer.what) {
            Ok(Some(answer::What::Versions(page))) => file_with(page, id).ok_or(failure),
            Err(unread) if failure.code != ErrorCode::Unknown => Err(unread),
            Ok(_) | Err(_) => Err(failure),
        }
    }

    async fn commit_open_upload(
        &self,
        proof: &Authorized<WriteContent, Place>,
        id: ResumableId,
        request: PutRequest,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let progress = self.resume(proof, id, context).await?;
        let blake3 = progress.blake3.ok_or_else(|| {
            Failure::new(ErrorCode::Conflict, format!("part {} is missing", progress.parts))
        })?;
        let place = proof.subject();
        // The check asks the devices for every shard, and a refused commit can be repeated at will.
        let turn = self.scan_turns().wait(ScanKind::UploadCheck).await?;
        self.chunks().check_upload(place.datasource(), id.upload).await?;
        drop(turn);
        let context = &context.continued();
        let pin = self.pin_of(&progress, place, &request, context).await?;
        let from = Some(new_content::From::Upload(id.upload));
        let request = PutRequest {
            mtime: if request.mtime == 0 { progress.mtime } else { request.mtime },
            condition: progress.condition(place.name(), request.condition),
            recursive: request.recursive,
            ..PutRequest::default()
        };
        let put = tree_command::What::PutFile(PutFile {
            version: id_bytes(id.version),
            size: progress.size,
            blake3: Bytes::copy_from_slice(&blake3),
            content: Some(NewContent { from, key_version: 0 }),
            ..self.put_command(place, pin, &request, PutExtras::default())?
        });
        let what = command::What::Tree(TreeCommand { what: Some(put) });
        let proposed = self.propose_stored(proof, what, context).await;
        entry_of(proposed.map_err(|failure| failure.at(&place.path().to_string()))?, place)
    }

    /// Returns the part of an upload's pin that applies to a commit. A commit that names the file's
    /// folder, or says which file it expects, replaces that part. Otherwise the upload could never
    /// be committed after a change that its client has seen. Naming a higher folder is not enough,
    /// because a restricted one below it would be recreated without its restriction.
    async fn pin_of(
        &self,
        progress: &UploadProgress,
        place: &Place,
        request: &PutRequest,
        context: &RequestContext,
    ) -> Result<UploadPin, Failure> {
        let (mut pin, sent) = (progress.pin, request.condition.clone().unwrap_or_default());
        if place.name() != Some(&progress.name) || sent.must_not_exist || !sent.etags_any.is_empty()
        {
            pin.ignores_file = true;
        }
        if !sent.within.is_empty()
            && pin.folder.is_some_and(|folder| !sent.within.contains(&id_bytes(folder)))
        {
            let mut parent = place.entry();
            parent.names.pop();
            let found = self.entries_at(place, &[parent], context).await?;
            if found.iter().flatten().any(|parent| sent.within.contains(&parent.entry)) {
                pin.folder = None;
            }
        }
        Ok(pin)
    }

    /// Frees the parts of an upload that has not been committed.
    pub(crate) async fn abort_resumable(
        &self,
        proof: Authorized<WriteContent, Place>,
        id: ResumableId,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        self.resume(&proof, id, context).await?;
        let abort = content_command::What::AbortUpload(AbortUpload { upload: id.upload });
        let (group, command) = (proof.subject().group(), upload_command(&proof, abort, context));
        self.metadata()
            .propose(group, command, context.deadline())
            .await
            .map_err(upload_failure)?;
        Ok(())
    }
}

/// Refuses those conditions of an opening request that would not bind its commit.
fn refuse_unkept_conditions(request: &PutRequest, context: &RequestContext) -> Result<(), Failure> {
    let sent = request.condition.clone().unwrap_or_default();
    if sent.must_exist
        || sent.unmodified_since != 0
        || !sent.etags_none.is_empty()
        || sent.fence.max(context.conditions.fence) != 0
    {
        let why = "an upload can be opened with `If-Match: \"ETAG\"` or `If-None-Match: *`; send \
                   any other condition, and X-Skep-Fence, with its commit";
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(())
}

/// Builds a command that touches no entry. Locks and conditions apply only to the commit.
fn upload_command(
    proof: &Authorized<WriteContent, Place>,
    what: content_command::What,
    context: &RequestContext,
) -> Command {
    let what = command::What::Content(ContentCommand { what: Some(what) });
    command_of(proof.actor(), proof.index(), what, &context.aside())
}

/// Converts a failure. Another user's upload is answered like a missing one.
fn upload_failure(error: ProposeError) -> Failure {
    use RejectionCode::{Forbidden, UploadExpired, UploadNotFound, UploadOutOfOrder};
    let ProposeError::Rejected(rejection) = &error else { return error.into() };
    match rejection.code() {
        UploadNotFound | UploadExpired | Forbidden => no_upload(),
        UploadOutOfOrder => out_of_order(),
        _ => error.into(),
    }
}

fn no_upload() -> Failure {
    Failure::new(ErrorCode::NotFound, "this upload does not exist or has ended")
}

fn out_of_order() -> Failure {
    Failure::new(ErrorCode::Conflict, "this is not the next part; ask for the upload's progress")
}

impl fmt::Display for ResumableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.upload, Uuid::from_bytes(self.version))
    }
}

impl FromStr for ResumableId {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let (upload, version) = text.split_once('.').ok_or_else(no_upload)?;
        match (upload.parse(), Uuid::try_parse(version)) {
            (Ok(upload), Ok(version)) => Ok(Self { upload, version: version.into_bytes() }),
            _malformed => Err(no_upload()),
        }
    }
}

/// Returns the file as it was with the upload's version, if that is on the page.
fn file_with(page: VersionPage, id: ResumableId) -> Option<Entry> {
    let version = page.versions.into_iter().find(|it| it.version.as_ref() == id.version)?;
    Some(Entry {
        etag: VersionId(id.version).to_string(),
        version: version.version,
        version_number: version.number,
        size: version.size,
        mtime: version.mtime,
        md5: version.md5,
        blake3: version.blake3,
        ..page.entry?
    })
}
