//! Packs: immutable objects that hold a sealed index, followed by sealed blobs.
//!
//! A pack's name is a random id and the length of its index, so one request reads the index.

use std::ops::Range;

use bytes::Bytes;
use object_store::{ObjectMeta, PutPayload};
use prost::Message;
use skep_chunks::clock::System;
use skep_cluster::tls::authority::hex;
use tokio::task::JoinSet;

use super::errors::OffsiteError;
use super::index_cache::IndexCache;
use super::key::SALT_BYTES;
use super::limits::PACK_BYTES;
use super::target::{BackupTarget, PACKS};

const ID_BYTES: usize = 16;

/// The stored index of a pack. Its offsets count from its own end.
#[derive(Clone, Message)]
struct PackIndex {
    #[prost(message, repeated, tag = "1")]
    blobs: Vec<PackedBlob>,
}

/// The place of a sealed blob in a pack.
#[derive(Clone, Message)]
pub(super) struct PackedBlob {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) id: Bytes,
    #[prost(uint32, tag = "2")]
    pub(super) offset: u32,
    #[prost(uint32, tag = "3")]
    pub(super) length: u32,
}

impl PackedBlob {
    pub(super) fn range(&self) -> Range<u64> {
        u64::from(self.offset)..u64::from(self.offset) + u64::from(self.length)
    }

    /// Returns the blob from the bytes of its whole pack, or `None` if it is damaged.
    pub(super) fn open(&self, target: &BackupTarget, pack: &[u8]) -> Option<Bytes> {
        let sealed = pack.get(self.offset as usize..)?.get(..self.length as usize)?;
        target.key.open(&self.id, Bytes::copy_from_slice(sealed))
    }
}

/// A pack as it was found in a target. The offsets count from its start.
#[derive(Clone, Message)]
pub(super) struct Pack {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(uint64, tag = "2")]
    pub(super) size_bytes: u64,
    #[prost(message, repeated, tag = "3")]
    pub(super) blobs: Vec<PackedBlob>,
    /// True if the index is unreadable, or the pack is too short for some blobs.
    #[prost(bool, tag = "4")]
    pub(super) is_broken: bool,
}

impl Pack {
    /// Reads the index of a listed object. Returns `None` if the object is not named like a pack.
    pub(super) async fn read(
        target: &BackupTarget,
        object: ObjectMeta,
        cache: Option<&IndexCache>,
    ) -> Result<Option<Self>, OffsiteError> {
        let name = object.location.filename().unwrap_or_default();
        let path = object_name(name);
        let parsed = parse_name(name).filter(|_| object.location.to_string() == path);
        let Some((id, index_bytes)) = parsed else { return Ok(None) };
        // The target has chosen both numbers.
        let most = object.size.min(2 * PACK_BYTES as u64);
        let open = |sealed| PackIndex::decode(target.key.open(id.as_bytes(), sealed)?).ok();
        let mut index = cache.and_then(|cache| cache.get(name, &object)).and_then(open);
        if index.is_none() && (1..=most).contains(&u64::from(index_bytes)) {
            let with_seal = |sealed: Bytes| open(sealed.clone()).map(|opened| (opened, sealed));
            let found = target.read(&path, Some(0..u64::from(index_bytes)), with_seal).await?;
            if let Some(cache) = cache {
                cache.record(name, &object, found.as_ref().map(|(_, sealed)| &sealed[..]));
            }
            index = found.map(|(opened, _)| opened);
        }
        let mut blobs = index.unwrap_or_default().blobs;
        for blob in &mut blobs {
            blob.offset += index_bytes;
        }
        let is_broken = blobs.last().is_none_or(|last| last.range().end > object.size);
        blobs.retain(|blob| blob.range().end <= object.size);
        Ok(Some(Self { name: name.to_owned(), size_bytes: object.size, blobs, is_broken }))
    }
}

/// Splits the name of a pack into its id and the length of its index.
pub(super) fn parse_name(name: &str) -> Option<(&str, u32)> {
    let (id, length) = name.split_once('-')?;
    let is_id = id.len() == 2 * ID_BYTES && id.bytes().all(|it| it.is_ascii_hexdigit());
    is_id.then_some((id, length.parse().ok()?))
}

pub(super) fn object_name(pack: &str) -> String {
    format!("{PACKS}/{}/{pack}", pack.get(..2).unwrap_or_default())
}

/// Fills one pack while the previous ones are being stored.
pub(super) struct PackWriter {
    target: BackupTarget,
    index: PackIndex,
    blobs: Vec<Bytes>,
    filled_bytes: u32,
    uploads: JoinSet<Result<(), OffsiteError>>,
    /// The size of all packs that were sent.
    pub(super) written_bytes: u64,
}

impl PackWriter {
    pub(super) fn new(target: &BackupTarget) -> Self {
        let (target, index) = (target.clone(), PackIndex::default());
        Self {
            target,
            index,
            blobs: Vec::new(),
            filled_bytes: 0,
            uploads: JoinSet::new(),
            written_bytes: 0,
        }
    }

    pub(super) async fn add(&mut self, id: Bytes, plain: &[u8]) -> Result<(), OffsiteError> {
        let sealed = self.target.key.seal(&id, plain);
        let length = u32::try_from(sealed.len()).expect("a blob is a chunk or a page");
        self.index.blobs.push(PackedBlob { id, offset: self.filled_bytes, length });
        self.blobs.push(sealed);
        self.filled_bytes += length;
        if self.filled_bytes as usize >= PACK_BYTES { self.send().await } else { Ok(()) }
    }

    /// Makes all blobs durable that were added.
    pub(super) async fn flush(&mut self) -> Result<(), OffsiteError> {
        if !self.blobs.is_empty() {
            self.send().await?;
        }
        self.await_uploads(0).await
    }

    /// Returns true if all blobs that were added are durable.
    pub(super) fn is_flushed(&self) -> bool {
        self.blobs.is_empty() && self.uploads.is_empty()
    }

    async fn send(&mut self) -> Result<(), OffsiteError> {
        self.await_uploads(self.target.location.packs_in_flight() - 1).await?;
        let mut random = [0; ID_BYTES];
        System.fill(&mut random);
        let (id, index) = (hex(&random), std::mem::take(&mut self.index).encode_to_vec());
        let index = self.target.key.seal(id.as_bytes(), &index);
        let name = object_name(&format!("{id}-{}", index.len()));
        let last = self.blobs.last().expect("an empty pack is never sent");
        let salt = Bytes::copy_from_slice(&last[last.len() - SALT_BYTES..]);
        let payload: PutPayload = std::iter::once(index).chain(self.blobs.drain(..)).collect();
        let size = payload.content_length() as u64;
        self.written_bytes += size;
        self.filled_bytes = 0;
        let target = self.target.clone();
        self.uploads.spawn(async move {
            target.put(&name, payload).await?;
            // Only a target that has the pack up to its end knows these random bytes.
            let end = size - SALT_BYTES as u64..size;
            target.confirm(&name, Some(end), salt).await
        });
        Ok(())
    }

    /// Waits until at most `left` uploads are unconfirmed.
    async fn await_uploads(&mut self, left: usize) -> Result<(), OffsiteError> {
        while self.uploads.len() > left
            && let Some(ended) = self.uploads.join_next().await
        {
            ended.expect("an upload does not panic")?;
        }
        Ok(())
    }
}
