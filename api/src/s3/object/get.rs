//! `GetObject`, `HeadObject` and `GetObjectAttributes`.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::{
    ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_SECURITY_POLICY, ETAG, LAST_MODIFIED,
};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use s3s::S3ErrorCode as Code;
use s3s::dto::{Checksum, ChecksumType, GetObjectAttributesParts, ObjectPart};
use skep_metadata::wire::meta::v1::PartRecord;

use super::StoredObject;
use super::{conditions, multipart, properties};
use crate::exchange::conditions::{ReadDecision, if_range_matches};
use crate::exchange::download::{DOWNLOAD_HEADERS_USUAL, response_of};
use crate::exchange::http_date;
use crate::exchange::range::{ResolvedRange, parse_range, resolve_range};
use crate::exchange::wire::seconds;
use crate::limits;
use crate::s3::bucket::lifecycle;
use crate::s3::call::{Call, number, set_header};
use crate::s3::checksum::{ObjectChecksum, with_checksum};
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::{object_lock, xml};
use crate::service::content::Destination;

const ATTRIBUTES: [&str; 5] = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"];

pub(in crate::s3) async fn object(call: &Call) -> S3Result {
    let object = StoredObject::of(call).await?;
    let (mut headers, size) = (version_headers(call, &object), object.size());
    set_header(&mut headers, ETAG, &["\"", object.etag.as_str(), "\""].concat());
    match conditions::of_read(&call.headers, "", object.validators())? {
        ReadDecision::Proceed => add_content_headers(&mut headers, call, &object),
        ReadDecision::NotModified => return Ok(not_modified(headers, call, &object)),
        ReadDecision::Failed => return conditions::failed(&object.etag),
    }
    object_lock::add_to(&mut headers, call, &object).await?;
    let range =
        parse_range(&call.headers).filter(|_| if_range_matches(&call.headers, object.validators()));
    let selected = match (call.parameters.get("partNumber"), range) {
        (None, _) => resolve_range(range, size),
        (Some(_), None) => Box::pin(select_part(call, &object, &mut headers)).await?,
        _ => return refuse(Code::InvalidRequest, "send either Range or partNumber"),
    };
    let (status, offset, length) = match selected {
        ResolvedRange::Whole => {
            add_checksum(&mut headers, call, &object.properties.checksum);
            (StatusCode::OK, 0, size)
        }
        ResolvedRange::Part { offset, length: 0 } => (StatusCode::OK, offset, 0),
        ResolvedRange::Part { offset, length } => {
            let last = offset + length - 1;
            set_header(&mut headers, CONTENT_RANGE, &format!("bytes {offset}-{last}/{size}"));
            (StatusCode::PARTIAL_CONTENT, offset, length)
        }
        ResolvedRange::Unsatisfiable => return Ok(beyond_end(call, size)),
    };
    headers.insert(CONTENT_LENGTH, length.into());
    let body = if call.method == Method::HEAD {
        Body::empty()
    } else {
        Body::from_stream(object.read(&call.caller, offset, length, Destination::Client).await?)
    };
    Ok(response_of(status, headers, body))
}

/// Builds a 304, which tells a cache how long its copy is now fresh.
fn not_modified(mut headers: HeaderMap, call: &Call, object: &StoredObject) -> Response {
    let mut all = HeaderMap::new();
    add_content_headers(&mut all, call, object);
    for name in ["cache-control", "expires"] {
        if let Some(value) = all.remove(name) {
            headers.insert(name, value);
        }
    }
    (StatusCode::NOT_MODIFIED, headers).into_response()
}

/// Builds a 416, from whose size a resumed download learns that it is complete.
fn beyond_end(call: &Call, size: u64) -> Response {
    let failure = S3Failure::new(Code::InvalidRange, format!("the object has only {size} bytes"));
    let mut response = failure.respond(&call.caller.context().request_id);
    set_header(response.headers_mut(), CONTENT_RANGE, &format!("bytes */{size}"));
    response
}

fn version_headers(call: &Call, object: &StoredObject) -> HeaderMap {
    let mut headers = call.version_header(object.id);
    headers.reserve(DOWNLOAD_HEADERS_USUAL);
    if let Some(date) = http_date::format(seconds(object.mtime)) {
        set_header(&mut headers, LAST_MODIFIED, &date);
    }
    headers
}

