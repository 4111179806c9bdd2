//! Reads the XML bodies of requests. `s3s` would drop CDATA, and so read one key as another.
//!
//! Invariant: a value is all the text of its element, however that is written, or the body is
//! refused. Namespaces are ignored, because clients send any or none.

use std::str::FromStr;

use bytes::Bytes;
use roxmltree::{Document, Node};
use s3s::S3ErrorCode as Code;
use s3s::dto::{CompletedPart, Delete, ETag, ObjectIdentifier, Timestamp, TimestampFormat};
use skep_admission::fair_share::run_blocking;
use skep_metadata::state::limits::MULTIPART_PARTS_MAX;
use skep_ports::error_code::{ErrorCode, Failure};

use super::screen::{Items, screen};
use super::{malformed, stand_in};
use crate::limits::S3_PAGE_KEYS;
use crate::s3::failure::{S3Result, refuse};

/// The body of one kind of request.
pub(in crate::s3) trait RequestXml: Sized + Send + 'static {
    /// The element that the body repeats.
    const ITEM: &'static str;
    const ITEMS_MAX: usize = S3_PAGE_KEYS;

    fn of(root: Node<'_, '_>) -> S3Result<Self>;
}

/// Parses a body on a blocking thread.
pub(in crate::s3) async fn parse<T: RequestXml>(body: Bytes) -> S3Result<T> {
    run_blocking(move || parse_now(&body)).await.map_err(|error| {
        Failure::new(ErrorCode::Internal, format!("the XML could not be read: {error}"))
    })?
}

pub(super) fn parse_now<T: RequestXml>(body: &[u8]) -> S3Result<T> {
    let Ok(xml) = str::from_utf8(body) else { return malformed("it is not UTF-8") };
    let xml = screen(xml.trim_ascii_start(), Items { name: T::ITEM, most: T::ITEMS_MAX })?;
    T::of(Document::parse(&xml).or_else(malformed)?.root_element())
}

impl RequestXml for Delete {
    const ITEM: &'static str = "Object";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, "Delete")?;
        let objects: Vec<_> = children(root, Self::ITEM).map(object).collect::<S3Result<_>>()?;
        if objects.is_empty() {
            return malformed("name at least one key");
        }
        let quiet = value(root, "Quiet", |text| text.to_ascii_lowercase().parse().ok())?;
        Ok(Self { objects, quiet })
    }
}

fn object(node: Node<'_, '_>) -> S3Result<ObjectIdentifier> {
    // An unknown element may be a condition or a misspelt version, without which more is deleted.
    check_children(node, &["ETag", "Key", "LastModifiedTime", "Size", "VersionId"])?;
    let Some(key) = text(node, "Key")? else { return malformed("an Object has no Key") };
    let date = |text: &str| Timestamp::parse(TimestampFormat::HttpDate, text).ok();
    Ok(ObjectIdentifier {
        key,
        version_id: text(node, "VersionId")?,
        e_tag: etag(node)?,
        last_modified_time: value(node, "LastModifiedTime", date)?,
        size: number(node, "Size")?,
    })
}

/// The parts that complete an upload. Clients misname the root, and repeat whatever `ListParts` has
/// told them, so only the known elements count.
pub(in crate::s3) struct SentParts(pub(in crate::s3) Vec<CompletedPart>);

impl RequestXml for SentParts {
    const ITEM: &'static str = "Part";
    #[expect(clippy::cast_possible_truncation, reason = "the limit is small")]
    const ITEMS_MAX: usize = MULTIPART_PARTS_MAX as usize;

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        let part = |node| {
            let checksum = |name| value(node, name, |text| Some(text.to_owned()));
            Ok(CompletedPart {
                part_number: number(node, "PartNumber")?,
                e_tag: etag(node)?,
                checksum_crc32: checksum("ChecksumCRC32")?,
                checksum_crc32c: checksum("ChecksumCRC32C")?,
                checksum_crc64nvme: checksum("ChecksumCRC64NVME")?,
                checksum_sha1: checksum("ChecksumSHA1")?,
                checksum_sha256: checksum("ChecksumSHA256")?,
                ..CompletedPart::default()
            })
        };
        children(root, Self::ITEM).map(part).collect::<S3Result<_>>().map(Self)
    }
}

/// The keys and values of the tags of an object or a bucket.
pub(in crate::s3) struct SentTags(pub(in crate::s3) Vec<(String, String)>);

impl RequestXml for SentTags {
    const ITEM: &'static str = "Tag";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, "Tagging")?;
        let Some(set) = child(root, "TagSet")? else { return malformed("it has no TagSet") };
        tags_in(set).map(Self)
    }
}

fn tags_in(set: Node<'_, '_>) -> S3Result<Vec<(String, String)>> {
    check_children(set, &["Tag"])?;
    let tag = |node| {
        check_children(node, &["Key", "Value"])?;
        Ok((text(node, "Key")?.unwrap_or_default(), text(node, "Value")?.unwrap_or_default()))
    };
    children(set, "Tag").map(tag).collect()
}

