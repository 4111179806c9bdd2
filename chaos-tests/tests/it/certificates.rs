//! Renews the HTTPS certificate of a running node.

use std::fs;
use std::time::Duration;

use reqwest::Version;
use rustix::process::Signal;
use skep_chaos_tests::https::HttpsClient;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::signal;
use skep_chaos_tests::wait::wait_for;

const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_renewed_certificate_is_served_once_its_key_matches() {
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(true);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    let renewed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let address = cluster.base(0).trim_start_matches("https://");
    let trusts_new = HttpsClient::new(address, &renewed.cert.pem(), Version::HTTP_11);
    let trusts_old = cluster.https(0, Version::HTTP_11);

    fs::write(cluster.root().join("api.pem"), renewed.cert.pem()).unwrap();
    let refusal = cluster.skep(0, &["config", "check"]).into_stdout().unwrap_err();
    assert!(refusal.contains("is not the key of"), "{refusal}");
    let process = fs::read_to_string(cluster.folder(0).join("node/skep-node.lock")).unwrap();
    signal(process.trim().parse().unwrap(), Signal::HUP);
    wait_for("a warning", LIMIT, async || {
        let log = fs::read_to_string(cluster.log_file(0)).unwrap();
        if log.contains("keeps its former HTTPS certificate") { Ok(()) } else { Err(log) }
    })
    .await;
    trusts_old.get("/readyz").await.unwrap();
    assert!(trusts_new.get("/readyz").await.is_err());

    fs::write(cluster.root().join("api.key"), renewed.signing_key.serialize_pem()).unwrap();
    wait_for("the new certificate", LIMIT, async || trusts_new.get("/readyz").await).await;
}
