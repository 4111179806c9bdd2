//! The node that writes the scheduled folder is lost.

use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT};
use crate::backup::settled;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_schedule_without_its_node_promises_no_run() {
    if is_short_run("a_schedule_without_its_node_promises_no_run") {
        return;
    }
    let mut site = BackupSite::start().await;
    site.add_nodes(2).await;
    settled(&site.cluster, 3, |status| status["settled"] == true).await;
    site.run("backup schedule target --config n3/skep.toml");
    site.await_status("a backup", |status| status["backup"]["last_success_at"].is_u64()).await;
    site.cluster.kill(2);
    for line in ["node remove 3 --force", "node replace 3", "node replace 3 --yes"] {
        let said = wait_for(line, LIMIT, async || site.attempt(line)).await;
        assert!(said.contains("target end with node 3"), "{line}: {said}");
    }
    site.await_status("a warning", |it| it["warnings"].to_string().contains("target have stopped"))
        .await;
    let shown = site.run("backup status");
    assert!(shown.contains("was removed") && !shown.contains("next at"), "{shown}");
    site.run("backup schedule target");
    site.await_status("its end", |it| !it.to_string().contains("wrote this folder")).await;
}
