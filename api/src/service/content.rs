//! Reads and writes file contents.
//!
//! A write follows the order that the whole system depends on: make the bytes durable, recheck the
//! rights, then reference the bytes in one command. Until then [`Written`] owns the bytes, so an
//! early return deletes them.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use skep_metadata::wire::meta::v1::{
    Absence, ContentAnswer, ContentQuery, Entry, Precondition, PutFile, VersionRecord, answer,
    query,
};
use skep_placement::ids::{DatasourceId, VersionId};
use tokio::time::Instant;

use self::checked_download::with_rights_checks;
use self::extras::PutExtras;
use self::upload_pin::{UploadPin, arrives_promptly};
use super::audit::reads::AuditedRead;
use super::{Service, id_bytes, required};
use crate::auth::rights::{Action, Authorized, ContentAction, PreviewContent, WriteContent};
use crate::error_code::{ErrorCode, Failure};
use crate::ports::{ByteStream, ContentWriteRequest, ReadRequest, Written};
use crate::request::context::RequestContext;
use crate::service::content::quota::Growth;
use crate::service::files::tree::{StatRequest, absent_or_fault, is_folder, parent_fault};
use crate::service::paths::place::Place;
use crate::{limits, metrics};

pub(super) mod arriving_bytes;
pub(super) mod checked_download;
pub(crate) mod extras;
mod listed_file;
pub(crate) mod multipart;
pub(crate) mod quota;
pub(crate) mod resumable;
mod reuse;
mod text;
pub(super) mod upload_pin;

/// The points at which a crash test can end the process during a multipart upload.
pub const FAILPOINTS: &[&str] =
    &["multipart-part-stored", "multipart-before-join", "multipart-joined"];

/// Bodies up to this length are stored inline in the metadata.
const INLINE_LENGTH_BYTES_MAX: u64 = skep_placement::limits::INLINE_LENGTH_BYTES_MAX as u64;

/// The options for writing a file.
#[derive(Clone, Debug, Default)]
pub struct PutRequest {
    /// The length that the client declared, in bytes.
    pub expected_length: Option<u64>,
    /// The MD5 hash that the body must have.
    pub expected_md5: Option<[u8; 16]>,
    /// The media type as sent. If empty, it is guessed from the name.
    pub media_type: String,
    /// A text that is shown with the new version.
    pub description: String,
    /// The modification time in microseconds, or 0 for the current time.
    pub mtime: u64,
    /// The precondition, which is evaluated at commit.
    pub condition: Option<Precondition>,
    /// Creates missing parents.
    pub recursive: bool,
}

/// The result of writing a file.
#[derive(Clone, Debug)]
pub struct PutResult {
    /// The file after the write.
    pub entry: Entry,
    /// True for a new file, false for a new version of an existing file.
    pub created: bool,
}

/// The version and range of a file to open.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenRequest {
    /// The version to read, or `None` for the current one.
    pub version: Option<VersionId>,
    /// The expected offset of the read.
    pub offset: u64,
    /// The expected length of the read, or 0 to read to the end.
    pub length: u64,
}

/// A file that is open for reading.
#[derive(Debug)]
pub struct OpenFile {
    service: Service,
    proof: Authorized<PreviewContent, Place>,
    first: ContentAnswer,
    asked: OpenRequest,
    /// The file's entry.
    pub entry: Entry,
    /// The opened version.
    pub version: VersionRecord,
}

impl Service {
    /// Opens a file for reading.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::IsAFolder`], [`ErrorCode::Gone`] for a version that
    /// was pruned; [`ErrorCode::Unavailable`].
    pub async fn open_file<A: ContentAction>(
        &self,
        proof: Authorized<A, Place>,
        request: OpenRequest,
        context: &RequestContext,
    ) -> Result<OpenFile, Failure> {
        let mut proof = proof.into_reading();
        let first = self.query_content(&mut proof, request, context).await?;
        let entry = required(first.entry.clone(), "entry")?;
        if is_folder(&entry) {
            return Err(Failure::new(
                ErrorCode::IsAFolder,
                format!("{}: this is a folder, not a file", proof.subject().path()),
            ));
        }
        let version = required(first.version.clone(), "version")?;
        Ok(OpenFile { service: self.clone(), proof, first, asked: request, entry, version })
    }

