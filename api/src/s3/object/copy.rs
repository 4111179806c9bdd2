//! `CopyObject`, which has the effect of a download and an upload.

use axum::response::{IntoResponse, Response};
use http::HeaderMap;
use percent_encoding::percent_decode_str;
use s3s::S3ErrorCode as Code;
use s3s::dto::{ChecksumType, CopyObjectResult, ETag};
use skep_metadata::wire::meta::v1::{CurrentRecord, Entry, VersionProperties};

use super::put::ObjectWrite;
use super::{StoredObject, etag_of};
use super::{conditions, properties};
use crate::exchange::conditions::ReadDecision;
use crate::s3::body::Payload;
use crate::s3::bucket::{encryption, lifecycle};
use crate::s3::call::Call;
use crate::s3::checksum::{Algorithm, ObjectChecksum, with_checksum};
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::{Address, version_id, xml};
use crate::service::content::{Destination, OpenRequest};

pub(in crate::s3) const SOURCE: &str = "x-amz-copy-source";

pub(in crate::s3) async fn object(call: &Call) -> S3Result {
    let mut source = open_source(call).await?;
    let headers = source_header(call, &source);
    let had = ObjectChecksum::of_record(&source.properties.checksum).map(|it| it.algorithm);
    let wanted = call.header("x-amz-checksum-algorithm").map(Algorithm::named).transpose()?.or(had);
    let mut write = ObjectWrite::prepare(call, properties_of_copy(call, &source)?).await?;
    let (caller, datasource) = (call.caller.continued(), write.proof.subject().datasource());
    let may_share = wanted == had && !write.object.is_folder;
    let shared = source.file.take_if(|file| may_share && file.place().datasource() == datasource);
    if let Some(file) = shared {
        let ObjectWrite { proof, request, extras, .. } = write;
        let put =
            caller.service().put_shared(proof, *file, request, extras, caller.context()).await;
        let entry = put.map_err(S3Failure::of_write)?.entry;
        return Ok(copied(headers, entry, source.properties.multipart_etag));
    }
    write.extras.properties.multipart_etag.clear();
    let size = source.size();
    let bytes = source.read(&caller, 0, size, Destination::Cluster).await?;
    let payload = Payload::new(bytes, Some(size));
    let payload = wanted.into_iter().fold(payload, Payload::computing);
    Ok(copied(headers, write.store(call, payload).await?, String::new()))
}

/// Opens the source of a copy, if the security policies and the request's conditions allow it.
pub(in crate::s3) async fn open_source(call: &Call) -> S3Result<StoredObject> {
    let (address, version) = source_of(call);
    let address = address.resolved_for(&call.caller)?;
    if address.key.is_empty() {
        return refuse(Code::InvalidArgument, format!("{SOURCE} must name a bucket and a key"));
    }
    let caller = call.caller.as_if("GET", &address.gate_path())?;
    address.check_bucket(&caller)?;
    let request = OpenRequest { version: version_id::parse(version)?, ..OpenRequest::default() };
    let source = match StoredObject::open(&caller, &address, request).await {
        Err(S3Failure { code: Code::MethodNotAllowed, .. }) => {
            return refuse(Code::InvalidRequest, "the source of a copy cannot be a delete marker");
        }
        opened => opened?,
    };
    match conditions::of_read(&call.headers, "x-amz-copy-source-", source.validators())? {
        ReadDecision::Proceed => Ok(source),
        ReadDecision::NotModified | ReadDecision::Failed => conditions::failed(&source.etag),
    }
}

fn source_of(call: &Call) -> (Address, Option<&str>) {
    let sent = call.header(SOURCE).unwrap_or_default();
    let (path, version) = sent.split_once("?versionId=").unzip();
    // Programs in Go and Java often encode the source like a form, which Amazon accepts.
    let path = path.unwrap_or(sent).replace('+', " ");
    (Address::parse(&percent_decode_str(&path).decode_utf8_lossy()), version)
}

fn properties_of_copy(call: &Call, source: &StoredObject) -> S3Result<VersionProperties> {
    let replaces = |name: &str| match call.header(name) {
        None | Some("COPY") => Ok(false),
        Some("REPLACE") => Ok(true),
        Some(_) => refuse(Code::InvalidArgument, format!("{name} must be COPY or REPLACE")),
    };
    let (sent, mut copy) = (properties::sent_in(&call.headers)?, source.properties.clone());
    let (address, version) = source_of(call);
    let changes = version.or_else(|| call.header("x-amz-checksum-algorithm")).is_some()
        || call.headers.contains_key(encryption::HEADER)
        || call.headers.contains_key("x-amz-storage-class");
    if replaces("x-amz-metadata-directive")? {
        (copy.metadata, copy.headers) = (sent.metadata, sent.headers);
    } else if !changes
        && address.resolved_for(&call.caller)?.gate_path() == call.address.gate_path()
    {
        return refuse(Code::InvalidRequest, "a copy onto itself must replace the metadata");
    }
    if replaces("x-amz-tagging-directive")? {
        copy.tags = sent.tags;
    }
    Ok(copy)
}

fn copied(mut headers: HeaderMap, entry: Entry, multipart_etag: String) -> Response {
    headers.extend(version_id::of_write(version_id::of_entry(&entry)));
    lifecycle::announce(&mut headers, &entry);
    let Entry { md5, version, mtime, checksum, .. } = entry;
    let etag = etag_of(&CurrentRecord { md5, version, multipart_etag, ..CurrentRecord::default() });
    let result = CopyObjectResult {
        checksum_type: ObjectChecksum::of_record(&checksum)
            .map(|it| ChecksumType::from_static(it.kind())),
        e_tag: Some(ETag::Strong(etag)),
        last_modified: Some(xml::date(mtime)),
        ..CopyObjectResult::default()
    };
    (headers, xml::response(&with_checksum!(result, &checksum))).into_response()
}

/// Returns the header that names the version of the source.
pub(in crate::s3) fn source_header(call: &Call, source: &StoredObject) -> HeaderMap {
    version_id::header("x-amz-copy-source-version-id", source.id, source_of(call).1)
}
