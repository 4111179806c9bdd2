//! Both versions of `ListObjects`, and the options that all listings of a bucket share.
//!
//! A page continues after a key, so it can be asked of any node, and after that key was deleted.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::S3ErrorCode as Code;
use s3s::dto::{
    ChecksumAlgorithm, ChecksumType, CommonPrefix, ETag, EncodingType, ListObjectsOutput,
    ListObjectsV2Output, Object, ObjectStorageClass, Owner,
};
use skep_metadata::wire::meta::v1::{KeyPage, KeysQuery, ListedKey};
use skep_ports::error_code::ErrorCode;

use crate::auth::rights::ReadTree;
use crate::limits;
use crate::request::quirks::Quirk;
use crate::s3::address::DATA_BUCKET;
use crate::s3::auth::sign_in::Credential;
use crate::s3::call::Call;
use crate::s3::checksum::ObjectChecksum;
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::object::etag_of;
use crate::s3::xml::{self, stand_in};
use crate::service::objects::{self, KeyRoot, buckets};

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');
/// The least that must be encoded. boto3 does not decode the prefix of the first version.
const ENCODED_AT_LEAST: &AsciiSet = &CONTROLS.remove(b'\n').add(b'%').add(b'+');

pub(in crate::s3) async fn first(call: &Call) -> S3Result {
    let options = ListOptions::of(call, "max-keys")?;
    let marker = &sent_key(call, "marker");
    let page = options.page(call, marker).await?;
    Ok(xml::response(&ListObjectsOutput {
        name: Some(call.address.bucket.clone()),
        prefix: Some(
            options.encoded(&[options.slashes, &*options.prefix].concat(), ENCODED_AT_LEAST),
        ),
        marker: Some(options.shown(marker)),
        max_keys: options.asked.try_into().ok(),
        is_truncated: Some(page.more),
        contents: Some(options.objects(&page.keys, Some(&xml::owner(&call.caller)))),
        common_prefixes: Some(options.common_prefixes(&page.keys)),
        delimiter: options.shown_if_any(options.delimiter),
        next_marker: page.keys.last().filter(|_| page.more).map(|last| options.shown(&last.key)),
        encoding_type: options.encoding,
        ..ListObjectsOutput::default()
    }))
}

pub(in crate::s3) async fn second(call: &Call) -> S3Result {
    let options = ListOptions::of(call, "max-keys")?;
    let start = &sent_key(call, "start-after");
    let token = call.parameters.get("continuation-token");
    let after = match token.map(|token| URL_SAFE_NO_PAD.decode(token).map(String::from_utf8)) {
        Some(Ok(Ok(key))) if !key.is_empty() => key,
        None | Some(Ok(Ok(_))) => start.to_string(),
        Some(_) => return refuse(Code::InvalidArgument, "the continuation token is wrong"),
    };
    let page = options.page(call, &after).await?;
    let last = page.keys.last().filter(|_| page.more);
    let owner = (call.parameters.text("fetch-owner") == "true").then(|| xml::owner(&call.caller));
    Ok(xml::response(&ListObjectsV2Output {
        name: Some(call.address.bucket.clone()),
        prefix: Some(options.shown(&options.prefix)),
        max_keys: options.asked.try_into().ok(),
        key_count: page.keys.len().try_into().ok(),
        continuation_token: token.map(str::to_owned),
        is_truncated: Some(page.more),
        next_continuation_token: last.map(|last| URL_SAFE_NO_PAD.encode(&last.key)),
        contents: Some(options.objects(&page.keys, owner.as_ref())),
        common_prefixes: Some(options.common_prefixes(&page.keys)),
        delimiter: options.shown_if_any(options.delimiter),
        start_after: options.shown_if_any(start),
        encoding_type: options.encoding,
        ..ListObjectsV2Output::default()
    }))
}

pub(in crate::s3) struct ListOptions<'a> {
    pub(in crate::s3) prefix: Cow<'a, str>,
    /// The slashes that the prefix has lost. Listed keys get them back, because a sync cuts its
    /// prefix off each key, and would delete what it then fails to recognise.
    slashes: &'a str,
    pub(in crate::s3) delimiter: &'a str,
    /// The page size that the client has asked for, which may exceed the limit.
    pub(in crate::s3) asked: usize,
    pub(in crate::s3) encoding: Option<EncodingType>,
}

impl<'a> ListOptions<'a> {
    pub(in crate::s3) fn of(call: &'a Call, size_parameter: &str) -> S3Result<Self> {
        let sent = &call.parameters;
        let encoding = match sent.text("encoding-type") {
            "" => None,
            EncodingType::URL => Some(EncodingType::from_static(EncodingType::URL)),
            _ => return refuse(Code::InvalidArgument, "the only encoding-type is url"),
        };
        let asked = sent.number(size_parameter)?.unwrap_or(limits::S3_PAGE_KEYS);
        let prefix = sent_key(call, "prefix");
        Ok(Self {
            prefix,
            slashes: slashes_of_prefix(call),
            delimiter: sent.text("delimiter"),
            asked,
            encoding,
        })
    }

    pub(in crate::s3) fn limit(&self) -> usize {
        self.asked.min(limits::S3_PAGE_KEYS)
    }

    /// Reads the keys and common prefixes that sort after `after`.
    pub(in crate::s3) async fn page(&self, call: &Call, after: &str) -> S3Result<KeyPage> {
        self.page_from(call, KeysQuery { after: after.to_owned(), ..KeysQuery::default() }).await
    }

