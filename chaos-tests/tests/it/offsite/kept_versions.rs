//! The operator's tools see the versions that only a versioned bucket keeps.

use std::fs;
use std::process::Command;

use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT, files_below};

const ENABLE: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/// Sends a request to the bucket `vault`, and returns the id of the version that it made.
fn s3(site: &BackupSite, user: &str, method: &str, path: &str, body: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:any:s3", "--user", user]);
    curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", method, "-d", body]);
    curl.args(["--write-out", "%header{x-amz-version-id}"]);
    let ended = curl.arg(format!("{}/vault{path}", site.cluster.base(0))).output().unwrap();
    assert!(ended.status.success(), "{method} {path}: {ended:?}");
    String::from_utf8(ended.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_behind_a_marker_are_counted_and_extracted() {
    if is_short_run("versions_behind_a_marker_are_counted_and_extracted") {
        return;
    }
    let site = BackupSite::start().await;
    wait_for("the node", LIMIT, async || site.attempt("user list")).await;
    let key = site.json("s3-key create admin");
    let user = ["access_key", "secret_key"].map(|name| key[name].as_str().unwrap()).join(":");
    let put = |path: &str, body: &str| s3(&site, &user, "PUT", path, body);
    put("", "");
    put("?versioning=", ENABLE);
    let held = "held".repeat(2_000);
    let id = put("/a/b", &held);
    s3(&site, &user, "DELETE", "/a/b", "");
    put("/a", "first");
    put("/a", "second");
    assert!(site.run("purge buckets").contains("1 permanently deleted file, at most 7.8 KiB"));
    assert_eq!(site.json("purge buckets --yes")["Datasources"][0]["Bytes"], 0);
    site.await_status("the size of the kept version", |status| {
        let mut rows = status["datasources"].as_array().unwrap().iter();
        rows.any(|row| row["old_version_bytes"].as_u64() >= Some(8_000))
    })
    .await;

    site.run("backup run target");
    let read = |path: &str| fs::read_to_string(site.path(path)).unwrap();
    site.run("backup extract target vault --versions --to all");
    assert_eq!([read("all/a.~1~"), read("all/a")], ["first", "second"]);
    assert_eq!(read(&format!("all/a~/b.~{id}~")), held);
    site.run("backup extract target vault/a/b --versions --to one");
    assert_eq!(read(&format!("one/b.~{id}~")), held);
    site.run("backup extract target vault --to current");
    let counts = ["all", "one", "current"].map(|name| files_below(&site.path(name)).len());
    assert_eq!(counts, [3, 1, 1]);
}
