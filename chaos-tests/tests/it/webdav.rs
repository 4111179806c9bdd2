//! Runs the five suites of `litmus`, which checks WebDAV compliance with RFC 4918.

use skep_chaos_tests::cluster::{Cluster, PASSWORD};

use crate::programs::{has, program, run};

const SUITES: [&str; 5] = ["basic", "copymove", "props", "locks", "http"];

pub(crate) async fn litmus_finds_no_fault(cluster: &Cluster) {
    if !has("webdav::litmus_finds_no_fault", "command -v litmus").await {
        return;
    }
    let url = format!("{}/dav/common-files/", cluster.client(0).base());
    // litmus writes its request logs to the working directory.
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["--keep-going", &url, "admin", PASSWORD];
    let report = run(program("litmus").args(arguments).current_dir(folder.path())).await;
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
