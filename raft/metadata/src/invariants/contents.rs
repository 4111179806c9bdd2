//! Checks versions, contents and chunks: their reference counts, manifests and queues.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use skep_placement::ids::{ContentId, InstanceId, Stamp};

use super::{InvariantChecker, count};
use crate::keys::{
    ByIdKey, ChargedBytesKey, ChunkKey, CondemnedKey, ContentKey, DeleteKey, HiddenExpiryKey,
    HiddenKey, InfectedKey, ManifestKey, PinKey, RepairKey, StampKey, StateKey, UploadExpiryKey,
    VersionByIdKey, VersionKey, WithheldKey,
};
use crate::state::contents::{chunk, content};
use crate::state::files::quota_charge;
use crate::state::past::{hidden_version, version_number};
use crate::state::read;
use crate::store::{Direction, Family, StateError};
use crate::wire::meta::v1::{ContentRecord, ManifestPart, VerdictKind};

impl InvariantChecker<'_> {
    pub(super) fn contents(&mut self) -> Result<(), StateError> {
        let mut references = self.multipart_uploads()?;
        self.kept_versions(&mut references)?;
        let mut unlisted = 0;
        for (key, version) in self.all::<VersionKey>()? {
            self.totals.versions += 1;
            self.totals.version_bytes = self.totals.version_bytes.saturating_add(version.size);
            *references.entry(ContentId(version.content)).or_default() += 1;
            let id = read::stored_id(&version.version, "a version id")?;
            let by_id = VersionByIdKey { entry: key.entry, version: id };
            let number = version_number::find(self.state, &by_id)?;
            unlisted += u64::from(read::get(self.state, &by_id)?.is_none());
            self.ensure(number == Some(version.number) && key.number.0 == version.number, || {
                format!("version {id} has an inconsistent number")
            });
        }
        let versions = self.totals.versions - unlisted;
        let ids = count(self.all::<VersionByIdKey>()?.len());
        self.ensure(ids == versions, || format!("{ids} version ids for {versions} versions"));
        for (key, record) in self.all::<ContentKey>()? {
            let named =
                references.remove(&key.content).unwrap_or(0) + u64::from(record.upload.is_some());
            self.ensure(named == record.references, || {
                format!("content {} counts {}, found {named}", key.content, record.references)
            });
            if named == 0 {
                self.condemned(key.content, &record)?;
            }
            if let Some(upload) = &record.upload {
                self.totals.uploads_open += 1;
                let expiry =
                    UploadExpiryKey { expires_at: Stamp(upload.expires_at), content: key.content };
                let expires = read::get(self.state, &expiry)?.is_some();
                self.ensure(expires, || format!("upload {} never expires", key.content));
            }
            self.bytes_of(key.content, &record)?;
        }
        let open = count(self.all::<UploadExpiryKey>()?.len());
        let uploads = self.totals.uploads_open;
        self.ensure(open == uploads, || {
            format!("{open} uploads have an expiry row, {uploads} are open")
        });
        self.ensure(references.is_empty(), || {
            format!("versions refer to missing contents: {references:?}")
        });
        let (listed, condemned) =
            (count(self.all::<CondemnedKey>()?.len()), self.totals.condemned_contents);
        self.ensure(listed == condemned, || {
            format!("{listed} contents are listed as condemned, {condemned} are")
        });
        self.charges()?;
        self.infected()?;
        self.hidden_versions()?;
        self.pins()
    }

    fn infected(&mut self) -> Result<(), StateError> {
        let mut blocked = BTreeSet::new();
        for (key, record) in self.all::<ContentKey>()? {
            let verdict = record.verdict.filter(|verdict| verdict.blocks());
            blocked.extend(verdict.map(|verdict| (key.content, verdict.kind())));
        }
        let infected = self.all::<InfectedKey>()?.into_iter();
        let withheld = self.all::<WithheldKey>()?.into_iter();
        let listed: BTreeSet<_> = infected
            .map(|(key, _)| (key.content, VerdictKind::Infected))
            .chain(withheld.map(|(key, _)| (key.content, VerdictKind::Withheld)))
            .collect();
        self.ensure(blocked == listed, || format!("{listed:?} are not the blocked contents"));
        Ok(())
    }

    /// Checks that no hidden version is current, and that both indexes list exactly those versions.
    fn hidden_versions(&mut self) -> Result<(), StateError> {
        let mut by_file = BTreeSet::new();
        let mut by_expiry = BTreeSet::new();
        for (VersionKey { entry, .. }, version) in self.all::<VersionKey>()? {
            let Some((listed, expiry)) = hidden_version::keys(entry, &version) else { continue };
            let file = read::expect(self.state, &ByIdKey { entry })?;
            let is_old = version.number < file.last_version || file.unlinked_at != 0;
            self.ensure(is_old, || format!("the last version of {entry} is hidden"));
            by_file.insert((listed, ()));
            by_expiry.insert((expiry, ()));
        }
        let are_listed = self.all::<HiddenKey>()?.into_iter().eq(by_file)
            && self.all::<HiddenExpiryKey>()?.into_iter().eq(by_expiry);
        self.ensure(are_listed, || "the indexes of hidden versions are wrong".to_owned());
        Ok(())
    }

    /// Checks that each writer's count is the size of the contents that are charged to it.
    fn charges(&mut self) -> Result<(), StateError> {
        let mut found = BTreeMap::new();
        for (_, record) in self.all::<ContentKey>()? {
            if let Some(charge) = &record.charge {
                *found.entry(quota_charge::key_of(charge)?.to_bytes()).or_default() += record.size;
            }
        }
        let counted = self.all::<ChargedBytesKey>()?.into_iter();
        let counted: BTreeMap<_, u64> = counted.map(|(key, sum)| (key.to_bytes(), sum)).collect();
        self.ensure(counted == found, || format!("the charges are {counted:?}, found {found:?}"));
        Ok(())
    }

    /// Checks that an unreferenced content is on the condemned list, so that it will be collected.
    fn condemned(&mut self, content: ContentId, record: &ContentRecord) -> Result<(), StateError> {
        self.totals.condemned_contents += 1;
        self.totals.condemned_bytes += record.size;
        let listed =
            read::get(self.state, &CondemnedKey { since: Stamp(record.condemned_at), content })?
                .is_some();
        self.ensure(listed && !record.inlined, || {
            format!("content {content} has no references and is not listed")
        });
        Ok(())
    }

    /// Checks that every content with an unexpired pin is readable.
    fn pins(&mut self) -> Result<(), StateError> {
        let stamp = read::get(self.state, &StampKey {})?.unwrap_or(0);
        for (PinKey { content }, pin) in self.all::<PinKey>()? {
            let is_readable = read::get(self.state, &ContentKey { content })?
                .is_some_and(|record| content::is_readable(&record));
            self.ensure(is_readable || pin.expires_at <= stamp, || {
                format!("content {content} is pinned and cannot be read")
            });
        }
        Ok(())
    }

    fn bytes_of(&mut self, content: ContentId, record: &ContentRecord) -> Result<(), StateError> {
        let inlined = self.state.get(Family::Inline, &crate::keys::inline(content))?;
        self.ensure(inlined.is_some() == record.inlined, || {
            format!("content {content} has the wrong inline flag")
        });
        if record.inlined {
            self.totals.inline_plain_bytes += record.size;
        }
        let (mut size, mut chunks) = (0, 0);
        let in_record = ManifestPart { chunks: record.manifest.clone(), offset: 0 };
        for (part, row) in
            (0_u64..).zip(read::rows::<ManifestKey>(self.state, &[&content], Direction::Forward))
        {
            let (key, manifest) = row?;
            let fits = key.part == part
                && manifest.offset == size
                && chunks == part * 1_024
                && in_record.chunks.is_empty();
            if !fits {
                self.found
                    .push(format!("part {part} of the manifest of content {content} does not fit"));
            }
            self.count_part(&manifest, &mut size, &mut chunks)?;
        }
        self.count_part(&in_record, &mut size, &mut chunks)?;
        let is_whole = chunks == record.chunks && (record.inlined || size == record.size);
        self.ensure(is_whole, || {
            format!("content {content} has {size} bytes in {chunks} chunks, its record {record:?}")
        });
        Ok(())
    }

    /// Counts the bytes and chunk references in one part of a manifest.
    fn count_part(
        &mut self,
        part: &ManifestPart,
        size: &mut u64,
        chunks: &mut u64,
    ) -> Result<(), StateError> {
        for place in &part.chunks {
            *size += u64::from(place.length);
            *chunks += 1;
            *self.named.entry(chunk::stored_chunk(place.chunk)?).or_default() += 1;
        }
        Ok(())
    }

    /// Checks each chunk's reference count, and that no two chunks share an instance.
    pub(super) fn chunks(&mut self) -> Result<(), StateError> {
        let mut live: BTreeSet<InstanceId> = BTreeSet::new();
        for (key, record) in self.all::<ChunkKey>()? {
            let instance = chunk::stored_instance(&record)?;
            self.ensure(live.insert(instance), || {
                format!("two chunks have the instance {instance}")
            });
            let contents = self.named.remove(&key.chunk).unwrap_or(0);
            self.ensure(contents == record.contents && contents > 0, || {
                format!("chunk {} counts {}, found {contents}", key.chunk, record.contents)
            });
            self.totals.chunks += 1;
            self.totals.chunk_bytes += u64::from(record.length);
            let stored = chunk::stored_bytes(record.length, record.code)?;
            self.totals.stored_bytes += stored;
            if chunk::is_coded(&record) {
                self.totals.coded_bytes += u64::from(record.length);
                self.totals.coded_stored_bytes += stored;
            }
            self.queued(key.chunk, &record)?;
        }
        let unknown = std::mem::take(&mut self.named);
        self.ensure(unknown.is_empty(), || {
            format!("manifests refer to chunks without records: {unknown:?}")
        });
        let (queued, known) = (count(self.all::<RepairKey>()?.len()), self.totals.repair_queue);
        self.ensure(queued == known, || {
            format!("{queued} chunks are queued for repair, {known} of them have a record")
        });
        self.moves()?;
        self.delete_list(&live)
    }

    /// Checks that no chunk record refers to an instance on the delete list, which devices may
    /// delete.
    fn delete_list(&mut self, live: &BTreeSet<InstanceId>) -> Result<(), StateError> {
        for (DeleteKey { instance }, record) in self.all::<DeleteKey>()? {
            let deleted = record.instance.unwrap_or_default();
            self.ensure(deleted.instance == Some(instance.into()), || {
                format!("the delete list row for {instance} describes a different instance")
            });
            self.ensure(!live.contains(&instance), || {
                format!("instance {instance} is live and on the delete list")
            });
            self.totals.delete_list += 1;
            self.totals.delete_list_stored_bytes +=
                chunk::stored_bytes(deleted.length, deleted.code)?;
        }
        for row in
            self.state.scan(Family::Inline, Bound::Unbounded, Bound::Unbounded, Direction::Forward)
        {
            let length = count(row?.1.len());
            self.totals.inline_bytes += length;
            self.totals.stored_bytes += length;
        }
        Ok(())
    }
}
