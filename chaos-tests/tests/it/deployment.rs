//! Checks the files in `deploy/` with their own tools, and runs the container's entrypoint on plain
//! processes. Only `platforms` uses a container engine.

mod alerts;
mod handbook;
mod lost_key;
mod machines;
mod platforms;
mod proxies;
mod small_memory;

use std::path::{Path, PathBuf};
use std::process::{Child, Command};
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

/// A server that is killed when the test ends.
struct OutsideServer(Child);

impl Drop for OutsideServer {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Replaces a text in a node's configuration.
fn edit_config(cluster: &ManualCluster, index: usize, old: &str, new: &str) {
    let file = cluster.folder(index).join("skep.toml");
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains(old), "{old} is missing from:\n{text}");
    fs::write(file, text.replace(old, new)).unwrap();
}

fn rpc_address(cluster: &ManualCluster, index: usize) -> String {
    let text = fs::read_to_string(cluster.folder(index).join("skep.toml")).unwrap();
    text.split_once("[rpc]").unwrap().1.split('"').nth(1).unwrap().to_owned()
}

/// Returns a free address among those that the cluster has reserved and does not use.
fn spare_address(cluster: &ManualCluster, number: usize) -> String {
    let first: usize = cluster.base(0).rsplit(':').next().unwrap().parse().unwrap();
    format!("127.0.0.1:{}", first + 20 + number)
}

/// Lets a configured node create or join the cluster, and starts it.
async fn set_up(cluster: &mut ManualCluster, index: usize) {
    match index {
        0 => cluster.init(0),
        _ => cluster.join(index, &cluster.skep(0, &["join-token"]).into_stdout().unwrap()),
    }
    .into_stdout()
    .unwrap();
    cluster.start(index).await;
}

/// Returns the exit code and the output of `skep status --check` on the first node.
fn check_status(cluster: &ManualCluster) -> (i32, String) {
    let mut command = shell("skep status --check --config skep.toml");
    let output = command.current_dir(cluster.folder(0)).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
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
    for expected in ["0.0.0.0:7200", "containerPort: 7200", "7100,files-2.files-nodes.team.svc"] {
        assert!(first.contains(expected), "{expected} is missing from:\n{first}");
    }
    let values = "replicas=5,createCluster=false,volumes.disk.class=local,env.SKEP_X=2592000";
    let later = run(&format!("helm template files helm/skep --set {values}"));
    for expected in ["replicas: 5", "storageClassName: \"local\"", "value: \"2592000\""] {
        assert!(later.contains(expected), "{expected} is missing from:\n{later}");
    }
    assert!(!later.contains("SKEP_FOUNDER"), "{later}");
    assert!(first.contains("skep node ok-to-stop --wait 600"), "{first}");
    assert!(!later.contains("skep-admin"), "{later}");
    assert_eq!(first.matches("mountPath: /run/secrets/admin").count(), 1, "{first}");
    for change in ["skep-key", "NetworkPolicy"] {
        assert!(!first.contains(change), "an upgrade from 0.1.0 would get {change}:\n{first}");
    }
    let values = "disksPerNode=2,zoneOfMachine.m1=east,podMonitor.enabled=true";
    let large =
        run(&format!("helm template helm/skep -f helm/skep/recommended.yaml --set {values}"));
    for expected in [
        "/srv/skep/d1,/srv/skep2/d1",
        "m1=east",
        "skep-key/master.key",
        "NetworkPolicy",
        "PodMonitor",
    ] {
        assert!(large.contains(expected), "{expected} is missing from:\n{large}");
    }
    let values = "ids.runAsUser=1000680000,ids.runAsGroup=0,ids.fsGroup=auto,backupClaim=nas";
    let own = run(&format!("helm template helm/skep --set {values}"));
    for expected in ["runAsUser: 1000680000", "runAsGroup: 0", "claimName: \"nas\""] {
        assert!(own.contains(expected) && !own.contains("fsGroup:"), "{expected}:\n{own}");
    }
    for values in ["encrypt=true", "restore.from=s3://backups,restore.sheetSecret=sheet"] {
        let refused = output_of(&mut shell(&format!("helm template helm/skep --set {values}")));
        assert!(refused.unwrap_err().contains("volumes.key"), "{values}");
    }
    assert!(!run("helm template files helm/skep --set replicas=1,env=null").contains("ok-to-stop"));
}

