//! Kills processes between every two steps of a move. An unreached failpoint fails the test.

use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use super::{FILES, LIMIT, filled, run, settled, settled_as};

/// The failpoints in the order in which a move reaches them.
const STEPS: [&str; 8] = [
    "move-before-placement",
    "move-scan-begun",
    "move-scanned",
    "repair-before-write",
    "repair-before-commit",
    "repair-committed",
    "move-before-free",
    "move-freed",
];

/// Returns true for the failpoints that these tests cover.
pub(crate) fn is_step(name: &str) -> bool {
    STEPS.contains(&name)
}

fn lacks_failpoints(test: &str) -> bool {
    let lacks = failpoints().is_empty();
    if lacks {
        skip(test, "the binary was built without the feature failpoints");
    }
    lacks
}

/// The cluster has one node, which therefore runs every step of the move. A single move can thus be
/// crashed at each failpoint in turn.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_resumes_after_a_crash_at_every_step() {
    if is_short_run("a_move_resumes_after_a_crash_at_every_step") {
        return;
    }
    if lacks_failpoints("a_move_resumes_after_a_crash_at_every_step") {
        return;
    }
    let (mut cluster, oracle) = filled(1, "--devices-per-node 4").await;
    for step in STEPS {
        cluster.kill(0);
        cluster.start_armed(0, &format!("{step}:1"));
        if step == STEPS[0] {
            cluster.wait_node_ready(0).await;
            let _may_die_before_it_answers = cluster.skep(0, &["device", "drain", "4"]);
        }
        cluster.wait_ended(0, LIMIT).await;
    }
    cluster.start_again(0).await;
    settled_as(&cluster, 3 * FILES, |shards| shards[3] == 0).await;
    oracle.check(&cluster.client(0)).await;
}

/// Every node dies when it first reaches the step, and another takes over.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moves_and_reencodings_outlive_their_leaders_and_receivers() {
    let test = "moves_and_reencodings_outlive_their_leaders_and_receivers";
    if is_short_run(test) || lacks_failpoints(test) {
        return;
    }
    let (mut cluster, oracle) = filled(4, "").await;
    let moves = STEPS.iter().zip(["device drain 4", "device undrain 4"].iter().cycle());
    let profiles =
        ["2+2", "1+1", "3+1"].map(|code| format!("datasource set-profile pydiods1 {code}"));
    let reencodings = STEPS[3..].iter().zip(profiles.iter().map(String::as_str));
    for (step, command) in moves.map(|(step, command)| (step, *command)).chain(reencodings) {
        cluster.kill_nodes(&[0, 1, 2, 3]);
        (0..4).for_each(|index| cluster.start_armed(index, &format!("{step}:1")));
        for index in 0..4 {
            cluster.wait_node_ready(index).await;
        }
        run(&cluster, command);
        let mut deaths = 0;
        wait_for(step, LIMIT, async || {
            for index in 0..4 {
                if cluster.has_ended(index) {
                    cluster.start_unready(index);
                    deaths += 1;
                }
            }
            let status = cluster.status(0)?;
            let is_over = status["settled"] == true && status["awaiting_collection_bytes"] == 0;
            if deaths > 0 && is_over { Ok(()) } else { Err(format!("{deaths} deaths: {status}")) }
        })
        .await;
        oracle.check(&cluster.client(0)).await;
    }
    settled(&cluster, 4 * FILES).await;
}
