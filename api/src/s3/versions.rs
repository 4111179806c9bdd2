//! `ListObjectVersions`. The current version is called `null`, and there are no delete markers.

use s3s::S3ErrorCode as Code;
use s3s::dto::{
    ChecksumAlgorithm, ChecksumType, ETag, ListObjectVersionsOutput, ObjectVersion,
    ObjectVersionStorageClass,
};
use skep_metadata::wire::meta::v1::{CurrentRecord, ListedKey};
use skep_placement::ids::VersionId;

use super::call::{self, Call};
use super::checksum::ObjectChecksum;
use super::failure::{S3Failure, S3Result, refuse};
use super::list::{ListOptions, sent_key};
use super::object::{etag_of, record_of};
use super::xml;
use crate::service::objects;

pub(super) async fn list(call: &Call) -> S3Result {
    let options = ListOptions::of(call, "max-keys")?;
    let key = &*sent_key(call, "key-marker");
    let version = call.parameters.text("version-id-marker");
    if key.is_empty() && !version.is_empty() {
        return refuse(Code::InvalidArgument, "version-id-marker needs key-marker");
    }
    let (mut found, limit) = (Vec::new(), options.limit());
    if !version.is_empty() && key.starts_with(&*options.prefix) {
        found = older(call, key, call::version(Some(version))?).await?;
    }
    let page = options.page(call, key).await?;
    for listed in page.keys {
        let has_older = listed.current.as_ref().is_some_and(|it| it.version_number > 1);
        let key = listed.key.clone();
        found.push(listed);
        if has_older && found.len() <= limit {
            found.extend(older(call, &key, None).await?);
        }
    }
    let more = page.more || found.len() > limit;
    found.truncate(limit);
    let last = found.last().filter(|_| more);
    Ok(xml::response(&ListObjectVersionsOutput {
        name: Some(call.address.bucket.clone()),
        prefix: Some(options.shown(&options.prefix)),
        delimiter: options.shown_if_any(options.delimiter),
        key_marker: Some(options.shown(key)),
        version_id_marker: Some(version.to_owned()),
        max_keys: options.asked.try_into().ok(),
        is_truncated: Some(last.is_some()),
        next_key_marker: last.map(|last| options.shown(&last.key)),
        next_version_id_marker: last.and_then(|last| last.current.as_ref()).map(id_of),
        versions: Some(found.iter().filter_map(|it| shown(call, &options, it)).collect()),
        common_prefixes: Some(options.common_prefixes(&found)),
        encoding_type: options.encoding,
        ..ListObjectVersionsOutput::default()
    }))
}

/// Returns a key's versions before `after`, or before the current one. The key may be gone by now.
async fn older(call: &Call, key: &str, after: Option<VersionId>) -> S3Result<Vec<ListedKey>> {
    let reading = async {
        let object = call.address.with_key(key).source(&call.caller)?;
        objects::older_versions(&call.caller, &object, after).await.map_err(S3Failure::of_lookup)
    };
    let versions = match Box::pin(reading).await {
        Err(failure) if failure.code == Code::NoSuchKey => Vec::new(),
        result => result?,
    };
    let records = versions.iter().map(record_of);
    Ok(records.map(|it| ListedKey { key: key.to_owned(), current: Some(it) }).collect())
}

/// Returns true for a record from the tree. One that was made from an old version has no entry.
fn is_latest(record: &CurrentRecord) -> bool {
    !record.entry.is_empty()
}

fn id_of(record: &CurrentRecord) -> String {
    let old = VersionId::try_from(record.version.as_ref()).ok().filter(|_| !is_latest(record));
    old.map_or_else(|| "null".to_owned(), |id| id.to_string())
}

fn shown(call: &Call, options: &ListOptions<'_>, listed: &ListedKey) -> Option<ObjectVersion> {
    let record = listed.current.as_ref()?;
    let checksum = ObjectChecksum::of_record(&record.checksum);
    Some(ObjectVersion {
        checksum_type: checksum.as_ref().map(|it| ChecksumType::from_static(it.kind())),
        checksum_algorithm: checksum
            .map(|it| vec![ChecksumAlgorithm::from_static(it.algorithm.name())]),
        key: Some(options.shown(&listed.key)),
        version_id: Some(id_of(record)),
        is_latest: Some(is_latest(record)),
        e_tag: Some(ETag::Strong(etag_of(record))),
        last_modified: Some(xml::date(record.mtime)),
        owner: Some(xml::owner(&call.caller)),
        size: record.size.try_into().ok(),
        storage_class: Some(ObjectVersionStorageClass::from_static(xml::STANDARD)),
        ..ObjectVersion::default()
    })
}
