//! `CompleteMultipartUpload`.
//!
//! The new version gets the upload's id. A repeated request finds it by that id, and succeeds.

use axum::response::{IntoResponse, Response};
use s3s::S3ErrorCode as Code;
use s3s::dto::{ChecksumType, CompleteMultipartUploadOutput, CompletedPart, ETag};
use skep_metadata::wire::meta::v1::VersionProperties;
use skep_placement::ids::VersionId;
use skep_ports::error_code::ErrorCode;

use super::{algorithm_of, find, part_name, upload_id};
use crate::exchange::site::url_of;
use crate::limits::S3_PART_BYTES_MIN;
use crate::s3::body::RequestBody;
use crate::s3::bucket::lifecycle;
use crate::s3::call::{Call, number};
use crate::s3::checksum::{Algorithm, ObjectChecksum, hex, kind_name, md5, with_checksum};
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::object::StoredObject;
use crate::s3::object::put::ObjectWrite;
use crate::s3::version_id;
use crate::s3::xml;
use crate::s3::xml::request::{self, SentParts};
use crate::service::content::OpenRequest;
use crate::service::content::multipart::{self, Multipart, PartRecord};

pub(in crate::s3) async fn upload(call: &Call, body: &mut RequestBody) -> S3Result {
    // The body stays charged to the account while its parts are in memory.
    let text = body.read(call).await?;
    let SentParts(named) = request::parse(text.clone()).await?;
    let failure = match Box::pin(join(call, &named)).await {
        Ok(response) => return Ok(response),
        Err(failure) => failure,
    };
    let version = Some(VersionId(upload_id(call)?));
    let request = OpenRequest { version, offset: 0, length: 1 };
    match StoredObject::open(&call.caller.continued(), &call.address, request).await {
        Ok(earlier) if earlier.etag == etag_of(&named) => {
            // The id of a version that has been superseded since is the stamp of its write.
            let versioned = earlier.file.as_ref().filter(|file| file.entry.object_id.is_some());
            let id = earlier.id.or_else(|| versioned.map(|file| file.version.created_at));
            Ok(completed(call, &earlier.properties, id))
        }
        // The client must not conclude that its upload is lost.
        Err(unread) if unread.cause.retry_after.is_some() && failure.code == Code::NoSuchUpload => {
            Err(unread)
        }
        Ok(_) | Err(_) => Err(failure),
    }
}

async fn join(call: &Call, named: &[CompletedPart]) -> S3Result {
    let (upload, caller) = (find(call).await?, call.caller.continued());
    let parts = select(named, &multipart::parts(&caller, &upload).await?)?;
    let size: u64 = parts.iter().map(|part| part.size).sum();
    let sent = number::<u64>("x-amz-mp-object-size", call.header("x-amz-mp-object-size"))?;
    if sent.is_some_and(|sent| sent != size) {
        return refuse(Code::InvalidRequest, format!("x-amz-mp-object-size is not {size}"));
    }
    let properties = VersionProperties {
        checksum: checksum_of(call, &upload, &parts)?,
        multipart_etag: etag_of(named),
        ..upload.record.options.clone().and_then(|it| it.properties).unwrap_or_default()
    };
    let ObjectWrite { object, request, extras, .. } =
        ObjectWrite::prepare(call, properties.clone()).await?;
    match multipart::complete(&caller, &upload, &parts, &object.path, request, extras).await {
        Ok(stored) => {
            let mut response = completed(call, &properties, version_id::of_entry(&stored.entry));
            lifecycle::announce(response.headers_mut(), &stored.entry);
            Ok(response)
        }
        Err(failure) if failure.code == ErrorCode::Conflict => {
            refuse(Code::InvalidPart, failure.detail)
        }
        Err(failure) => Err(S3Failure::mapping(ErrorCode::NotFound, Code::NoSuchUpload)(failure)),
    }
}

