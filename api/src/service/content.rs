//! Reads and writes file contents.
//!
//! A write follows the order that the whole system depends on: make the bytes durable, recheck the
//! rights, then reference the bytes in one command. Until then [`Written`] owns the bytes, so an
//! early return deletes them.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use skep_admission::out_of_line;
use skep_metadata::wire::meta::v1::{Absence, Entry, Precondition, PutFile};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ByteStream, ContentWriteRequest, Written};
use tokio::time::Instant;

use self::extras::PutExtras;
use self::upload_pin::{UploadPin, arrives_promptly};
use super::{Service, id_bytes};
use crate::auth::rights::{Authorized, WriteContent};
use crate::metrics;
use crate::request::context::RequestContext;
use crate::service::content::quota::Growth;
use crate::service::files::tree::{is_folder, parent_fault};
use crate::service::paths::place::Place;

pub(super) mod arriving_bytes;
pub(super) mod checked_download;
pub(crate) mod extras;
mod listed_file;
pub(crate) mod lost;
pub(crate) mod multipart;
mod open_file;
pub(crate) mod quota;
pub(crate) mod resumable;
mod reuse;
mod short_upload;
mod text;
pub(crate) mod unrestored;
pub(super) mod upload_pin;
pub(crate) mod verdict;

pub(crate) use open_file::Destination;
pub use open_file::{OpenFile, OpenRequest};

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

/// An upload that is ready for its commit.
struct StoredBody {
    pin: UploadPin,
    written: Written,
    /// The start of the transfer.
    begun: Instant,
}

impl Service {
    /// Stores the body as a new file or version. A body that is interrupted or has the wrong length
    /// leaves nothing behind.
    ///
    /// # Errors
    /// Any [`ErrorCode`] except those specific to reads. After [`ErrorCode::Unknown`], the version
    /// may or may not exist.
    pub(crate) async fn put_file(
        &self,
        proof: Authorized<WriteContent, Place>,
        request: PutRequest,
        extras: PutExtras,
        body: ByteStream,
        context: &RequestContext,
    ) -> Result<PutResult, Failure> {
        out_of_line::pinned(pin!(self.store_file(proof, request, extras, body, context))).await
    }

    async fn store_file(
        &self,
        mut proof: Authorized<WriteContent, Place>,
        request: PutRequest,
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
        // The steps that a small upload skips are boxed, so that its future stays small.
        if context.repeatable.is_some()
            && let Some(put) = Box::pin(self.earlier_upload(&proof, &mut body, context)).await?
        {
            return Ok(put);
        }
        self.ensure_home(&mut proof, context).await?;
        let StoredBody { pin, written, begun } = if short_upload::applies(&request, context) {
            Box::pin(short_upload::store(self, &mut proof, &request, &extras, body, context))
                .await?
        } else {
            self.check_and_store(&mut proof, &request, &extras, body, context).await?
        };
        let context = context.after_transfer(begun.elapsed());
        if let Some(fault) = self.checksum_fault(&request, &written) {
            return Err(fault);
        }
        let took = u64::try_from(begun.elapsed().as_micros()).unwrap_or(0);
        let put = PutFile {
            upload_micros: if extras.visitor_marks.is_empty() { 0 } else { took },
            size: written.size,
            blake3: Bytes::copy_from_slice(&written.blake3),
            md5: md5_bytes(&written),
            ..self.put_command(proof.subject(), pin, &request, extras)?
        };
        let proof = Arc::new(proof);
        let proposed = self.commit_content(Arc::clone(&proof), put, written, &context).await;
        let place = proof.subject();
        let proposed = proposed.map_err(|failure| failure.at(&place.path().to_string()))?;
        // A visitor must not learn whether their empty file was still there.
        let created = proposed.done.created || place.workspace().link.is_some();
        let mut entry = crate::service::files::tree::entry_of(proposed, place)?;
        if place.workspace().link.is_some() {
            Box::pin(self.after_visitor_upload(place, &mut entry)).await;
        }
        Ok(PutResult { entry, created })
    }

