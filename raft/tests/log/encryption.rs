//! Tests of what only an encrypted log promises, and a switch that repeats others with a key.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use skep_cipher::DiskKey;
use skep_raft::log::testing::{SimFiles, SteppedLog};
use skep_raft::log::{LogError, LogOptions};

use crate::rig::{entry, group, ignore, only, open, options, vote};

thread_local! {
    /// True while a test is repeated by `also_encrypted!`.
    pub(crate) static IS_ENCRYPTED: Cell<bool> = const { Cell::new(false) };
}

/// Repeats tests of the calling module with encryption.
macro_rules! also_encrypted {
    ($($test:ident),+ $(,)?) => {
        mod encrypted {
            use crate::encryption::IS_ENCRYPTED;
            $(#[test]
            fn $test() {
                IS_ENCRYPTED.set(true);
                super::$test();
                IS_ENCRYPTED.set(false);
            })+
        }
    };
}
pub(crate) use also_encrypted;

fn disk_key(master: u8) -> DiskKey {
    DiskKey::derive(&[master; 32])
}

/// Returns an empty folder, which is encrypted if the test is.
pub(crate) fn new_files() -> SimFiles {
    files_with(IS_ENCRYPTED.get().then_some(7))
}

fn files_with(master: Option<u8>) -> SimFiles {
    let files = SimFiles::new(512);
    files.set_key(master.map(disk_key));
    files
}

/// Starts the log with predictable checksum salts, and writes entries of one repeated byte. The
/// votes make it write each batch twice.
fn write_equal_entries(files: &SimFiles) {
    let options = LogOptions { salt: Box::new(|| 1), ..options() };
    let mut log = SteppedLog::open(options, Arc::new(files.clone())).expect("it opens");
    for _batch in 0..8 {
        let mut next = entry(1, only(&log.log).next_index(), 0);
        next.payload = vec![b'x'; 2_000].into();
        group(&log.log).submit_vote(vote(1), ignore()).expect("it is running");
        group(&log.log).submit_append(vec![next], ignore()).expect("the append is valid");
        log.step().expect("it is written");
    }
}

/// Equal plain blocks give equal stored blocks exactly if they share a key and a counter.
#[test]
fn no_keystream_is_used_twice_even_on_a_disk_that_was_put_back() {
    for master in [None, Some(7)] {
        let files = files_with(master);
        write_equal_entries(&files);
        let old = files.contents();
        let mut segments: Vec<Vec<u8>> = old.values().cloned().collect();
        for copy in [files.fork(), files.fork()] {
            write_equal_entries(&copy);
            let new = copy.contents().into_iter().filter(|(name, _)| !old.contains_key(name));
            segments.extend(new.map(|(_, bytes)| bytes));
        }
        let sectors = segments.iter().flat_map(|bytes| bytes.chunks(512).skip(1));
        let blocks: Vec<&[u8]> =
            sectors.map(|sector| &sector[496..]).filter(|block| *block != [0; 16]).collect();
        let distinct: BTreeSet<_> = blocks.iter().collect();
        assert!(blocks.len() > 100);
        assert_eq!(distinct.len(), if master.is_some() { blocks.len() } else { 1 });
    }
}

#[test]
fn a_key_that_does_not_fit_is_not_damage_and_changes_nothing() {
    for (written, opened) in [(Some(7), Some(8)), (Some(7), None), (None, Some(7))] {
        let files = files_with(written);
        write_equal_entries(&files);
        let files = files.crash();
        let before = files.contents();
        files.set_key(opened.map(disk_key));
        assert!(matches!(open(&files), Err(LogError::Stopped { .. })), "{written:?}, {opened:?}");
        assert!(files.contents() == before);
    }
}
