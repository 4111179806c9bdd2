//! Creates and aborts multipart uploads, and stores their parts.

pub(in crate::s3) mod complete;
pub(in crate::s3) mod list;

use axum::response::IntoResponse;
use http::{HeaderMap, StatusCode};
use s3s::S3ErrorCode as Code;
use s3s::dto::{CopyPartResult, CreateMultipartUploadOutput, ETag};
use skep_metadata::state::limits::MULTIPART_PARTS_MAX;
use skep_ports::error_code::ErrorCode;

use super::{copy, properties, put};
use crate::auth::rights::WriteContent;
use crate::s3::body::{Payload, RequestBody};
use crate::s3::bucket::lifecycle;
use crate::s3::call::{Call, set_header};
use crate::s3::checksum::{Algorithm, hex, kind_name, with_checksum};
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::{object_lock, xml};
use crate::service::content::Destination;
use crate::service::content::multipart::{
    self, Multipart, MultipartId, MultipartOptions, PartRecord,
};
use crate::service::objects;

pub(in crate::s3) async fn create(call: &Call) -> S3Result {
    let (caller, object) = (&call.caller, call.address.target(&call.caller)?);
    if object.is_folder {
        return refuse(Code::InvalidArgument, put::FOLDER_IS_EMPTY);
    }
    let (options, mut headers) = (options_of(call)?, HeaderMap::new());
    if !options.checksum_algorithm.is_empty() {
        set_header(&mut headers, "x-amz-checksum-algorithm", &options.checksum_algorithm);
        set_header(&mut headers, "x-amz-checksum-type", kind_name(options.is_composite));
    }
    objects::check_file_fits(caller, &object).await.map_err(S3Failure::of_write)?;
    // The id begins with the time, because a key's uploads are listed by age and continued by id.
    let mut id = caller.service().draw_id();
    id[..6].copy_from_slice(&(caller.service().now_micros() / 1_000).to_be_bytes()[2..]);
    headers.extend(lifecycle::abort_headers(call, caller.service().now_micros()).await);
    multipart::open(caller, MultipartId::Drawn(id), &object.path, options).await?;
    let created = CreateMultipartUploadOutput {
        bucket: Some(call.address.bucket.clone()),
        key: Some(call.address.key.clone()),
        upload_id: Some(hex(id)),
        ..CreateMultipartUploadOutput::default()
    };
    Ok((headers, xml::response(&created)).into_response())
}

fn options_of(call: &Call) -> S3Result<MultipartOptions> {
    let algorithm = call.header("x-amz-checksum-algorithm").map(Algorithm::named).transpose()?;
    let is_composite = match (algorithm, call.header("x-amz-checksum-type")) {
        (None | Some(Algorithm::Crc64Nvme), None) => false,
        (Some(algorithm), Some("FULL_OBJECT")) if algorithm.crc().is_some() => false,
        (Some(algorithm), None | Some("COMPOSITE")) if algorithm != Algorithm::Crc64Nvme => true,
        _ => return refuse(Code::InvalidRequest, "the checksum's type does not fit its algorithm"),
    };
    let mut properties = properties::sent_in(&call.headers)?;
    properties.hold = object_lock::of_write(call)?;
    Ok(MultipartOptions {
        properties: Some(properties),
        checksum_algorithm: algorithm.map_or("", Algorithm::name).to_owned(),
        is_composite,
    })
}

pub(in crate::s3) async fn put_part(call: &Call, body: &mut RequestBody) -> S3Result {
    let (number, upload) = (part_number(call)?, find(call).await?);
    body.check_whole(call)?;
    let sent = Algorithm::sent_in(&call.headers)?;
    let missing = algorithm_of(&upload).filter(|needed| sent != Some(*needed));
    let payload = missing.into_iter().fold(body.open(call).await?, Payload::computing);
    let part = store(call, &upload, number, payload).await?;
    Ok(put::stored(&part.md5, &part.checksum))
}