    /// Stores the body as a new file or version. A body that is interrupted or has the wrong length
    /// leaves nothing behind.
    ///
    /// # Errors
    /// Any [`ErrorCode`] except those specific to reads. After [`ErrorCode::Unknown`], the version
    /// may or may not exist.
    pub async fn put_file(
        &self,
        proof: Authorized<WriteContent, Place>,
        request: PutRequest,
        body: ByteStream,
        context: &RequestContext,
    ) -> Result<PutResult, Failure> {
        self.put_file_with(proof, request, PutExtras::default(), body, context).await
    }

    /// Like [`Service::put_file`], with the options that only some protocols have.
    pub(crate) async fn put_file_with(
        &self,
        mut proof: Authorized<WriteContent, Place>,
        mut request: PutRequest,
        extras: PutExtras,
        mut body: ByteStream,
        context: &RequestContext,
    ) -> Result<PutResult, Failure> {
        if proof.subject().is_root_folder() {
            return Err(Failure::new(
                ErrorCode::IsAFolder,
                format!("{}: a workspace is a folder, not a file", proof.subject().path()),
            ));
        }
        super::sharing::uploads::check_file(proof.subject(), proof.who())?;
        if let Some(put) = self.earlier_upload(&proof, &mut body, context).await? {
            return Ok(put);
        }
        self.ensure_home(&mut proof, context).await?;
        // Inline bodies are so small that an early check would save nothing. The commit checks
        // them.
        let inline = request.expected_length.filter(|length| *length <= INLINE_LENGTH_BYTES_MAX);
        let mut pin = UploadPin::default();
        if let Some(length) = inline {
            if !arrives_promptly(&mut body, length).await {
                let found = self.stat_creating_home(&mut proof, StatRequest::default(), context);
                let found = Box::pin(found).await?;
                pin = UploadPin::of(proof.subject(), &found);
            }
        } else {
            let found =
                self.stat_creating_home(&mut proof, StatRequest::default(), context).await?;
            pin = UploadPin::of(proof.subject(), &found);
            let growth = if proof.who().identity().link {
                Box::pin(self.check_not_used_up(proof.subject().workspace(), context.deadline()))
                    .await?;
                Growth { entries: 1, ..Growth::default() }
            } else {
                match refuse_early(&proof, &request, &found) {
                    // A retry may have broken its own condition. Only the commit can tell.
                    Err(failure)
                        if failure.code == ErrorCode::PreconditionFailed
                            && context.repeatable.is_some() =>
                    {
                        Growth::default()
                    }
                    checked => checked?,
                }
            };
            self.refuse_over_quota(
                &mut proof,
                Growth { bytes: request.expected_length, ..growth },
                context,
            )
            .await?;
            if request.expected_length.is_none() {
                body = self.within_quota(&proof, growth, body)?;
            }
        }
        if extras.implicit_parents && pin.folder.is_some() {
            pin = Box::pin(self.loosened(pin, proof.subject(), context)).await?;
        }
        let (begun, body) = (Instant::now(), self.arriving.limit(proof.quotas(), body));
        let writing = write_request(&proof, &request, &extras, context);
        let written = self.write_body(&proof, writing, body).await?;
        let context = context.after_transfer(begun.elapsed());
        if let Some(fault) = self.checksum_fault(&request, &written) {
            return Err(fault);
        }
        request.condition = self.pinned(pin, request.condition)?;
        let put = PutFile {
            size: written.size,
            blake3: Bytes::copy_from_slice(&written.blake3),
            md5: md5_bytes(&written),
            ..self.put_command(proof.subject(), &request, extras)
        };
        self.commit(proof, put, written, &context).await
    }