    /// Reads the page that begins where `start` says.
    pub(in crate::s3) async fn page_from(
        &self,
        call: &Call,
        start: KeysQuery,
    ) -> S3Result<KeyPage> {
        let query = KeysQuery {
            prefix: self.prefix.to_string(),
            delimiter: self.delimiter.to_owned(),
            limit: self.limit().try_into().unwrap_or(u32::MAX),
            ..start
        };
        let page = Box::pin(objects::list(&call.caller, roots(call)?, query)).await?;
        Ok(KeyPage { more: page.more && self.asked > 0, ..page })
    }

    pub(in crate::s3) fn shown(&self, key: &str) -> String {
        if self.slashes.is_empty() || key.is_empty() {
            return self.encoded(key, ENCODED);
        }
        self.encoded(&[self.slashes, key].concat(), ENCODED)
    }

    pub(in crate::s3) fn shown_if_any(&self, key: &str) -> Option<String> {
        (!key.is_empty()).then(|| self.encoded(key, ENCODED))
    }

    fn encoded(&self, key: &str, set: &'static AsciiSet) -> String {
        if self.encoding.is_some() {
            utf8_percent_encode(key, set).collect()
        } else {
            key.to_owned()
        }
    }

    pub(in crate::s3) fn common_prefixes(&self, keys: &[ListedKey]) -> Vec<CommonPrefix> {
        let prefixes = keys.iter().filter(|listed| listed.current.is_none());
        prefixes.map(|listed| CommonPrefix { prefix: Some(self.shown(&listed.key)) }).collect()
    }

    fn objects(&self, keys: &[ListedKey], owner: Option<&Owner>) -> Vec<Object> {
        let object = |listed: &ListedKey| {
            let current = listed.current.as_ref()?;
            let checksum = ObjectChecksum::of_record(&current.checksum);
            Some(Object {
                checksum_type: checksum.as_ref().map(|it| ChecksumType::from_static(it.kind())),
                checksum_algorithm: checksum
                    .map(|it| vec![ChecksumAlgorithm::from_static(it.algorithm.name())]),
                e_tag: Some(ETag::Strong(etag_of(current))),
                key: Some(self.shown(&listed.key)),
                last_modified: Some(xml::date(current.mtime)),
                owner: owner.cloned(),
                restore_status: None,
                size: current.size.try_into().ok(),
                storage_class: Some(ObjectStorageClass::from_static(xml::STANDARD)),
            })
        };
        keys.iter().filter_map(object).collect()
    }
}

/// Returns a prefix or a marker, which a client may have copied from an earlier page.
pub(in crate::s3) fn sent_key<'a>(call: &'a Call, parameter: &str) -> Cow<'a, str> {
    let sent = call.parameters.text(parameter);
    stand_in::decode(sent.strip_prefix(slashes_of_prefix(call)).unwrap_or(sent))
}

fn slashes_of_prefix(call: &Call) -> &str {
    let prefix = call.parameters.text("prefix");
    &prefix[..call.address.ignored_slashes(prefix)]
}

/// Returns the readable roots that a listing covers.
pub(in crate::s3) fn roots(call: &Call) -> S3Result<Vec<KeyRoot>> {
    let (caller, mut roots) = (&call.caller, Vec::new());
    if call.address.is_joint() {
        let only = only_workspace(call)?;
        for proof in caller.roots::<ReadTree>()? {
            let bucket = call.address.with_key(&proof.subject().workspace().slug);
            if only.as_ref().is_none_or(|slug| *slug == bucket.key)
                && caller.as_if("GET", &bucket.gate_path()).is_ok()
            {
                roots.push(KeyRoot::new(proof, 0));
            }
        }
        return Ok(roots);
    }
    let top = caller.at::<ReadTree>(&call.address.bucket.parse()?).map_err(S3Failure::of_write)?;
    for root in top.subject().roots(caller.view(), caller.who())? {
        if caller.may::<ReadTree>(&root) {
            roots.push(KeyRoot::new(caller.authorize(root)?, 1));
        }
    }
    Ok(roots)
}

/// Returns the slug to which a listing of a joint bucket is confined, if there is one.
///
/// The holder of a key pair may take `data` for a bucket of their own, and a sync to it deletes
/// whatever it lists. A listing of one level shows only the workspaces' names, so it stays allowed,
/// except for rclone, whose sync walks the tree by levels.
fn only_workspace(call: &Call) -> S3Result<Option<String>> {
    if call.address.bucket != DATA_BUCKET || call.credential != Credential::KeyPair {
        return Ok(None);
    }
    let walks =
        call.header("user-agent").is_some_and(|agent| Quirk::SyncsByLevels.applies_to(agent));
    if call.parameters.text("delimiter") == "/" && !walks {
        return Ok(None);
    }
    let prefix = sent_key(call, "prefix");
    match buckets::find(&call.caller, prefix.split('/').next().unwrap_or_default()) {
        Ok(workspace) => Ok(Some(workspace.slug.clone())),
        Err(failure) if matches!(failure.code, ErrorCode::NotFound | ErrorCode::Forbidden) => {
            let why = "data is not a bucket of its own, but shows all your workspaces. Name one, \
                       as in data/personal-files/, or get a key from `skep s3-key create --bucket \
                       data`. To list all workspaces, use the bucket io";
            refuse(Code::InvalidRequest, why)
        }
        Err(failure) => Err(failure.into()),
    }
}
