//! End marks must reveal every lost acknowledged write, and nothing else.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use skep_placement::ids::{GroupId, RaftId};
use skep_raft::log::testing::SteppedLog;
use skep_raft::log::{DiskFiles, END_MARK_FILE, LogError, LogOptions};

use crate::rig::{entry, ignore, options, vote};

const FIRST_SEGMENT: &str = "segment-00000000000000000001.log";

fn open(folder: &Path, device: &Path, system: u64) -> Result<SteppedLog, LogError> {
    let files = DiskFiles::open(folder).expect("the folder can be created");
    let files = files.with_device_marks(vec![device.to_owned()], RaftId(system));
    SteppedLog::open(LogOptions { segment_bytes_max: 1 << 20, ..options() }, Arc::new(files))
}

/// Writes a vote, and then `count` entries in one batch each.
fn write(mut stepped: SteppedLog, system: u64, count: u64) {
    let group = stepped.log.group(GroupId::SYSTEM, RaftId(system)).expect("there is room");
    group.submit_vote(vote(1), ignore()).expect("the log runs");
    for index in 0..count {
        group.submit_append(vec![entry(1, index, 100)], ignore()).expect("the append is valid");
        stepped.step().expect("the disk works");
    }
}

#[test]
fn a_log_of_any_length_is_either_whole_or_refused() {
    let whole = tempfile::tempdir().unwrap();
    write(open(whole.path(), whole.path(), 0).unwrap(), 1, 3);
    let bytes = fs::read(whole.path().join(FIRST_SEGMENT)).unwrap();
    for length in (0..=bytes.len()).rev().step_by(101) {
        let cut = tempfile::tempdir().unwrap();
        fs::write(cut.path().join(FIRST_SEGMENT), &bytes[..length]).unwrap();
        match open(cut.path(), whole.path(), 0) {
            Ok(opened) => {
                let group = opened.log.existing(GroupId::SYSTEM, RaftId(1)).unwrap();
                assert_eq!(group.read(0..9, usize::MAX).unwrap().len(), 3, "{length} bytes");
            }
            Err(error) => {
                assert!(length < bytes.len() && matches!(error, LogError::Damaged { .. }));
            }
        }
    }
}

#[test]
fn only_a_log_under_a_higher_raft_id_may_be_shorter_than_the_mark() {
    let [old, new, device] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (old, new, device) = (old.path(), new.path(), device.path());
    let mark = |log: &Path| fs::copy(log.join(END_MARK_FILE), device.join(END_MARK_FILE)).unwrap();
    write(open(old, device, 0).unwrap(), 1, 5);
    mark(old);
    assert!(open(new, device, 1).is_err(), "an empty log under the same id has lost everything");
    write(open(new, device, 8).unwrap(), 8, 1);
    assert!(open(new, device, 8).is_ok(), "the mark is that of the abandoned log");
    mark(new);
    assert!(open(old, device, 8).is_err(), "the abandoned log is longer, but older");
}
