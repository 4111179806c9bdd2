//! A target in a locked bucket of a second Skep, with the steps of the manual.

use std::fs;

use serde_json::Value;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT, contents};
use crate::programs::{has, run};
use crate::s3::client_at;

const TARGET: &str = "s3://vault/skep --credentials vault-key";
const IN_VAULT: &str = "--config n1/skep.toml";
const STEPS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/s3/locked_backup.sh");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_outlives_its_key_deleting_everything() {
    let test = "a_backup_outlives_its_key_deleting_everything";
    if is_short_run(test) || !has(test, "command -v aws && command -v rclone").await {
        return;
    }
    // The first node is the vault. The cluster that is backed up is formed beside it.
    let mut site = BackupSite::start().await;
    let endpoint = site.cluster.base(0).to_owned();
    let home = site.cluster.root().to_owned();
    let step = async |key: &Value, name: &str| {
        run(client_at("sh", key, &home, [endpoint.as_str(); 2]).args([STEPS, name])).await;
    };
    let create_user = "user create backup --password-file password";
    wait_for("a user", LIMIT, async || site.attempt(create_user)).await;
    let admin = site.json("s3-key create admin");
    step(&admin, "create").await;
    site.run("workspace grant vault --user backup --permission rw");
    let key = site.json("s3-key create backup");
    let [access, secret] = ["access_key", "secret_key"].map(|name| key[name].as_str().unwrap());
    let settings = format!(
        "AWS_ENDPOINT_URL={endpoint}\nAWS_ACCESS_KEY_ID={access}\nAWS_SECRET_ACCESS_KEY={secret}"
    );
    fs::write(site.path("vault-key"), settings).unwrap();

    site.first = site.configure();
    site.cluster.init(site.first).into_stdout().unwrap();
    site.cluster.start(site.first).await;
    fs::write(site.path("sheet"), site.run("key export")).unwrap();
    let files = [("/common-files/large", 20_000_000), ("/common-files/new", 300_000)];
    for (path, length) in files {
        site.put(path, length).await;
        site.run(&format!("backup run {TARGET}"));
    }
    site.run(&format!("backup prune {TARGET} --keep-last 1 --yes"));
    step(&admin, "renew").await;
    step(&key, "destroy").await;
    step(&admin, "destroy").await;
    site.refuses(&format!("workspace delete vault --yes {IN_VAULT}"), "object lock");
    site.run(&format!("purge buckets --yes {IN_VAULT}"));
    assert!(site.attempt(&format!("backup verify {TARGET}")).is_err());

    site.lose_everything();
    step(&admin, "rescue").await;
    site.run("backup verify rescued --sheet sheet");
    site.run("restore-cluster --from rescued --sheet sheet --yes");
    site.cluster.start(site.first).await;
    site.run("backup fill rescued");
    for (path, length) in files {
        let restored = site.cluster.client(site.first).get(path).await;
        assert!(restored.unwrap().unwrap() == contents(length), "{path} differs");
    }
    site.run(&format!("debug check {IN_VAULT}"));
}
