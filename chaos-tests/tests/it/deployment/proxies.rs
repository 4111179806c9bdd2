//! Runs the examples of `docs/operating/proxy.md` in a real nginx and a real HAProxy.

use std::fs;
use std::time::Duration;

use reqwest::Version;
use serde_json::Value;
use skep_chaos_tests::cluster::PASSWORD;
use skep_chaos_tests::https::HttpsClient;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{
    OutsideServer, deploy_folder, edit_config, has_tool, rpc_address, set_up, shell, spare_address,
};
use crate::backup::settled;
use crate::programs;
use crate::s3::{CREATE_KEY, client_at};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/through_proxy.py");
const NGINX_PROBE: &str = "nginx -v && python3 -c 'import boto3'";
const LIMIT: Duration = Duration::from_secs(90);
const SMALL_MIB: usize = 5;
const LARGE_MIB: usize = 300;

/// Returns the page's code blocks in a language.
fn examples(language: &str) -> Vec<String> {
    let page = fs::read_to_string(deploy_folder().join("../docs/operating/proxy.md")).unwrap();
    page.split("```").filter_map(|it| it.strip_prefix(language)).map(str::to_owned).collect()
}

/// Three nodes that are configured as the page says, and the address of their proxy.
struct ProxiedCluster {
    cluster: ManualCluster,
    address: String,
    key: Value,
}

impl ProxiedCluster {
    /// Starts the first `running` nodes.
    async fn start(running: usize) -> Self {
        let mut cluster = ManualCluster::new(3).await;
        for _node in 0..3 {
            cluster.configure(true);
        }
        let address = spare_address(&cluster, 0);
        for index in 0..running {
            for section in examples("toml") {
                let keys =
                    section.replace("files.example.org", &address).replace("10.0.0.9", "127.0.0.1");
                edit_config(&cluster, index, keys.trim().lines().next().unwrap(), &keys);
            }
            set_up(&mut cluster, index).await;
        }
        settled(&cluster, running, |status| running == 1 || status["settled"] == true).await;
        let key =
            wait_for("a key", LIMIT, async || cluster.skep(0, &CREATE_KEY).into_stdout()).await;
        Self { cluster, address, key: serde_json::from_str(&key).unwrap() }
    }

