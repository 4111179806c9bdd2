//! Ends multipart uploads, by joining their parts or by releasing them.
//!
//! Invariants:
//! - A part that is not empty holds the only reference on its content, which is never inline.
//! - The command that ends an upload moves each part's chunks to the file or condemns them. So of a
//!   completion, an abort and the expiry, the first one wins, and the others find no upload.
//! - A completion names each part's content, so it never joins a part that was replaced meanwhile.

use bytes::Bytes;
use skep_placement::ids::ContentId;

use crate::keys::{
    self, ContentKey, ContentPartsKey, Counter, ManifestKey, MultipartKey, MultipartPartKey,
};
use crate::state::contents::{content, manifest, verdict};
use crate::state::files::quota_charge;
use crate::state::rejection::{Stop, id, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, Family, ReadState, StateError};
use crate::wire::meta::v1::{
    ContentRecord, JoinedParts, ManifestChunk, MultipartRecord, PartList, PartRecord, PutFile,
    RejectionCode,
};

/// Returns the key of one of the caller's uploads.
pub(crate) fn key_of(transaction: &Transaction<'_>, upload: &[u8]) -> Result<MultipartKey, Stop> {
    let owner = id(&transaction.actor().user, "user id")?;
    Ok(MultipartKey { owner, upload: id(upload, "upload id")? })
}

/// Returns an open upload of the caller.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    upload: &[u8],
) -> Result<(MultipartKey, MultipartRecord), Stop> {
    let key = key_of(transaction, upload)?;
    let ended = || refuse(RejectionCode::NotFound, "the upload does not exist or has ended");
    let record = transaction.get(&key)?.ok_or_else(ended)?;
    Ok((key, record))
}

/// Returns the parts of an upload, in the order of their names.
pub(crate) fn parts(
    state: &dyn ReadState,
    of: &MultipartKey,
) -> Result<Vec<PartRecord>, StateError> {
    let rows = read::rows::<MultipartPartKey>(state, &[&of.owner, &of.upload], Direction::Forward);
    rows.map(|row| row.map(|(_, part)| part)).collect()
}

/// Ends an upload, and returns a content with the chunks of the given parts. No byte is copied.
pub(in crate::state) fn join(
    transaction: &mut Transaction<'_>,
    put: &PutFile,
    joined: &JoinedParts,
) -> Result<ContentId, Stop> {
    let (key, upload) = existing(transaction, &joined.upload)?;
    let (mut chunks, mut layout) = (Vec::new(), PartList::default());
    for named in &joined.parts {
        let stored = transaction.get(&key.part(&named.name))?;
        let Some(part) = stored.filter(|part| part.content == named.content) else {
            let detail = format!("the part {:?} is missing or was replaced", named.name);
            return Err(refuse(RejectionCode::Stale, detail));
        };
        transaction.delete(&key.part(&named.name));
        if part.content != 0 {
            take_chunks(transaction, ContentId(part.content), &mut chunks)?;
        }
        let PartRecord { size, checksum, .. } = part;
        layout.parts.push(PartRecord { size, checksum, ..PartRecord::default() });
    }
    end(transaction, &key, &upload)?;
    let content = ContentId(transaction.next(Counter::Content)?);
    let mut record =
        ContentRecord { references: 1, blake3: put.blake3.clone(), ..ContentRecord::default() };
    if chunks.is_empty() {
        record.inlined = true;
        transaction.put_bytes(Family::Inline, keys::inline(content), Bytes::new());
    } else {
        record.joined = true;
        manifest::append(transaction, content, &mut record, chunks)?;
        transaction.put(&ContentPartsKey { content }, &layout);
        transaction.note_new_content(content);
    }
    content::check_size(put.size, record.size)?;
    transaction.put(&ContentKey { content }, &record);
    Ok(content)
}

/// Deletes a part's content, and moves its references on chunks to `chunks`.
fn take_chunks(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    chunks: &mut Vec<ManifestChunk>,
) -> Result<(), Stop> {
    let mut record = read::expect(transaction.state(), &ContentKey { content })?;
    if chunks.len() as u64 + record.chunks > limits::JOINED_CHUNKS_MAX {
        let detail = format!("the parts have more than {} chunks", limits::JOINED_CHUNKS_MAX);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    for part in 0..manifest::parts(&record) {
        chunks.extend(manifest::part(transaction.state(), content, &record, part)?.chunks);
        if record.manifest.is_empty() {
            transaction.delete(&ManifestKey { content, part });
        }
    }
    quota_charge::remove(transaction, &mut record)?;
    verdict::forget(transaction, content, &record);
    transaction.delete(&ContentKey { content });
    Ok(())
}

/// Deletes an upload, and releases the parts that it still has.
pub(crate) fn end(
    transaction: &mut Transaction<'_>,
    key: &MultipartKey,
    record: &MultipartRecord,
) -> Result<(), StateError> {
    for part in parts(transaction.state(), key)? {
        transaction.delete(&key.part(&part.name));
        release(transaction, &part)?;
    }
    transaction.delete(&key.expiry(record));
    transaction.delete(key);
    Ok(())
}

/// Condemns a part's content. It gets no grace period, because no download can be reading it.
pub(crate) fn release(
    transaction: &mut Transaction<'_>,
    part: &PartRecord,
) -> Result<(), StateError> {
    if part.content == 0 {
        return Ok(());
    }
    let content = ContentId(part.content);
    let mut record = read::expect(transaction.state(), &ContentKey { content })?;
    record.references = 0;
    content::condemn(transaction, content, &mut record, 0)
}
