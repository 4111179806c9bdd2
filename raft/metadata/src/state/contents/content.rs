//! Contents: the data that versions refer to, stored as inline bytes or as a manifest of chunks. An
//! open upload is a content that has no version yet.
//!
//! Invariants:
//! - A content's reference count is the number of its versions, plus one while it is an open
//!   upload or a part of a multipart upload.
//! - Each manifest item holds one reference on its chunk.
//! - A chunked content that loses its last version is *condemned*: it is queued for collection.
//!   Readers that know its id can still read it during the grace period, but no version can refer
//!   to it again. It is then collected.
//! - An upload that is not committed is collected without a grace period, because no reader knows
//!   its chunks.

use skep_placement::ids::{ContentId, Stamp};

use crate::keys::{self, CondemnedKey, ContentKey, ContentPartsKey, Counter, UploadExpiryKey};
use crate::state::buckets::multipart;
use crate::state::contents::chunk::{self, validate};
use crate::state::contents::{manifest, verdict};
use crate::state::files::quota_charge;
use crate::state::rejection::{Stop, invalid, refuse, required};
use crate::state::transaction::{Transaction, take, take_saturating};
use crate::state::{limits, read};
use crate::store::{Family, StateError};
use crate::wire::meta::v1::new_content::From;
use crate::wire::meta::v1::{
    ContentRecord, InfectedRecord, ManifestChunk, NewContent, PutFile, RejectionCode, StoredChunk,
};
use bytes::Bytes;

/// Creates the content for a new version, or takes a reference on an existing one.
pub(crate) fn take_content(
    transaction: &mut Transaction<'_>,
    put: &PutFile,
) -> Result<ContentId, Stop> {
    let new = required(put.content.as_ref(), "content")?;
    if put.size > limits::CONTENT_BYTES_MAX {
        return Err(invalid(format!("{} bytes exceed the maximum file size", put.size)));
    }
    let content = match required(new.from.as_ref(), "content")? {
        From::Inlined(bytes) => inlined(transaction, put, new, bytes),
        From::Chunks(list) => chunks(transaction, put, &list.chunks),
        From::Upload(upload) => committed_upload(transaction, put, ContentId(*upload)),
        From::Content(content) => shared(transaction, put, ContentId(*content)),
        From::Parts(joined) => multipart::join(transaction, put, joined),
    }?;
    if let Some(carried) = &put.verdict {
        let record = read::expect(transaction.state(), &ContentKey { content })?;
        let file = InfectedRecord { entry: put.entry.clone(), author: Bytes::new() };
        verdict::put(transaction, content, record, (**carried).clone(), &file);
    }
    Ok(content)
}

fn inlined(
    transaction: &mut Transaction<'_>,
    put: &PutFile,
    new: &NewContent,
    bytes: &Bytes,
) -> Result<ContentId, Stop> {
    let sealed = if new.key_version == 0 { 0 } else { limits::SEAL_BYTES };
    let plain = bytes
        .len()
        .checked_sub(sealed)
        .ok_or_else(|| invalid("an encrypted content is shorter than its nonce and tag"))?;
    if plain > limits::INLINE_BYTES_MAX {
        return Err(invalid(format!(
            "an inline content of {plain} bytes is longer than {}",
            limits::INLINE_BYTES_MAX
        )));
    }
    let plain = length(plain);
    check_size(put.size, plain)?;
    let content = ContentId(transaction.next(Counter::Content)?);
    let record = ContentRecord {
        size: plain,
        references: 1,
        inlined: true,
        blake3: put.blake3.clone(),
        key_version: new.key_version,
        ..ContentRecord::default()
    };
    transaction.put(&ContentKey { content }, &record);
    transaction.put_bytes(Family::Inline, keys::inline(content), bytes.clone());
    transaction.count(|totals| {
        totals.inline_bytes += length(bytes.len());
        totals.inline_plain_bytes += plain;
        totals.stored_bytes += length(bytes.len());
        Ok(())
    })?;
    Ok(content)
}