    async fn start_nginx(&self) -> OutsideServer {
        let [main, http]: [String; 2] = examples("nginx").try_into().unwrap();
        let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|name| format!("{name}_temp_path {name};"))
            .concat();
        // The default group of conda-forge's build may not exist. Only root heeds `user`.
        let text = format!(
            "user root; daemon off; master_process off; pid nginx.pid; error_log stderr crit;\n\
             {main} http {{ access_log off; {folders} {http} }}"
        );
        self.start_proxy("exec nginx -e stderr -p \"$PWD\" -c proxy.conf", &text).await
    }

    async fn start_haproxy(&self) -> OutsideServer {
        let line = "cat api.pem api.key >both.pem && exec haproxy-sid -db -n 200 -f proxy.conf";
        self.start_proxy(line, &examples("haproxy").concat()).await
    }

    /// Runs a proxy with the test's addresses and certificate in place of the example's.
    async fn start_proxy(&self, line: &str, example: &str) -> OutsideServer {
        let mut text = example
            .replace("listen 443", &format!("listen {}", self.address))
            .replace("bind :443", &format!("bind {}", self.address))
            .replace("/etc/nginx/fullchain.pem", "api.pem")
            .replace("/etc/nginx/privkey.pem", "api.key")
            .replace("/var/log/nginx/", "")
            .replace("/etc/haproxy/files.pem", "both.pem")
            .replace("/etc/ssl/certs/ca-certificates.crt", "api.pem");
        for index in 0..3 {
            let node = self.cluster.base(index).trim_start_matches("https://");
            text = text.replace(&format!("10.0.0.{}:7000", index + 1), node);
        }
        assert!(!text.contains("10.0.") && text.contains(&self.address), "{text}");
        fs::write(self.cluster.root().join("proxy.conf"), text).unwrap();
        let proxy = OutsideServer(shell(line).current_dir(self.cluster.root()).spawn().unwrap());
        self.wait_until_steady().await;
        proxy
    }

    /// Waits for a series of successful requests, in which each node would have had its turn.
    async fn wait_until_steady(&self) {
        let certificate = fs::read_to_string(self.cluster.root().join("api.pem")).unwrap();
        let client = HttpsClient::new(&self.address, &certificate, Version::HTTP_11);
        wait_for("the proxy to use only working nodes", LIMIT, async || {
            let requests = [[("GET", "/readyz"); 6], [("PROPFIND", "/dav/common-files/"); 6]];
            for (method, path) in requests.concat() {
                let answer = client.send(method, path, bytes::Bytes::new()).await?;
                if !answer.status.is_success() {
                    return Err(answer.text());
                }
            }
            Ok(())
        })
        .await;
    }

    /// Uses all protocols through the proxy, without retries.
    async fn check(&self, upload_mib: usize) {
        let url = format!("https://{}", self.address);
        let mut python = client_at("python3", &self.key, self.cluster.root(), [url.as_str(); 2]);
        python.env("AWS_CA_BUNDLE", self.cluster.root().join("api.pem"));
        programs::run(python.args([SCRIPT, PASSWORD]).arg(upload_mib.to_string())).await;
    }

    async fn check_before_and_after_a_kill(&mut self) {
        self.check(LARGE_MIB).await;
        self.cluster.kill(2);
        self.wait_until_steady().await;
        self.check(SMALL_MIB).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nginx_passes_all_protocols_but_not_the_metrics() {
    if !has_tool("nginx_passes_all_protocols_but_not_the_metrics", NGINX_PROBE) {
        return;
    }
    let site = ProxiedCluster::start(1).await;
    let _nginx = site.start_nginx().await;
    site.check(SMALL_MIB).await;
    let log = fs::read_to_string(site.cluster.root().join("skep.log")).unwrap();
    assert!(log.contains("PROPFIND") && !log.contains(" /"), "the log has no paths: {log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nginx_avoids_a_killed_node() {
    let test = "nginx_avoids_a_killed_node";
    if is_short_run(test) || !has_tool(test, NGINX_PROBE) {
        return;
    }
    let mut site = ProxiedCluster::start(3).await;
    let _nginx = site.start_nginx().await;
    site.check_before_and_after_a_kill().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn haproxy_avoids_a_node_that_is_killed_or_not_ready() {
    let test = "haproxy_avoids_a_node_that_is_killed_or_not_ready";
    if is_short_run(test) || !has_tool(test, "haproxy-sid -v && python3 -c 'import boto3'") {
        return;
    }
    let mut site = ProxiedCluster::start(3).await;
    let haproxy = site.start_haproxy().await;
    site.check_before_and_after_a_kill().await;

    // The node returns at a port at which its peers do not call it.
    let mut node = shell("exec skep node --config skep.toml");
    node.current_dir(site.cluster.folder(2))
        .env("SKEP_RPC_ADVERTISE", rpc_address(&site.cluster, 2))
        .env("SKEP_RPC_LISTEN", spare_address(&site.cluster, 1));
    site.cluster.spawn(2, node);
    let direct = site.cluster.https(2, Version::HTTP_11);
    wait_for("the node to say that it is not ready", LIMIT, async || {
        let answer = direct.get("/readyz").await?;
        if answer.status == 503 { Ok(()) } else { Err(answer.text()) }
    })
    .await;
    // A new HAProxy begins with all nodes in service, so only `/readyz` can take this one out.
    drop(haproxy);
    let _haproxy = site.start_haproxy().await;
    site.check(SMALL_MIB).await;
    assert_eq!(direct.get("/readyz").await.unwrap().status, 503);
}
