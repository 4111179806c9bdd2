//! A member that has lost its master key file fetches it with the join secret.

use std::fs;

use skep_chaos_tests::manual_cluster::ManualCluster;

use super::{edit_config, has_tool, rpc_address, run, set_up};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_key_needs_the_secret_and_must_fit() {
    if !has_tool("a_lost_key_needs_the_secret_and_must_fit", "curl --version | grep HTTP2") {
        return;
    }
    let mut cluster = ManualCluster::new(2).await;
    let secret = cluster.root().join("secret");
    fs::write(&secret, "right".repeat(8)).unwrap();
    cluster.configure(true);
    cluster.configure(false);
    let seed = rpc_address(&cluster, 0);
    for index in 0..2 {
        let setting = format!("[rpc]\njoin_secret_file = '{}'", secret.display());
        edit_config(&cluster, index, "[rpc]", &setting);
    }
    assert!(!cluster.skep(0, &["node", "ready"]).is_success);
    set_up(&mut cluster, 0).await;
    cluster.skep(0, &["node", "ready"]).into_stdout().unwrap();
    let join = || cluster.skep(1, &["join", "--seed", &seed]).into_stdout();
    join().unwrap();

    let file = cluster.folder(1).join("master.key");
    let key = fs::read(&file).unwrap();
    fs::write(&file, "damaged").unwrap();
    join().unwrap();
    assert_eq!(fs::read_to_string(&file).unwrap(), "damaged");
    fs::remove_file(&file).unwrap();
    assert!(join().unwrap().contains("fetched"));
    assert_eq!(fs::read(&file).unwrap(), key);

    // This request has `key_for_node: 2`, and no secret.
    let answer = run(&format!(
        "printf '\\0\\0\\0\\0\\2H\\2' | curl --silent --include --insecure --noproxy '*' --http2 \
         --header content-type:application/grpc --data-binary @- \
         https://{seed}/skep.join.v1.Join/Join"
    ));
    assert!(answer.contains("grpc-status: 7"), "{answer}");

    fs::remove_file(&file).unwrap();
    // An encrypted folder has a sealed key instead, and is checked by its fingerprint.
    let tls = cluster.folder(1).join("node/tls");
    if tls.join("node.key.der").exists() {
        fs::write(tls.join("authority.key.sealed"), [1; 100]).unwrap();
        assert!(join().unwrap_err().contains("does not fit"));
    }
    cluster.skep(0, &["node", "remove", "n2", "--yes", "--force", "--wait"]).into_stdout().unwrap();
    assert!(join().unwrap_err().contains("not a member"));
    assert!(!file.exists());
}
