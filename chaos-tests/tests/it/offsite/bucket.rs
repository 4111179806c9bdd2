//! A target in a bucket of MinIO. Every endpoint in these settings is that server.

use std::fs;
use std::process::{Child, Command, Stdio};

use skep_chaos_tests::processes::free_ports;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT, contents};

const TARGET: &str = "s3://backups/skep --credentials right";

struct Minio(Child);

impl Drop for Minio {
    fn drop(&mut self) {
        let _already_gone = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Starts the server, and writes the credentials `right`, `wrong` and `none`.
fn start_minio(site: &BackupSite) -> std::io::Result<Minio> {
    let address = format!("127.0.0.1:{}", free_ports(1));
    let none = format!("AWS_ENDPOINT_URL=http://{address}\nAWS_METADATA_ENDPOINT=http://{address}");
    for name in ["right", "wrong"] {
        let keys = format!("{none}\nAWS_ACCESS_KEY_ID=skep\nAWS_SECRET_ACCESS_KEY={name}-secret");
        fs::write(site.path(name), keys).unwrap();
    }
    fs::write(site.path("none"), none).unwrap();
    fs::create_dir_all(site.path("minio/backups")).unwrap();
    let mut server = Command::new("minio");
    server.envs(std::env::var_os("SKEP_TOOLS_PATH").map(|path| ("PATH", path)));
    server.args(["server", "--address", &address]).arg(site.path("minio"));
    server.envs([("MINIO_ROOT_USER", "skep"), ("MINIO_ROOT_PASSWORD", "right-secret")]);
    server.envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off"), ("MINIO_CI_CD", "1")]);
    server.env("HOME", site.cluster.root()).stdout(Stdio::null()).spawn().map(Minio)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_restored_from_minio() {
    let name = "a_cluster_is_restored_from_minio";
    if is_short_run(name) {
        return;
    }
    let mut site = BackupSite::start().await;
    let Ok(server) = start_minio(&site) else { return skip(name, "minio is not installed") };
    site.put("/common-files/large", 20_000_000).await;
    wait_for("MinIO", LIMIT, async || site.attempt(&format!("backup schedule {TARGET}"))).await;
    site.await_status("a backup", |status| status["backup"]["last_success_at"].is_u64()).await;
    site.refuses("backup run s3://backups/skep --credentials none", "no S3 credentials");
    site.refuses("backup run s3://backups/skep --credentials wrong", "SignatureDoesNotMatch");
    site.refuses("backup run s3://other --credentials right", "NoSuchBucket");
    site.put("/common-files/new", 300_000).await;
    assert_eq!(site.json(&format!("backup run {TARGET}"))["copied_chunks"], 1);
    site.run(&format!("backup prune {TARGET} --keep-last 1 --yes"));
    assert_eq!(
        site.json(&format!("backup verify {TARGET}"))["backups"].as_array().unwrap().len(),
        1
    );

    site.lose_everything();
    site.run(&format!("restore-cluster --from {TARGET} --sheet sheet --yes"));
    site.cluster.start(site.first).await;
    site.run(&format!("backup fill {TARGET}"));
    let restored = site.cluster.client(site.first).get("/common-files/large").await;
    assert!(restored.unwrap().unwrap() == contents(20_000_000), "the restored file differs");
    drop(server);
    site.refuses(&format!("backup run {TARGET}"), "earlier backups are unchanged");
}
