//! `ListObjectVersions`. Where a bucket is not versioned, a file's current version is called
//! `null`, and its older ones follow under their own ids.

use s3s::S3ErrorCode as Code;
use s3s::dto::{
    ChecksumAlgorithm, ChecksumType, DeleteMarkerEntry, ETag, ObjectVersion,
    ObjectVersionStorageClass,
};
use s3s::xml::{SerResult, Serializer};
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{KeyPage, KeysQuery, ListedKey};
use skep_placement::ids::VersionId;

use super::list::{ListOptions, sent_key};
use crate::s3::call::Call;
use crate::s3::checksum::ObjectChecksum;
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::object::{etag_of, record_of};
use crate::s3::{version_id, xml};
use crate::service::objects::{self, versioned};

pub(in crate::s3) async fn list(call: &Call) -> S3Result {
    let options = ListOptions::of(call, "max-keys")?;
    let key = &*sent_key(call, "key-marker");
    let version = call.parameters.text("version-id-marker");
    if key.is_empty() && !version.is_empty() {
        return refuse(Code::InvalidArgument, "version-id-marker needs key-marker");
    }
    let page = page(call, &options, key, Some(version).filter(|it| !it.is_empty())).await?;
    let last = page.keys.last().filter(|_| page.more);
    let head = [
        ("Name", Some(call.address.bucket.clone())),
        ("Prefix", Some(options.shown(&options.prefix))),
        ("KeyMarker", Some(options.shown(key))),
        ("VersionIdMarker", Some(version.to_owned())),
        ("NextKeyMarker", last.map(|last| options.shown(&last.key))),
        ("NextVersionIdMarker", last.and_then(marker_of)),
        ("MaxKeys", Some(options.asked.to_string())),
        ("Delimiter", options.shown_if_any(options.delimiter)),
        ("EncodingType", options.encoding.as_ref().map(|it| it.as_str().to_owned())),
        ("IsTruncated", Some(last.is_some().to_string())),
    ];
    // `s3s` would write all markers before all versions, but `mc` relies on their common order.
    Ok(xml::written(|out| {
        out.element_with_ns("ListVersionsResult", xml::NAMESPACE, |out| {
            for (name, value) in &head {
                value.iter().try_for_each(|value| out.content(name, value))?;
            }
            page.keys.iter().try_for_each(|listed| write(out, call, &options, listed))?;
            let prefixes = options.common_prefixes(&page.keys);
            prefixes.iter().try_for_each(|prefix| out.content("CommonPrefixes", prefix))
        })
    }))
}

/// Reads the page after a version of `key`, or after all of them.
async fn page(
    call: &Call,
    options: &ListOptions<'_>,
    key: &str,
    version: Option<&str>,
) -> S3Result<KeyPage> {
    let limit = options.limit();
    let after = version_id::parse(version)?;
    let after_id = after.and_then(|it| object_id::of_version(&it.0));
    let after_id = after_id.unwrap_or(object_id::NULL);
    let mut keys = Vec::new();
    if version.is_some() && after_id == object_id::NULL && key.starts_with(&*options.prefix) {
        keys = older(call, key, after, limit + 1).await?;
    }
    let is_after_null = version == Some(version_id::NULL);
    let start = KeysQuery {
        after: key.to_owned(),
        after_id,
        is_after_null,
        with_versions: true,
        ..KeysQuery::default()
    };
    let page = options.page_from(call, start).await?;
    for listed in page.keys {
        let has_older = listed.current.as_ref().is_some_and(|it| it.version_number > 1);
        let key = (has_older && listed.object.is_none()).then(|| listed.key.clone());
        keys.push(listed);
        if let Some(key) = key.filter(|_| keys.len() <= limit) {
            let room = limit + 1 - keys.len();
            keys.extend(older(call, &key, None, room).await?);
        }
    }
    let more = page.more || keys.len() > limit;
    keys.truncate(limit);
    Ok(KeyPage { keys, more })
}

/// Returns a file's versions before `after`, or before the current one. The key may be gone by now.
async fn older(
    call: &Call,
    key: &str,
    after: Option<VersionId>,
    most: usize,
) -> S3Result<Vec<ListedKey>> {
    let caller = &call.caller;
    let reading = async {
        let object = call.address.with_key(key).source(caller)?;
        // In a versioned bucket, nothing is older than `null`.
        if after.is_some() && versioned::find(caller, &object, after).await?.is_some() {
            return Ok(Vec::new());
        }
        objects::older_versions(caller, &object, after, most).await.map_err(S3Failure::of_lookup)
    };
    let versions = match Box::pin(reading).await {
        Err(failure) if failure.code == Code::NoSuchKey => Vec::new(),
        result => result?,
    };
    let records = versions.iter().map(record_of).map(Some);
    Ok(records.map(|current| ListedKey { key: key.to_owned(), current, object: None }).collect())
}

fn is_latest(listed: &ListedKey) -> bool {
    // A record that `older` has made has no entry.
    let is_in_tree = listed.current.as_ref().is_some_and(|record| !record.entry.is_empty());
    listed.object.map_or(is_in_tree, |object| object.is_latest)
}

/// Returns the place of a version in the listing, which outlasts a deleted or replaced `null`.
fn marker_of(listed: &ListedKey) -> Option<String> {
    listed.object.map(|object| version_id::shown(object.id)).or_else(|| id_of(listed))
}

/// Returns the id of a version or marker. A common prefix has none.
fn id_of(listed: &ListedKey) -> Option<String> {
    let old = VersionId::try_from(listed.current.as_ref()?.version.as_ref()).ok();
    Some(match (listed.object, old.filter(|_| !is_latest(listed))) {
        (Some(object), _) => version_id::shown(object.public_id()),
        (None, Some(old)) => old.to_string(),
        (None, None) => version_id::NULL.to_owned(),
    })
}

fn write(
    out: &mut Serializer<&mut Vec<u8>>,
    call: &Call,
    options: &ListOptions<'_>,
    listed: &ListedKey,
) -> SerResult {
    let Some(version) = shown(call, options, listed) else { return Ok(()) };
    if !listed.object.is_some_and(|object| object.is_marker) {
        return out.content("Version", &version);
    }
    let ObjectVersion { is_latest, key, last_modified, owner, version_id, .. } = version;
    out.content(
        "DeleteMarker",
        &DeleteMarkerEntry { is_latest, key, last_modified, owner, version_id },
    )
}

fn shown(call: &Call, options: &ListOptions<'_>, listed: &ListedKey) -> Option<ObjectVersion> {
    let record = listed.current.as_ref()?;
    let checksum = ObjectChecksum::of_record(&record.checksum);
    Some(ObjectVersion {
        checksum_type: checksum.as_ref().map(|it| ChecksumType::from_static(it.kind())),
        checksum_algorithm: checksum
            .map(|it| vec![ChecksumAlgorithm::from_static(it.algorithm.name())]),
        key: Some(options.shown(&listed.key)),
        version_id: id_of(listed),
        is_latest: Some(is_latest(listed)),
        e_tag: Some(ETag::Strong(etag_of(record))),
        last_modified: Some(xml::date(record.mtime)),
        owner: Some(xml::owner(&call.caller)),
        size: record.size.try_into().ok(),
        storage_class: Some(ObjectVersionStorageClass::from_static(xml::STANDARD)),
        ..ObjectVersion::default()
    })
}