    async fn write_body<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        writing: ContentWriteRequest,
        body: ByteStream,
    ) -> Result<Written, Failure> {
        let counted: ByteStream = Box::pin(body.inspect(|piece| {
            if let Ok(bytes) = piece {
                metrics::received(u64::try_from(bytes.len()).unwrap_or(u64::MAX));
            }
        }));
        self.chunks()
            .write(writing, counted)
            .await
            .map_err(|error| Failure::from(error).at(&proof.subject().path().to_string()))
    }

    fn checksum_fault(&self, request: &PutRequest, written: &Written) -> Option<Failure> {
        let expected = request.expected_md5?;
        (written.md5 != Some(expected)).then(|| {
            Failure::new(
                ErrorCode::ChecksumMismatch,
                "nothing was stored: the received bytes do not match the MD5 in the request; \
                 send the file again",
            )
        })
    }

    /// Commits the written content as a new version.
    async fn commit(
        &self,
        proof: Authorized<WriteContent, Place>,
        put: PutFile,
        written: Written,
        context: &RequestContext,
    ) -> Result<PutResult, Failure> {
        let place = proof.subject().clone();
        let proposed = self.commit_content(proof, put, written, context).await;
        let proposed = proposed.map_err(|failure| failure.at(&place.path().to_string()))?;
        let created = proposed.done.created;
        let mut entry = crate::service::files::tree::entry_of(proposed, &place)?;
        if place.workspace().link.is_some() {
            Box::pin(self.after_visitor_upload(&place, &mut entry)).await;
        }
        Ok(PutResult { entry, created })
    }

    /// Builds the command for a write, without its content, size and hashes.
    fn put_command(&self, place: &Place, request: &PutRequest, extras: PutExtras) -> PutFile {
        PutFile {
            path: Some(place.entry()),
            entry: id_bytes(self.draw_entry().0),
            version: id_bytes(self.draw_version().0),
            description: request.description.clone(),
            implicit_parents: extras.implicit_parents,
            properties: extras.into_properties(self.metadata().level()),
            mtime: request.mtime,
            media_type: request.media_type.clone(),
            condition: request.condition.clone(),
            recursive: request.recursive,
            parents: self.parent_ids(place, request.recursive),
            keep_both: place.workspace().link.is_some(),
            ..PutFile::default()
        }
    }

    /// Builds the failure for a version whose content was pruned.
    pub(crate) fn pruned(&self, place: &Place) -> Failure {
        let policy = self
            .policy_of(place.datasource())
            .map_or_else(String::new, |name| format!(" {name:?}"));
        Failure::new(
            ErrorCode::Gone,
            format!(
                "{}: this content is not kept any more; it was deleted, purged by an \
                 administrator, or pruned by the versioning policy{policy}",
                place.path()
            ),
        )
    }

    /// Returns the name of a datasource's versioning policy.
    pub(crate) fn policy_of(&self, datasource: DatasourceId) -> Option<String> {
        let view = self.metadata().system_stale();
        let policy = view
            .datasource(datasource)
            .ok()
            .flatten()
            .and_then(|datasource| view.policy_of(&datasource).ok());
        policy.map(|policy| policy.name)
    }

    async fn query_content(
        &self,
        proof: &mut Authorized<PreviewContent, Place>,
        request: OpenRequest,
        context: &RequestContext,
    ) -> Result<ContentAnswer, Failure> {
        let question = ContentQuery {
            path: Some(proof.subject().entry()),
            version: request
                .version
                .map(|version| Bytes::copy_from_slice(&version.0))
                .unwrap_or_default(),
            offset: request.offset,
            length: request.length,
            chunks_max: limits::CHUNKS_PER_PAGE,
            at: if request.version.is_some() { 0 } else { proof.subject().instant() },
            ..ContentQuery::default()
        };
        let answer =
            self.query_creating_home(proof, query::What::Content(question), context).await?;
        match answer.what {
            Some(answer::What::Absence(absence)) if absence.pruned => {
                Err(self.pruned(proof.subject()))
            }
            Some(answer::What::Content(content)) => Ok(content),
            Some(answer::What::Entry(entry)) if is_folder(&entry) => Err(Failure::new(
                ErrorCode::IsAFolder,
                format!("{}: this is a folder, not a file", proof.subject().path()),
            )),
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }
}

