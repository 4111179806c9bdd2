//! Runs the five suites of `litmus`, which checks WebDAV compliance with RFC 4918.

use std::time::Duration;

use skep_chaos_tests::cluster::{Cluster, PASSWORD};
use skep_chaos_tests::skipped::skip;
use tokio::process::Command;
use tokio::time::timeout;

/// How long all suites may take; they take seconds.
const LIMIT: Duration = Duration::from_secs(240);
const SUITES: [&str; 5] = ["basic", "copymove", "props", "locks", "http"];

pub(crate) async fn litmus_finds_no_fault(cluster: &Cluster) {
    if Command::new("litmus").arg("--version").output().await.is_err() {
        skip("webdav::litmus_finds_no_fault", "litmus is not installed");
        return;
    }
    let url = format!("{}/dav/common-files/", cluster.client(0).base());
    // litmus writes its request logs to the working directory.
    let folder = tempfile::tempdir().unwrap();
    let mut litmus = Command::new("litmus");
    litmus
        .args(["--keep-going", &url, "admin", PASSWORD])
        .current_dir(folder.path())
        .kill_on_drop(true);
    let output = timeout(LIMIT, litmus.output()).await.expect("litmus ends in time").unwrap();
    let report = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{report}");
    for suite in SUITES {
        let summary = report
            .lines()
            .find(|line| line.contains(&format!("summary for `{suite}'")))
            .unwrap_or_default();
        assert!(summary.contains(" 0 failed"), "{suite}: {summary}\n{report}");
    }
    for word in ["FAIL", "SKIPPED", "WARNING"] {
        assert!(!report.contains(word), "{word} in:\n{report}");
    }
}
