//! A backup is restored beside its running cluster.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::{BackupSite, LIMIT, files_below};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drill_reaches_nobody_until_it_is_resumed() {
    let mut site = BackupSite::start().await;
    let receiver = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = receiver.local_addr().unwrap();
    site.put("/common-files/file", 10_000).await;
    let hook =
        site.json(&format!("webhook create http://{address} --folder common-files --as admin"));
    site.run("backup run to");
    // From here on, only the drill has the hook.
    site.run(&format!("webhook delete {} --yes", hook["id"].as_str().unwrap()));
    let backups = files_below(&site.path("to"));

    site.first = site.configure();
    assert!(site.run("restore-cluster --from to --sheet sheet --yes").contains("worker resume"));
    site.cluster.start(site.first).await;
    let fill = site.command("backup fill to").output().unwrap();
    let notes = String::from_utf8_lossy(&fill.stderr);
    site.put("/common-files/drill", 100).await;
    let warnings = site.run("status --brief");
    assert!(warnings.contains("mail, webhooks, backup. A drill must leave them"), "{warnings}");
    for worker in ["mail", "webhooks", "backup"] {
        let command = format!("skep worker resume {worker}");
        assert!(notes.contains(&command), "{notes}");
    }
    site.run("backup run mine --new");
    site.run("backup run mine");
    for line in ["backup run to", "backup run to --new", "backup schedule to"] {
        site.refuses(line, "`skep worker resume backup`");
    }
    assert_eq!(files_below(&site.path("to")), backups);
    site.run("backup schedule own --new");
    let now = site.cluster.client(site.first).request(Method::POST, "/a/skep/cluster/back-up");
    assert_eq!(now.json(&json!({})).send().await.unwrap().status(), 409);
    assert!(timeout(Duration::from_secs(3), receiver.accept()).await.is_err(), "a post came");
    assert!(files_below(&site.path("own/backups")).is_empty());

    site.resume();
    timeout(LIMIT, receiver.accept()).await.unwrap().unwrap();
    site.await_status("a run", |_| !files_below(&site.path("own/backups")).is_empty()).await;
    site.run("backup run to");
}