fn write_request(
    proof: &Authorized<WriteContent, Place>,
    request: &PutRequest,
    extras: &PutExtras,
    context: &RequestContext,
) -> ContentWriteRequest {
    ContentWriteRequest {
        datasource: proof.subject().datasource(),
        actor: proof.actor(),
        account: crate::request::account::bytes(),
        expected_length: request.expected_length,
        want_md5: extras.want_md5 || request.expected_md5.is_some(),
        is_part: false,
        request_id: context.request_id.to_string(),
        from: context.remote.to_string(),
        rights_index: proof.index(),
    }
}

fn md5_bytes(written: &Written) -> Bytes {
    written.md5.map(|md5| Bytes::copy_from_slice(&md5)).unwrap_or_default()
}

/// Checks a write before its body is read, and refuses it if it cannot succeed. Otherwise
/// returns how much it would add to the quota usage. The commit repeats these checks.
pub(super) fn refuse_early(
    proof: &Authorized<WriteContent, Place>,
    request: &PutRequest,
    found: &Result<Entry, Absence>,
) -> Result<Growth, Failure> {
    let (place, condition) = (proof.subject(), request.condition.as_ref());
    let shown = place.path().to_string();
    match found {
        Ok(entry) if is_folder(entry) => Err(Failure::new(
            ErrorCode::IsAFolder,
            format!("{shown}: a folder with this name exists"),
        )),
        Ok(entry) => match condition.filter(|condition| !may_hold(condition, entry)) {
            Some(_) => Err(Failure::new(
                ErrorCode::PreconditionFailed,
                format!("{shown}: it exists or has changed since"),
            )),
            None => Ok(Growth { replaced: entry.size, ..Growth::default() }),
        },
        // The caller may be allowed to add to a folder without seeing it.
        Err(_) if proof.reach().is_some() => Ok(Growth::default()),
        Err(absence) => {
            let fault = parent_fault(place, absence)
                .filter(|fault| !request.recursive || fault.code != ErrorCode::ParentNotFound);
            let wanted = condition
                .is_some_and(|condition| condition.must_exist || !condition.etags_any.is_empty());
            match fault {
                Some(fault) => Err(fault),
                None if wanted => Err(Failure::new(
                    ErrorCode::PreconditionFailed,
                    format!("{shown}: it does not exist"),
                )),
                None => {
                    Ok(Growth { entries: names_missing(place, absence.depth), ..Growth::default() })
                }
            }
        }
    }
}

/// Returns false if the condition certainly fails for this entry. This partial check avoids reading
/// a body needlessly.
pub(super) fn may_hold(condition: &Precondition, entry: &Entry) -> bool {
    let matches_any = condition.etags_any.is_empty() || condition.etags_any.contains(&entry.etag);
    !condition.must_not_exist && matches_any && !condition.etags_none.contains(&entry.etag)
}

/// Returns the number of path components that do not exist yet.
fn names_missing(place: &Place, found: u64) -> u64 {
    let names = u64::try_from(place.root_depth() + place.below().len()).unwrap_or(u64::MAX);
    names.saturating_sub(found)
}

/// Public: an open file holds the proof with which it was opened.
impl OpenFile {
    /// Returns the version's size in bytes.
    pub(crate) fn size(&self) -> u64 {
        self.version.size
    }