fn chunks(
    transaction: &mut Transaction<'_>,
    put: &PutFile,
    list: &[StoredChunk],
) -> Result<ContentId, Stop> {
    let bytes: u64 = list.iter().map(|stored| u64::from(stored.length)).sum();
    check_size(put.size, bytes)?;
    if list.is_empty()
        || bytes > limits::CHUNK_LIST_BYTES_MAX
        || length(list.len()) > limits::ENTRIES_TOUCHED_MAX
    {
        let most = limits::CHUNK_LIST_BYTES_MAX;
        return Err(invalid(format!(
            "invalid list of {} chunks with {bytes} bytes; use an upload above {most} bytes",
            list.len()
        )));
    }
    let content = ContentId(transaction.next(Counter::Content)?);
    let mut record =
        ContentRecord { references: 1, blake3: put.blake3.clone(), ..ContentRecord::default() };
    append(transaction, content, &mut record, list)?;
    transaction.put(&ContentKey { content }, &record);
    transaction.note_new_content(content);
    Ok(content)
}

/// Appends new chunks to a content. The caller must write `record`.
pub(crate) fn append(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    record: &mut ContentRecord,
    list: &[StoredChunk],
) -> Result<(), Stop> {
    let mut added = Vec::with_capacity(list.len());
    for (place, stored) in list.iter().enumerate() {
        chunk::begin(transaction, &validate(stored, place)?, place)?;
        added.push(ManifestChunk { chunk: stored.chunk, length: stored.length });
    }
    Ok(manifest::append(transaction, content, record, added)?)
}

fn committed_upload(
    transaction: &mut Transaction<'_>,
    put: &PutFile,
    content: ContentId,
) -> Result<ContentId, Stop> {
    let mut record = open_upload(transaction, content)?;
    check_size(put.size, record.size)?;
    if let Some(upload) = record.upload.take() {
        transaction.delete(&UploadExpiryKey { expires_at: Stamp(upload.expires_at), content });
    }
    record.blake3 = put.blake3.clone();
    transaction.put(&ContentKey { content }, &record);
    transaction.count(|totals| take(&mut totals.uploads_open, 1, "open uploads"))?;
    if record.chunks > 0 {
        transaction.note_new_content(content);
        return Ok(content);
    }
    // An empty upload becomes an empty inline content.
    record.inlined = true;
    transaction.put(&ContentKey { content }, &record);
    transaction.put_bytes(Family::Inline, keys::inline(content), Bytes::new());
    Ok(content)
}

fn shared(
    transaction: &mut Transaction<'_>,
    put: &PutFile,
    content: ContentId,
) -> Result<ContentId, Stop> {
    let gone =
        || refuse(RejectionCode::InstanceGone, format!("there is no content {content} to share"));
    let key = ContentKey { content };
    let mut record = transaction.get(&key)?.ok_or_else(gone)?;
    if !has_versions(&record) {
        return Err(gone());
    }
    check_size(put.size, record.size)?;
    if record.blake3 != put.blake3 {
        return Err(refuse(
            RejectionCode::SizeMismatch,
            format!("the hash of content {content} does not match the version"),
        ));
    }
    record.references += 1;
    transaction.put(&key, &record);
    Ok(content)
}

/// Takes one more reference on a content that a version refers to.
pub(crate) fn share(
    transaction: &mut Transaction<'_>,
    content: ContentId,
) -> Result<(), StateError> {
    let key = ContentKey { content };
    let mut record = read::expect(transaction.state(), &key)?;
    record.references += 1;
    transaction.put(&key, &record);
    Ok(())
}

/// Returns whether versions refer to a content.
fn has_versions(record: &ContentRecord) -> bool {
    record.references > 0 && record.upload.is_none()
}

/// Returns true if a content is readable: versions refer to it, or it is condemned but its
/// collection has not started.
pub(crate) fn is_readable(record: &ContentRecord) -> bool {
    has_versions(record) || record.condemned_at != 0
}

/// Releases a version's reference on a content. Releasing the last one condemns the content. An
/// inline content is deleted immediately, because its readers already have the bytes.
pub(crate) fn release(
    transaction: &mut Transaction<'_>,
    content: ContentId,
) -> Result<(), StateError> {
    let key = ContentKey { content };
    let mut record = read::expect(transaction.state(), &key)?;
    take(&mut record.references, 1, "references of a content")?;
    if record.references > 0 {
        transaction.put(&key, &record);
        return Ok(());
    }
    if !record.inlined {
        let stamp = transaction.stamp();
        assert_ne!(stamp, 0, "a content condemned at stamp 0 would get no grace period");
        return condemn(transaction, content, &mut record, stamp);
    }
    let (inlined, plain) = (keys::inline(content), record.size);
    let length =
        length(transaction.state().get(Family::Inline, &inlined)?.map_or(0, |bytes| bytes.len()));
    transaction.delete_bytes(Family::Inline, inlined);
    verdict::forget(transaction, content, &record);
    transaction.delete(&key);
    transaction.count(|totals| {
        take(&mut totals.inline_bytes, length, "inline bytes")?;
        take_saturating(&mut totals.inline_plain_bytes, plain);
        take(&mut totals.stored_bytes, length, "stored bytes")
    })
}

