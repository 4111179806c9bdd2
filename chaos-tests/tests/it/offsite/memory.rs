//! Ten times the files and bytes need at most twice the memory, in every command.

use std::fs;
use std::ops::Range;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use skep_chaos_tests::skipped::is_short_run;

use super::BackupSite;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(2);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_times_the_data_needs_at_most_twice_the_memory() {
    if is_short_run("ten_times_the_data_needs_at_most_twice_the_memory") {
        return;
    }
    let mut site = BackupSite::start().await;
    let small = measure(&mut site, 0..1_000).await;
    let large = measure(&mut site, 1_000..10_000).await;
    println!("peaks in MiB: {small:?}\nwith ten times the data: {large:?}");
    assert!(small.iter().zip(&large).all(|(small, large)| large.1 <= 2 * small.1));
}

/// Adds files, of which one in a hundred is large, and takes the cluster through a new target.
async fn measure(site: &mut BackupSite, files: Range<usize>) -> Vec<(&'static str, u64)> {
    let shared = &*site;
    let put = |number: usize| async move {
        let length = if number.is_multiple_of(100) { 9_000_000 } else { 5_000 };
        shared.put(&format!("/common-files/{number}"), length + number).await;
    };
    stream::iter(files).for_each_concurrent(16, put).await;
    let mut peaks = vec![peak(site, "backup run to --new")];
    for line in ["backup verify to", "backup prune to --yes", "backup extract to --to out"] {
        peaks.push(peak(site, line));
    }
    fs::remove_dir_all(site.path("out")).unwrap();
    site.lose_everything();
    peaks.push(peak(site, "restore-cluster --from to --sheet sheet --yes"));
    site.cluster.start(site.first).await;
    peaks.push(peak(site, "backup fill to"));
    fs::remove_dir_all(site.path("to")).unwrap();
    peaks
}

/// Runs a command, and returns it with its peak resident memory in MiB.
fn peak(site: &BackupSite, line: &'static str) -> (&'static str, u64) {
    let (mut child, mut kib) = (site.command(line).spawn().unwrap(), 0_u64);
    while child.try_wait().unwrap().is_none() {
        let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let found = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1);
        kib = found.map_or(kib, |number| number.parse().unwrap());
        std::thread::sleep(SAMPLE_INTERVAL);
    }
    assert!(child.wait().unwrap().success() && kib > 0, "{line}");
    (line, kib >> 10)
}
