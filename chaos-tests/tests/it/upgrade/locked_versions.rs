//! Versions that an old release has locked, and that every later state of the upgrade must keep.

use std::path::Path;
use std::process::Command;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, command, output};

const RETENTION: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>\
    <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule>\
    </ObjectLockConfiguration>";

pub(super) struct LockedVersions {
    key: String,
    /// The path of each version, with its content.
    versions: Vec<(String, String)>,
}

impl LockedVersions {
    pub(super) async fn create(cluster: &ManualCluster, old: &Path) -> Self {
        let pair = output(&mut command(old, cluster, 0, "s3-key create admin")).unwrap();
        let value = |name| pair.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        let key = format!("{}:{}", value("AWS_ACCESS_KEY_ID="), value("AWS_SECRET_ACCESS_KEY="));
        let mut locked = Self { key, versions: Vec::new() };
        let with_lock = ["-X", "PUT", "-H", "x-amz-bucket-object-lock-enabled: true"];
        wait_for("a bucket", LIMIT, async || locked.send(cluster, 0, "", &with_lock)).await;
        locked
            .send(cluster, 0, "?object-lock=", &["-X", "PUT", "--data-binary", RETENTION])
            .unwrap();
        for content in ["short".to_owned(), "long ".repeat(5_000)] {
            let put = ["-X", "PUT", "--data-binary", &content, "-w", "%header{x-amz-version-id}"];
            let id = locked.send(cluster, 0, "/report", &put).unwrap();
            locked.versions.push((format!("/report?versionId={id}"), content));
        }
        locked.send(cluster, 0, "/report", &["-X", "DELETE"]).unwrap();
        locked
    }

    /// Checks that no node deletes a version, and that each serves them all.
    pub(super) async fn assert_kept(&self, cluster: &ManualCluster) {
        for index in 0..3 {
            for (path, content) in &self.versions {
                let read = async || self.send(cluster, index, path, &[]);
                assert!(wait_for(path, LIMIT, read).await == *content, "{path}");
                let refusal = self.send(cluster, index, path, &["-X", "DELETE"]).unwrap_err();
                assert!(refusal.contains("403"), "{path}: {refusal}");
            }
        }
    }

    fn send(
        &self,
        cluster: &ManualCluster,
        index: usize,
        path: &str,
        flags: &[&str],
    ) -> Result<String, String> {
        let mut curl = Command::new("curl");
        curl.args(["-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:any:s3", "--user", &self.key]);
        curl.args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]).args(flags);
        output(curl.arg(format!("{}/records{path}", cluster.base(index))))
    }
}
