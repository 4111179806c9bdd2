//! Opens a version of a file, and streams its bytes.

use bytes::Bytes;
use futures_util::stream;
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{
    ContentAnswer, ContentQuery, Entry, VersionRecord, answer, query,
};
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ByteStream, ReadRequest};

use super::checked_download::with_rights_checks;
use super::lost;
use crate::auth::rights::{Authorized, ContentAction, PreviewContent};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::audit::reads::AuditedRead;
use crate::service::audit::refused_item::audit_if_hidden;
use crate::service::files::tree::{absent_or_fault, is_folder};
use crate::service::paths::place::Place;
use crate::service::{Service, required};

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

impl OpenRequest {
    /// Opens a version at an offset that no file has, so that nothing of its content is fetched.
    pub(crate) fn without_content(version: Option<VersionId>) -> Self {
        Self { version, offset: u64::MAX, length: 0 }
    }
}

/// The receiver of a file's bytes, which decides how they are verified.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Destination {
    /// The body of an answer.
    Client,
    /// Another file, or any other use within the cluster.
    Cluster,
}

/// A file that is open for reading.
#[derive(Debug)]
pub struct OpenFile {
    pub(super) service: Service,
    pub(super) proof: Authorized<PreviewContent, Place>,
    pub(super) first: ContentAnswer,
    pub(super) asked: OpenRequest,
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
        let mut first = self.query_content(&mut proof, request, context).await?;
        let entry = required(first.entry.take(), "entry")?;
        if is_folder(&entry) {
            return Err(Failure::new(
                ErrorCode::IsAFolder,
                format!("{}: this is a folder, not a file", proof.subject().path()),
            ));
        }
        let version = required(first.version.take(), "version")?;
        Ok(OpenFile { service: self.clone(), proof, first, asked: request, entry, version })
    }

    async fn query_content(
        &self,
        proof: &mut Authorized<PreviewContent, Place>,
        request: OpenRequest,
        context: &RequestContext,
    ) -> Result<ContentAnswer, Failure> {
        let with_hidden = Self::reads_hidden(proof);
        let question = |place: &Place| {
            query::What::Content(ContentQuery {
                path: Some(place.entry()),
                version: request
                    .version
                    .map(|version| Bytes::copy_from_slice(&version.0))
                    .unwrap_or_default(),
                offset: request.offset,
                length: request.length,
                chunks_max: limits::CHUNKS_PER_PAGE,
                at: if request.version.is_some() { 0 } else { place.instant() },
                with_hidden,
                ..ContentQuery::default()
            })
        };
        match self.query_creating_home_with(proof, &question, context).await?.what {
            Some(answer::What::Absence(absence)) if absence.pruned => {
                Err(self.pruned(proof.subject()))
            }
            Some(answer::What::Absence(absence)) if absence.marker != 0 => {
                let marker = absence.marker;
                let is_null_marker = absence.is_null_marker;
                let absent = Some(answer::What::Absence(absence));
                Err(Failure { marker, is_null_marker, ..absent_or_fault(proof.subject(), absent) })
            }
            Some(answer::What::Content(content)) => Ok(content),
            Some(answer::What::Entry(entry)) if is_folder(&entry) => Err(Failure::new(
                ErrorCode::IsAFolder,
                format!("{}: this is a folder, not a file", proof.subject().path()),
            )),
            other => {
                let failure = absent_or_fault(proof.subject(), other);
                Err(Box::pin(audit_if_hidden(self, proof, failure)).await)
            }
        }
    }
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

    /// Returns the version's id if it is in a versioned bucket.
    pub(crate) fn object_id(&self) -> Option<u64> {
        self.entry.object_id.filter(|_| self.version.version == self.entry.version)
    }

    /// Returns the id by which clients know the version.
    pub(crate) fn public_id(&self) -> Option<u64> {
        self.object_id().map(|id| if self.entry.is_null { object_id::NULL } else { id })
    }

    /// Returns the stored id if the version was opened by an id. The tree may then lack it.
    fn asked_object(&self) -> Option<VersionId> {
        let is_by_id = self.asked.version.is_some_and(|it| object_id::of_version(&it.0).is_some());
        self.object_id().filter(|_| is_by_id).map(object_id::to_version)
    }

    /// The place of the file.
    pub(crate) fn place(&self) -> &Place {
        self.proof.subject()
    }

    /// Streams a range of the opened version. The caller must have checked the range against
    /// [`OpenFile::size`]. The stream fails if the user loses read access. For a link visitor,
    /// this counts as a download.
    pub(crate) async fn read(
        mut self,
        offset: u64,
        length: u64,
        context: &RequestContext,
    ) -> Result<ByteStream, Failure> {
        self.prepare_download(offset, length, context).await?;
        Ok(self.into_stream(offset, length, Destination::Cluster, context))
    }

    /// Does the part of [`OpenFile::read`] that can wait. Its future holds no copy of the file.
    pub(crate) async fn prepare_download(
        &mut self,
        offset: u64,
        length: u64,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        // A download that is refused must not count.
        self.cover(offset, length, context).await?;
        if self.proof.who().identity().link {
            let content = [&self.entry.entry[..], &self.version.version].concat();
            // A scan may have used up the request's time.
            let context = Box::new(context.continued());
            Box::pin(self.service.take_download(&self.proof, &content, &context)).await?;
        }
        Ok(())
    }

    /// Streams a range into an archive for a client, whose download was counted already.
    pub(crate) async fn read_for_archive(
        mut self,
        offset: u64,
        length: u64,
        context: &RequestContext,
    ) -> Result<ByteStream, Failure> {
        self.cover(offset, length, context).await?;
        Ok(self.into_stream(offset, length, Destination::Client, context))
    }

    async fn cover(
        &mut self,
        offset: u64,
        length: u64,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if !self.covers(offset, length) {
            let in_tree = VersionId::try_from(self.version.version.as_ref()).ok();
            let pinned = self.asked_object().or(in_tree);
            let request = OpenRequest { version: pinned, offset, length };
            let found =
                Box::pin(self.service.query_content(&mut self.proof, request, context)).await?;
            let id = found.entry.as_ref().and_then(|entry| entry.object_id);
            if self.asked_object().is_some() && id != self.object_id() {
                let why = format!("{}: the version null has been replaced", self.place().path());
                return Err(Failure::new(ErrorCode::TooBusy, why));
            }
            self.first = found;
        }
        self.check_verdict().await?;
        let range = offset..offset.saturating_add(length);
        let (place, first) = (self.place(), &self.first);
        lost::check_range(&self.service, place.datasource(), first, range, || {
            place.path().to_string()
        })
        .await
    }

    /// Streams the range for which [`OpenFile::prepare_download`] has succeeded.
    pub(crate) fn into_stream(
        self,
        offset: u64,
        length: u64,
        destination: Destination,
        context: &RequestContext,
    ) -> ByteStream {
        let datasource = self.proof.subject().datasource();
        self.audit_read(context);
        let read =
            (crate::service::files::tree::entry_id(&self.entry), self.proof.who().identity().user);
        self.service.waiting_reads.add(datasource, read);
        if length == 0 {
            return Box::pin(stream::empty());
        }
        let reader = crate::request::account::bytes();
        let request = ReadRequest {
            datasource,
            reader,
            connection: context.connection.clone(),
            first: self.first,
            offset,
            length,
        };
        let bytes = match destination {
            Destination::Client => self.service.chunks().read_for_client(request),
            Destination::Cluster => self.service.chunks().read(request),
        };
        with_rights_checks(bytes, self.service, self.proof, &self.entry, context.clone())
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
