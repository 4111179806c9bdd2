//! restic backs up this repository's sources through a proxy while a node dies.

use std::sync::Arc;

use skep_chaos_tests::skipped::is_short_run;
use tokio::io::{AsyncReadExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::S3Site;
use crate::programs::{has, program, run};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../api/src");
/// The bytes after which a connection must be in the middle of a pack of data.
const MID_UPLOAD_BYTES: u64 = 200_000;

/// Passes each connection to the first node that accepts it. It stalls an upload to the first node
/// and reports that, so that this node dies with a request in flight.
async fn proxy(listener: TcpListener, nodes: [String; 2], stalled: Arc<Notify>) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = listener.accept().await {
        let (mut node, most) = match TcpStream::connect(&nodes[0]).await {
            Ok(first) => (first, MID_UPLOAD_BYTES),
            Err(_dead) => (TcpStream::connect(&nodes[1]).await.unwrap(), u64::MAX),
        };
        let stalled = Arc::clone(&stalled);
        connections.spawn(async move {
            let ((requests, mut to_client), (mut answers, mut to_node)) =
                (client.split(), node.split());
            let sending = async {
                if copy(&mut requests.take(most), &mut to_node).await.is_ok_and(|it| it == most) {
                    stalled.notify_one();
                    std::future::pending::<()>().await;
                }
            };
            tokio::select! {
                () = sending => {}
                _closed = copy(&mut answers, &mut to_client) => {}
            }
        });
    }
}

fn restic(site: &S3Site, address: &str, arguments: &str) -> Command {
    let mut command = site.client("restic", 0);
    command.env("RESTIC_PASSWORD", "test").arg(format!("--repo=s3:http://{address}/backups"));
    command.arg("--no-cache").args(arguments.split(' '));
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_survives_the_death_of_its_node() {
    let test = "a_backup_survives_the_death_of_its_node";
    if is_short_run(test) || !has(test, "command -v restic").await {
        return;
    }
    let mut site = S3Site::start().await;
    let [first, second, third] =
        [0, 1, 2].map(|node| site.cluster.client(node).base().replace("http://", ""));
    run(&mut restic(&site, &first, "init")).await;
    run(restic(&site, &second, "backup").arg(super::SCRIPTS)).await;

    let (listener, stalled) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::new(Notify::new()));
    let mut backup = restic(&site, &listener.local_addr().unwrap().to_string(), "backup .");
    let proxy = tokio::spawn(proxy(listener, [first, second], Arc::clone(&stalled)));
    tokio::join!(run(backup.current_dir(SOURCES)), async {
        tokio::time::timeout(super::LIMIT, stalled.notified()).await.unwrap();
        site.cluster.kill(0);
    });
    proxy.abort();

    let pruned =
        run(&mut restic(&site, &third, "forget --keep-last=1 --group-by=host --prune")).await;
    assert!(pruned.contains("old packs"), "{pruned}");
    run(&mut restic(&site, &third, "check --read-data")).await;
    run(&mut restic(&site, &third, "restore latest --target=restored")).await;
    run(program("diff").args(["-r", SOURCES]).arg(site.home.path().join("restored"))).await;
}
