//! Checks the files in `deploy/` with their own tools, and runs the container's entrypoint on plain
//! processes. No container engine, service manager or Kubernetes takes part.

mod handbook;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::skip;

use crate::backup::{settled, store};

fn deploy_folder() -> PathBuf {
    Path::new(&env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("../deploy")
}

/// Returns a shell in `deploy/` for which `skep` is the binary under test.
fn shell(line: &str) -> Command {
    let binary = skep_binary();
    let tools = env::var("SKEP_TOOLS_PATH").or_else(|_unset| env::var("PATH")).unwrap();
    let path = format!("{}:{tools}", binary.parent().unwrap().display());
    let mut command = Command::new("sh");
    command.args(["-c", line]).current_dir(deploy_folder()).env("PATH", path);
    command
}

fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if output.status.success() { Ok(out.into_owned()) } else { Err(format!("{out}{err}")) }
}

fn run(line: &str) -> String {
    output_of(&mut shell(line)).unwrap_or_else(|output| panic!("{line}: {output}"))
}

/// Returns true if the command `probe` works, and reports the test as skipped otherwise.
fn has_tool(test: &str, probe: &str) -> bool {
    let works = output_of(&mut shell(probe)).is_ok();
    if !works {
        skip(test, &format!("`{probe}` does not work on this machine"));
    }
    works
}

#[test]
fn helm_accepts_the_chart() {
    if !has_tool("helm_accepts_the_chart", "helm version") {
        return;
    }
    run("helm lint --strict helm/skep");
    let first = run("helm template files helm/skep --namespace team");
    let image = concat!("skep:", env!("CARGO_PKG_VERSION"));
    for expected in ["value: files-0", ".files-nodes.team.svc:7100", "podAntiAffinity", image] {
        assert!(first.contains(expected), "{expected} is missing from:\n{first}");
    }
    let values = "replicas=5,createCluster=false,volumes.disk.class=local,env.SKEP_X=2592000";
    let later = run(&format!("helm template files helm/skep --set {values}"));
    for expected in ["replicas: 5", "storageClassName: \"local\"", "value: \"2592000\""] {
        assert!(later.contains(expected), "{expected} is missing from:\n{later}");
    }
    assert!(!later.contains("SKEP_FOUNDER"), "{later}");
    assert!(first.contains("[skep, node, ok-to-stop, --wait, \"600\"]"), "{first}");
    assert!(!run("helm template files helm/skep --set replicas=1").contains("ok-to-stop"));
}

#[test]
fn systemd_accepts_the_unit_as_hardened() {
    if !has_tool("systemd_accepts_the_unit_as_hardened", "systemd-analyze -h | grep -e --offline") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let unit = folder.path().join("skep.service");
    let text = fs::read_to_string(deploy_folder().join("systemd/skep.service")).unwrap();
    fs::write(&unit, text.replace("/usr/bin/skep", "/bin/true")).unwrap();
    let warnings = run(&format!("systemd-analyze verify '{}' 2>&1", unit.display()));
    assert!(!warnings.contains("skep.service"), "{warnings}");
    run(&format!("systemd-analyze security --offline=true --threshold=20 '{}'", unit.display()));
}

#[test]
fn compose_gives_each_node_a_valid_configuration() {
    let test = "compose_gives_each_node_a_valid_configuration";
    if !has_tool(test, "(docker compose config --help; docker-compose config --help) | grep json") {
        return;
    }
    let arguments = "--file container/compose.yaml config --format json";
    let json = run(&format!("docker-compose {arguments} || docker compose {arguments}"));
    let compose: serde_json::Value = serde_json::from_str(&json).unwrap();
    for name in ["n1", "n2", "n3"] {
        let variables = compose["services"][name]["environment"].as_object().unwrap();
        let mut check = shell("skep config check --config container/skep.toml");
        check.envs(variables.iter().map(|(key, value)| (key, value.as_str().unwrap())));
        check.env("SKEP_NODE_DATA_DIR", "/node").env("SKEP_NODE_MASTER_KEY_FILE", "/key");
        assert!(output_of(&mut check).unwrap().contains(&format!("node {name}")));
    }
}

fn start_container(cluster: &mut ManualCluster, index: usize, name: &str) {
    let (mut command, own) = (shell("exec container/entrypoint.sh"), cluster.folder(index));
    command
        .env("SKEP_CONFIG", own.join("skep.toml"))
        .env("SKEP_NODE_NAME", name)
        .env("SKEP_NODE_DATA_DIR", own.join("node"))
        .env("SKEP_NODE_MASTER_KEY_FILE", own.join("master.key"))
        .env("SKEP_ADMIN_PASSWORD_FILE", cluster.root().join("password"))
        .env("SKEP_SEEDS", [0, 1, 2].map(|seed| cluster.base(seed)).join(" "))
        .env("SKEP_FOUNDER", if index == 1 { "n1" } else { name });
    cluster.spawn(index, command);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_entrypoint_forms_one_cluster() {
    if !has_tool("the_entrypoint_forms_one_cluster", "curl --version") {
        return;
    }
    let (mut cluster, mut oracle) = (ManualCluster::new(3).await, Oracle::default());
    for _node in 0..3 {
        cluster.configure(false);
    }
    start_container(&mut cluster, 1, "n2");
    start_container(&mut cluster, 0, "n1");
    cluster.wait_ready(1).await;
    // The third node is told to found the cluster, but must join because the others answer.
    start_container(&mut cluster, 2, "n3");
    cluster.wait_ready(2).await;
    settled(&cluster, 3, |_status| true).await;
    store(&mut oracle, &cluster, "/common-files/file", 300_000).await;
    cluster.kill(0);
    start_container(&mut cluster, 0, "n1");
    cluster.wait_ready(0).await;
    oracle.check(&cluster.client(0)).await;
    let log = fs::read_to_string(cluster.log_file(0)).unwrap();
    assert_eq!(log.matches("created a cluster;").count(), 1, "{log}");
    assert!(!log.contains("skep-master-key"), "the log shows the master key");
}