/// Queues an unreferenced content for collection. A `since` of 0 puts it at the front of the queue.
pub(crate) fn condemn(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    record: &mut ContentRecord,
    since: u64,
) -> Result<(), StateError> {
    record.condemned_at = since;
    transaction.put(&ContentKey { content }, record);
    transaction.put(&CondemnedKey { since: Stamp(since), content }, &());
    transaction.count(|totals| {
        totals.condemned_contents += 1;
        totals.condemned_bytes += record.size;
        Ok(())
    })
}

/// Removes a content from the collection queue. The caller must write or delete its record.
pub(crate) fn dequeue_condemned(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    record: &ContentRecord,
) -> Result<(), StateError> {
    transaction.delete(&CondemnedKey { since: Stamp(record.condemned_at), content });
    transaction.count(|totals| {
        take(&mut totals.condemned_contents, 1, "condemned contents")?;
        take(&mut totals.condemned_bytes, record.size, "condemned bytes")
    })
}

/// Releases up to `most` chunks of a content, and requeues it if chunks remain. The content must
/// not be queued, and no reader may still need it. Returns the number of chunks released.
pub(crate) fn take_apart(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    mut record: ContentRecord,
    most: u64,
) -> Result<u64, StateError> {
    quota_charge::remove(transaction, &mut record)?;
    if std::mem::take(&mut record.joined) {
        transaction.delete(&ContentPartsKey { content });
    }
    let released = manifest::release_last(transaction, content, &mut record, most)?;
    if record.chunks > 0 {
        condemn(transaction, content, &mut record, 0)?;
    } else {
        verdict::forget(transaction, content, &record);
        transaction.delete(&ContentKey { content });
    }
    Ok(released)
}

/// Returns the record of an upload, provided that it is open, unexpired and owned by the caller.
pub(crate) fn open_upload(
    transaction: &Transaction<'_>,
    content: ContentId,
) -> Result<ContentRecord, Stop> {
    let not_found =
        || refuse(RejectionCode::UploadNotFound, format!("there is no open upload {content}"));
    let record = transaction.get(&ContentKey { content })?.ok_or_else(not_found)?;
    let upload = record.upload.as_ref().ok_or_else(not_found)?;
    let owner = upload.owner.as_ref().map_or(&[][..], |owner| &owner.user);
    let asker = &transaction.actor().user;
    if !asker.is_empty() && !owner.is_empty() && asker.as_ref() != owner {
        return Err(refuse(
            RejectionCode::Forbidden,
            format!("upload {content} belongs to another user"),
        ));
    }
    if upload.expires_at <= transaction.stamp() {
        return Err(refuse(RejectionCode::UploadExpired, format!("upload {content} has expired")));
    }
    Ok(record)
}

/// Closes an upload without committing it, and releases up to `most` of its chunks. Returns the
/// number released.
pub(crate) fn end_upload(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    mut record: ContentRecord,
    most: u64,
) -> Result<u64, StateError> {
    if let Some(upload) = record.upload.take() {
        transaction.delete(&UploadExpiryKey { expires_at: Stamp(upload.expires_at), content });
    }
    record.references = 0;
    transaction.count(|totals| take(&mut totals.uploads_open, 1, "open uploads"))?;
    take_apart(transaction, content, record, most)
}

pub(in crate::state) fn check_size(said: u64, found: u64) -> Result<(), Stop> {
    if said == found {
        return Ok(());
    }
    Err(refuse(
        RejectionCode::SizeMismatch,
        format!("the version has {said} bytes, its content {found}"),
    ))
}

fn length(length: usize) -> u64 {
    u64::try_from(length).expect("a length fits 64 bits")
}
