//! Runs real S3 clients against real nodes. Their scripts are in `clients/s3`.

mod completion;
mod from_minio;
mod opentofu;
mod restic;

use std::path::Path;
use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;
use tempfile::TempDir;
use tokio::process::Command;

use crate::programs::{attempt, has, program, run};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/s3");
pub(crate) const CREATE_KEY: [&str; 4] = ["s3-key", "create", "admin", "--json"];
const LIMIT: Duration = Duration::from_secs(90);

/// A cluster, an administrator's key, and an empty home folder for the clients.
struct S3Site {
    cluster: Cluster,
    key: Value,
    home: TempDir,
}

impl S3Site {
    async fn start() -> Self {
        let environment = vec![("SKEP_API_PUBLIC_URL".to_owned(), "http://localhost".to_owned())];
        let cluster =
            Cluster::start(ClusterOptions { environment, ..ClusterOptions::nodes(3) }).await;
        let key =
            wait_for("a key", LIMIT, async || cluster.skep(0, &CREATE_KEY).into_stdout()).await;
        Self { cluster, key: serde_json::from_str(&key).unwrap(), home: TempDir::new().unwrap() }
    }

    /// Returns a client that knows only this key and this node, and the next node as the other one.
    fn client(&self, name: &str, node: usize) -> Command {
        let [own, next] =
            [node, (node + 1) % 3].map(|it| self.cluster.client(it).base().to_owned());
        client_at(name, &self.key, self.home.path(), [own.as_str(), next.as_str()])
    }

    async fn script(&self, interpreter: &str, name: &str, node: usize) {
        run(self.client(interpreter, node).arg(Path::new(SCRIPTS).join(name))).await;
    }
}

pub(crate) fn client_at(
    name: &str,
    key: &Value,
    home: &Path,
    [endpoint, other]: [&str; 2],
) -> Command {
    let mut command = program(name);
    for (variable, _) in std::env::vars().filter(|(name, _)| name.starts_with("AWS_")) {
        command.env_remove(variable);
    }
    command.current_dir(home).env("HOME", home).envs([
        ("AWS_ACCESS_KEY_ID", key["access_key"].as_str().unwrap()),
        ("AWS_SECRET_ACCESS_KEY", key["secret_key"].as_str().unwrap()),
        ("AWS_DEFAULT_REGION", "us-east-1"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_ENDPOINT_URL", endpoint),
        ("OTHER_ENDPOINT", other),
        ("NO_PROXY", "127.0.0.1"),
        ("PYTHONDONTWRITEBYTECODE", "1"),
    ]);
    command
}

/// Only over TLS does boto3 send its bodies in chunks, with the checksum in a trailer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn boto3_works_over_tls() {
    if !has("boto3_works_over_tls", "python3 -c 'import boto3'").await {
        return;
    }
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(true);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    let key = wait_for("a key", LIMIT, async || cluster.skep(0, &CREATE_KEY).into_stdout()).await;
    let key: Value = serde_json::from_str(&key).unwrap();
    let mut boto3 = client_at("python3", &key, cluster.root(), [cluster.base(0); 2]);
    boto3.env("AWS_CA_BUNDLE", cluster.root().join("api.pem")).env("PYTHONPATH", SCRIPTS);
    run(boto3.args(["-m", "unittest", "test_objects", "test_multipart"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn boto3_aws_and_rclone_work_through_different_nodes() {
    let test = "boto3_aws_and_rclone_work_through_different_nodes";
    if !has(test, "python3 -c 'import boto3' && command -v aws && command -v rclone").await {
        return;
    }
    let site = S3Site::start().await;
    let token = site.cluster.client(0).token().await.unwrap();
    let mut boto3 = site.client("python3", 0);
    boto3.args(["-m", "unittest", "discover", SCRIPTS]).env("SKEP_TOKEN", token);
    tokio::join!(
        run(&mut boto3),
        site.script("sh", "aws.sh", 1),
        site.script("sh", "rclone.sh", 2)
    );
    let through_dav = site.cluster.client(0).request(Method::GET, "/dav/from-aws/a-b");
    assert_eq!(through_dav.send().await.unwrap().text().await.unwrap(), "a-b\n");

    let access_key = site.key["access_key"].as_str().unwrap();
    assert!(site.cluster.skep(1, &["s3-key", "list", "admin"]).out.contains(access_key));
    site.cluster.skep(1, &["s3-key", "delete", access_key]).into_stdout().unwrap();
    let endpoint = format!("--endpoint-url={}", site.cluster.client(2).base());
    let refusal = attempt(site.client("aws", 2).args([endpoint.as_str(), "s3", "ls"])).await;
    assert!(refusal.unwrap_err().contains("InvalidAccessKeyId"));
    assert!(!site.cluster.logs().contains("s3s"), "the library has logged");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s3cmd_pyarrow_and_racing_delta_writers_work() {
    let test = "s3cmd_pyarrow_and_racing_delta_writers_work";
    let probe = "python3 -c 'import pyarrow, deltalake' && command -v s3cmd";
    if is_short_run(test) || !has(test, probe).await {
        return;
    }
    let site = S3Site::start().await;
    site.script("sh", "s3cmd.sh", 0).await;
    site.script("python3", "tables.py", 1).await;
}
