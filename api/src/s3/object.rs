//! Presents a file's version or a folder as an object.

mod conditions;
pub(super) mod copy;
pub(super) mod delete;
pub(super) mod form;
pub(super) mod get;
pub(super) mod multipart;
pub(super) mod properties;
pub(super) mod put;
pub(super) mod tags;
pub(super) mod thumbnail;

use futures_util::stream;
use http::Method;
use skep_metadata::wire::meta::v1::{CurrentRecord, PartRecord, VersionProperties, VersionRecord};
use skep_ports::ByteStream;

use super::Address;
use super::call::Call;
use super::checksum::{hex, md5};
use super::failure::{S3Failure, S3Result};
use crate::app::Caller;
use crate::auth::rights::ReadContent;
use crate::exchange::conditions::Validators;
use crate::exchange::media_type::media_type;
use crate::exchange::range::{parse_range, prefetch_range};
use crate::exchange::wire::seconds;
use crate::service::content::{self, Destination, OpenFile, OpenRequest};
use crate::service::objects;

/// An object that the caller may read.
pub(super) struct StoredObject {
    /// The open version, or `None` for the key of a folder.
    pub(super) file: Option<Box<OpenFile>>,
    pub(super) etag: String,
    /// The id of the version, if the bucket is versioned.
    pub(super) id: Option<u64>,
    /// The modification time in microseconds.
    pub(super) mtime: u64,
    /// The properties, which always have a content type.
    pub(super) properties: VersionProperties,
}

impl StoredObject {
    /// Opens the object that a request names.
    pub(super) async fn of(call: &Call) -> S3Result<Self> {
        let version = call.version()?;
        let request = if call.method == Method::HEAD {
            OpenRequest::without_content(version)
        } else {
            let (offset, length) = prefetch_range(parse_range(&call.headers));
            OpenRequest { version, offset, length }
        };
        Self::open(&call.caller, &call.address, request).await
    }

    pub(super) async fn open(
        caller: &Caller,
        address: &Address,
        request: OpenRequest,
    ) -> S3Result<Self> {
        let object = address.source(caller)?;
        let (mut found, kind) = if !object.is_folder {
            let proof = caller.at::<ReadContent>(&object.path)?;
            let opened = caller.service().open_file(proof, request, caller.context()).await;
            let file = opened.map(Box::new).map_err(S3Failure::of_lookup)?;
            let kind = media_type(&file.version.media_type, &address.key);
            let properties = file.version.properties.clone().unwrap_or_default();
            let (etag, mtime) = (etag_of(&record_of(&file.version)), file.mtime());
            (Self { id: file.public_id(), file: Some(file), etag, mtime, properties }, kind)
        } else {
            let objects::FolderKey { record: folder, properties, id } =
                Box::pin(objects::folder(caller, &object, request.version)).await?;
            let (etag, kind) = (etag_of(&folder), "application/x-directory".to_owned());
            (Self { file: None, id, etag, mtime: folder.mtime, properties }, kind)
        };
        found.properties.headers.entry("content-type".to_owned()).or_insert(kind);
        Ok(found)
    }

    pub(super) fn size(&self) -> u64 {
        self.file.as_deref().map_or(0, OpenFile::size)
    }

    pub(super) fn validators(&self) -> Validators<'_> {
        let arrived_at = match &self.file {
            Some(file) if file.version.version == file.entry.version => file.entry.changed_at,
            Some(file) => file.version.created_at,
            None => self.mtime,
        };
        Validators { etag: &self.etag, modified: seconds(self.mtime), arrived_at: Some(arrived_at) }
    }

    /// Returns the parts in which the object was uploaded through S3, if any.
    pub(super) async fn parts(&self, caller: &Caller) -> S3Result<Vec<PartRecord>> {
        match &self.file {
            Some(file) if !self.properties.multipart_etag.is_empty() => {
                Ok(content::multipart::layout(caller, file).await?)
            }
            _ => Ok(Vec::new()),
        }
    }

    pub(super) async fn read(
        self,
        caller: &Caller,
        offset: u64,
        length: u64,
        destination: Destination,
    ) -> S3Result<ByteStream> {
        let nothing: ByteStream = Box::pin(stream::empty());
        let Some(mut file) = self.file else { return Ok(nothing) };
        file.prepare_download(offset, length, caller.context()).await?;
        Ok(file.into_stream(offset, length, destination, caller.context()))
    }
}

/// Returns an entry's ETag without quotes. If the MD5 is unknown, a dash tells clients so.
pub(super) fn etag_of(current: &CurrentRecord) -> String {
    if !current.multipart_etag.is_empty() {
        current.multipart_etag.clone()
    } else if !current.md5.is_empty() {
        hex(&current.md5)
    } else if current.version.is_empty() {
        hex(md5(b""))
    } else {
        format!("{}-1", hex(&current.version))
    }
}

/// Describes a version as if it were the current one.
pub(super) fn record_of(version: &VersionRecord) -> CurrentRecord {
    let properties = version.properties.as_ref();
    CurrentRecord {
        size: version.size,
        version: version.version.clone(),
        mtime: version.mtime,
        md5: version.md5.clone(),
        multipart_etag: properties.map(|it| it.multipart_etag.clone()).unwrap_or_default(),
        checksum: properties.map(|it| it.checksum.clone()).unwrap_or_default(),
        ..CurrentRecord::default()
    }
}
