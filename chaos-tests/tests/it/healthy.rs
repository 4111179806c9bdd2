//! Runs the scenarios that need three nodes but no fault, one after another on one cluster.
//!
//! Each scenario uses its own paths and users, and leaves the nodes and their settings unchanged.

use std::time::Duration;

use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::wait::wait_for;

use crate::{basics, history, locks, webdav};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_serve_files_conditional_writes_locks_and_webdav() {
    let cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    // A new cluster soon spreads its leaders, which would happen during an arbitrary scenario.
    let pause = async || cluster.skep(0, &["worker", "pause", "leaders"]).into_stdout();
    wait_for("the worker to pause", Duration::from_secs(60), pause).await;
    basics::every_node_reads_what_one_node_wrote(&cluster).await;
    crate::divided_search::every_node_merges_the_indexes_of_two_groups(&cluster).await;
    history::racing_conditional_writes_are_decided_in_one_order(&cluster).await;
    locks::the_late_write_of_a_holder_that_was_paused_is_refused(&cluster).await;
    crate::clients::webdav_programs_transfer_files(&cluster).await;
    webdav::litmus_finds_no_fault(&cluster).await;
}
