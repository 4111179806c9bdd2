//! Runs the example of `docs/operating/proxy.md` in a real nginx.

use std::fs;
use std::time::Duration;

use reqwest::Version;
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::https::HttpsClient;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::wait::wait_for;

use super::{OutsideServer, deploy_folder, edit_config, has_tool, run, shell, spare_address};

/// Returns the page's examples with the test's addresses and files. Two of the nodes are down.
fn configuration(cluster: &ManualCluster, address: &str) -> String {
    let page = fs::read_to_string(deploy_folder().join("../docs/operating/proxy.md")).unwrap();
    let blocks: Vec<_> = page.split("```").filter_map(|it| it.strip_prefix("nginx")).collect();
    let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|name| format!("{name}_temp_path {name};"))
        .concat();
    let text = format!("{} http {{ access_log off; {folders} {} }}", blocks[0], blocks[1])
        .replace("10.0.0.1:7000", &spare_address(cluster, 1))
        .replace("10.0.0.2:7000", cluster.base(0).trim_start_matches("https://"))
        .replace("10.0.0.3:7000", &spare_address(cluster, 2))
        .replace("listen 443", &format!("listen {address}"))
        .replace("/etc/nginx/fullchain.pem", "api.pem")
        .replace("/etc/nginx/privkey.pem", "api.key")
        .replace("/etc/ssl/certs/ca-certificates.crt", "api.pem");
    assert!(!text.contains("10.0.") && text.contains(address), "{text}");
    format!("daemon off; master_process off; pid nginx.pid; error_log stderr crit; {text}")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_example_passes_files_and_sockets_but_not_the_metrics() {
    if !has_tool("the_example_passes_files_and_sockets_but_not_the_metrics", "nginx -v") {
        return;
    }
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(true);
    let (root, address) = (cluster.root().to_owned(), spare_address(&cluster, 0));
    let names = ["127.0.0.1", "files.example.org"].map(str::to_owned);
    let made = rcgen::generate_simple_self_signed(names).unwrap();
    fs::write(root.join("api.pem"), made.cert.pem()).unwrap();
    fs::write(root.join("api.key"), made.signing_key.serialize_pem()).unwrap();
    let keys = format!("[api]\npublic_url = 'https://{address}'\ntrusted_proxies = ['127.0.0.1']");
    edit_config(&cluster, 0, "[api]", &keys);
    cluster.init(0).into_stdout().unwrap();
    cluster.spawn(0, shell(&format!("exec skep node --config '{}/n1/skep.toml'", root.display())));
    fs::write(root.join("nginx.conf"), configuration(&cluster, &address)).unwrap();
    let line = format!("exec nginx -p '{}' -c nginx.conf", root.display());
    let _nginx = OutsideServer(shell(&line).spawn().unwrap());

    let client = HttpsClient::new(&address, &made.cert.pem(), Version::HTTP_11);
    wait_for("the node behind nginx", Duration::from_secs(60), async || {
        let answer = client.get("/readyz").await?;
        if answer.status == 200 { Ok(()) } else { Err(answer.text()) }
    })
    .await;
    let (path, bytes) = ("/dav/common-files/a%20%25%2B%C3%BC", random_bytes(1, 5 << 20));
    assert_eq!(client.send("PUT", path, bytes.clone()).await.unwrap().status, 201);
    assert!(client.get(path).await.unwrap().body == bytes, "the download differs");
    for path in ["/metrics", "/metrics?a", "//metrics"] {
        assert_eq!(client.get(path).await.unwrap().status, 404, "{path}");
    }
    let greeting = run(&format!(
        "curl --silent --noproxy '*' --cacert '{}/api.pem' --dump-header - --max-time 2 \
         -H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' \
         -H 'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==' https://{address}/ws/event | head -n 1",
        root.display()
    ));
    assert!(greeting.contains("101"), "{greeting}");
}
