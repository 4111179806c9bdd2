//! The rules that end a run which would not end by itself.

use skep_metadata::wire::meta::v1::BackupSchedule;
use tokio::io::{AsyncWriteExt, duplex};
use tokio::time::Instant;

use super::key;
use crate::backup::offsite::catalog::StrayObjects;
use crate::backup::offsite::limits::{STRAY_LISTING_WAIT, STRAY_OBJECTS_FREE};
use crate::backup::offsite::scheduler::{is_same_run, read_error};

#[test]
fn a_listing_is_given_up_only_after_many_strays_and_a_long_time() {
    let mut strays = StrayObjects::default();
    let mut now = Instant::now();
    for _ in 0..STRAY_OBJECTS_FREE {
        now += STRAY_LISTING_WAIT;
        assert!(strays.admit(now));
    }
    assert!((0..10_000).all(|_| strays.admit(now)));
    assert!(!strays.admit(now + STRAY_LISTING_WAIT));
}

#[test]
fn a_new_target_replaces_a_run_but_a_recorded_result_does_not() {
    let begun = BackupSchedule::default;
    let recorded = BackupSchedule { due_at: 1, last_error: "full".into(), ..begun() };
    assert!(is_same_run(&key(1), &begun(), &recorded));
    assert!(!is_same_run(&key(1), &begun(), &BackupSchedule { target: "/new".into(), ..begun() }));
}

#[tokio::test]
async fn the_error_of_a_run_that_cannot_exit_is_read() {
    let (mut run, output) = duplex(64);
    run.write_all(b"a note\nerror: no\nanswer\n").await.unwrap();
    assert_eq!(read_error(output).await.unwrap().as_deref(), Some("no answer"));
    assert_eq!(read_error(b"a note\n".as_slice()).await.unwrap(), None);
}