    /// Returns the modification time in microseconds. For the current version this is the entry's
    /// time, which a client may have changed after the write.
    pub(crate) fn mtime(&self) -> u64 {
        if self.version.version == self.entry.version {
            self.entry.mtime
        } else {
            self.version.mtime
        }
    }

    /// Returns the unquoted ETag, which is the version's id.
    pub(crate) fn etag(&self) -> String {
        VersionId::try_from(self.version.version.as_ref()).unwrap_or_default().to_string()
    }

    /// The place of the file.
    pub(crate) fn place(&self) -> &Place {
        self.proof.subject()
    }

    /// Streams a range of the opened version. The caller must have checked the range against
    /// [`OpenFile::size`]. The stream fails if the user loses read access. For a link visitor,
    /// this counts as a download.
    pub(crate) async fn read(
        self,
        offset: u64,
        length: u64,
        context: &RequestContext,
    ) -> Result<ByteStream, Failure> {
        if self.proof.who().identity().link {
            let content = [&self.entry.entry[..], &self.version.version].concat();
            Box::pin(self.service.take_download(&self.proof, &content, context)).await?;
        }
        self.read_uncounted(offset, length, context).await
    }

    /// Like [`OpenFile::read`], but does not count a download. This is for bytes that are not sent
    /// to the client, or that belong to an archive which was counted already.
    pub(crate) async fn read_uncounted(
        mut self,
        offset: u64,
        length: u64,
        context: &RequestContext,
    ) -> Result<ByteStream, Failure> {
        let datasource = self.proof.subject().datasource();
        if !self.covers(offset, length) {
            let pinned = VersionId::try_from(self.version.version.as_ref()).ok();
            let request = OpenRequest { version: pinned, offset, length };
            self.first =
                Box::pin(self.service.query_content(&mut self.proof, request, context)).await?;
        }
        self.audit_read(context);
        let read =
            (crate::service::files::tree::entry_id(&self.entry), self.proof.who().identity().user);
        self.service.waiting_reads.add(datasource, read);
        if length == 0 {
            return Ok(Box::pin(stream::empty()));
        }
        let reader = crate::request::account::bytes();
        let bytes = self.service.chunks().read(ReadRequest {
            datasource,
            reader,
            connection: context.connection.clone(),
            first: self.first,
            offset,
            length,
        });
        Ok(with_rights_checks(bytes, self.service, self.proof, &self.entry, context.clone()))
    }

    /// Records in the audit log that the caller has seen the content.
    pub(crate) fn audit_read(&self, context: &RequestContext) {
        let read = AuditedRead::Content(&self.version);
        self.service.audit_read(&self.proof, &self.entry, read, context);
    }

    /// Returns true if the manifest page that was already fetched can be used for this range.
    fn covers(&self, offset: u64, length: u64) -> bool {
        let end_asked = if self.asked.length == 0 {
            u64::MAX
        } else {
            self.asked.offset.saturating_add(self.asked.length)
        };
        self.first.is_inlined
            || (offset == self.asked.offset && offset.saturating_add(length) <= end_asked)
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Entry, Precondition};

    use super::may_hold;

    #[test]
    fn conditions_that_cannot_hold_are_seen_early() {
        let entry = Entry { etag: "v1".to_owned(), ..Entry::default() };
        let etags = |any: &[&str], none: &[&str]| Precondition {
            etags_any: any.iter().map(|etag| (*etag).to_owned()).collect(),
            etags_none: none.iter().map(|etag| (*etag).to_owned()).collect(),
            ..Precondition::default()
        };
        assert!(may_hold(&etags(&["v0", "v1"], &[]), &entry));
        assert!(!may_hold(&etags(&["v0"], &[]), &entry));
        assert!(!may_hold(&etags(&[], &["v1"]), &entry));
        assert!(!may_hold(
            &Precondition { must_not_exist: true, ..Precondition::default() },
            &entry
        ));
        assert!(may_hold(&Precondition { must_exist: true, ..Precondition::default() }, &entry));
    }
}
