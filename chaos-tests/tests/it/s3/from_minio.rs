//! Moves a bucket from a real MinIO, with the key that its application already has.

use serde_json::json;
use skep_chaos_tests::skipped::is_short_run;

use super::S3Site;
use crate::programs::has;

const SECRET: &str = "the old/secret+=";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mc_mirrors_awkward_keys_from_minio() {
    let test = "mc_mirrors_awkward_keys_from_minio";
    let probe = "python3 -c 'import boto3' && command -v minio && mc --version | grep MinIO";
    if is_short_run(test) || !has(test, probe).await {
        return;
    }
    let mut site = S3Site::start().await;
    let file = site.home.path().join("secret");
    std::fs::write(&file, format!("\u{feff}{SECRET}\r\n")).unwrap();
    let command = "s3-key create admin --bucket data --access-key old-app --secret-file";
    let create = Vec::from_iter(command.split(' ').chain(file.to_str()));
    for node in 0..2 {
        let printed = site.cluster.skep(node, &create).into_stdout().unwrap();
        assert_eq!(printed.trim(), "AWS_ACCESS_KEY_ID=old-app");
    }
    site.key = json!({"access_key": "old-app", "secret_key": SECRET});
    site.script("python3", "from_minio.py", 0).await;
}
