//! `ListMultipartUploads` and `ListParts`. A caller sees only their own uploads in scope.

use std::collections::{BTreeMap, BTreeSet};

use s3s::dto::{
    ChecksumAlgorithm, ChecksumType, CommonPrefix, ETag, Initiator, ListMultipartUploadsOutput,
    ListPartsOutput, MultipartUpload, Owner, Part, StorageClass,
};
use skep_metadata::wire::meta::v1::MultipartRecord;

use super::{algorithm_of, find};
use crate::s3::bucket::lifecycle;
use crate::s3::bucket::list::{ListOptions, roots, sent_key};
use crate::s3::call::Call;
use crate::s3::checksum::{hex, kind_name, with_checksum};
use crate::s3::failure::S3Result;
use crate::s3::xml;
use crate::service::content::multipart;
use crate::service::objects::write_scope;

pub(in crate::s3) async fn uploads(call: &Call) -> S3Result {
    let options = ListOptions::of(call, "max-uploads")?;
    let prefix = &*options.prefix;
    let key = &*sent_key(call, "key-marker");
    let id = call.parameters.text("upload-id-marker");
    // A common prefix has no id.
    let mut found: BTreeMap<(String, Option<String>), MultipartRecord> = BTreeMap::new();
    for upload in all_uploads(call).await? {
        let below = upload.path.split_once('/').unwrap_or_default().1;
        let own = if call.address.is_joint() { upload.path.as_str() } else { below };
        let Some(rest) = own.strip_prefix(prefix) else { continue };
        let place =
            match rest.split_once(options.delimiter).filter(|_| !options.delimiter.is_empty()) {
                Some((head, _)) => ([prefix, head, options.delimiter].concat(), None),
                None => (own.to_owned(), Some(hex(&upload.id))),
            };
        let is_later_upload = place.0 == key && !id.is_empty() && place.1.as_deref() > Some(id);
        if place.0.as_str() > key || is_later_upload {
            found.insert(place, upload);
        }
    }
    let mut page = ListMultipartUploadsOutput {
        bucket: Some(call.address.bucket.clone()),
        prefix: options.shown_if_any(prefix),
        delimiter: options.shown_if_any(options.delimiter),
        key_marker: Some(options.shown(key)),
        upload_id_marker: Some(id.to_owned()),
        max_uploads: options.limit().try_into().ok(),
        is_truncated: Some((1..found.len()).contains(&options.limit())),
        encoding_type: options.encoding.clone(),
        ..ListMultipartUploadsOutput::default()
    };
    for ((key, upload_id), upload) in found.into_iter().take(options.limit()) {
        let key = Some(options.shown(&key));
        (page.next_key_marker, page.next_upload_id_marker) = (key.clone(), upload_id.clone());
        if upload_id.is_none() {
            page.common_prefixes.get_or_insert_default().push(CommonPrefix { prefix: key });
            continue;
        }
        let chosen = upload.options.filter(|it| !it.checksum_algorithm.is_empty());
        page.uploads.get_or_insert_default().push(MultipartUpload {
            key,
            upload_id,
            initiated: Some(xml::date(upload.opened_at)),
            initiator: Some(initiator(call)),
            owner: Some(xml::owner(&call.caller)),
            storage_class: Some(StorageClass::from_static(xml::STANDARD)),
            checksum_type: chosen
                .as_ref()
                .map(|it| ChecksumType::from_static(kind_name(it.is_composite))),
            checksum_algorithm: chosen.map(|it| ChecksumAlgorithm::from(it.checksum_algorithm)),
        });
    }
    Ok(xml::response(&page))
}

async fn all_uploads(call: &Call) -> S3Result<Vec<MultipartRecord>> {
    let (mut uploads, mut asked) = (Vec::new(), BTreeSet::new());
    let is_scoped = !call.caller.identity().scopes.is_empty();
    let mut scopes = Vec::new();
    for root in roots(call)? {
        let place = root.proof.subject();
        scopes.extend(write_scope::paths_in(&call.caller, place).await?);
        if asked.insert((place.id(), place.datasource())) {
            let found = multipart::all_at(&call.caller.continued(), place).await?;
            uploads.extend(found.into_iter().map(|upload| upload.record));
        }
    }
    // The others belong to sync clients.
    uploads.retain(|upload: &MultipartRecord| upload.id == upload.version);
    uploads.retain(|upload| !is_scoped || write_scope::is_in(&scopes, &upload.path));
    Ok(uploads)
}

pub(in crate::s3) async fn parts(call: &Call) -> S3Result {
    let limit = ListOptions::of(call, "max-parts")?.limit();
    let after = call.parameters.number("part-number-marker")?.unwrap_or(0);
    let upload = find(call).await?;
    let headers = lifecycle::abort_headers(call, upload.record.opened_at).await;
    let mut stored = multipart::parts(&call.caller, &upload).await?;
    stored.retain(|part| part.name.parse().is_ok_and(|number: usize| number > after));
    let page = stored.iter().take(limit).map(|part| Part {
        part_number: part.name.parse().ok(),
        e_tag: Some(ETag::Strong(hex(&part.md5))),
        last_modified: Some(xml::date(part.stored_at)),
        size: part.size.try_into().ok(),
        ..with_checksum!(Part::default(), &part.checksum)
    });
    let (page, algorithm) = (page.collect::<Vec<_>>(), algorithm_of(&upload));
    let kind = kind_name(upload.record.options.is_some_and(|options| options.is_composite));
    let mut response = xml::response(&ListPartsOutput {
        bucket: Some(call.address.bucket.clone()),
        key: Some(call.address.key.clone()),
        upload_id: Some(hex(&upload.record.id)),
        checksum_algorithm: algorithm.map(|it| ChecksumAlgorithm::from_static(it.name())),
        checksum_type: algorithm.map(|_| ChecksumType::from_static(kind)),
        initiator: Some(initiator(call)),
        owner: Some(xml::owner(&call.caller)),
        storage_class: Some(StorageClass::from_static(xml::STANDARD)),
        max_parts: limit.try_into().ok(),
        part_number_marker: after.try_into().ok(),
        next_part_number_marker: page.last().map_or(Some(0), |last| last.part_number),
        is_truncated: Some((1..stored.len()).contains(&limit)),
        parts: Some(page),
        ..ListPartsOutput::default()
    });
    response.headers_mut().extend(headers);
    Ok(response)
}

fn initiator(call: &Call) -> Initiator {
    let Owner { display_name, id } = xml::owner(&call.caller);
    Initiator { display_name, id }
}