fn add_content_headers(headers: &mut HeaderMap, call: &Call, object: &StoredObject) {
    properties::add_to(headers, &object.properties);
    if let Some(file) = &object.file {
        lifecycle::announce(headers, &file.entry);
    }
    for (name, value) in &call.parameters.0 {
        let name = name.strip_prefix("response-").unwrap_or_default();
        if properties::CONTENT_HEADERS.contains(&name) {
            set_header(headers, name, value);
        }
    }
    headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    // A download has the origin of the web page.
    headers
        .insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox; default-src 'none'"));
}

fn add_checksum(headers: &mut HeaderMap, call: &Call, record: &str) {
    let mode = call.header("x-amz-checksum-mode").unwrap_or_default();
    if mode.eq_ignore_ascii_case("enabled")
        && let Some(checksum) = ObjectChecksum::of_record(record)
    {
        checksum.add_to(headers);
    }
}

/// Finds the range of the requested part, and describes it. A plain object is its own first part.
async fn select_part(
    call: &Call,
    object: &StoredObject,
    headers: &mut HeaderMap,
) -> S3Result<ResolvedRange> {
    let index = multipart::part_number(call)? - 1;
    let parts = object.parts(&call.caller).await?;
    if parts.is_empty() && index == 0 {
        add_checksum(headers, call, &object.properties.checksum);
        return Ok(ResolvedRange::Part { offset: 0, length: object.size() });
    }
    let Some(part) = parts.get(index) else {
        return refuse(Code::InvalidPart, format!("the last part is {}", parts.len().max(1)));
    };
    headers.insert("x-amz-mp-parts-count", parts.len().into());
    if let Some(whole) = ObjectChecksum::of_record(&object.properties.checksum) {
        add_checksum(headers, call, &part.checksum);
        set_header(headers, "x-amz-checksum-type", whole.kind());
    }
    let offset = parts.iter().take(index).map(|before| before.size).sum();
    Ok(ResolvedRange::Part { offset, length: part.size })
}

pub(in crate::s3) async fn attributes(call: &Call) -> S3Result {
    let object = StoredObject::of(call).await?;
    let parts = page_of_parts(call, &object.parts(&call.caller).await?)?;
    let lists = call.headers.get_all("x-amz-object-attributes");
    let lists = lists.iter().filter_map(|list| list.to_str().ok());
    let wanted: Vec<&str> = lists.flat_map(|list| list.split(',')).map(str::trim).collect();
    if let Some(unknown) = wanted.iter().copied().find(|name| !ATTRIBUTES.contains(name)) {
        let why = format!("the attribute {unknown:?} is none of {}", ATTRIBUTES.join(", "));
        return refuse(Code::InvalidArgument, why);
    }
    let checksum = ObjectChecksum::of_record(&object.properties.checksum).map(|it| Checksum {
        checksum_type: Some(ChecksumType::from_static(it.kind())),
        ..with_checksum!(Checksum::default(), &object.properties.checksum)
    });
    // This is the one message whose ETag has no quotes.
    let body = xml::written(|out| {
        out.element_with_ns("GetObjectAttributesResponse", xml::NAMESPACE, |out| {
            wanted.iter().try_for_each(|name| match *name {
                "ETag" => out.content(name, &object.etag),
                "Checksum" => checksum.iter().try_for_each(|it| out.content(name, it)),
                "ObjectParts" => parts.iter().try_for_each(|it| out.content(name, it)),
                "StorageClass" => out.content(name, xml::STANDARD),
                "ObjectSize" => out.content(name, &object.size().to_string()),
                _ => Ok(()),
            })
        })
    });
    Ok((version_headers(call, &object), body).into_response())
}

fn page_of_parts(call: &Call, parts: &[PartRecord]) -> S3Result<Option<GetObjectAttributesParts>> {
    let sent = |name: &str| number::<usize>(name, call.header(name));
    let after = sent("x-amz-part-number-marker")?.unwrap_or(0);
    let most = sent("x-amz-max-parts")?.unwrap_or(usize::MAX).min(limits::S3_PAGE_KEYS);
    let end = after.saturating_add(most).min(parts.len());
    let page = (1..).zip(parts).take(end).skip(after).map(|(number, part)| {
        let (part_number, size) = (Some(number), part.size.try_into().ok());
        with_checksum!(ObjectPart { part_number, size, ..ObjectPart::default() }, &part.checksum)
    });
    Ok((!parts.is_empty()).then(|| GetObjectAttributesParts {
        is_truncated: Some(end < parts.len()),
        max_parts: most.try_into().ok(),
        next_part_number_marker: end.try_into().ok(),
        part_number_marker: after.try_into().ok(),
        parts: Some(page.collect()),
        total_parts_count: parts.len().try_into().ok(),
    }))
}
