//! Runs everyday programs against real nodes. The scenarios are in `chaos-tests/clients`.

use skep_chaos_tests::cluster::{Cluster, ClusterOptions, PASSWORD};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::{is_short_run, short_or_long};

use crate::programs::{has, program, run};

/// Runs a script with its arguments, if the probe finds what it needs.
async fn scenario(cluster: &Cluster, line: &str, probe: &str) {
    if has(&format!("clients: {line}"), probe).await {
        let nodes: Vec<String> = cluster.clients().iter().map(|it| it.base().to_owned()).collect();
        let mut python = program("python3");
        python.current_dir("clients").arg("-B").args(line.split(' '));
        run(python.env("NODES", nodes.join(" ")).env("PASSWORD", PASSWORD)).await;
    }
}

pub(crate) async fn webdav_programs_transfer_files(cluster: &Cluster) {
    for vendor in ["other", "nextcloud", "owncloud"].into_iter().take(short_or_long(2, 3)) {
        scenario(cluster, &format!("transfer.py rclone {vendor}"), "command -v rclone").await;
    }
    scenario(cluster, "transfer.py lftp", "command -v lftp").await;
    scenario(cluster, "transfer.py libraries", "python3 -c 'import fsspec, webdav3, webdav4'")
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_desktops_end_with_equal_folders() {
    let cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let second = short_or_long("nextcloudcmd", "owncloudcmd");
    let probe = format!("command -v nextcloudcmd && command -v {second}");
    scenario(&cluster, &format!("desktops.py converge {second} {}", cluster.pid(0)), &probe).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_desktops_keep_their_unsent_work() {
    if is_short_run("clients::newer_desktops_keep_their_unsent_work") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let skep = format!("{} {}", skep_binary().display(), cluster.file.nodes[0].config.display());
    for program in ["nextcloudcmd-trixie", "nextcloudcmd-sid"] {
        let line = format!("desktops.py unsent_work {program} {skep}");
        scenario(&cluster, &line, &format!("command -v {program}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_desktop_keeps_unsent_work_in_a_folder_and_its_heir() {
    if is_short_run("clients::a_desktop_keeps_unsent_work_in_a_folder_and_its_heir") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    scenario(&cluster, "desktops.py relatives nextcloudcmd", "command -v nextcloudcmd").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denied_folder_closes_a_conflicted_copy() {
    if is_short_run("clients::a_denied_folder_closes_a_conflicted_copy") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    scenario(&cluster, "desktops.py closed_conflict nextcloudcmd", "command -v nextcloudcmd").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_mirror_desktop_or_failed_upload_removes_shared_files() {
    if is_short_run("clients::no_mirror_desktop_or_failed_upload_removes_shared_files") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    scenario(&cluster, "transfer.py mirrors", "command -v rclone && command -v lftp").await;
    scenario(&cluster, "transfer.py over_the_quota", "command -v rclone").await;
    for program in ["nextcloudcmd", "owncloudcmd"] {
        let line = format!("desktops.py removed_workspaces {program}");
        scenario(&cluster, &line, &format!("command -v {program}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn desktops_sync_the_rest_beside_infected_and_unscanned_files() {
    if is_short_run("clients::desktops_sync_the_rest_beside_infected_and_unscanned_files") {
        return;
    }
    for program in ["nextcloudcmd", "owncloudcmd"] {
        let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
        let config = cluster.file.nodes[0].config.display();
        let line =
            format!("scanning.py beside_a_scanner {program} {} {config}", skep_binary().display());
        scenario(&cluster, &line, &format!("command -v {program} && clamd --help")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn applications_work_on_their_files() {
    if is_short_run("clients::applications_work_on_their_files") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    scenario(&cluster, "desktops.py idle 1000 10000", "command -v nextcloudcmd").await;
    scenario(&cluster, "applications.py joplin", "command -v joplin").await;
    for editor in ["vim", "soffice"] {
        let probe = format!("command -v {editor} && command -v mount.davfs && test $(id -u) = 0");
        scenario(&cluster, &format!("applications.py {editor}"), &(probe + " -a -w /dev/fuse"))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn libraries_that_send_before_they_read_get_their_refusals() {
    if is_short_run("clients::libraries_that_send_before_they_read_get_their_refusals") {
        return;
    }
    let java = "command -v webdav-libraries && command -v javac";
    let http1 = [
        ("python", "true"),
        ("node", "command -v webdav-libraries"),
        ("java sardine", java),
        ("java HTTP_1_1", java),
    ];
    let http2 = [("java HTTP_2", java), ("curl", "curl --version | grep HTTP2")];
    for is_https in [false, true] {
        let mut cluster = ManualCluster::new(1).await;
        cluster.configure(is_https);
        cluster.init(0).into_stdout().unwrap();
        cluster.start(0).await;
        let certificate = is_https.then(|| ("SSL_CERT_FILE", cluster.root().join("api.pem")));
        for (client, probe) in http1.iter().chain(http2.iter().filter(|_| is_https)) {
            if has(&format!("clients: refusals.py {client}"), probe).await {
                let mut python = program("python3");
                python.args(["-B", "clients/refusals.py"]).args(client.split(' '));
                python.envs(certificate.clone()).env("NODES", cluster.base(0));
                run(python.env("PASSWORD", PASSWORD)).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_commands_of_the_rest_guide_print_what_it_shows() {
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    scenario(&cluster, "rest.py guide", "command -v curl && command -v jq").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn generated_rest_clients_work() {
    if is_short_run("clients::generated_rest_clients_work") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    scenario(&cluster, "rest.py python", "command -v openapi-python-client").await;
    let probe = "test -x ../api/ui/node_modules/.bin/openapi-typescript";
    scenario(&cluster, "rest.py typescript", probe).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_libraries_of_nextcloud_and_owncloud_work() {
    if is_short_run("clients::the_libraries_of_nextcloud_and_owncloud_work") {
        return;
    }
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let probe = "python3 -c 'import os, sys; os.stat(sys.prefix + \"/nc-py-api\")'";
    scenario(&cluster, "apps.py nextcloud", probe).await;
    scenario(&cluster, "apps.py owncloud", "python3 -c 'import owncloud'").await;
}