    /// Checks an upload, and then stores its body. Limits a body of unknown length to the quota.
    async fn check_and_store(
        &self,
        proof: &mut Authorized<WriteContent, Place>,
        request: &PutRequest,
        extras: &PutExtras,
        mut body: ByteStream,
        context: &RequestContext,
    ) -> Result<StoredBody, Failure> {
        // Inline bodies are so small that an early check would save nothing. The commit checks
        // them.
        let inline = request.expected_length.filter(|length| *length <= INLINE_LENGTH_BYTES_MAX);
        let mut pin = UploadPin::AT_COMMIT;
        if let Some(length) = inline {
            if !arrives_promptly(&mut body, length).await {
                pin = Box::pin(self.take_pin(proof, context)).await?.0;
            }
        } else {
            let growth;
            (pin, growth) = Box::pin(self.check_before_body(proof, request, context)).await?;
            if request.expected_length.is_none() {
                body = self.within_quota(proof, growth, body)?;
            }
        }
        if extras.implicit_parents && pin.folder.is_some() {
            pin = Box::pin(self.loosened(pin, proof.subject(), context)).await?;
        }
        let begun = Instant::now();
        let body = self.arriving.limit(proof.quotas(), body);
        let writing = write_request(proof, request, extras, context);
        let written = self.write_body(proof.subject(), writing, body).await?;
        Ok(StoredBody { pin, written, begun })
    }

    /// Takes the pin of a long upload, and refuses the upload if it cannot succeed.
    async fn check_before_body(
        &self,
        proof: &mut Authorized<WriteContent, Place>,
        request: &PutRequest,
        context: &RequestContext,
    ) -> Result<(UploadPin, Growth), Failure> {
        let (pin, found) = self.take_pin(proof, context).await?;
        let growth = if proof.who().identity().link {
            Box::pin(self.check_not_used_up(proof.subject().workspace(), context.deadline()))
                .await?;
            Growth { entries: 1, ..Growth::default() }
        } else {
            match refuse_early(proof, request, &found) {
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
        let bytes = request.expected_length;
        self.refuse_over_quota(proof, Growth { bytes, ..growth }, context).await?;
        Ok((pin, growth))
    }

    async fn write_body(
        &self,
        place: &Place,
        writing: ContentWriteRequest,
        body: ByteStream,
    ) -> Result<Written, Failure> {
        let body = short_upload::reading_ahead(self, &writing, body);
        let counted: ByteStream = Box::pin(body.inspect(|piece| {
            if let Ok(bytes) = piece {
                metrics::received(u64::try_from(bytes.len()).unwrap_or(u64::MAX));
            }
        }));
        self.chunks()
            .write(writing, counted)
            .await
            .map_err(|error| Failure::from(error).at(&place.path().to_string()))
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

    /// Builds the command that commits any kind of upload, without its content, size and hashes.
    fn put_command(
        &self,
        place: &Place,
        pin: UploadPin,
        request: &PutRequest,
        extras: PutExtras,
    ) -> Result<PutFile, Failure> {
        Ok(PutFile {
            path: Some(place.entry()),
            entry: id_bytes(self.draw_entry().0),
            version: id_bytes(self.draw_version().0),
            description: request.description.clone(),
            implicit_parents: extras.implicit_parents,
            visitor_marks: extras.visitor_marks.clone(),
            editor: extras.editor.clone(),
            properties: extras.into_properties(),
            mtime: request.mtime,
            media_type: request.media_type.clone(),
            condition: self.pinned(pin, place, request.condition.clone())?,
            recursive: request.recursive,
            parents: self.parent_ids(place, request.recursive),
            keep_both: place.workspace().link.is_some(),
            ..PutFile::default()
        })
    }

    /// Builds the failure for a version whose content was pruned.
    pub(crate) fn pruned(&self, place: &Place) -> Failure {
        let policy = self
            .policy_of(place.datasource())
            .map_or_else(String::new, |name| format!(" {name:?}"));
        Failure::new(
            ErrorCode::Gone,
            format!(
                "{}: this content was deleted, purged, or pruned by the versioning \
                 policy{policy}; an administrator may still be able to restore a deleted version",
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