/// The settings of a new bucket.
#[derive(Default)]
pub(in crate::s3) struct SentBucket {
    /// It is in lower case, and may be empty.
    pub(in crate::s3) region: String,
    pub(in crate::s3) tags: Vec<(String, String)>,
}

impl RequestXml for SentBucket {
    const ITEM: &'static str = "Tag";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, "CreateBucketConfiguration")?;
        let tags = child(root, "Tags")?.map(tags_in).transpose()?.unwrap_or_default();
        if root.descendants().filter(|node| node.has_tag_name(Self::ITEM)).count() != tags.len() {
            return malformed("a Tag belongs in Tags");
        }
        let mut directory = children(root, "Bucket").chain(children(root, "Location"));
        if directory.any(|node| node.first_element_child().is_some()) {
            return refuse(Code::NotImplemented, "Skep has no directory buckets");
        }
        let region = value(root, "LocationConstraint", |text| Some(text.to_ascii_lowercase()))?;
        Ok(Self { region: region.unwrap_or_default(), tags })
    }
}

/// The grants of an ACL.
pub(in crate::s3) struct SentGrants(pub(in crate::s3) Vec<SentGrant>);

#[derive(PartialEq, Eq)]
pub(in crate::s3) struct SentGrant {
    /// The grantee's id, or `None` for a group or a mail address.
    pub(in crate::s3) user: Option<String>,
    pub(in crate::s3) permission: Option<String>,
}

impl RequestXml for SentGrants {
    const ITEM: &'static str = "Grant";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, "AccessControlPolicy")?;
        let grant = |node| {
            let user = child(node, "Grantee")?.map_or(Ok(None), |grantee| text(grantee, "ID"))?;
            Ok(SentGrant { user, permission: text(node, "Permission")? })
        };
        let list = child(root, "AccessControlList")?;
        let grants = list.into_iter().flat_map(|list| children(list, Self::ITEM));
        grants.map(grant).collect::<S3Result<_>>().map(Self)
    }
}

pub(in crate::s3) fn check_name(root: Node<'_, '_>, name: &str) -> S3Result<()> {
    if root.has_tag_name(name) { Ok(()) } else { malformed(format!("its root must be {name}")) }
}

pub(in crate::s3) fn check_children(parent: Node<'_, '_>, known: &[&str]) -> S3Result<()> {
    let mut elements = parent.children().filter(Node::is_element);
    if elements.all(|node| known.contains(&node.tag_name().name())) {
        return Ok(());
    }
    malformed(format!("{} can only have {}", parent.tag_name().name(), known.join(", ")))
}

pub(in crate::s3) fn children<'a, 'xml>(
    parent: Node<'a, 'xml>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'xml>> {
    parent.children().filter(move |node| node.has_tag_name(name))
}

pub(in crate::s3) fn child<'a, 'xml>(
    parent: Node<'a, 'xml>,
    name: &'static str,
) -> S3Result<Option<Node<'a, 'xml>>> {
    let mut found = children(parent, name);
    match (found.next(), found.next()) {
        (first, None) => Ok(first),
        _ => malformed(format!("{name} is repeated")),
    }
}

/// Returns the exact text of a child. Comments cut it into several nodes.
pub(in crate::s3) fn text(parent: Node<'_, '_>, name: &'static str) -> S3Result<Option<String>> {
    let Some(node) = child(parent, name)? else { return Ok(None) };
    if node.first_element_child().is_some() {
        return malformed(format!("{name} can only have text"));
    }
    let whole: String = node.children().filter(Node::is_text).filter_map(|it| it.text()).collect();
    Ok(Some(stand_in::decode(&whole).into_owned()))
}

/// Converts the text of a child, without the white space around it.
pub(in crate::s3) fn value<T>(
    parent: Node<'_, '_>,
    name: &'static str,
    convert: impl FnOnce(&str) -> Option<T>,
) -> S3Result<Option<T>> {
    match text(parent, name)?.map(|text| convert(text.trim_ascii())) {
        Some(None) => malformed(format!("{name} has an invalid value")),
        converted => Ok(converted.flatten()),
    }
}

pub(in crate::s3) fn number<T: FromStr>(
    parent: Node<'_, '_>,
    name: &'static str,
) -> S3Result<Option<T>> {
    value(parent, name, |text| text.parse().ok())
}

/// Reads an ETag with or without quotes.
fn etag(parent: Node<'_, '_>) -> S3Result<Option<ETag>> {
    value(parent, "ETag", |text| {
        let parsed = ETag::parse_http_header(text.as_bytes());
        Some(parsed.unwrap_or_else(|_unquoted| ETag::Strong(text.to_owned())))
    })
}
