//! Runs the files of `deploy/monitoring` in a real Prometheus, while a cluster falls apart.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{
    OutsideServer, check_status, deploy_folder, edit_config, has_tool, run, set_up, shell,
    spare_address,
};
use crate::backup::{settled, store};

const LIMIT: Duration = Duration::from_secs(60);

fn shipped(name: &str) -> String {
    fs::read_to_string(deploy_folder().join("monitoring").join(name)).unwrap()
}

struct Prometheus {
    address: String,
    _server: OutsideServer,
}

impl Prometheus {
    /// Starts it with short intervals, and with rules that fire without waiting.
    fn start(cluster: &ManualCluster) -> Self {
        let rules = shipped("alerts.yml");
        let rules: Vec<_> = rules.lines().filter(|it| !it.trim().starts_with("for:")).collect();
        fs::write(cluster.root().join("alerts.yml"), rules.join("\n")).unwrap();
        let mut config = shipped("prometheus.yml").replace("15s", "500ms");
        for index in 0..3 {
            let example = format!("10.0.0.{}:7200", index + 1);
            config = config.replace(&example, &spare_address(cluster, index));
        }
        assert!(!config.contains("10.0."), "{config}");
        fs::write(cluster.root().join("prometheus.yml"), config).unwrap();
        let address = spare_address(cluster, 3);
        let mut command = shell(&format!(
            "exec prometheus --config.file prometheus.yml --storage.tsdb.path series \
             --log.level error --web.listen-address {address}"
        ));
        Self {
            address,
            _server: OutsideServer(command.current_dir(cluster.root()).spawn().unwrap()),
        }
    }

    async fn query(&self, query: &str) -> Result<Vec<Value>, String> {
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        let request = client.get(format!("http://{}/api/v1/query", self.address));
        let answer = async { request.query(&[("query", query)]).send().await?.json().await };
        let answer: Value = answer.await.map_err(|error: reqwest::Error| error.to_string())?;
        answer["data"]["result"].as_array().cloned().ok_or_else(|| answer.to_string())
    }

    async fn wait_for_series(&self, query: &str) {
        wait_for(query, LIMIT, async || {
            self.query(query).await?.pop().ok_or_else(|| "no series".to_owned())
        })
        .await;
    }

    /// Waits until exactly these alerts fire. It ignores those that depend on the machine's
    /// free space, on a backup, or on hours of waiting.
    async fn wait_for_alerts(&self, names: &str) {
        let expected: BTreeSet<&str> = names.split_whitespace().collect();
        wait_for(&format!("the alerts [{names}]"), LIMIT, async || {
            let found =
                self.query(r#"ALERTS{alertname!~".*Full.*|.*Backup.*|.*WorkerFails"}"#).await?;
            let firing: BTreeSet<&str> = found
                .iter()
                .filter_map(|it| it["metric"]["alertname"].as_str()?.strip_prefix("Skep"))
                .collect();
            if firing == expected { Ok(()) } else { Err(format!("{firing:?}")) }
        })
        .await;
    }

    /// Checks that every metric of the rules exists, and that every panel shows something.
    async fn check_queries(&self) {
        let rules = shipped("alerts.yml");
        let words = rules.split(|it: char| !it.is_ascii_alphanumeric() && !"_`".contains(it));
        for name in words.filter(|it| it.starts_with("skep_") && !it.contains("https")) {
            self.wait_for_series(name).await;
        }
        let dashboard = shipped("dashboard.json").replace("$job", "skep");
        let dashboard: Value =
            serde_json::from_str(&dashboard.replace("$__rate_interval", "1m")).unwrap();
        for panel in dashboard["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                self.wait_for_series(target["expr"].as_str().unwrap()).await;
            }
        }
    }
}

/// Waits for a result of `skep status --check`, and returns its code. An alert can fire because
/// another node has noticed a fault before the first one.
async fn wait_for_check(cluster: &ManualCluster, is_expected: impl Fn(i32, &str) -> bool) -> i32 {
    wait_for("the result of the check", LIMIT, async || match check_status(cluster) {
        (code, text) if is_expected(code, &text) => Ok(code),
        (code, text) => Err(format!("{code}: {text}")),
    })
    .await
}

#[test]
fn every_rule_fires_for_its_fault_and_is_documented() {
    let page = fs::read_to_string(deploy_folder().join("../docs/operating/alerts.md")).unwrap();
    for (_, name) in shipped("alerts.yml").lines().filter_map(|it| it.split_once("- alert: ")) {
        assert!(page.contains(&format!("`{name}`")), "{name} is not documented");
    }
    if has_tool("every_rule_fires_for_its_fault_and_is_documented", "promtool --version") {
        run("cd monitoring && promtool test rules alerts.test.yml");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn prometheus_reports_a_failed_disk_and_dead_nodes() {
    if is_short_run("prometheus_reports_a_failed_disk_and_dead_nodes") {
        return;
    }
    let tools = "prometheus --version && promtool --version && curl --version";
    if !has_tool("prometheus_reports_a_failed_disk_and_dead_nodes", tools) {
        return;
    }
    let (mut cluster, mut oracle) = (ManualCluster::new(3).await, Oracle::default());
    for index in 0..3 {
        cluster.configure(false);
        let section = format!("[metrics]\nlisten = \"{}\"\n[rpc]", spare_address(&cluster, index));
        edit_config(&cluster, index, "[rpc]", &section);
    }
    let prometheus = Prometheus::start(&cluster);
    for index in 0..3 {
        set_up(&mut cluster, index).await;
    }
    settled(&cluster, 3, |status| status["settled"] == true).await;
    store(&mut oracle, &cluster, "/common-files/file", 300_000).await;
    oracle.check(&cluster.client(0)).await;
    prometheus.wait_for_series("count(skep_device_up) == 3").await;
    prometheus.wait_for_alerts("").await;
    let is_of_machine = |line: &str| line.contains("tmpfs") || line.contains("nearly full");
    let code = wait_for_check(&cluster, |code, text| {
        code == 0 || (code < 3 && text.lines().all(is_of_machine))
    })
    .await;
    let own = spare_address(&cluster, 0);
    run(&format!("curl --silent --noproxy '*' {own}/metrics | promtool check metrics"));
    assert_eq!(cluster.client(0).open("/metrics").await.unwrap().0, 401);

    fs::rename(cluster.folder(2).join("d1"), cluster.root().join("dead disk")).unwrap();
    prometheus.wait_for_alerts("DeviceDown NodeNotReady RedundancyReduced").await;
    prometheus.wait_for_series(r#"ALERTS{alertname="SkepDeviceDown", device="3"}"#).await;

    cluster.kill(2);
    prometheus.wait_for_alerts("NodeDown ScrapeFails RedundancyReduced").await;
    prometheus.wait_for_series(r#"ALERTS{alertname="SkepNodeDown", member="n3"}"#).await;
    wait_for_check(&cluster, |worse, text| {
        worse == code.max(1) && text.contains("(n3) does not answer")
    })
    .await;

    cluster.kill(1);
    wait_for_check(&cluster, |code, _| code == 2).await;
    prometheus.wait_for_series(r#"count(ALERTS{alertname="SkepGroupWithoutLeader"}) == 3"#).await;
    prometheus.wait_for_series(r#"ALERTS{alertname="SkepTooManyDevicesDown"}"#).await;
    prometheus.check_queries().await;

    cluster.kill(0);
    prometheus.wait_for_series(r#"ALERTS{alertname="SkepClusterDown"}"#).await;
    assert_eq!(check_status(&cluster).0, 3);
}