#[test]
fn systemd_accepts_the_unit_as_hardened() {
    // `verify` needs this folder. If systemd is not running, only root can create it.
    let probe = "systemd-analyze -h | grep -e --offline && mkdir -p /run/systemd";
    if !has_tool("systemd_accepts_the_unit_as_hardened", probe) {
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
    assert_eq!(compose["configs"].as_object().unwrap().len(), 1, "only the password is asked for");
    for name in ["n1", "n2", "n3"] {
        let variables = compose["services"][name]["environment"].as_object().unwrap();
        let mut check = shell("skep config check --config container/skep.toml");
        check.envs(variables.iter().map(|(key, value)| (key, value.as_str().unwrap())));
        check.env("SKEP_NODE_DATA_DIR", "/node").env("SKEP_NODE_MASTER_KEY_FILE", "/key");
        check.env_remove("SKEP_RPC_JOIN_SECRET_FILE");
        assert!(output_of(&mut check).unwrap().contains(&format!("node {name}")));
    }
    let files = "-f compose.yaml -f compose.encrypt.yaml -f compose.restore.yaml \
                 -f compose.drill.yaml";
    let all = run(&format!(
        "cd container; export SKEP_KEY_DIR=/keys SKEP_RESTORE_FROM=s3://b SKEP_SHEET_FILE=/sheet
         docker-compose {files} config || docker compose {files} config"
    ));
    assert!(all.contains("skep-drill_n1-state") && !all.contains("published: \"700"), "{all}");
    assert_eq!(all.matches("source: /keys/").count(), 6, "{all}");
    assert!(all.contains("s3://b") && !all.contains("source: admin-password"), "{all}");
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
        .env("SKEP_FOUNDER", if index == 1 { "n1" } else { name })
        .env("SKEP_RPC_JOIN_SECRET_FILE", cluster.root().join("secret"))
        .env("SKEP_MAKE_JOIN_SECRET", "1")
        .envs([("SKEP_ZONES", "n1=east n3=west"), ("SKEP_MACHINE", name)]);
    // The second node joins with the password, as the containers of release 0.1.0 do.
    if index != 1 {
        command.env("SKEP_JOIN_SEEDS", rpc_address(cluster, 0));
    }
    if index == 2 {
        command.env_remove("SKEP_ADMIN_PASSWORD_FILE");
    }
    if own.join("master.key").exists() {
        command.env("SKEP_MOVE_KEY", "1").env("SKEP_NODE_MASTER_KEY_FILE", own.join("moved.key"));
    }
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
    // The running nodes must refuse their first secret from now on.
    let former = fs::read_to_string(cluster.root().join("secret")).unwrap();
    fs::write(cluster.root().join("secret"), "right".repeat(8)).unwrap();
    let seed = rpc_address(&cluster, 0);
    for (secret, why) in [("w".repeat(31), "at least 32"), (former, "has another join secret")] {
        fs::write(cluster.folder(2).join("wrong"), secret).unwrap();
        let join = ["join", "--seed", &seed, "--set", "rpc.join_secret_file=wrong"];
        let refusal = cluster.skep(2, &join).into_stdout().unwrap_err();
        assert!(refusal.contains(why), "{refusal}");
    }
    // The third node is told to found the cluster, but must join because the others answer.
    start_container(&mut cluster, 2, "n3");
    cluster.wait_ready(2).await;
    settled(&cluster, 3, |status| status["nodes"][2]["zone"] == "west").await;
    store(&mut oracle, &cluster, "/common-files/file", 300_000).await;
    let target = cluster.root().join("target");
    let back_up = |index| cluster.skep(index, &["backup", "run", target.to_str().unwrap()]);
    for index in 0..3 {
        let refusal = back_up(index).into_stdout().unwrap_err();
        assert!(refusal.contains("skep key export") && !target.exists(), "{refusal}");
    }
    cluster.skep(0, &["key", "export"]).into_stdout().unwrap();
    back_up(0).into_stdout().unwrap();
    cluster.kill(0);
    start_container(&mut cluster, 0, "n1");
    cluster.wait_ready(0).await;
    oracle.check(&cluster.client(0)).await;
    assert!(!cluster.folder(0).join("master.key").exists(), "the key has moved");
    let log = fs::read_to_string(cluster.log_file(0)).unwrap();
    assert_eq!(log.matches("created a cluster;").count(), 1, "{log}");
    assert!(!log.contains("skep-master-key"), "the log shows the master key");
}