/// Reads and rewrites a range of an object, because the part needs its own MD5.
pub(in crate::s3) async fn copy_part(call: &Call) -> S3Result {
    let (number, upload) = (part_number(call)?, find(call).await?);
    let source = copy::open_source(call).await?;
    let headers = copy::source_header(call, &source);
    let (offset, length) = copied_range(call.header("x-amz-copy-source-range"), source.size())?;
    let bytes = source.read(&call.caller, offset, length, Destination::Cluster).await?;
    let payload = Payload::new(bytes, Some(length));
    let payload = algorithm_of(&upload).into_iter().fold(payload, Payload::computing);
    let part = store(call, &upload, number, payload).await?;
    let result = CopyPartResult {
        e_tag: Some(ETag::Strong(hex(&part.md5))),
        last_modified: Some(xml::date(part.stored_at)),
        ..CopyPartResult::default()
    };
    let body = xml::response(&with_checksum!(result, &part.checksum));
    Ok((headers, body).into_response())
}

/// Returns the offset and the length that `bytes=first-last` names.
fn copied_range(sent: Option<&str>, size: u64) -> S3Result<(u64, u64)> {
    let Some(sent) = sent else { return Ok((0, size)) };
    let ends = sent.strip_prefix("bytes=").and_then(|range| range.split_once('-'));
    match ends.map(|(first, last)| (first.parse::<u64>(), last.parse::<u64>())) {
        Some((Ok(_), Ok(last))) if last >= size => {
            refuse(Code::InvalidRange, format!("the source has only {size} bytes"))
        }
        Some((Ok(first), Ok(last))) if first <= last => Ok((first, last - first + 1)),
        _ => refuse(Code::InvalidArgument, "x-amz-copy-source-range must be bytes=first-last"),
    }
}

async fn store(
    call: &Call,
    upload: &Multipart,
    number: usize,
    payload: Payload,
) -> S3Result<PartRecord> {
    let Payload { bytes, request, extras } = payload;
    let (caller, name) = (call.caller.continued(), part_name(number));
    let stored = multipart::put_part(&caller, upload, &name, &request, extras, bytes).await;
    stored.map_err(S3Failure::mapping(ErrorCode::NotFound, Code::NoSuchUpload))
}

pub(in crate::s3) async fn abort(call: &Call) -> S3Result {
    let aborted = multipart::abort(&call.caller, &find(call).await?).await;
    aborted.map_err(S3Failure::mapping(ErrorCode::NotFound, Code::NoSuchUpload))?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Finds the upload that a request names. It must be the caller's, and for the request's key.
async fn find(call: &Call) -> S3Result<Multipart> {
    let (caller, object) = (call.caller.continued(), call.address.target(&call.caller)?);
    let proof = caller.at::<WriteContent>(&object.path).map_err(S3Failure::of_write)?;
    let (place, id) = (proof.subject(), MultipartId::Drawn(upload_id(call)?));
    let found = multipart::find_in(&caller, place.datasource(), id).await?.filter(|upload| {
        upload.record.workspace == place.workspace().id
            && upload.record.path == object.path.to_string()
            && !object.is_folder
    });
    found.ok_or_else(no_upload)
}

fn upload_id(call: &Call) -> S3Result<[u8; 16]> {
    let id = uuid::Uuid::try_parse(call.parameters.text("uploadId")).ok();
    id.map(uuid::Uuid::into_bytes).ok_or_else(no_upload)
}

fn no_upload() -> S3Failure {
    S3Failure::new(Code::NoSuchUpload, "you have no such upload for this key; it may have ended")
}

fn algorithm_of(upload: &Multipart) -> Option<Algorithm> {
    Algorithm::named(&upload.record.options.as_ref()?.checksum_algorithm).ok()
}

pub(in crate::s3) fn part_number(call: &Call) -> S3Result<usize> {
    match call.parameters.number("partNumber")? {
        Some(number) if (1..=MULTIPART_PARTS_MAX).contains(&(number as u64)) => Ok(number),
        _ => {
            refuse(Code::InvalidArgument, format!("partNumber must be 1 to {MULTIPART_PARTS_MAX}"))
        }
    }
}

/// Returns a part's name, which sorts like its number.
fn part_name(number: impl std::fmt::Display) -> String {
    format!("{number:05}")
}
