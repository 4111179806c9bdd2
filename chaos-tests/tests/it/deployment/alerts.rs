//! Runs the files of `deploy/monitoring` in a real Prometheus, while a cluster falls apart.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::https::plain_client;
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

fn dashboard() -> Value {
    let text = shipped("dashboard.json").replace("$job", "skep");
    serde_json::from_str(&text.replace("$__rate_interval", "1m")).unwrap()
}

fn alert(name: &str) -> String {
    format!(r#"ALERTS{{alertname="Skep{name}"}}"#)
}

struct Prometheus {
    address: String,
    _server: OutsideServer,
}

impl Prometheus {
    /// Starts it with short intervals, and with rules that fire without waiting.
    fn start(cluster: &ManualCluster) -> Self {
        let rules = shipped("alerts.yml").replace("[5m]", "[20s]");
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
        let client = plain_client().build().unwrap();
        let request = client.post(format!("http://{}/api/v1/query", self.address));
        let answer = async { request.form(&[("query", query)]).send().await?.json().await };
        let answer: Value = answer.await.map_err(|error: reqwest::Error| error.to_string())?;
        answer["data"]["result"].as_array().cloned().ok_or_else(|| answer.to_string())
    }

    async fn wait_for_series(&self, query: &str) {
        wait_for(query, LIMIT, async || {
            self.query(query).await?.pop().ok_or_else(|| "no series".to_owned())
        })
        .await;
    }

    async fn wait_for_none(&self, query: &str) {
        self.wait_for_series(&format!("absent({query})")).await;
    }

    /// Waits until the alerts name as many faults as `skep status --check` prints, with its
    /// severity, and the kinds `wanted` are among them.
    async fn wait_for_kinds(&self, cluster: &ManualCluster, wanted: &str) {
        wait_for(&format!("the alerts of [{wanted}]"), LIMIT, async || {
            let found = self.query(r#"ALERTS{kind!=""}"#).await?;
            let kinds: BTreeSet<_> =
                found.iter().filter_map(|it| it["metric"]["kind"].as_str()).collect();
            let faults = self.query(r#"sum(skep:status_warnings{severity!="remark"})"#).await?;
            let count = faults.first().and_then(|it| it["value"][1].as_str()).unwrap_or("0");
            let is_critical = found.iter().any(|it| it["metric"]["severity"] == "critical");
            let state = i32::from(!found.is_empty()) + i32::from(is_critical);
            let (code, text) = check_status(cluster);
            let lines = if code == 0 { 0 } else { text.lines().count() };
            let has_all = wanted.split_whitespace().all(|kind| kinds.contains(kind));
            let agrees = has_all && code == state && lines.to_string() == count;
            if agrees { Ok(()) } else { Err(format!("{count} of {kinds:?}, but {code}: {text}")) }
        })
        .await;
    }

    /// Waits until the dashboard's first panel has this value.
    async fn wait_for_first_panel(&self, value: u8) {
        let query = dashboard()["panels"][0]["targets"][0]["expr"].clone();
        self.wait_for_series(&format!("({}) == {value}", query.as_str().unwrap())).await;
    }

    /// Checks that every metric of the rules exists, and that every panel shows something.
    async fn check_queries(&self) {
        let rules = shipped("alerts.yml");
        let words = rules.split(|it: char| !it.is_ascii_alphanumeric() && !"_`".contains(it));
        for name in words.filter(|it| it.starts_with("skep_")) {
            self.wait_for_series(name).await;
        }
        for panel in dashboard()["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                self.wait_for_series(target["expr"].as_str().unwrap()).await;
            }
        }
    }
}

async fn a_used_up_quota_is_no_fault(cluster: &ManualCluster, prometheus: &Prometheus) {
    let client = cluster.client(0);
    let counted =
        |class: &str| format!(r#"skep_api_requests_total{{face="dav",status="{class}"}}"#);
    let failed_before = prometheus.query(&counted("5xx")).await.unwrap();
    let quota = ["workspace", "set", "common-files", "--quota", "1KiB"];
    cluster.skep(0, &quota).into_stdout().unwrap();
    for _ in 0..10 {
        let outcome = client.put("/common-files/more", vec![0; 5_000].into()).await;
        assert!(format!("{outcome:?}").contains("507"), "{outcome:?}");
    }
    prometheus.wait_for_series(&format!("{} >= 10", counted("4xx"))).await;
    prometheus.wait_for_series(r#"skep:status_warnings{kind="quota_used_up"}"#).await;
    let failed = prometheus.query(&counted("5xx")).await.unwrap();
    let value = |series: &[Value]| series.first().map(|it| it["value"][1].clone());
    assert_eq!(value(&failed), value(&failed_before), "a quota is no failure");
    prometheus.wait_for_kinds(cluster, "").await;
}

#[test]
fn every_rule_fires_for_its_fault_and_is_documented() {
    let page = fs::read_to_string(deploy_folder().join("../docs/operating/monitoring.md")).unwrap();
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
    prometheus.wait_for_series("count(skep_status_can_fail == 1) == 3").await;
    prometheus.wait_for_series("sum(max by (group) (skep_group_entries)) >= 1").await;
    prometheus.wait_for_first_panel(0).await;
    a_used_up_quota_is_no_fault(&cluster, &prometheus).await;
    let own = spare_address(&cluster, 0);
    run(&format!("curl --silent --noproxy '*' {own}/metrics | promtool check metrics"));
    assert_eq!(cluster.client(0).open("/metrics").await.unwrap().0, 401);

    cluster.kill(2);
    prometheus.wait_for_kinds(&cluster, "node_silent redundancy_reduced").await;
    prometheus.wait_for_series(&alert("ScrapeFails")).await;
    prometheus.wait_for_first_panel(0).await;

    let (disk, away) = (cluster.folder(1).join("d1"), cluster.root().join("dead disk"));
    fs::rename(&disk, &away).unwrap();
    prometheus.wait_for_first_panel(1).await;
    prometheus.wait_for_kinds(&cluster, "device_failed too_many_failures").await;
    wait_for("downloads that break off", LIMIT, async || {
        assert!(cluster.client(0).get("/common-files/file").await.is_err());
        prometheus.query(&alert("RequestsFail")).await?.pop().ok_or_else(|| "no alert".to_owned())
    })
    .await;

    cluster.kill(1);
    prometheus.wait_for_kinds(&cluster, "no_quorum datasource_unavailable").await;
    prometheus.check_queries().await;

    fs::rename(&away, &disk).unwrap();
    cluster.start(1).await;
    cluster.start(2).await;
    prometheus.wait_for_first_panel(0).await;
    prometheus
        .wait_for_none(r#"ALERTS{kind=~"node_.*|device_failed|.*_unavailable|too_.*"}"#)
        .await;
    prometheus.wait_for_none(r#"ALERTS{alertname=~".*(Scrape|Requests|Missing).*"}"#).await;
    prometheus.wait_for_kinds(&cluster, "").await;

    (0..3).for_each(|index| cluster.kill(index));
    prometheus.wait_for_series(&alert("ClusterDown")).await;
    prometheus.wait_for_first_panel(2).await;
    assert_eq!(check_status(&cluster).0, 3);
}