/// Returns the stored parts that a client has named.
fn select(named: &[CompletedPart], stored: &[PartRecord]) -> S3Result<Vec<PartRecord>> {
    if named.is_empty() {
        return refuse(Code::MalformedXML, "name at least one part");
    }
    if !named.is_sorted_by(|one, next| one.part_number < next.part_number) {
        return refuse(Code::InvalidPartOrder, "the numbers of the parts must ascend");
    }
    let mut parts: Vec<PartRecord> = Vec::new();
    for sent in named {
        let number = sent.part_number.unwrap_or(0);
        let name = part_name(number);
        let found = stored.binary_search_by(|part| part.name.cmp(&name)).ok();
        let Some(part) = found.map(|at| &stored[at]).filter(|part| is_same(sent, part)) else {
            let why = format!("part {number} is missing, or has another ETag or checksum");
            return refuse(Code::InvalidPart, why);
        };
        parts.push(part.clone());
    }
    if parts.iter().rev().skip(1).any(|part| part.size < S3_PART_BYTES_MIN) {
        let why = format!("each part but the last needs at least {S3_PART_BYTES_MIN} bytes");
        return refuse(Code::EntityTooSmall, why);
    }
    Ok(parts)
}

fn is_same(sent: &CompletedPart, part: &PartRecord) -> bool {
    let checksums = [
        &sent.checksum_crc32,
        &sent.checksum_crc32c,
        &sent.checksum_crc64nvme,
        &sent.checksum_sha1,
        &sent.checksum_sha256,
    ];
    let stored = ObjectChecksum::of_record(&part.checksum).map(|it| it.shown());
    part.md5 == sent_md5(sent)
        && checksums.into_iter().flatten().all(|it| it.is_empty() || Some(it) == stored.as_ref())
}

fn sent_md5(part: &CompletedPart) -> Vec<u8> {
    hex_simd::decode_to_vec(part.e_tag.as_ref().map_or("", ETag::value)).unwrap_or_default()
}

fn etag_of(named: &[CompletedPart]) -> String {
    let digests: Vec<u8> = named.iter().flat_map(sent_md5).collect();
    format!("{}-{}", hex(md5(&digests)), named.len())
}

/// Derives the object's checksum, and compares it with the one in the request. It may be empty.
fn checksum_of(call: &Call, upload: &Multipart, parts: &[PartRecord]) -> S3Result<String> {
    let (chosen, kind) = (algorithm_of(upload), call.header("x-amz-checksum-type"));
    let Some(algorithm) = Algorithm::sent_in(&call.headers)?.or(chosen) else {
        return Ok(String::new());
    };
    let sent = call.header(&algorithm.header());
    let is_composite = match &upload.record.options {
        Some(options) if chosen.is_some() => options.is_composite,
        _ => kind == Some("COMPOSITE") || sent.is_some_and(|sent| sent.contains('-')),
    };
    if kind.is_some_and(|kind| kind != kind_name(is_composite)) {
        return refuse(Code::BadDigest, "the upload was created with another type of checksum");
    }
    let digest_of = |part: &PartRecord| {
        let own = ObjectChecksum::of_record(&part.checksum)?;
        (own.algorithm == algorithm).then_some((own.digest, part.size))
    };
    let Some(digests) = parts.iter().map(digest_of).collect::<Option<Vec<_>>>() else {
        return refuse(Code::InvalidRequest, format!("not every part has a {}", algorithm.name()));
    };
    let whole = ObjectChecksum::joined(algorithm, &digests, is_composite);
    sent.map_or(Ok(()), |sent| whole.check(sent))?;
    Ok(whole.for_record())
}

fn completed(call: &Call, properties: &VersionProperties, id: Option<u64>) -> Response {
    let checksum = ObjectChecksum::of_record(&properties.checksum);
    let result = CompleteMultipartUploadOutput {
        bucket: Some(call.address.bucket.clone()),
        key: Some(call.address.key.clone()),
        location: Some(url_of(&call.headers, call.is_https) + call.uri.path()),
        e_tag: Some(ETag::Strong(properties.multipart_etag.clone())),
        checksum_type: checksum.map(|it| ChecksumType::from_static(it.kind())),
        ..CompleteMultipartUploadOutput::default()
    };
    let body = xml::response(&with_checksum!(result, &properties.checksum));
    (version_id::of_write(id), body).into_response()
}
