//! Executes the commands of `deploy/HANDBOOK.md`, and causes the faults that its sections describe.
//!
//! Each machine is a folder, and the test starts a node where the handbook asks systemd to.

use std::collections::VecDeque;
use std::fs;
use std::time::Duration;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{deploy_folder, output_of, shell};
use crate::backup::{settled, store};

const LIMIT: Duration = Duration::from_secs(120);

/// The sections that have not been executed yet.
struct Handbook(VecDeque<String>);

impl Handbook {
    async fn follow(&mut self, title: &str, cluster: &mut ManualCluster) {
        let (section, mut token) = (self.0.pop_front().unwrap(), String::new());
        assert!(section.starts_with(title) && section.contains("$ "), "{section}");
        for (machine, line) in section.lines().filter_map(|line| line.split_once("$ ")) {
            let index = machine.strip_prefix('n').unwrap().parse::<usize>().unwrap() - 1;
            if matches!(line, "sudo systemctl enable --now skep" | "sudo systemctl restart skep") {
                cluster.stop(index);
                cluster.start(index).await;
                continue;
            }
            let here = line
                .replace("skep init", "skep init --admin-password-file ../password")
                .replace("/srv/skep", "\"$PWD\"")
                .replace("/var/backups/skep", ".")
                .replace("TOKEN", token.trim());
            let mut command = shell(&format!("timeout {} {here}", LIMIT.as_secs()));
            command.current_dir(cluster.folder(index)).env("SKEP_CONFIG", "skep.toml");
            // Retry, because the test may run the command before the cluster has noticed the fault.
            let output = wait_for(line, LIMIT, async || match output_of(&mut command) {
                // An earlier attempt has recovered the group, but gave up waiting for its leader.
                Err(why) if line.ends_with("--yes") && why.contains("has a quorum") => Ok(why),
                output => output,
            })
            .await;
            if line == "skep join-token" {
                token = output;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_command_of_the_handbook_works() {
    if is_short_run("every_command_of_the_handbook_works") {
        return;
    }
    let text = fs::read_to_string(deploy_folder().join("HANDBOOK.md")).unwrap();
    let mut book = Handbook(text.split("\n## ").skip(1).map(str::to_owned).collect());
    let mut cluster = ManualCluster::new(5).await;
    for _machine in 0..5 {
        cluster.configure(false);
    }
    book.follow("The first cluster", &mut cluster).await;
    settled(&cluster, 3, |status| status["full_redundancy"] == true).await;
    let (mut large, mut tiny) = (Oracle::default(), Oracle::from_seed(100));
    store(&mut tiny, &cluster, "/common-files/tiny", 100).await;
    for number in 0..12 {
        store(&mut large, &cluster, &format!("/common-files/{number}"), 200_000).await;
    }

    book.follow("Growing", &mut cluster).await;
    settled(&cluster, 3, |status| {
        [3, 4].iter().any(|new| status["devices"][*new]["shards"].as_u64() > Some(0))
    })
    .await;

    fs::rename(cluster.folder(3).join("d2"), cluster.root().join("dead disk")).unwrap();
    book.follow("A dead disk", &mut cluster).await;
    settled(&cluster, 3, |status| status["full_redundancy"] == true).await;

    cluster.kill(3);
    book.follow("A dead node", &mut cluster).await;
    settled(&cluster, 3, |status| status["full_redundancy"] == true).await;
    book.follow("Shrinking", &mut cluster).await;
    cluster.kill(4);
    settled(&cluster, 3, |status| status["full_redundancy"] == true).await;
    large.check(&cluster.client(1)).await;
    book.follow("A backup", &mut cluster).await;
    book.follow("An upgrade", &mut cluster).await;

    cluster.kill(1);
    cluster.kill(2);
    book.follow("A lost quorum", &mut cluster).await;
    store(&mut tiny, &cluster, "/common-files/alone", 200_000).await;
    tiny.check(&cluster.client(0)).await;
    assert!(book.0.is_empty(), "these sections were not executed: {:?}", book.0);
}
