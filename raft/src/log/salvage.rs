//! Reads every intact entry of a log that may be damaged, for an offline backup.
//!
//! Unlike recovery, this skips bad batches, so a group's entries can have holes. The result must
//! never be used to vote. Nothing is written.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use skep_cipher::{DiskKey, Purpose};

use super::batch::{BatchBody, find_batch};
use super::cipher::SegmentCipher;
use super::header::{LogSegmentHeader, unverified_key_prefixes, unverified_salt};
use super::record::{GroupKey, LogEntry, Record};
use super::{limits, segment};

/// The remains of a node's log.
#[derive(Debug, Default)]
pub(crate) struct SalvagedLog {
    pub(crate) groups: BTreeMap<GroupKey, SalvagedGroup>,
}

/// The remains of one replica's log.
#[derive(Debug, Default)]
pub(crate) struct SalvagedGroup {
    /// The intact entries by index, including purged ones that are still in a segment.
    pub(crate) entries: BTreeMap<u64, LogEntry>,
    /// The highest index that is known to be committed.
    committed: u64,
    /// True if a batch is missing since the group's last entry.
    follows_gap: bool,
}

impl SalvagedLog {
    /// Reads the segments in a folder, which need not exist. Blocks.
    pub(crate) fn read(folder: &Path, key: Option<&DiskKey>) -> Self {
        let files = fs::read_dir(folder).into_iter().flatten().flatten();
        let mut numbers: Vec<u64> =
            files.filter_map(|file| segment::number(file.file_name().to_str()?)).collect();
        numbers.sort_unstable();
        let mut batches = BTreeMap::new();
        for name in numbers.into_iter().map(segment::name) {
            let mut bytes = Vec::new();
            let read = fs::File::open(folder.join(&name))
                .and_then(|mut file| io::Read::read_to_end(&mut file, &mut bytes));
            if let Err(error) = read {
                tracing::warn!(name, %error, "cannot read all of a log segment");
            }
            add_batches(&name, &bytes, key, &mut batches);
        }
        let (mut log, mut expected) = (Self::default(), 0);
        for (number, body) in batches {
            let Ok(records) = body.decode() else { continue };
            log.groups.values_mut().for_each(|group| group.follows_gap |= number != expected);
            expected = number + 1;
            for placed in records {
                log.groups.entry(placed.key).or_default().replay(placed.record);
            }
        }
        log
    }
}

impl SalvagedGroup {
    /// Returns the highest index that the replica is known to have had.
    pub(crate) fn last_index(&self) -> u64 {
        self.committed.max(self.entries.keys().next_back().copied().unwrap_or(0))
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::Entry(entry) => {
                let leader = self.entries.values().next_back().map(|last| last.position.leader);
                // If the leader changed in a gap, it may have replaced the uncommitted entries.
                if std::mem::take(&mut self.follows_gap) && leader != Some(entry.position.leader) {
                    self.truncate(self.committed + 1);
                }
                self.truncate(entry.position.index);
                self.entries.insert(entry.position.index, entry);
            }
            Record::Truncate { from } => self.truncate(from),
            Record::Committed(at) | Record::Purge(at) => {
                if self.entries.get(&at.index).is_some_and(|entry| entry.position != at) {
                    self.truncate(self.committed + 1);
                }
                self.committed = self.committed.max(at.index);
            }
            Record::Removed => *self = Self::default(),
            Record::Vote(_) => {}
        }
    }

    fn truncate(&mut self, from: u64) {
        drop(self.entries.split_off(&from));
    }
}

/// Adds the valid batches of a segment, in place of those that the segment supersedes.
fn add_batches(
    name: &str,
    bytes: &[u8],
    key: Option<&DiskKey>,
    batches: &mut BTreeMap<u64, BatchBody>,
) {
    if let Ok((header, _)) = LogSegmentHeader::decode(name, bytes) {
        // The first batch repeats an earlier one, which is kept in case the repeat is damaged.
        drop(batches.split_off(&(header.first + 1)));
    }
    let Some(salt) = unverified_salt(bytes) else { return };
    let Some(cipher) = cipher_of(bytes, key) else { return };
    for offset in (0..bytes.len()).step_by(*limits::SECTOR_BYTES.start() as usize) {
        if let Some(found) = find_batch(&bytes[offset..], salt) {
            batches.insert(found.number, found.to_body(&cipher, offset as u64));
        }
    }
}

fn cipher_of(bytes: &[u8], key: Option<&DiskKey>) -> Option<SegmentCipher> {
    let Some(key) = key else { return Some(SegmentCipher::PLAIN) };
    let stream = unverified_key_prefixes(bytes)
        .find_map(|prefix| key.open_file(Purpose::Log, prefix).ok())?;
    Some(SegmentCipher(Some(stream)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use skep_placement::ids::{ClusterId, GroupId, NodeId, RaftId};

    use super::*;
    use crate::log::testing::{SimFiles, SteppedLog};
    use crate::log::{LogOptions, LogPosition};

    #[test]
    fn a_flipped_bit_costs_at_most_its_own_batch() {
        flip_bits(None);
        flip_bits(Some(&DiskKey::derive(&[7; 32])));
    }

    fn flip_bits(key: Option<&DiskKey>) {
        let mut options =
            LogOptions::new(ClusterId([1; 16]), NodeId(1), Box::new(|| 7), Box::new(|_| {}));
        options.allow_empty = true;
        let files = SimFiles::new(512);
        files.set_key(key.cloned());
        let mut stepped = SteppedLog::open(options, Arc::new(files.clone())).unwrap();
        let log = stepped.log.group(GroupId(1), RaftId(2)).unwrap();
        let entry = |index| LogEntry {
            position: LogPosition { term: 1, leader: 2, index },
            payload: Bytes::from(format!("entry {index:400}")),
        };
        for index in 0..8 {
            log.submit_append(vec![entry(index)], Box::new(|_| {})).unwrap();
            stepped.step().unwrap();
        }
        let (name, intact) = files.contents().pop_first().unwrap();
        let folder = tempfile::tempdir().unwrap();
        for at in (0..intact.len()).step_by(13) {
            let mut bytes = intact.clone();
            bytes[at] ^= 8;
            fs::write(folder.path().join(&name), bytes).unwrap();
            let found = SalvagedLog::read(folder.path(), key).groups.remove(&log.key()).unwrap();
            assert!(found.entries.len() >= 7, "byte {at}");
            assert!(found.entries.iter().all(|(index, found)| *found == entry(*index)));
        }
    }
}
