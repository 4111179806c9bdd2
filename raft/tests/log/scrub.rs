//! The scrub of an open log, which reads the files while the writer changes them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use skep_raft::log::testing::{Faults, SimFiles};
use skep_raft::log::{Log, LogError};

use crate::rig::{Answers, entry, group, ignore, open, options, position};

const ENTRIES: u64 = 60;
const LIMIT: Duration = Duration::from_secs(30);

fn scrub_until(log: &Log, is_done: impl Fn() -> bool) {
    let started = Instant::now();
    while !is_done() {
        log.scrub().expect("the log is sound");
        assert!(started.elapsed() < LIMIT, "the writer makes no progress");
    }
}

fn fill_several_segments(log: &Log) {
    let answers = Answers::default();
    for (number, index) in (1..=ENTRIES).enumerate() {
        group(log)
            .submit_append(vec![entry(1, index, 1000)], answers.done(number))
            .expect("it runs");
        scrub_until(log, || answers.acknowledged().contains(&number));
    }
}

#[test]
fn segments_that_come_and_go_on_a_slow_disk_are_no_damage() {
    let files = SimFiles::new(512);
    let log = Log::open(options(), Arc::new(files.clone())).unwrap();
    files.set_faults(Faults { folder_sync_time: Duration::from_millis(50), ..Faults::default() });
    fill_several_segments(&log);
    assert!(files.contents().len() >= 5, "the entries fill several segments");

    group(&log).submit_purge(position(1, ENTRIES - 1), ignore()).unwrap();
    scrub_until(&log, || files.contents().len() <= 2);
    log.scrub().expect("the purged log is sound");
}

#[test]
fn a_segment_that_the_disk_has_lost_is_damage() {
    let files = SimFiles::new(512);
    // A scrub reports nothing if a segment begins during its pass, so no writer may run beside it.
    let mut stepped = open(&files).unwrap();
    for index in 1..=ENTRIES {
        group(&stepped.log).submit_append(vec![entry(1, index, 1000)], ignore()).unwrap();
        stepped.step().unwrap();
    }
    stepped.log.scrub().expect("the log is sound");

    files.erase(files.contents().keys().next().unwrap());
    assert!(matches!(stepped.log.scrub(), Err(LogError::Damaged { .. })));
}
